//! Sends requests to a forge's API: one at a time for each token, over one keep-alive connection, and within the rate limit.
//!
//! A request has a path and never a host, so the token goes only to the configured API. The caller drives the connection: there is no
//! background task.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Method, Request, header};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_server::http::remote_server::{Answer, Dialer, Keep, Unanswered};
use plimsoll_server::http::secret::Secret;
use plimsoll_storage::options::WallClock;
use serde::Deserialize;
use tokio::time::{Instant, sleep_until};

use super::account::{Account, Line, Sessions};
use super::forge::Forge;
use super::metrics::{GithubMetrics, Outcome};
use super::poll_error::PollError;
use super::rate_limit::Api;
use super::response_class::{Allowance, ResponseClass};

/// A page of 100 pull requests has about 2 MB. With the longest texts that GitHub accepts it has 10 MB, and more if they are escaped.
const BODY: Keep = Keep::UpTo(32 << 20);

/// A repository that was renamed three times is still found.
const REDIRECTS_MAX: usize = 3;

/// GitHub asks for this pause between two comments, and otherwise answers with a secondary rate limit.
const GITHUB_COMMENT_INTERVAL: Duration = Duration::from_secs(1);

/// The most characters of the forge's own explanation that go into an error.
const MESSAGE_CHARS_MAX: usize = 200;

/// The version of GitHub's API that the adapter reads. Version 2026-03-10 has no `merge_commit_sha`, so polling would miss merges.
pub(super) const API_VERSION: &str = "2022-11-28";

/// Sends the requests of an account. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) account: Arc<Account>,
    sessions: Sessions,
    pub(crate) dialer: Dialer,
    clock: WallClock,
    metrics: Option<(Arc<GithubMetrics>, TenantId)>,
}

#[derive(Clone, Copy)]
pub(crate) enum Call<'a> {
    /// A `GET`, which is conditional if there is an entity tag.
    Get(Option<&'a HeaderValue>),
    /// A `GET` that is answered with a 302 to a file. That URL must not get the token, so the redirect is returned.
    Download,
    /// A write is sent only once. After an error it may still have taken effect.
    Write(&'a Method, &'a serde_json::Value),
}

/// An answer with any status but that of a rate limit.
pub(crate) struct Response {
    pub(crate) answer: Answer,
    /// The path that has answered, after all redirects.
    pub(crate) path: String,
    pub(super) class: ResponseClass,
}

/// Why there is no [`Response`].
pub(crate) enum SendError {
    /// The token file cannot be read, so nothing was sent.
    TokenFile(io::Error),
    /// The request had no effect, and may be repeated after this time.
    Limited(Duration),
    Unanswered(Unanswered),
}

impl Client {
    pub(crate) fn new(account: Account, sessions: Sessions, dialer: Dialer, clock: WallClock) -> Self {
        Self { account: Arc::new(account), sessions, dialer, clock, metrics: None }
    }

    /// Counts the client's requests if they go to GitHub.
    pub(crate) fn counted(self, metrics: &Arc<GithubMetrics>, tenant: &TenantId) -> Self {
        let metrics = (self.account.forge == Forge::Github).then(|| (Arc::clone(metrics), tenant.clone()));
        Self { metrics, ..self }
    }

    /// Sends a request, and follows redirects within the API, such as those of a renamed repository.
    pub(crate) async fn send(&self, path: &str, call: Call<'_>) -> Result<Response, SendError> {
        let mut response = self.send_once(path.to_owned(), call).await?;
        for _ in 0..REDIRECTS_MAX {
            let Some(path) = self.redirect(&response.answer, call) else { break };
            response = self.send_once(path, call).await?;
        }
        Ok(response)
    }

    pub(crate) fn now(&self) -> UnixNanos {
        (self.clock)()
    }

    /// Asks GitHub's GraphQL API, for the few things that its REST API does not tell.
    pub(crate) async fn query(&self, query: &str) -> Result<serde_json::Value, PollError> {
        let path = self.graphql_path();
        let response = self.ask(&path, Call::Write(&Method::POST, &serde_json::json!({"query": query}))).await?;
        Ok(serde_json::from_slice(&response.answer.body).unwrap_or_default())
    }

    fn graphql_path(&self) -> String {
        format!("{}/graphql", self.account.api.path().trim_end_matches("/v3"))
    }

    /// How long polls have to wait, because no more than half of the token's rate limit is left.
    pub(crate) async fn reserved_for(&self) -> Option<Duration> {
        let session = self.sessions.of(&self.account).ok()?;
        session.line.lock().await.limit.reserved_for()
    }

    /// Waits until the token may write its next comment, in whichever repository.
    pub(crate) async fn wait_to_comment(&self) {
        // Without a token, the comment itself fails.
        let Ok(session) = self.sessions.of(&self.account) else { return };
        let mut commented_at = session.commented_at.lock().await;
        if let Some(previous) = commented_at.filter(|_| self.account.forge == Forge::Github) {
            sleep_until(previous + GITHUB_COMMENT_INTERVAL).await;
        }
        *commented_at = Some(Instant::now());
    }

