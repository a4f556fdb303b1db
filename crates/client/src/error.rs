//! Errors of requests, with their outcome, and errors of the configuration.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use plimsoll_dial::https::Mismatch;
use plimsoll_wire::problem::{Kind, Problem};

use crate::endpoint_choice::ENDPOINTS_MAX;

/// A request that failed, after all the attempts it was given.
#[derive(Debug, thiserror::Error)]
#[error("{cause}{}", if self.follows_lost_attempt() { "; an earlier attempt may still take effect" } else { "" })]
pub struct Error {
    cause: Cause,
    outcome: Outcome,
    attempts: u32,
    retry_after: Option<Duration>,
    retired_version: Option<Box<str>>,
    url: Option<Arc<str>>,
}

impl Error {
    pub(crate) fn new(failure: Failure, outcome: Outcome, attempts: u32) -> Self {
        let Failure { cause, retry_after, retired_version } = failure;
        Self { cause, outcome, attempts, retry_after, retired_version, url: None }
    }

    /// A request that was never sent.
    pub(crate) fn unsent(cause: Cause) -> Self {
        Self::new(cause.into(), Outcome::NotApplied, 0)
    }

    /// The same error, of the endpoint with this URL.
    pub(crate) fn at(self, url: &Arc<str>) -> Self {
        Self { url: Some(Arc::clone(url)), ..self }
    }

    /// The same error, with more known about its effect.
    pub(crate) fn with_outcome(self, outcome: Outcome) -> Self {
        Self { outcome, ..self }
    }

    /// The cause of the last failure.
    #[must_use]
    pub const fn cause(&self) -> &Cause {
        &self.cause
    }

    /// What is known about the effect of all attempts together.
    #[must_use]
    pub const fn outcome(&self) -> Outcome {
        self.outcome
    }

    /// Whether the last attempt changed nothing, but an earlier one has an unknown outcome. The last cause is then no proof that the
    /// request has failed: a `412` may be followed by the write itself.
    #[must_use]
    pub fn follows_lost_attempt(&self) -> bool {
        self.outcome == Outcome::Unknown && self.cause.outcome() == Outcome::NotApplied
    }

    /// The number of attempts.
    #[must_use]
    pub const fn attempts(&self) -> u32 {
        self.attempts
    }

    /// The URL of the node of the last attempt, if there was one.
    #[must_use]
    pub fn url(&self) -> Option<&str> {
        self.url.as_deref()
    }

    /// The time after which the node accepts a retry, if it named one (`Retry-After`).
    #[must_use]
    pub const fn retry_after(&self) -> Option<Duration> {
        self.retry_after
    }

    /// With `not-projected`: the version of the artifact, if it is retired. `None` if it has not reached the node, or never existed.
    #[must_use]
    pub fn retired_version(&self) -> Option<&str> {
        self.retired_version.as_deref()
    }

    /// The problem that the node returned, if it did.
    #[must_use]
    pub fn problem(&self) -> Option<&Problem> {
        match &self.cause {
            Cause::Problem(problem) => Some(problem),
            _ => None,
        }
    }

    /// The kind of that problem, if this version knows it.
    #[must_use]
    pub fn kind(&self) -> Option<Kind> {
        self.problem().and_then(Problem::known_kind)
    }

    /// Whether this is a temporary failure: the same request may succeed later.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        self.cause.is_transient()
    }
}

/// What is known about the effect of a request on the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// The request changed nothing. This is always so for reads.
    NotApplied,
    /// The request may have been applied. Post a transition again, with the same `transition_id`, to find out; look at
    /// the artifact before deleting again.
    Unknown,
    /// The request was applied, although the response is an error: `under-replicated`.
    Applied,
}

