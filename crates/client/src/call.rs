//! The client, and the loop that sends a request again.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderName};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_wire::problem::Kind;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::ack::Ack;
use crate::attempts::{Attempts, Repeat};
use crate::endpoint_choice::EndpointIndex;
use crate::endpoint_pool::EndpointPool;
use crate::error::{Cause, Error, Failure, Outcome};
use crate::freshness::FreshnessTracker;
use crate::hang_detector::HangDetector;
use crate::recent_writes::{RecentWrites, Written};
use crate::retry::{AttemptsLimit, RetryPolicy};
use crate::route::{Affinity, Route};
use crate::transport::{empty_body, header_value, read_body, read_refusal, refuse_web_page, whole_body};

/// A client of one store, at one or several of its nodes. Cloning it is cheap and shares its connections, what it knows
/// of the nodes, and what it remembers of its writes.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
    affinity: Affinity,
    /// The position of the change feed that reads of projections wait for.
    position: Option<Arc<str>>,
    ack: Option<Ack>,
    freshness_tracker: Option<FreshnessTracker>,
}

pub(crate) struct Shared {
    pub(crate) pool: EndpointPool,
    pub(crate) hang_detector: HangDetector,
    pub(crate) timeout: Duration,
    pub(crate) retry: RetryPolicy,
    pub(crate) attempts_limit: AttemptsLimit,
    pub(crate) jitter: SplitMix64,
    pub(crate) read_your_writes: Option<Duration>,
    recent_writes: Mutex<RecentWrites>,
}

impl Shared {
    pub(crate) fn recent_writes(&self) -> MutexGuard<'_, RecentWrites> {
        self.recent_writes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A request that can be sent again.
pub(crate) struct Call {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// How long the node is asked to wait, over all attempts.
    pub(crate) wait: Duration,
    /// The least time that each attempt asks for, however long those before it took.
    pub(crate) wait_of_each_attempt: Duration,
    /// Whether it is retried after `not-yet-replicated`: some node has the position that it waits for.
    pub(crate) awaits_position: bool,
    /// How long the node may take for it without being asked to wait, on top of the timeout.
    pub(crate) takes: Duration,
    /// Shortens the client's timeout.
    pub(crate) timeout_max: Duration,
    /// Replaces the client's retry policy.
    pub(crate) retry: Option<RetryPolicy>,
    pub(crate) answer_bytes_max: usize,
    pub(crate) repeat: Repeat,
    /// A status that is an answer here, although it is an error elsewhere.
    pub(crate) also_success: Option<StatusCode>,
    /// The only endpoint it is for.
    pub(crate) only: Option<EndpointIndex>,
    /// A request that has to succeed first, at the same node.
    pub(crate) demand: Option<Box<Self>>,
}

/// For responses without a limit of their own, such as the versions of 1,000 artifacts.
pub(crate) const ANSWER_BYTES_MAX: usize = 8 * 1024 * 1024;

/// A larger request can fill a slow link, and so delay the probe that would show its node to be alive.
const UPLOAD_BYTES_MIN: usize = 64 * 1024;

impl Call {
    pub(crate) fn get(path: String) -> Self {
        Self {
            method: Method::GET,
            path,
            headers: HeaderMap::new(),
            body: Bytes::new(),
            wait: Duration::ZERO,
            wait_of_each_attempt: Duration::ZERO,
            awaits_position: false,
            takes: Duration::ZERO,
            timeout_max: Duration::MAX,
            retry: None,
            answer_bytes_max: ANSWER_BYTES_MAX,
            repeat: Repeat::Read,
            also_success: None,
            only: None,
            demand: None,
        }
    }

    pub(crate) fn post_json(path: &str, body: &impl Serialize, repeat: Repeat) -> Self {
        let body = serde_json::to_vec(body).expect("bodies are structs of texts and numbers");
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        Self { method: Method::POST, headers, body: body.into(), repeat, ..Self::get(path.to_owned()) }
    }
}

/// A successful answer, read whole.
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

impl Client {
    pub(crate) fn new(
        pool: EndpointPool,
        timeout: Duration,
        retry: RetryPolicy,
        attempts_limit: AttemptsLimit,
        jitter: SplitMix64,
        read_your_writes: Option<Duration>,
    ) -> Self {
        let recent_writes = Mutex::default();
        let hang_detector = HangDetector::default();
        let shared = Arc::new(Shared {
            pool,
            hang_detector,
            timeout,
            retry,
            attempts_limit,
            jitter,
            read_your_writes,
            recent_writes,
        });
        Self { shared, affinity: Affinity::Any, position: None, ack: None, freshness_tracker: None }
    }

