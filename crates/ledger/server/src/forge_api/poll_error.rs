//! Explains why a request of a poller or a commenter has failed.

use std::time::Duration;

use http::StatusCode;
use plimsoll_domain::back_off::BackOff;
use plimsoll_server::http::remote_server::Answer;
use thiserror::Error;

use super::client::{API_VERSION, Call, Client, Response, SendError, concerns_one_request, error_message, location};
use super::forge::Forge;
use super::response_class::ResponseClass;

/// The pauses while a forge fails or does not answer.
pub(crate) const RETRY: BackOff = BackOff::new(Duration::from_secs(5), Duration::from_secs(600));

#[derive(Debug, Error)]
pub(crate) enum PollError {
    /// A 404, or a 403 with the forge's reason.
    #[error("it does not exist, or the token may not read it{}", quoted(.0.as_deref()))]
    Absent(Option<String>),
    /// The resource is gone, or the forge rejects such requests. The text has its reason.
    #[error("{0}")]
    Rejected(String),
    #[error("the forge refuses the token: it is missing, has expired or was revoked")]
    Refused,
    #[error("cannot read the token file: {0}")]
    TokenFile(std::io::Error),
    /// The token must send no request for this time.
    #[error("the rate limit of the token is used up")]
    Limited(Duration),
    /// Polls must send no request for this time. Comments and builds go on.
    #[error("half of the token's rate limit is used, and polling leaves the rest to its owner")]
    Reserved(Duration),
    /// The forge has an error, or its answer cannot be parsed.
    #[error("{0}")]
    Failed(String),
    #[error("the forge does not answer: {0}")]
    Unanswered(String),
}

impl PollError {
    /// Whether other requests with this token would fail too.
    pub(crate) const fn affects_all_requests(&self) -> bool {
        matches!(self, Self::Refused | Self::TokenFile(_) | Self::Limited(_) | Self::Reserved(_) | Self::Unanswered(_))
    }
}

impl Client {
    /// Like [`Client::send`], but only a success or a 304 is a response.
    pub(crate) async fn ask(&self, path: &str, call: Call<'_>) -> Result<Response, PollError> {
        let response = self.send(path, call).await.map_err(|error| match error {
            SendError::TokenFile(error) => PollError::TokenFile(error),
            SendError::Limited(wait) => PollError::Limited(wait),
            SendError::Unanswered(error) if concerns_one_request(&error) => PollError::Failed(error.to_string()),
            SendError::Unanswered(error) => PollError::Unanswered(error.to_string()),
        })?;
        let answer = &response.answer;
        Err(match response.class {
            ResponseClass::Content | ResponseClass::Unchanged => return Ok(response),
            ResponseClass::Moved => PollError::Rejected(format!(
                "it has moved to {:?}, which is not at the configured API, or cannot be followed",
                location(answer).unwrap_or_default()
            )),
            ResponseClass::Absent if answer.status == StatusCode::FORBIDDEN => {
                PollError::Absent(Some(error_message(answer)))
            }
            ResponseClass::Absent => PollError::Absent(None),
            ResponseClass::Rejected => PollError::Rejected(explained(self.account.forge, answer)),
            ResponseClass::Refused => PollError::Refused,
            ResponseClass::Limited(limit) => PollError::Limited(limit.wait()),
            ResponseClass::Failed => PollError::Failed(format!("the answer has status {}", answer.status)),
        })
    }
}

fn quoted(reason: Option<&str>) -> String {
    reason.filter(|reason| !reason.is_empty()).map(|reason| format!(": {reason:?}")).unwrap_or_default()
}

/// Why the forge rejects a request, in its own words.
fn explained(forge: Forge, answer: &Answer) -> String {
    let hint = match answer.status {
        StatusCode::GONE if forge == Forge::Github => format!(
            ": the repository is deleted, or GitHub has ended version {API_VERSION} of its API, which a newer \
             plimsoll does not need"
        ),
        _ => String::new(),
    };
    format!("the answer has status {} {:?}{hint}", answer.status, error_message(answer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_from_five_seconds_to_ten_minutes() {
        let pauses: Vec<u64> = (1..=9).map(|failures| RETRY.after(failures).as_secs()).collect();
        assert_eq!(pauses, [5, 10, 20, 40, 80, 160, 320, 600, 600]);
        assert_eq!(RETRY.after(u32::MAX).as_secs(), 600);
    }
}