/// The cause of a failed attempt. Each variant says which state it leaves, and whether to retry.
#[derive(Debug, thiserror::Error)]
pub enum Cause {
    /// An argument is not valid in a request. Nothing was sent, and a retry gives the same result.
    #[error("{argument} is invalid: {rule}")]
    InvalidArgument {
        /// The argument.
        argument: &'static str,
        /// The rule it breaks.
        rule: &'static str,
    },
    /// No connection to the node, or [no token](Cause::lacks_token) for the request. Nothing was sent; retry.
    #[error("{}", .0.why_unsent())]
    Connect(#[source] TransportError),
    /// No response in time. A write may have been applied: see [`Outcome::Unknown`].
    #[error("no response within {after:?}")]
    Timeout {
        /// How long the attempt waited.
        after: Duration,
    },
    /// The connection was lost before the response was complete. A write may have been applied: see
    /// [`Outcome::Unknown`].
    #[error("the connection was lost before the response was complete")]
    Dropped(#[source] TransportError),
    /// The node returned a problem. Its kind says which state it leaves, and [`Cause::is_transient`] whether to retry.
    #[error("{}", .0.detail)]
    Problem(Box<Problem>),
    /// The response is not from Plimsoll: another program may use this address. A write may have been applied, unless
    /// the status is a 4xx. Retry only after status 429 or 5xx.
    #[error("the response is not from Plimsoll: status {status}, {what}")]
    UnexpectedAnswer {
        /// The status.
        status: StatusCode,
        /// The reason.
        what: &'static str,
    },
    /// The response is larger than this client accepts. A write may have been applied, and a retry gives the same
    /// result.
    #[error("the response is larger than {limit_bytes} bytes")]
    AnswerTooLarge {
        /// The bound.
        limit_bytes: usize,
    },
    /// The node whose change feed was followed stayed unreachable for as long as the retry policy lasts. The feed
    /// continues at another node, from its present state on, and changes in between are missing. Read the list again,
    /// then continue.
    #[error("the change feed continues at {to}; changes since the last event are missing")]
    FeedMoved {
        /// The URL of the previous node; `None` if it is not known which node sent the position.
        from: Option<Arc<str>>,
        /// The URL of the node that is followed now.
        to: Arc<str>,
    },
}

impl Cause {
    /// Whether this is a temporary failure: the same request may succeed later.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Timeout { .. } | Self::Dropped(_) => true,
            Self::Problem(problem) => is_transient_status(problem.status),
            Self::UnexpectedAnswer { status, .. } => is_transient_status(status.as_u16()),
            Self::InvalidArgument { .. } | Self::AnswerTooLarge { .. } | Self::FeedMoved { .. } => false,
        }
    }

    /// Whether the [token source](crate::Builder::token_source) has failed, and not the node.
    #[must_use]
    pub fn lacks_token(&self) -> bool {
        matches!(self, Self::Connect(TransportError(reason)) if matches!(**reason, Reason::NoToken(_)))
    }

    /// What to change, if the URL has the wrong scheme, or the node's certificate has an unknown authority or another name.
    ///
    /// A client that has never reached a node tries each URL only once after such a failure. The failure still counts as
    /// [transient](Self::is_transient), so that a follower outlasts a wrong certificate: pause before you call again.
    #[must_use]
    pub fn tls_advice(&self) -> Option<&'static str> {
        let Self::Connect(source) = self else { return None };
        source.tls_mismatch().map(Mismatch::advice)
    }

    pub(crate) fn is_tls_mismatch(&self) -> bool {
        self.tls_advice().is_some()
    }

    /// Whether the node does not accept the token.
    pub(crate) fn is_unauthenticated(&self) -> bool {
        matches!(self, Self::Problem(problem) if problem.known_kind() == Some(Kind::Unauthenticated))
    }

    /// Whether the response is not from a node, but for example from a proxy in front of it.
    pub(crate) const fn is_foreign(&self) -> bool {
        matches!(self, Self::UnexpectedAnswer { .. })
    }

    /// Whether another endpoint may succeed where a retry at this one would not: a proxy refuses, or the disk is full.
    pub(crate) fn may_pass_elsewhere(&self) -> bool {
        self.is_foreign() || matches!(self, Self::Problem(problem) if problem.known_kind() == Some(Kind::DiskFull))
    }

    /// Whether the request has reached only other nodes than the one that it is for.
    pub(crate) fn is_misdirected(&self) -> bool {
        matches!(self, Self::Problem(problem) if problem.known_kind() == Some(Kind::OtherNode))
    }

    /// Whether bytes that were sent have to be sent again.
    pub(crate) fn is_of_gone_bytes(&self) -> bool {
        matches!(self, Self::Problem(problem) if problem.known_kind() == Some(Kind::BytesNotHere))
    }

    /// Whether it says something about the node, and not only about the request: then other requests go elsewhere too.
    /// A full disk does not: the node serves reads.
    pub(crate) fn is_of_the_node(&self) -> bool {
        match self {
            Self::Connect(_) => !self.lacks_token(),
            Self::Timeout { .. } | Self::Dropped(_) => true,
            // These three say that a part of this request is too large for a proxy.
            Self::UnexpectedAnswer { status, .. } => !matches!(status.as_u16(), 413 | 414 | 431),
            Self::Problem(problem) => matches!(
                problem.known_kind(),
                Some(Kind::NotReady | Kind::Overloaded | Kind::StorageFailed | Kind::RateLimited | Kind::NoMajority)
            ),
            Self::InvalidArgument { .. } | Self::AnswerTooLarge { .. } | Self::FeedMoved { .. } => false,
        }
    }

    /// What one attempt that ended so did to the node.
    pub(crate) fn outcome(&self) -> Outcome {
        match self {
            Self::InvalidArgument { .. } | Self::Connect(_) | Self::FeedMoved { .. } => Outcome::NotApplied,
            Self::Timeout { .. } | Self::Dropped(_) | Self::AnswerTooLarge { .. } => Outcome::Unknown,
            // A proxy that has timed out or lost its client may have passed the request on.
            Self::UnexpectedAnswer { status, .. } if matches!(status.as_u16(), 408 | 499) => Outcome::Unknown,
            Self::UnexpectedAnswer { status, .. } if status.is_client_error() => Outcome::NotApplied,
            Self::UnexpectedAnswer { .. } => Outcome::Unknown,
            Self::Problem(problem) => problem_outcome(problem),
        }
    }
}

