//! Sends requests with one token, within its rate limits. The outcomes of those to GitHub are counted.

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderValue, Method, StatusCode, header};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::options::WallClock;
use thiserror::Error;

use super::address::ApiAddress;
use super::api::{API_VERSION, Api, error_message};
use super::forge::Forge;
use super::metrics::{GithubMetrics, Outcome};
use super::rate_limit::RateLimit;
use super::response_class::{Allowance, ResponseClass};
use crate::http::remote_server::{Answer, Unanswered};
use crate::http::secret::Secret;

/// A client that backs off when the forge asks for it.
pub(crate) struct RateLimitedClient {
    api: Api,
    tenant: TenantId,
    clock: WallClock,
    metrics: Arc<GithubMetrics>,
    /// The remaining rate limit, as the forge last reported it.
    allowance: Option<Allowance>,
    limit: RateLimit,
}

/// A successful response.
#[derive(Debug)]
pub(crate) enum Found {
    Content(Answer),
    /// It is as it was when the entity tag was given.
    Unchanged,
    /// It is at another path.
    Moved(String),
}

/// Why polling has failed.
#[derive(Debug, PartialEq, Eq, Error)]
pub(crate) enum PollError {
    #[error("it does not exist, or the token may not read it")]
    Absent,
    /// It is gone, or the forge rejects such requests, and says why.
    #[error("{0}")]
    Rejected(String),
    #[error("the forge refuses the token: it is missing, has expired or was revoked")]
    Refused,
    /// No request may come for that long.
    #[error("the rate limit of the token is used up")]
    Limited(Duration),
    /// The forge has an error, or says what cannot be read.
    #[error("{0}")]
    Failed(String),
    #[error("the forge does not answer: {0}")]
    Unanswered(String),
    #[error("the ledger takes no reports at the moment")]
    NotTaken,
}

impl PollError {
    /// Whether other requests with this token would fail too.
    pub(crate) const fn affects_all_requests(&self) -> bool {
        matches!(self, Self::Refused | Self::Limited(_) | Self::Unanswered(_))
    }
}

impl RateLimitedClient {
    pub(crate) fn new(api: Api, tenant: TenantId, clock: WallClock, metrics: Arc<GithubMetrics>) -> Self {
        Self { api, tenant, clock, metrics, allowance: None, limit: RateLimit::default() }
    }

    pub(crate) const fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    pub(crate) const fn address(&self) -> &ApiAddress {
        self.api.address()
    }

    pub(crate) fn set_token(&mut self, token: &Secret) {
        self.api.set_token(token);
    }

    /// The time that long ago, as texts of GitHub compare with it.
    pub(crate) fn time_before(&self, ago: Duration) -> String {
        let ago = u64::try_from(ago.as_nanos()).unwrap_or(u64::MAX);
        let then = UnixNanos::new((self.clock)().get().saturating_sub(ago));
        let mut text = then.to_text();
        text.truncate("2026-04-22T18:04:11".len());
        text
    }

    /// Whether more than half of the token's requests is left. The other half is for lists of changes.
    pub(crate) fn has_plenty(&self) -> bool {
        self.allowance.is_none_or(|Allowance { remaining, limit }| remaining > limit / 2)
    }

    /// Sends a `GET`, which is conditional if there is an entity tag.
    pub(crate) async fn get(&mut self, path: &str, known: Option<&HeaderValue>) -> Result<Found, PollError> {
        self.check_limit()?;
        let answered = self.api.get(path, known).await;
        self.classify(answered)
    }

    /// Sends a write once. After an error it may still have taken effect.
    pub(crate) async fn write(
        &mut self,
        method: Method,
        path: &str,
        body: &serde_json::Value,
    ) -> Result<Found, PollError> {
        self.check_limit()?;
        let answered = self.api.write(method, path, body).await;
        self.classify(answered)
    }

    fn check_limit(&self) -> Result<(), PollError> {
        self.limit.wait().map_or(Ok(()), |wait| Err(PollError::Limited(wait)))
    }

    fn classify(&mut self, answered: Result<Answer, Unanswered>) -> Result<Found, PollError> {
        let answer = match answered {
            Ok(answer) => answer,
            Err(error @ (Unanswered::TooLong(_) | Unanswered::Path(_))) => {
                self.count(Outcome::Failed);
                return Err(PollError::Failed(error.to_string()));
            }
            Err(error) => {
                self.count(Outcome::Unanswered);
                return Err(PollError::Unanswered(error.to_string()));
            }
        };
        let class = self.limit.observe(&answer, (self.clock)());
        self.count(outcome(class));
        if let Some(allowance) = Allowance::of(&answer.headers).filter(|_| self.api.forge == Forge::Github) {
            self.allowance = Some(allowance);
            self.metrics.has_left(&self.tenant, allowance.remaining);
        }
        match class {
            ResponseClass::Content => Ok(Found::Content(answer)),
            ResponseClass::Unchanged => Ok(Found::Unchanged),
            ResponseClass::Moved => {
                let to = answer.headers.get(header::LOCATION).and_then(|to| to.to_str().ok()).unwrap_or_default();
                let here = self.address().path_here(to).map(Found::Moved);
                here.ok_or_else(|| {
                    PollError::Rejected(format!("it has moved to {to:?}, which is not at the configured API"))
                })
            }
            ResponseClass::Absent => Err(PollError::Absent),
            ResponseClass::Rejected => Err(PollError::Rejected(explained(self.api.forge, &answer))),
            ResponseClass::Refused => Err(PollError::Refused),
            ResponseClass::Limited(limit) => Err(PollError::Limited(limit.wait())),
            ResponseClass::Failed => Err(PollError::Failed(format!("the answer has status {}", answer.status))),
        }
    }

    fn count(&self, outcome: Outcome) {
        if self.api.forge == Forge::Github {
            self.metrics.count(outcome);
        }
    }
}

/// Why the forge rejects a request, in its own words.
fn explained(forge: Forge, answer: &Answer) -> String {
    let said = error_message(answer);
    let hint = match answer.status {
        StatusCode::GONE if forge == Forge::Github => format!(
            ": the repository is deleted, or GitHub has ended version {API_VERSION} of its API, which a newer \
             plimsoll does not need"
        ),
        _ => String::new(),
    };
    format!("the answer has status {} {said:?}{hint}", answer.status)
}

const fn outcome(class: ResponseClass) -> Outcome {
    match class {
        ResponseClass::Content => Outcome::Changed,
        ResponseClass::Unchanged => Outcome::Unchanged,
        ResponseClass::Moved => Outcome::Moved,
        ResponseClass::Absent => Outcome::Absent,
        ResponseClass::Refused => Outcome::Refused,
        ResponseClass::Limited(_) => Outcome::Limited,
        ResponseClass::Rejected | ResponseClass::Failed => Outcome::Failed,
    }
}
