//! The endpoints of a client, and how they are measured.
//!
//! What a client knows of its endpoints comes from its own requests and from *surveys*. A survey looks at all endpoints
//! at once: it asks each for its readiness, which opens the connection, and then times a `GET /healthz` on it, so that
//! an endpoint that was not used of late is not farther for it. Neither request carries the token.
//!
//! There is no timer. A call that finds the last survey older than 30 s (5 s while a better endpoint may be down, see
//! [`EndpointChoice`]) begins one and does not wait for it; only the very first call waits for the first choice. A follower of the change
//! feed counts as a call every second. So a client that is not used asks nothing, and one with a single endpoint never does.
//! The survey is a task of its own,
//! for a call may end before a far node has answered: there is at most one, it ends by itself within the time of one
//! look, and with the client.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use http::{Method, StatusCode};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::endpoint_choice::{EndpointChoice, EndpointIndex, EndpointOrder, Failover, Sample};
use crate::error::{Cause, Failure};
use crate::retry::Retry;
use crate::transport::{Transport, read_body, refuse_web_page};

/// The timeout of a probe. A slower endpoint is not the nearest.
pub(crate) const PROBE_TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// The answers of the probes are a line.
const PROBE_BYTES_MAX: usize = 64 * 1024;

/// The client talks to another node than before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Switch {
    /// The URL of the node it talked to.
    pub from: String,
    /// The URL of the node it talks to from now on.
    pub to: String,
    /// Why.
    pub reason: SwitchReason,
}

/// Why a client talks to another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwitchReason {
    /// A request failed at the one before.
    Failed {
        /// How, for people.
        detail: String,
    },
    /// The one before did not answer a survey, or said that it is not ready.
    NotReady,
    /// The new one is clearly nearer, or it is the preferred one and answers again.
    Nearer,
}

type Observer<Event> = Arc<dyn Fn(&Event) + Send + Sync>;

/// The callbacks for failovers and retries.
#[derive(Clone, Default)]
pub(crate) struct Observers {
    pub(crate) switch: Option<Observer<Switch>>,
    pub(crate) retry: Option<Observer<Retry>>,
}

/// The endpoints of a client. It is never empty.
pub(crate) struct EndpointPool {
    transports: Vec<Arc<Transport>>,
    shared: Arc<SharedChoice>,
    survey: Mutex<Option<AbortHandle>>,
    probe_timeout: Duration,
    /// Whether a server has ever accepted a connection for a request.
    has_connected: AtomicBool,
}

/// The state that the pool shares with the survey task.
struct SharedChoice {
    choice: watch::Sender<EndpointChoice>,
    urls: Vec<Arc<str>>,
    observers: Observers,
}

impl EndpointPool {
    pub(crate) fn new(
        transports: Vec<Arc<Transport>>,
        order: EndpointOrder,
        timeout: Duration,
        observers: Observers,
    ) -> Self {
        let urls = transports.iter().map(|transport| Arc::clone(transport.url())).collect();
        let choice = watch::Sender::new(EndpointChoice::new(transports.len(), order));
        let probe_timeout = timeout.min(PROBE_TIMEOUT_MAX);
        let shared = Arc::new(SharedChoice { choice, urls, observers });
        Self { transports, shared, survey: Mutex::default(), probe_timeout, has_connected: AtomicBool::new(false) }
    }

    /// The same endpoints as far as `keep` keeps them, with nothing known about them; `None` where none is left.
    pub(crate) fn narrowed(&self, timeout: Duration, keep: impl Fn(&str) -> bool) -> Option<Self> {
        let transports: Vec<_> =
            self.transports.iter().filter(|transport| keep(transport.url())).map(Arc::clone).collect();
        let order = self.shared.choice.borrow().endpoint_order();
        (!transports.is_empty()).then(|| Self::new(transports, order, timeout, self.shared.observers.clone()))
    }

    pub(crate) fn len(&self) -> usize {
        self.transports.len()
    }

    pub(crate) fn endpoints(&self) -> impl Iterator<Item = EndpointIndex> {
        (0..self.len()).map(EndpointIndex::new)
    }

    pub(crate) fn transport(&self, at: EndpointIndex) -> &Transport {
        &self.transports[at.place()]
    }

    pub(crate) fn url(&self, at: EndpointIndex) -> &Arc<str> {
        &self.shared.urls[at.place()]
    }

    /// The endpoint to talk to now.
    pub(crate) async fn pick(&self) -> EndpointIndex {
        if self.len() == 1 {
            return EndpointIndex::FIRST;
        }
        self.begin_survey_if_due();
        let mut choice = self.shared.choice.subscribe();
        match choice.wait_for(EndpointChoice::has_choice).await {
            Ok(choice) => choice.current(),
            // The sender is this fleet's own.
            Err(_) => EndpointIndex::FIRST,
        }
    }

    /// Like [`Self::pick`], without waiting for the first choice.
    pub(crate) fn preferred(&self) -> EndpointIndex {
        if self.len() > 1 {
            self.begin_survey_if_due();
        }
        self.shared.choice.borrow().current()
    }

    pub(crate) fn round_trip(&self, at: EndpointIndex) -> Option<Duration> {
        self.shared.choice.borrow().round_trip(at)
    }

    pub(crate) fn is_up(&self, at: EndpointIndex) -> bool {
        self.shared.choice.borrow().is_up(at)
    }

    /// All endpoints, the best to try first.
    pub(crate) fn order(&self) -> Vec<EndpointIndex> {
        self.shared.choice.borrow().order()
    }

