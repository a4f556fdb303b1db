//! Calls GitHub's API for a runner, and tells whether a failed call may have had an effect.

use bytes::Bytes;
use http::{Method, StatusCode};
use plimsoll_ledger_domain::validation::Label;
use plimsoll_server::http::remote_server::{Answer, Dialer, Keep, Unanswered, Url};
use plimsoll_storage::options::WallClock;
use serde::de::DeserializeOwned;

use crate::forge_api::account::{Account, Sessions};
use crate::forge_api::client::{self, Call, SendError, error_message, location};
use crate::forge_api::link_header;
use crate::validation::runner::RunnerError;

pub(super) struct Client(client::Client);

impl Client {
    pub(super) fn new(account: Account, sessions: Sessions, dialer: Dialer, clock: WallClock) -> Self {
        Self(client::Client::new(account, sessions, dialer, clock))
    }

    /// Of all statuses, only that of a rate limit is an error.
    pub(super) async fn send(&self, path: &str, call: Call<'_>) -> Result<Answer, RunnerError> {
        match self.0.send(path, call).await {
            Ok(response) => Ok(response.answer),
            Err(SendError::TokenFile(error)) => {
                Err(RunnerError::Refused(Label::new(&format!("cannot read token_file: {error}"))))
            }
            Err(SendError::Limited(wait)) => Err(RunnerError::RateLimited(wait)),
            Err(SendError::Unanswered(error)) => Err(unanswered(&error)),
        }
    }

    /// Reads the page at `next`, and sets `next` to the following page. Returns `None` after the last page.
    pub(super) async fn next_page<Page: DeserializeOwned>(
        &self,
        next: &mut Option<String>,
    ) -> Result<Option<Page>, RunnerError> {
        let Some(path) = next.take() else { return Ok(None) };
        let answer = self.send(&path, Call::Get(None)).await?;
        *next = link_header::next_page(&path, &answer.headers);
        parse(&answer).map(Some)
    }

    /// The file that a path redirects to. That URL is signed, and does not get the token.
    pub(super) async fn download(&self, path: &str, keep: Keep) -> Result<Bytes, RunnerError> {
        let answer = self.send(path, Call::Download).await?;
        let Some(location) = location(&answer) else { return Err(download_failed(answer.status)) };
        let url = Url::parse(location).ok().filter(|url| url.is_https() || !self.0.account.api.is_https());
        let url = url.ok_or_else(|| RunnerError::Refused(Label::new("the download has no https:// URL")))?;
        let download = async {
            let request = url.request(Method::GET).body(Bytes::new())?;
            self.0.dialer.open(&url).await?.send(request, keep).await
        };
        let file = download.await.map_err(|error| unanswered(&error))?;
        if file.status.is_success() { Ok(file.body) } else { Err(download_failed(file.status)) }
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
