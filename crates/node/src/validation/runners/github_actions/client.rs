//! Calls GitHub's API with the token of a file, and tells whether a failed call may have had an effect.

use std::path::PathBuf;

use bytes::Bytes;
use http::{HeaderName, HeaderValue, Method, StatusCode, header};
use plimsoll_domain::ledger::validation::Label;
use plimsoll_store::options::WallClock;
use serde::de::DeserializeOwned;
use tokio::sync::Mutex;

use crate::forge_api::address::ApiAddress;
use crate::forge_api::api::{Api, error_message};
use crate::forge_api::link_header;
use crate::forge_api::rate_limit::RateLimit;
use crate::forge_api::response_class::ResponseClass;
use crate::http::remote_server::{Answer, Dialer, Keep, Unanswered, Url};
use crate::http::secret::Secret;
use crate::validation::runner::RunnerError;

/// A renamed repository needs one.
const REDIRECTS_MAX: usize = 3;

pub(super) struct Client {
    address: ApiAddress,
    token_file: PathBuf,
    dialer: Dialer,
    clock: WallClock,
    /// Locked during a request, because GitHub asks for one request after another.
    session: Mutex<Option<Session>>,
}

/// The connection and the rate limit of one token.
struct Session {
    token: Secret,
    api: Api,
    limit: RateLimit,
}

#[derive(Clone, Copy)]
pub(super) enum Call<'a> {
    /// It is conditional if there is an entity tag.
    Get(Option<&'a HeaderValue>),
    Post(&'a serde_json::Value),
}

impl Client {
    pub(super) fn new(address: ApiAddress, token_file: PathBuf, dialer: Dialer, clock: WallClock) -> Self {
        Self { address, token_file, dialer, clock, session: Mutex::default() }
    }

    /// Sends a request, and follows a repository that has moved on the same host. Of all statuses, only a rate limit is an error.
    pub(super) async fn send(&self, path: &str, call: Call<'_>) -> Result<Answer, RunnerError> {
        let mut answer = self.send_once(path, call).await?;
        for _ in 0..REDIRECTS_MAX {
            // Not 302: it leads to a download, which must not get the token, and it does not prove that a `POST` had no effect.
            let moved = text(&answer, &header::LOCATION).filter(|_| matches!(answer.status.as_u16(), 301 | 307 | 308));
            let Some(path) = moved.and_then(|to| self.address.path_here(to)) else { break };
            answer = self.send_once(&path, call).await?;
        }
        Ok(answer)
    }

    /// Reads the page at `next`, and sets that to the following page. `None` after the last one.
    pub(super) async fn next_page<Page: DeserializeOwned>(
        &self,
        next: &mut Option<String>,
    ) -> Result<Option<Page>, RunnerError> {
        let Some(path) = next.take() else { return Ok(None) };
        let answer = self.send(&path, Call::Get(None)).await?;
        // Behind a reverse proxy the link names another host, so only its query is used.
        let link = text(&answer, &header::LINK).and_then(link_header::next).and_then(|link| link.split_once('?'));
        *next = path.split('?').next().zip(link).map(|(list, (_, query))| format!("{list}?{query}"));
        parse(&answer).map(Some)
    }

    /// The file that a path redirects to. That URL is signed, and does not get the token.
    pub(super) async fn download(&self, path: &str, keep: Keep) -> Result<Bytes, RunnerError> {
        let answer = self.send(path, Call::Get(None)).await?;
        let Some(location) = text(&answer, &header::LOCATION) else { return Err(download_failed(answer.status)) };
        let url = Url::parse(location).ok().filter(|url| url.is_https() || !self.address.is_https());
        let url = url.ok_or_else(|| RunnerError::Refused(Label::new("the download has no https:// URL")))?;
        let download = async {
            let request = url.request(Method::GET).body(Bytes::new())?;
            self.dialer.open(&url).await?.send(request, keep).await
        };
        let file = download.await.map_err(|error| unanswered(&error))?;
        if file.status.is_success() { Ok(file.body) } else { Err(download_failed(file.status)) }
    }

    async fn send_once(&self, path: &str, call: Call<'_>) -> Result<Answer, RunnerError> {
        let mut session = self.session.lock().await;
        let token = Secret::read(&self.token_file)
            .map_err(|error| RunnerError::Refused(Label::new(&format!("cannot read token_file: {error}"))))?;
        session.take_if(|session| session.token != token);
        let Session { api, limit, .. } = session.get_or_insert_with(|| Session {
            api: Api::github(self.address.clone(), &token, self.dialer.clone()),
            token,
            limit: RateLimit::default(),
        });
        if let Some(wait) = limit.wait() {
            return Err(RunnerError::RateLimited(wait));
        }
        let answer = match call {
            Call::Get(known) => api.get(path, known).await,
            Call::Post(body) => api.write(Method::POST, path, body).await,
        };
        let answer = answer.map_err(|error| unanswered(&error))?;
        match limit.observe(&answer, (self.clock)()) {
            ResponseClass::Limited(limit) => Err(RunnerError::RateLimited(limit.wait())),
            _ => Ok(answer),
        }
    }
}

/// The body of a successful answer.
pub(super) fn parse<Body: DeserializeOwned>(answer: &Answer) -> Result<Body, RunnerError> {
    successful(answer)?;
    serde_json::from_slice(&answer.body)
        .map_err(|error| RunnerError::OutcomeUnknown(Label::new(&format!("cannot parse GitHub's answer: {error}"))))
}

/// Turns any other status than 2xx into an error with GitHub's message.
pub(super) fn successful(answer: &Answer) -> Result<(), RunnerError> {
    if answer.status.is_success() {
        return Ok(());
    }
    let status = answer.status.as_u16();
    let message = error_message(answer);
    let reason = if message.is_empty() { answer.status.canonical_reason().unwrap_or_default() } else { &message };
    let cause = format!("GitHub answered {status} ({reason})");
    let hint = match status {
        401 => "the token in token_file is wrong or has expired",
        403 => "the token needs read and write permission for Actions",
        404 => {
            "check github_actions and workflow, that the workflow is on the default branch, and that the token has access to the repository"
        }
        422 => {
            "ref must exist, and its workflow must be enabled and have a workflow_dispatch trigger with the four stovepipe_ inputs"
        }
        300..=499 => "check api and github_actions",
        _ => return Err(RunnerError::OutcomeUnknown(Label::new(&cause))),
    };
    Err(RunnerError::Refused(Label::new(&format!("{cause}: {hint}"))))
}

fn unanswered(error: &Unanswered) -> RunnerError {
    let cause = Label::new(&format!("GitHub: {error}"));
    match error {
        Unanswered::Connect(_) => RunnerError::Unreachable(cause),
        Unanswered::Path(_) => RunnerError::Refused(cause),
        Unanswered::Exchange(_) | Unanswered::TooLong(_) | Unanswered::Slow => RunnerError::OutcomeUnknown(cause),
    }
}

fn download_failed(status: StatusCode) -> RunnerError {
    RunnerError::Refused(Label::new(&format!("the download was answered with {status}")))
}

fn text<'a>(answer: &'a Answer, name: &HeaderName) -> Option<&'a str> {
    answer.headers.get(name)?.to_str().ok()
}
