//! Waits until a check passes: the gate of a deploy script.

use std::time::Duration;

use plimsoll_client::BackOff;
use plimsoll_domain::duration;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Notices;

/// The pause between two checks.
const BACK_OFF: BackOff = BackOff::new(Duration::from_millis(100), Duration::from_secs(1));

/// How long the last check may run past the timeout.
const LAST_CHECK_TIME: Duration = Duration::from_secs(5);

/// The longest deadline that a queue can have.
const TIMEOUT_MAX: Duration = Duration::from_hours(7 * 24);

/// The result of one check.
pub(crate) enum Gate<Value> {
    Open(Value),
    /// With the reason, for people.
    Closed(String),
}

/// Repeats a check until the gate is open or the time is over, also through outages. It prints each new reason.
pub(crate) async fn wait<Value>(
    timeout: Duration,
    notices: &Notices,
    mut check: impl AsyncFnMut() -> Result<Gate<Value>, Failure>,
) -> Result<Gate<Value>, Failure> {
    let deadline = Instant::now() + timeout;
    let mut back_off = BACK_OFF;
    let mut shown = String::new();
    loop {
        let reason = match timeout_at(deadline + LAST_CHECK_TIME, check()).await {
            Ok(Ok(Gate::Closed(reason))) => reason,
            Ok(Err(failure)) if failure.exit() == Exit::Transient => failure.summary(),
            Ok(open_or_failed) => return open_or_failed,
            Err(_) => "no node with a quorum has responded".to_owned(),
        };
        if Instant::now() >= deadline {
            return Ok(Gate::Closed(reason));
        }
        if reason != shown {
            notices.remark(format!("waiting: {reason}"));
            shown = reason;
        }
        sleep_until(deadline.min(Instant::now() + back_off.failed())).await;
    }
}

/// Reads the `--timeout` of a wait. A number without a unit counts seconds.
pub(crate) fn parse_timeout(text: &str) -> Result<Duration, &'static str> {
    let unit = if text.parse::<f64>().is_ok() { "s" } else { "" };
    let time = duration::parse(&format!("{text}{unit}"));
    time.filter(|time| *time <= TIMEOUT_MAX).ok_or("must be a time of up to 7 days, such as 90, 90s, 30m or 2h")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_needs_no_unit_and_has_a_limit() {
        for (text, millis) in [("0", 0), ("0.5", 500), ("90", 90_000), ("90s", 90_000), ("7d", 604_800_000)] {
            assert_eq!(parse_timeout(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "-1", "inf", "1m30", "8d"] {
            assert!(parse_timeout(text).is_err(), "{text}");
        }
    }
}
