//! Tracks the attempts of one request, and decides whether a retry is safe.

use std::num::NonZeroU32;
use std::time::Duration;

use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use crate::attempt_order::{AttemptOrder, Next, Reach, Situation};
use crate::call::{Shared, pause};
use crate::endpoint_choice::EndpointIndex;
use crate::error::{Cause, Error, Failure, Outcome};
use crate::retry::{AttemptsLimit, RetryPolicy};

/// Which failed attempts may be followed by another, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// It changes nothing: after any temporary failure.
    Read,
    /// Applying it twice is applying it once, on any nodes: after any temporary failure.
    Idempotent,
    /// Applying it twice on one node is applying it once: after any temporary failure. But once it may have been applied at a node, only
    /// there: another one, which has not heard of it, would judge it anew.
    IdempotentHere,
    /// Applying it twice may undo what came in between: only when the attempt certainly did nothing.
    IfNotApplied,
}

/// The attempts so far.
pub(crate) struct Attempts {
    began: Instant,
    failed: u32,
    outcome: Outcome,
    attempt_order: AttemptOrder,
    is_pinned: bool,
    had_transient_failure: bool,
    /// Whether the node did not accept the token of the last attempt.
    pub(crate) was_unauthenticated: bool,
    /// Replaces the client's retry policy.
    pub(crate) policy: Option<RetryPolicy>,
    /// Whether a node that is behind is a reason to try again.
    pub(crate) awaits_position: bool,
}

impl Attempts {
    pub(crate) fn begin() -> Self {
        let attempt_order = AttemptOrder::default();
        Self {
            began: Instant::now(),
            failed: 0,
            outcome: Outcome::NotApplied,
            attempt_order,
            is_pinned: false,
            had_transient_failure: false,
            was_unauthenticated: false,
            policy: None,
            awaits_position: false,
        }
    }

    /// For a request that must stay at one endpoint.
    pub(crate) fn begin_pinned() -> Self {
        Self { is_pinned: true, ..Self::begin() }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Records a failed attempt and waits for the back-off. Returns the endpoint of the next attempt, or the final error.
    pub(crate) async fn retry(
        &mut self,
        at: EndpointIndex,
        failure: Failure,
        repeat: Repeat,
        shared: &Shared,
    ) -> Result<EndpointIndex, Error> {
        self.outcome = self.outcome.max(failure.cause.outcome());
        shared.pool.failed(at, &failure);
        match self.decide_next(at, &failure, self.reach(&failure.cause, repeat, shared), shared) {
            Next::Attempt { at: next, after } => {
                pause(after).await;
                Ok(next)
            }
            Next::GiveUp => Err(self.error(at, failure, repeat, shared)),
        }
    }

    /// Counts a failed attempt, and chooses the next one within `reach`; `None` allows no retry. The endpoint's health is not updated.
    ///
    /// A token can expire on its way to the node. So a renewable one gets a second attempt at once, but never a third in a row.
    pub(crate) fn decide_next(
        &mut self,
        at: EndpointIndex,
        failure: &Failure,
        reach: Option<Reach>,
        shared: &Shared,
    ) -> Next {
        self.failed += 1;
        if !matches!(failure.cause, Cause::Connect(_)) {
            shared.pool.note_connection();
        }
        let may_have_expired = failure.cause.is_unauthenticated() && !self.was_unauthenticated;
        self.was_unauthenticated = failure.cause.is_unauthenticated();
        if may_have_expired && shared.pool.transport(at).renews_token() {
            return Next::Attempt { at, after: Duration::ZERO };
        }
        let Some(mut reach) = reach else { return Next::GiveUp };
        self.had_transient_failure |= failure.cause.is_transient() && !failure.cause.is_tls_mismatch();
        // A refusing proxy or a TLS mismatch at one endpoint must not end the retries at another, whose node may only be restarting.
        let another_may_recover = self.had_transient_failure && shared.pool.len() > 1;
        let is_misconfigured = failure.cause.is_foreign() || failure.cause.is_tls_mismatch();
        if reach == Reach::Elsewhere && is_misconfigured && another_may_recover {
            reach = Reach::Anywhere;
        }
        let situation = Situation {
            order: &shared.pool.order(),
            policy: self.policy_now(shared),
            now: Instant::now(),
            elapsed: self.elapsed(),
            draw: shared.jitter.draw(),
        };
        let next = self.attempt_order.next(at, failure.retry_after, reach, &situation);
        if let Next::Attempt { after, .. } = next {
            shared.pool.retries(at, failure, self.elapsed() + after);
        }
        next
    }

    fn policy_now(&self, shared: &Shared) -> RetryPolicy {
        let policy = self.policy.unwrap_or(shared.retry);
        let retries = policy.attempts_max > NonZeroU32::MIN;
        if retries && shared.pool.has_connected() && shared.attempts_limit == AttemptsLimit::UntilConnected {
            RetryPolicy { attempts_max: NonZeroU32::MAX, ..policy }
        } else {
            policy
        }
    }

    fn reach(&self, cause: &Cause, repeat: Repeat, shared: &Shared) -> Option<Reach> {
        let may_go = match repeat {
            Repeat::Read | Repeat::Idempotent => Some(Reach::Anywhere),
            Repeat::IdempotentHere if self.outcome == Outcome::NotApplied => Some(Reach::Anywhere),
            Repeat::IdempotentHere => Some(Reach::Here),
            Repeat::IfNotApplied => (self.outcome == Outcome::NotApplied).then_some(Reach::Anywhere),
        };
        match may_go.filter(|_| self.awaits_position || !is_final(cause))? {
            // If the client's settings have worked before, an operator may be replacing the certificate right now.
            reach if cause.is_tls_mismatch() && !shared.pool.has_connected() => {
                (reach == Reach::Anywhere && !self.is_pinned).then_some(Reach::Elsewhere)
            }
            reach if cause.is_transient() => Some(if self.is_pinned { Reach::Here } else { reach }),
            Reach::Anywhere if cause.may_pass_elsewhere() && !self.is_pinned => Some(Reach::Elsewhere),
            _ => None,
        }
    }

    /// Whether one of the attempts may have had an effect.
    pub(crate) fn may_be_applied(&self) -> bool {
        self.outcome != Outcome::NotApplied
    }

    /// Takes note that something may have been applied.
    pub(crate) fn doubt(&mut self) {
        self.outcome = self.outcome.max(Outcome::Unknown);
    }

    /// The failure as the caller is told it.
    pub(crate) fn error(&self, at: EndpointIndex, failure: Failure, repeat: Repeat, shared: &Shared) -> Error {
        let outcome = if repeat == Repeat::Read { Outcome::NotApplied } else { self.outcome };
        Error::new(failure, outcome, self.failed).at(shared.pool.url(at))
    }
}

/// Without a ledger, or with members of an older version, only an operator can help, and a member that has not agreed to one is named.
///
/// The caller said how long to wait for a transition to arrive; waiting again would be longer than that. And a transition
/// that is on too few disks stands: it goes on replicating, whether it is posted again or not.
fn is_final(cause: &Cause) -> bool {
    let Cause::Problem(problem) = cause else { return false };
    matches!(
        problem.known_kind(),
        Some(
            Kind::NotYetReplicated
                | Kind::UnderReplicated
                | Kind::LedgerNotFormed
                | Kind::MemberDisagrees
                | Kind::UpgradeNeeded
        )
    )
}
