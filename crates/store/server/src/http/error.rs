//! Maps errors to the problem documents of the HTTP API.

use std::time::Duration;

use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use plimsoll_domain::projection::{Invalid, Refusal, Token};
use plimsoll_storage::engine::{BadRow, EngineError};
use plimsoll_storage::error::{Fence, ReadError, StoreFailure, WriteError};
use plimsoll_storage::ledger_error::LedgerError;
use plimsoll_wire::problem::{self, Kind, Problem, ProblemDocument};

use super::issuers::refusal::Refusal as TokenRefusal;
use super::response::entity_tag;

/// How long a client should wait for an election.
pub const ELECTION_RETRY: Duration = Duration::from_secs(1);

/// A problem to answer with, and the headers that belong to it.
#[derive(Debug, Clone)]
pub struct ApiError {
    pub problem: Box<Problem>,
    headers: Vec<(HeaderName, HeaderValue)>,
    /// The version of the artifact, if the problem is that it is retired.
    retired_version: Option<Box<Token>>,
    /// Why the request's token was refused, if that is the problem. The middleware finds it among the extensions of the response.
    token_refusal: Option<Box<TokenRefusal>>,
    /// The damage that has failed the request. The middleware finds it in the same way.
    bad_row: Option<Box<BadRow>>,
}

impl ApiError {
    pub fn new(kind: Kind, detail: impl Into<String>) -> Self {
        let problem = Box::new(Problem::new(kind, detail));
        Self { problem, headers: Vec::new(), retired_version: None, token_refusal: None, bad_row: None }
    }

    pub(super) fn because_of(self, refusal: TokenRefusal) -> Self {
        Self { token_refusal: Some(Box::new(refusal)), ..self }
    }

    pub(super) fn is_for_expired_token(&self) -> bool {
        matches!(self.token_refusal.as_deref(), Some(TokenRefusal::Expired { .. }))
    }

    fn unreadable(bad_row: Option<BadRow>) -> Self {
        let error = Self::new(
            Kind::StorageFailed,
            "this node cannot read the data of this request; see its log, and `plimsoll status` for damage",
        );
        Self { bad_row: bad_row.map(Box::new), ..error }.retry_after(OPERATOR_RETRY)
    }

    pub fn kind(&self) -> Kind {
        self.problem.known_kind().expect("an error is of a known kind")
    }

    pub fn in_field(mut self, field: impl Into<String>) -> Self {
        self.problem.field = Some(field.into());
        self
    }

    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Tells when to try again, in whole seconds, at least one.
    pub fn retry_after(self, after: Duration) -> Self {
        let seconds = after.as_secs() + u64::from(after.subsec_nanos() > 0);
        self.header(header::RETRY_AFTER, HeaderValue::from(seconds.max(1)))
    }

    pub(crate) fn not_projected() -> Self {
        Self::new(Kind::NotProjected, "this node has no artifact with that id")
    }

    /// The artifact is retired, and has had this version since.
    pub(crate) fn retired(version: Token) -> Self {
        let error = Self::new(Kind::NotProjected, "the artifact is deleted, or all its statuses are undone");
        Self { retired_version: Some(Box::new(version)), ..error }.header(header::ETAG, entity_tag(&version.to_text()))
    }

    /// The node is stopping: another one, or this one once it is back, will answer.
    pub fn stopping() -> Self {
        Self::not_ready("the node is stopping")
    }

    /// The same request is likely to succeed in a moment, or at another node.
    pub fn not_ready(detail: impl Into<String>) -> Self {
        Self::new(Kind::NotReady, detail).retry_after(Duration::from_secs(1))
    }

    /// A query parameter or a header, `name`, cannot be parsed.
    pub fn bad_request(name: &str, detail: impl std::fmt::Display) -> Self {
        Self::new(Kind::BadRequest, format!("{name} {detail}")).in_field(name)
    }
}

/// A field breaks a rule, such as "must not be empty".
pub fn invalid(field: &str, rule: impl std::fmt::Display) -> ApiError {
    ApiError::new(Kind::InvalidField, format!("{field} {rule}")).in_field(field)
}

impl From<Invalid> for ApiError {
    fn from(invalid: Invalid) -> Self {
        Self::new(Kind::InvalidField, invalid.to_string()).in_field(invalid.field)
    }
}

/// How long a client should wait where only an operator can help.
pub const OPERATOR_RETRY: Duration = Duration::from_secs(30);

/// How long where the store helps itself, which it tries every second.
pub const STORE_RETRY: Duration = Duration::from_secs(2);

