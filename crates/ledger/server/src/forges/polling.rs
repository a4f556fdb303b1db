//! What the polls of all topics share.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use super::recorder::RecordError;
use crate::forge_api::poll_error::PollError;

/// How far back the first poll reads.
pub(super) const RECENT_PAST: Duration = Duration::from_secs(30 * 86_400);

/// How far a poll reads into the time before the previous one: lists lag, and clocks differ.
const OVERLAP: Duration = Duration::from_secs(600);

/// Why a poll has failed. The next poll asks for the same data again.
#[derive(Debug, Error)]
pub(super) enum TopicError {
    #[error(transparent)]
    Forge(#[from] PollError),
    #[error(transparent)]
    Record(#[from] RecordError),
}

pub(super) fn before(time: UnixNanos, duration: Duration) -> UnixNanos {
    UnixNanos::new(time.get().saturating_sub(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)))
}

/// From when a poll reads, by the time of the previous poll.
pub(super) fn since(polled_at: Option<UnixNanos>, now: UnixNanos) -> UnixNanos {
    polled_at.map_or(before(now, RECENT_PAST), |at| before(at, OVERLAP))
}