    /// Takes note that a request failed at an endpoint.
    pub(crate) fn failed(&self, at: EndpointIndex, failure: &Failure) {
        if !failure.cause.is_of_the_node() {
            return;
        }
        self.transport(at).set_node(None);
        let reason = || SwitchReason::Failed { detail: in_full(&failure.cause) };
        self.shared.note(|choice| choice.failed(at, failure.retry_after, Instant::now()), reason);
    }

    /// Tells that a request that failed at an endpoint is sent again.
    pub(crate) fn retries(&self, at: EndpointIndex, failure: &Failure, elapsed: Duration) {
        if let Some(observer) = &self.shared.observers.retry {
            observer(&Retry { url: self.url(at).as_ref().to_owned(), detail: in_full(&failure.cause), elapsed });
        }
    }

    /// Takes note that a request succeeded at an endpoint.
    pub(crate) fn succeeded(&self, at: EndpointIndex) {
        self.note_connection();
        if !self.is_up(at) {
            self.shared.note(|choice| choice.succeeded(at, Instant::now()), || SwitchReason::Nearer);
        }
    }

    pub(crate) fn note_connection(&self) {
        self.has_connected.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_connected(&self) -> bool {
        self.has_connected.load(Ordering::Relaxed)
    }

    fn begin_survey_if_due(&self) {
        let mut is_due = false;
        self.shared.choice.send_if_modified(|choice| {
            is_due = choice.begin_survey(Instant::now());
            false
        });
        if !is_due {
            return;
        }
        let survey = SurveyGuard { shared: Arc::clone(&self.shared) };
        let timeout = self.probe_timeout;
        let probe = |at: EndpointIndex| {
            let transport = Arc::clone(&self.transports[at.place()]);
            async move { (at, probe(&transport, timeout).await) }
        };
        let task = tokio::spawn(survey.run(self.endpoints().map(probe).collect()));
        *self.survey.lock().unwrap_or_else(PoisonError::into_inner) = Some(task.abort_handle());
    }
}

impl Drop for EndpointPool {
    fn drop(&mut self) {
        if let Some(survey) = self.survey.get_mut().unwrap_or_else(PoisonError::into_inner) {
            survey.abort();
        }
    }
}

impl SharedChoice {
    /// Updates the choice, and reports a resulting switch.
    fn note(
        &self,
        change: impl FnOnce(&mut EndpointChoice) -> Option<Failover>,
        reason: impl FnOnce() -> SwitchReason,
    ) {
        let mut failover = None;
        self.choice.send_modify(|choice| failover = change(choice));
        if let (Some(Failover { from, to }), Some(observer)) = (failover, &self.observers.switch) {
            let url = |at: EndpointIndex| self.urls[at.place()].as_ref().to_owned();
            observer(&Switch { from: url(from), to: url(to), reason: reason() });
        }
    }
}

/// Ends the survey on drop, even if its task is aborted, so that no caller waits for ever.
struct SurveyGuard {
    shared: Arc<SharedChoice>,
}

impl SurveyGuard {
    async fn run(self, mut probes: FuturesUnordered<impl Future<Output = (EndpointIndex, Sample)>>) {
        loop {
            let deadline = self.shared.choice.borrow().first_choice_deadline();
            let next = match deadline {
                Some(deadline) => tokio::time::timeout_at(deadline, probes.next()).await,
                None => Ok(probes.next().await),
            };
            match next {
                Ok(Some((at, sample))) => self.found(at, sample),
                Ok(None) => return,
                Err(_) => self.shared.choice.send_modify(EndpointChoice::make_first_choice),
            }
        }
    }

    fn found(&self, at: EndpointIndex, sample: Sample) {
        let reason = || match sample {
            Sample::NotReady => SwitchReason::NotReady,
            Sample::Ready(_) => SwitchReason::Nearer,
        };
        self.shared.note(|choice| choice.sampled(at, sample, Instant::now()), reason);
    }
}

impl Drop for SurveyGuard {
    fn drop(&mut self) {
        self.shared.choice.send_modify(|choice| choice.end_survey(Instant::now()));
    }
}

/// Probes the readiness and the round-trip time of an endpoint.
async fn probe(transport: &Transport, timeout: Duration) -> Sample {
    let probing = async {
        // The faster of the two counts: either may have been delayed by a new connection or a busy machine.
        let mut round_trip = Duration::MAX;
        for path in ["/readyz", "/healthz"] {
            let began = Instant::now();
            if ask(transport, path).await? != StatusCode::OK {
                return Ok(Sample::NotReady);
            }
            round_trip = round_trip.min(began.elapsed());
        }
        Ok::<_, Cause>(Sample::Ready(round_trip))
    };
    match tokio::time::timeout(timeout, probing).await {
        Ok(Ok(sample)) => sample,
        Ok(Err(_)) | Err(_) => Sample::NotReady,
    }
}

pub(crate) async fn ask(transport: &Transport, path: &str) -> Result<StatusCode, Cause> {
    let answer = transport.send_anonymous(Method::GET, path).await?;
    refuse_web_page(&answer)?;
    let status = answer.status();
    // A connection is used again only when its answer was read to the end.
    read_body(answer.into_body(), PROBE_BYTES_MAX).await?;
    Ok(status)
}

/// A cause with the reason behind it.
fn in_full(cause: &Cause) -> String {
    match cause {
        _ if cause.lacks_token() => cause.to_string(),
        Cause::Connect(source) | Cause::Dropped(source) => format!("{cause}: {source}"),
        _ => cause.to_string(),
    }
}

impl fmt::Display for SwitchReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failed { detail } => formatter.write_str(detail),
            Self::NotReady => formatter.write_str("the node is not ready"),
            Self::Nearer => formatter.write_str("another node is nearer"),
        }
    }
}