/// Statuses after which the same request may succeed. 501 and 505 are the same each time; 507 needs an operator to make room. 408 says that
/// the body was too slow, which a better moment cures (RFC 9110, section 15.5.9). After 421, a load balancer may find the node again.
pub(crate) const fn is_transient_status(status: u16) -> bool {
    matches!(status, 408 | 421 | 423 | 429 | 500 | 502 | 503 | 504)
}

fn problem_outcome(problem: &Problem) -> Outcome {
    match problem.known_kind() {
        Some(Kind::UnderReplicated) => Outcome::Applied,
        Some(
            Kind::NotReady
            | Kind::ClockFenced
            | Kind::AheadOfClock
            | Kind::UnverifiableRef
            | Kind::Overloaded
            | Kind::NotYetReplicated
            | Kind::ProductUnavailable
            | Kind::LedgerNotFormed
            | Kind::MemberDisagrees
            | Kind::UpgradeNeeded
            | Kind::NoMajority
            | Kind::DiskFull
            | Kind::QuotaExceeded,
        ) => Outcome::NotApplied,
        _ if problem.status < 500 => Outcome::NotApplied,
        _ => Outcome::Unknown,
    }
}

/// One failed attempt.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) cause: Cause,
    pub(crate) retry_after: Option<Duration>,
    pub(crate) retired_version: Option<Box<str>>,
}

impl From<Cause> for Failure {
    fn from(cause: Cause) -> Self {
        Self { cause, retry_after: None, retired_version: None }
    }
}

/// What the transport reports. Its text tells the whole chain of reasons.
#[derive(Debug)]
pub struct TransportError(Box<Reason>);

#[derive(Debug)]
enum Reason {
    Request(hyper_util::client::legacy::Error),
    Body(hyper::Error),
    Ended,
    NoToken(String),
}

impl TransportError {
    pub(crate) fn request(error: hyper_util::client::legacy::Error) -> Self {
        Self(Box::new(Reason::Request(error)))
    }

    pub(crate) fn body(error: hyper::Error) -> Self {
        Self(Box::new(Reason::Body(error)))
    }

    /// The answer ended where more of it was due.
    pub(crate) fn ended() -> Self {
        Self(Box::new(Reason::Ended))
    }

    /// The token source has failed.
    pub(crate) fn no_token(reason: String) -> Self {
        Self(Box::new(Reason::NoToken(reason)))
    }

    pub(crate) fn tls_mismatch(&self) -> Option<Mismatch> {
        let Reason::Request(error) = &*self.0 else { return None };
        let mut reasons = std::iter::successors(std::error::Error::source(error), |&reason| reason.source());
        reasons.find_map(|reason| Mismatch::of(reason.downcast_ref::<std::io::Error>()?))
    }