/// A time that is up to this far ahead is taken for a difference of clocks, and beyond for a mistake.
const AHEAD_RETRIED_MAX: Duration = Duration::from_secs(60);

impl From<WriteError> for ApiError {
    fn from(error: WriteError) -> Self {
        let detail = error.to_string();
        match error {
            WriteError::Refused(refusal) => refusal.into(),
            WriteError::AheadOfClock { field, drift, clock_lag, .. }
                if drift.ahead <= AHEAD_RETRIED_MAX + clock_lag =>
            {
                let beyond = (drift.ahead - drift.drift_max).saturating_sub(clock_lag);
                let wait = Duration::from_secs(beyond.as_secs() + 1);
                Self::new(Kind::AheadOfClock, detail).in_field(field).retry_after(wait)
            }
            WriteError::AheadOfClock { field, .. } => Self::new(Kind::InvalidField, detail).in_field(field),
            // Only read repair brings a client's request a peer's fact from the future.
            WriteError::FromTheFuture(_) | WriteError::AfterPostponed => {
                Self::new(Kind::UnverifiableRef, detail).retry_after(STORE_RETRY)
            }
            WriteError::NotProjected => Self::not_projected(),
            WriteError::QuotaExceeded { .. } => {
                Self::new(Kind::QuotaExceeded, format!("{detail}. Undoing unwanted writes makes room"))
            }
            WriteError::HeldBack => Self::new(Kind::HeldBack, detail),
            WriteError::Overloaded { retry_after } => Self::new(Kind::Overloaded, detail).retry_after(retry_after),
            WriteError::DiskFull { .. } => Self::new(Kind::DiskFull, detail),
            WriteError::Fenced(Fence::Uncompared) => Self::not_ready(detail),
            WriteError::Fenced(Fence::Clock | Fence::Ahead) => {
                Self::new(Kind::ClockFenced, detail).retry_after(OPERATOR_RETRY)
            }
            WriteError::Fenced(Fence::Identity | Fence::NoMember) => {
                Self::new(Kind::NotReady, detail).retry_after(OPERATOR_RETRY)
            }
            WriteError::Read(error) => error.into(),
            WriteError::Unavailable(failure) => Self::new(kind_of(failure), detail).retry_after(STORE_RETRY),
            // The outcome is unknown. From "disk full" or "not ready", clients would conclude that nothing was stored.
            WriteError::Failed(_) => Self::new(Kind::StorageFailed, detail).retry_after(STORE_RETRY),
        }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        let kind = match refusal {
            Refusal::TransitionConflict => Kind::TransitionConflict,
            Refusal::Moved { .. } => Kind::ProjectionMoved,
            Refusal::UnknownPendingRef { .. } | Refusal::HiddenRef { .. } => Kind::UnknownPendingRef,
            Refusal::ResolvedRefConflict { .. } => Kind::ResolvedRefConflict,
            Refusal::TooLarge(invalid) => return invalid.into(),
        };
        Self::new(kind, refusal.to_string())
    }
}

/// Whether an answer with this status has the header `Retry-After`.
pub(crate) const fn has_retry_after(status: u16) -> bool {
    matches!(status, 423 | 429 | 503)
}

/// The kind of problem for a failure that stored nothing.
pub(crate) const fn kind_of(failure: StoreFailure) -> Kind {
    match failure {
        StoreFailure::DiskFull | StoreFailure::NoInodes => Kind::DiskFull,
        StoreFailure::NoDescriptors => Kind::Overloaded,
        StoreFailure::Disk | StoreFailure::Stuck => Kind::StorageFailed,
        StoreFailure::Closed => Kind::NotReady,
    }
}

impl From<ReadError> for ApiError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Failed(StoreFailure::Closed) | ReadError::Engine(EngineError::Reopening) => {
                Self::new(Kind::NotReady, error.to_string()).retry_after(STORE_RETRY)
            }
            ReadError::Failed(_) => Self::new(Kind::StorageFailed, error.to_string()).retry_after(STORE_RETRY),
            ReadError::Busy { .. } => {
                Self::new(Kind::Overloaded, error.to_string()).retry_after(Duration::from_secs(1))
            }
            error => {
                tracing::error!(%error, "cannot read the store");
                Self::unreadable(error.bad_row())
            }
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let retired_version = self.retired_version.map(|version| version.to_text());
        let document = ProblemDocument { problem: *self.problem, retired_version };
        let body = serde_json::to_vec(&document).unwrap_or_default();
        // Browsers keep a 410 for good, and would answer with it later.
        let headers = [(header::CONTENT_TYPE, problem::MEDIA_TYPE), (header::CACHE_CONTROL, "no-store")];
        let mut response = (status, headers, body).into_response();
        if let Some(refusal) = self.token_refusal {
            response.extensions_mut().insert(*refusal);
        }
        if let Some(row) = self.bad_row {
            response.extensions_mut().insert(*row);
        }
        let headers = response.headers_mut();
        headers.extend(self.headers);
        // Another node may do better, and a balancer that hands out connections chooses again only for a new one.
        if matches!(document.problem.known_kind(), Some(Kind::NotYetReplicated | Kind::StorageFailed | Kind::NotReady))
        {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        if has_retry_after(document.problem.status) {
            headers.entry(header::RETRY_AFTER).or_insert(HeaderValue::from(OPERATOR_RETRY.as_secs()));
        }
        response
    }
}