    /// A clone whose reads of artifacts, histories, cursors and the list record in `tracker` how current their node was. A read that finds
    /// nothing counts too, because a stale node may not have received the artifact yet.
    #[must_use]
    pub fn with_freshness_tracker(&self, tracker: &FreshnessTracker) -> Self {
        Self { freshness_tracker: Some(tracker.clone()), ..self.clone() }
    }

    pub(crate) fn with_position(&self, position: Option<Arc<str>>) -> Self {
        Self { position, ..self.clone() }
    }

    pub(crate) fn position(&self) -> Option<&str> {
        self.position.as_deref()
    }

    /// A clone whose posts, batches and retirements succeed only once they are on the disks that `ack` names. With `None`, the disk of the
    /// node is enough. [`PostOptions::ack`](crate::PostOptions::ack) overrides it for one post.
    ///
    /// If the write does not get that far within the node's `ack_timeout_ms`, it fails with `under-replicated` and [`Outcome::Applied`]:
    /// the node has it, and replication continues. That happens at once if the cluster is too small, and is never retried.
    #[must_use]
    pub fn with_ack(&self, ack: impl Into<Option<Ack>>) -> Self {
        Self { ack: ack.into(), ..self.clone() }
    }

    pub(crate) const fn ack(&self) -> Option<Ack> {
        self.ack
    }

    /// A client of those endpoints whose URLs `keep` keeps, with the same settings and connections. It has a memory of
    /// its own, which is empty. `None` where no endpoint is kept.
    #[must_use]
    pub fn narrowed(&self, keep: impl Fn(&str) -> bool) -> Option<Self> {
        let Shared { pool, timeout, retry, attempts_limit, jitter, read_your_writes, .. } = self.shared();
        let pool = pool.narrowed(*timeout, keep)?;
        let narrowed =
            Self::new(pool, *timeout, *retry, *attempts_limit, SplitMix64::new(jitter.draw()), *read_your_writes);
        Some(Self { shared: narrowed.shared, ..self.clone() })
    }

    /// A clone that stays with one node behind a load balancer until that node fails, as any client stays with one of several URLs. So a
    /// read shows at least what the requests before it have read and written.
    ///
    /// A balancer that picks a node for each request needs as many tries for it as it has nodes. The bytes of files and the change feed
    /// go to any node. Clones share the choice of the node, so a request of a clone that is not sticky can change it.
    #[must_use]
    pub fn sticky(&self) -> Self {
        self.with_affinity(Affinity::Sticky)
    }

    /// Like [`Self::sticky`], for the node with this id and no other. While that node is unreachable, requests fail with `other-node`,
    /// which is retried.
    ///
    /// # Errors
    /// The id is invalid.
    pub fn at_node(&self, node_id: &str) -> Result<Self, Error> {
        Ok(self.with_affinity(Affinity::Only(header_value("the node id", node_id).map_err(Error::unsent)?)))
    }

    pub(crate) fn with_affinity(&self, affinity: Affinity) -> Self {
        Self { affinity, ..self.clone() }
    }

    /// A clone for the node that a request has reached, if that is known.
    pub(crate) fn staying_on(&self, route: &Route) -> Self {
        route.node().map_or_else(|| self.clone(), |node| self.with_affinity(Affinity::Only(node.clone())))
    }

    pub(crate) fn route(&self, at: EndpointIndex, repeat: Repeat) -> Route {
        let transport = self.shared.pool.transport(at);
        let route = Route::new(at, &self.affinity, transport);
        if repeat == Repeat::IdempotentHere { route.identified(transport) } else { route }
    }

    /// The URLs of its endpoints, as they were given.
    pub fn urls(&self) -> impl Iterator<Item = &str> {
        let pool = &self.shared().pool;
        pool.endpoints().map(|endpoint| pool.url(endpoint).as_ref())
    }

    /// What this client posted to an artifact last, if that was among the last 1,024 artifacts it posted to and it has
    /// not retired it since. Answers to batches count, transitions whose outcome is unknown do not.
    #[must_use]
    pub fn last_written(&self, artifact_id: &str) -> Option<Written> {
        self.shared().recent_writes().written(artifact_id).cloned()
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.shared
    }