    fn why_unsent(&self) -> String {
        match &*self.0 {
            Reason::NoToken(reason) => format!("cannot get a token: {reason}"),
            _ => "cannot connect to the node".to_owned(),
        }
    }
}

impl fmt::Display for TransportError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut reason: &dyn std::error::Error = match &*self.0 {
            Reason::Request(error) => error,
            Reason::Body(error) => error,
            Reason::Ended => return formatter.write_str("the answer ended early"),
            Reason::NoToken(reason) => return formatter.write_str(reason),
        };
        write!(formatter, "{reason}")?;
        while let Some(deeper) = reason.source() {
            write!(formatter, ": {deeper}")?;
            reason = deeper;
        }
        Ok(())
    }
}

impl std::error::Error for TransportError {}

/// Why a client cannot be built. Nothing was sent; retrying gives the same.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The URL is not the base of a node's routes.
    #[error("{url:?} is not the URL of a node, such as http://host:port, without user, query or fragment")]
    InvalidUrl {
        /// The URL.
        url: String,
    },
    /// No longer returned: the client supports TLS.
    #[error("{url:?} needs TLS, which this client does not support")]
    HttpsNotSupported {
        /// The URL.
        url: String,
    },
    /// The URL needs TLS, but the system has no certificates of certificate authorities.
    #[error(
        "{url:?} needs TLS, but the certificates of the system's certificate authorities cannot be read ({why}): install them, or set \
         SSL_CERT_FILE to a file that has them"
    )]
    NoAuthorities {
        /// The URL.
        url: String,
        /// The reason.
        why: String,
    },
    /// There is no URL, or there are too many.
    #[error("a client accepts 1 to {ENDPOINTS_MAX} URLs, not {given}")]
    UrlCount {
        /// The number of URLs.
        given: usize,
    },
    /// Two URLs are the same.
    #[error("{url:?} is given twice")]
    RepeatedUrl {
        /// The URL.
        url: String,
    },
    /// The API token is not valid in a header.
    #[error("the API token is empty, or has a space or a character that is not visible ASCII")]
    InvalidToken,
    /// A timeout of zero would fail every request.
    #[error("a timeout must be greater than zero")]
    ZeroTimeout,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_problem_is_transient_or_not_as_documented() {
        let transient: Vec<&str> = Kind::ALL
            .iter()
            .filter(|kind| Cause::Problem(Box::new(Problem::new(**kind, ""))).is_transient())
            .map(|kind| kind.name())
            .collect();
        for name in
            ["slow-body", "rate-limited", "internal", "overloaded", "not-ready", "not-yet-replicated", "other-node"]
        {
            assert!(transient.contains(&name), "{name} may pass");
        }
        for kind in
            Kind::ALL.iter().filter(|kind| matches!(kind.status(), 400..=407 | 409..=420 | 422 | 424..=428 | 507))
        {
            assert!(!transient.contains(&kind.name()), "{} does not pass by itself", kind.name());
        }
    }

    #[test]
    fn a_refusal_is_not_applied_and_a_server_failure_has_an_unknown_outcome() {
        let outcome = |kind| Cause::Problem(Box::new(Problem::new(kind, ""))).outcome();
        assert_eq!(outcome(Kind::RateLimited), Outcome::NotApplied);
        assert_eq!(outcome(Kind::Overloaded), Outcome::NotApplied);
        assert_eq!(outcome(Kind::TransitionConflict), Outcome::NotApplied);
        assert_eq!(outcome(Kind::Internal), Outcome::Unknown);
        assert_eq!(outcome(Kind::StorageFailed), Outcome::Unknown);
        assert_eq!(outcome(Kind::DiskFull), Outcome::NotApplied);
        assert_eq!(outcome(Kind::UnderReplicated), Outcome::Applied);
    }

    #[test]
    fn an_unexpected_501_or_507_is_not_transient() {
        let unexpected =
            |status| Cause::UnexpectedAnswer { status: StatusCode::from_u16(status).unwrap(), what: "no problem" };
        assert!(!unexpected(501).is_transient());
        assert!(!unexpected(507).is_transient());
        assert!(unexpected(502).is_transient());
        assert_eq!(unexpected(502).outcome(), Outcome::Unknown);
        assert_eq!(unexpected(418).outcome(), Outcome::NotApplied);
    }
}