impl From<LedgerError> for ApiError {
    fn from(error: LedgerError) -> Self {
        tracing::error!(%error, "cannot read the ledger");
        Self::unreadable(error.bad_row())
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::clock::DriftExceeded;
    use plimsoll_domain::timestamp::UnixNanos;

    use super::*;

    #[test]
    fn a_time_up_to_a_minute_ahead_is_to_be_retried_and_a_later_one_is_invalid() {
        let retried = Kind::AheadOfClock;
        let invalid = Kind::InvalidField;
        // The last is a node that has slept for an hour, and has not followed its wall clock yet.
        for (millis, lag_s, kind) in
            [(501, 0, retried), (60_000, 0, retried), (60_001, 0, invalid), (3_600_000, 3_600, retried)]
        {
            let clock_lag = Duration::from_secs(lag_s);
            let drift = DriftExceeded { ahead: Duration::from_millis(millis), drift_max: Duration::from_millis(500) };
            let field = "committed_version";
            let now = UnixNanos::default();
            let error =
                ApiError::from(WriteError::AheadOfClock { field, time: now.after(drift.ahead), now, drift, clock_lag });
            assert!(error.problem.detail.starts_with("committed_version is "), "{:?}", error.problem);
            assert_eq!((error.kind(), error.problem.field.as_deref()), (kind, Some(field)));
        }
    }

    #[test]
    fn a_refused_write_is_distinguished_from_one_with_an_unknown_outcome() {
        assert_eq!(ApiError::from(WriteError::DiskFull { reserve_bytes: 1 }).kind(), Kind::DiskFull);
        let refused = ApiError::from(WriteError::Unavailable(StoreFailure::DiskFull));
        assert_eq!(refused.kind(), Kind::DiskFull);
        for failed in [
            ApiError::from(WriteError::Failed(StoreFailure::DiskFull)),
            ApiError::from(ReadError::Failed(StoreFailure::DiskFull)),
        ] {
            assert_eq!(failed.kind(), Kind::StorageFailed, "a retry may find the write stored");
            assert!(failed.problem.detail.contains("the data disk is full"), "{failed:?}");
        }
    }

    #[test]
    fn each_423_429_and_503_has_retry_after() {
        for kind in Kind::ALL {
            let response = ApiError::new(*kind, "").into_response();
            let is_expected = matches!(response.status().as_u16(), 423 | 429 | 503);
            assert_eq!(response.headers().contains_key(header::RETRY_AFTER), is_expected, "{kind:?}");
        }
        let soon = ApiError::new(Kind::NotReady, "").retry_after(Duration::from_secs(1)).into_response();
        let given: Vec<_> = soon.headers().get_all(header::RETRY_AFTER).iter().collect();
        assert_eq!(given, ["1"]);
    }

    #[test]
    fn the_cause_is_named() {
        for (failure, kind, cause) in [
            (StoreFailure::NoInodes, Kind::DiskFull, "inodes"),
            (StoreFailure::NoDescriptors, Kind::Overloaded, "file descriptors"),
            (StoreFailure::Stuck, Kind::StorageFailed, "hangs"),
            (StoreFailure::Disk, Kind::StorageFailed, "failed"),
        ] {
            let refused = ApiError::from(WriteError::Unavailable(failure));
            assert_eq!(refused.kind(), kind);
            assert!(refused.problem.detail.contains(cause), "{refused:?}");
        }
    }

    #[test]
    fn a_closed_store_leaves_the_outcome_of_a_write_open() {
        assert_eq!(ApiError::from(WriteError::Failed(StoreFailure::Closed)).kind(), Kind::StorageFailed);
        assert_eq!(ApiError::from(ReadError::Failed(StoreFailure::Closed)).kind(), Kind::NotReady);
    }
}
