//! The answer to the question `time`.

use std::time::Duration;

use plimsoll_domain::skew::Skew;
use plimsoll_domain::timestamp::UnixNanos;

use super::super::{FrameError, decode, encode};

/// The version that brought this frame.
const SCHEMA: u8 = 16;

/// The clocks of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Time {
    /// The time that it stamps with.
    pub now: UnixNanos,
    /// A step that it has not followed: how far its wall clock is ahead of `now`, and for how long it has been.
    pub step: Option<(Skew, Duration)>,
    /// For how long its time has been that of most members, if it is.
    pub right_for: Option<Duration>,
}

/// Writes the answer, with its length.
pub fn encode_time(time: Time) -> Vec<u8> {
    let nanos = |duration: Duration| u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
    let step = time.step.map(|(size, age)| (size.0, nanos(age)));
    encode(SCHEMA, &(time.now.get(), step, time.right_for.map(nanos)))
}

pub fn decode_time(frame: &[u8]) -> Result<Time, FrameError> {
    let (now, step, right_for): (u64, Option<(i64, u64)>, Option<u64>) = decode(SCHEMA, frame)?;
    let step = step.map(|(size, age)| (Skew(size), Duration::from_nanos(age)));
    Ok(Time { now: UnixNanos::new(now), step, right_for: right_for.map(Duration::from_nanos) })
}