    /// Sends a request until it succeeds, is refused, or the retry policy ends.
    pub(crate) async fn call(&self, call: &Call) -> Result<Answer, Error> {
        self.call_somewhere(call).await.1
    }

    /// Like [`Self::call`], and decodes the response.
    pub(crate) async fn call_json<T: DeserializeOwned>(&self, call: &Call) -> Result<T, Error> {
        decode(&self.call(call).await?, call.repeat)
    }

    /// Like [`Self::call`], at the current endpoint only.
    pub(crate) async fn call_here(&self, call: Call) -> Result<Answer, Error> {
        let at = self.shared().pool.pick().await;
        self.call(&Call { only: Some(at), ..call }).await
    }

    /// Like [`Self::call`], and also returns the route of the last attempt.
    pub(crate) async fn call_somewhere(&self, call: &Call) -> (Route, Result<Answer, Error>) {
        let shared = self.shared();
        let (at, mut attempts) = match call.only {
            Some(only) => (only, Attempts::begin_pinned()),
            None => (self.first_endpoint(call).await, Attempts::begin()),
        };
        attempts.policy = call.retry;
        attempts.awaits_position = call.awaits_position;
        let mut route = self.route(at, call.repeat);
        loop {
            route.skips_hung_node = self.may_skip_hung_node(call);
            let failure = match self.attempt(&mut route, call, &attempts).await {
                Ok(answer) => {
                    shared.pool.succeeded(route.at);
                    return (route, Ok(answer));
                }
                Err(failure) => failure,
            };
            match attempts.retry(route.at, failure, call.repeat, shared).await {
                Ok(_) if call.repeat == Repeat::IdempotentHere && attempts.may_be_applied() => route.hold(),
                Ok(next) => route = self.route(next, call.repeat),
                Err(error) => return (route, Err(error)),
            }
        }
    }

    /// A sticky client reads where it has last posted. That need not be the preferred endpoint, which still serves reads if its disk is full.
    async fn first_endpoint(&self, call: &Call) -> EndpointIndex {
        let pool = &self.shared.pool;
        let preferred = pool.pick().await;
        let follows_posts = call.repeat == Repeat::Read && matches!(self.affinity, Affinity::Sticky);
        let posted_at = follows_posts.then(|| self.shared.recent_writes().last_endpoint()).flatten();
        posted_at.filter(|at| pool.is_up(*at)).unwrap_or(preferred)
    }

    /// Continues a series of requests at the node of the previous one, and updates `route`. Only a failure lets the request go to another
    /// node, so that neither a load balancer nor a node that has become nearer makes the series start again.
    pub(crate) async fn call_continuing(&self, route: &mut Option<Route>, call: &Call) -> Result<Answer, Error> {
        if let Some(route) = route
            && let Ok(answer) = self.staying_on(route).call_once(route.at, call).await
        {
            return Ok(answer);
        }
        let (next, result) = self.call_somewhere(call).await;
        *route = Some(next);
        result
    }

    fn may_skip_hung_node(&self, call: &Call) -> bool {
        let is_repeatable = matches!(call.repeat, Repeat::Read | Repeat::Idempotent);
        let is_pinned = call.only.is_some() || matches!(self.affinity, Affinity::Only(_));
        is_repeatable && !is_pinned && call.body.len() < UPLOAD_BYTES_MIN
    }

    /// Sends a request once, to one endpoint.
    pub(crate) async fn call_once(&self, at: EndpointIndex, call: &Call) -> Result<Answer, Error> {
        self.exchange(&mut self.route(at, call.repeat), call, call.wait).await.map_err(|failure| {
            let outcome = if call.repeat == Repeat::Read { Outcome::NotApplied } else { failure.cause.outcome() };
            Error::new(failure, outcome, 1).at(self.shared().pool.url(at))
        })
    }

    async fn attempt(&self, route: &mut Route, call: &Call, attempts: &Attempts) -> Result<Answer, Failure> {
        let left = |wait: Duration| wait.saturating_sub(attempts.elapsed());
        if let Some(demand) = &call.demand {
            self.exchange(route, demand, left(demand.wait)).await?;
            route.hold();
        }
        self.exchange(route, call, left(call.wait).max(call.wait_of_each_attempt)).await
    }