    /// The path that an answer redirects to, if the request may be repeated there.
    fn redirect(&self, answer: &Answer, call: Call<'_>) -> Option<String> {
        // A 302 does not prove that a write had no effect.
        let may_repeat = matches!((answer.status.as_u16(), call), (301 | 307 | 308, _) | (302, Call::Get(_)));
        let path = self.account.api.path_here(location(answer).filter(|_| may_repeat)?)?;
        path.strip_prefix(self.account.api.path())?.starts_with('/').then_some(path)
    }

    async fn send_once(&self, path: String, call: Call<'_>) -> Result<Response, SendError> {
        let session = self.sessions.of(&self.account).map_err(SendError::TokenFile)?;
        let mut line = session.line.lock().await;
        let api = if path == self.graphql_path() { Api::Graphql } else { Api::Rest };
        if let Some(wait) = line.limit.wait(api) {
            return Err(SendError::Limited(wait));
        }
        let mut answer = self.exchange(&mut line, session.token.as_ref(), &path, call).await.map_err(|error| {
            self.count(if concerns_one_request(&error) { Outcome::Failed } else { Outcome::Unanswered });
            SendError::Unanswered(error)
        })?;
        if let Some(token) = session.token.as_ref().filter(|_| !answer.status.is_success()) {
            // A gateway may repeat the header in its error, which goes into the log and the status.
            answer.body = String::from_utf8_lossy(&answer.body).replace(token.reveal(), "[token]").into();
        }
        let class = line.limit.observe(api, &answer, (self.clock)());
        self.count(class.outcome());
        if api == Api::Rest
            && let Some((allowance, (metrics, tenant))) = Allowance::of(&answer.headers).zip(self.metrics.as_ref())
        {
            metrics.has_left(tenant, allowance.remaining);
        }
        match class {
            ResponseClass::Limited(limit) => Err(SendError::Limited(limit.wait())),
            _ => Ok(Response { answer, path, class }),
        }
    }

    async fn exchange(
        &self,
        line: &mut Line,
        token: Option<&Secret>,
        path: &str,
        call: Call<'_>,
    ) -> Result<Answer, Unanswered> {
        let request = self.request(path, call, token)?;
        // A write gets a new connection: if the forge had closed the idle one, the outcome would be unknown.
        if let Some(mut idle) = line.connection.take().filter(|_| !matches!(call, Call::Write(..))) {
            let answered = idle.send(request.clone(), BODY).await;
            // If the connection breaks, the forge has most likely closed it while it was idle.
            if !matches!(answered, Err(Unanswered::Exchange(_))) {
                line.connection = answered.is_ok().then_some(idle);
                return answered;
            }
        }
        let mut fresh = self.dialer.open(&self.account.api.origin()).await?;
        let answer = fresh.send(request, BODY).await?;
        line.connection = Some(fresh);
        Ok(answer)
    }

    fn request(&self, path: &str, call: Call<'_>, token: Option<&Secret>) -> Result<Request<Bytes>, http::Error> {
        let mut request = self.account.api.origin().request(Method::GET).uri(path);
        // All three forges accept their tokens as bearer tokens.
        if let Some(token) = token {
            let mut authorization = HeaderValue::try_from(format!("Bearer {}", token.reveal()))?;
            authorization.set_sensitive(true);
            request = request.header(header::AUTHORIZATION, authorization);
        }
        request = match self.account.forge {
            Forge::Github => request
                .header(header::ACCEPT, "application/vnd.github+json")
                .header("x-github-api-version", API_VERSION),
            Forge::Gitlab | Forge::Gitea => request.header(header::ACCEPT, "application/json"),
        };
        match call {
            Call::Get(Some(tag)) => request.header(header::IF_NONE_MATCH, tag).body(Bytes::new()),
            Call::Get(None) | Call::Download => request.body(Bytes::new()),
            Call::Write(method, body) => {
                request.method(method).header(header::CONTENT_TYPE, "application/json").body(body.to_string().into())
            }
        }
    }

    fn count(&self, outcome: Outcome) {
        if let Some((metrics, _)) = &self.metrics {
            metrics.count(outcome);
        }
    }
}

/// Whether other requests may still get an answer.
pub(super) const fn concerns_one_request(error: &Unanswered) -> bool {
    matches!(error, Unanswered::TooLong(_) | Unanswered::Path(_))
}

pub(crate) fn location(answer: &Answer) -> Option<&str> {
    answer.headers.get(header::LOCATION)?.to_str().ok()
}

/// The forge's own explanation of an error; empty if there is none.
pub(crate) fn error_message(answer: &Answer) -> String {
    #[derive(Deserialize)]
    struct Body {
        message: String,
    }
    let message = serde_json::from_slice::<Body>(&answer.body).map(|body| body.message).unwrap_or_default();
    message.chars().take(MESSAGE_CHARS_MAX).collect()
}