    /// One attempt. It is repeated if it misses its node, and so is a long poll if `wait` is longer than a node grants at once.
    async fn exchange(&self, route: &mut Route, call: &Call, wait: Duration) -> Result<Answer, Failure> {
        let begun = Instant::now();
        loop {
            let left = wait.saturating_sub(begun.elapsed());
            let (asked, granted) = (Instant::now(), left.min(WAIT_GRANTED_MAX));
            let Some(result) = self.exchange_once(route, call, granted).await.transpose() else { continue };
            let is_in_vain = match &result {
                Ok(answer) => answer.status == StatusCode::NOT_MODIFIED,
                Err(Failure { cause: Cause::Problem(problem), .. }) => {
                    problem.known_kind() == Some(Kind::NotYetReplicated)
                }
                Err(_) => false,
            };
            // One that ends a wait before its time has a reason.
            if !is_in_vain || granted == left || asked.elapsed() < granted {
                return result;
            }
        }
    }

    /// `None` if the request has missed its node.
    async fn exchange_once(&self, route: &mut Route, call: &Call, wait: Duration) -> Result<Option<Answer>, Failure> {
        let after = self.shared.timeout.min(call.timeout_max).saturating_add(wait).saturating_add(call.takes);
        let exchange = async {
            let mut headers = call.headers.clone();
            let body = if call.body.is_empty() { empty_body() } else { whole_body(call.body.clone()) };
            if !wait.is_zero() {
                // Whole seconds, rounded up: a wait of zero would be no wait.
                let seconds = wait.as_millis().div_ceil(1000);
                if let Ok(prefer) = HeaderValue::try_from(format!("wait={seconds}")) {
                    headers.append(HeaderName::from_static("prefer"), prefer);
                }
            }
            route.address(&mut headers);
            let transport = self.shared.pool.transport(route.at);
            let sending = pin!(transport.send(call.method.clone(), &call.path, headers, body));
            let answer = if route.skips_hung_node {
                self.shared.hang_detector.unless_hung(&self.shared.pool, route.at, sending).await?
            } else {
                sending.await?
            };
            refuse_web_page(&answer)?;
            let has_missed = route.has_missed(&answer, transport);
            let status = answer.status();
            let is_success =
                status.is_success() || status == StatusCode::NOT_MODIFIED || Some(status) == call.also_success;
            if let Some(tracker) = &self.freshness_tracker
                && (is_success || status == StatusCode::NOT_FOUND)
            {
                tracker.record(answer.headers());
            }
            if !is_success {
                let refusal = read_refusal(answer).await;
                return if has_missed { Ok(None) } else { Err(refusal) };
            }
            let body = read_body(answer.into_body(), call.answer_bytes_max).await?;
            Ok(Some(Answer { status, body }))
        };
        match tokio::time::timeout(after, exchange).await {
            Ok(result) => result,
            Err(_) => Err(Cause::Timeout { after }.into()),
        }
    }
}

/// The longest a node waits before it answers, as proxies give up after 60 seconds.
const WAIT_GRANTED_MAX: Duration = Duration::from_secs(50);

/// Sleeps, unless the duration is zero: even that would take one tick of the timer.
pub(crate) async fn pause(duration: Duration) {
    if !duration.is_zero() {
        tokio::time::sleep(duration).await;
    }
}

/// Decodes a successful answer.
pub(crate) fn decode<T: DeserializeOwned>(answer: &Answer, repeat: Repeat) -> Result<T, Error> {
    serde_json::from_slice(&answer.body)
        .map_err(|_| unexpected(answer.status, "the JSON does not have the expected fields", repeat))
}

/// A success that is not the one the request asks for.
pub(crate) fn unexpected(status: StatusCode, what: &'static str, repeat: Repeat) -> Error {
    let outcome = if repeat == Repeat::Read { Outcome::NotApplied } else { Outcome::Unknown };
    Error::new(Cause::UnexpectedAnswer { status, what }.into(), outcome, 1)
}

/// Checks that an idempotent request was answered with 204.
pub(crate) fn no_content(answer: &Answer) -> Result<(), Error> {
    match answer.status {
        StatusCode::NO_CONTENT => Ok(()),
        status => Err(unexpected(status, "not 204", Repeat::Idempotent)),
    }
}
