//! The fields that reports of deployments and of verdicts both have.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::environments::counts_from;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_storage::error::{Fence, WriteError};

/// How far a known report may lie in the future because the clocks of two members differ.
const SKEW_MAX: Duration = Duration::from_secs(5);

/// Refuses a report with its sender's time while an earlier one, from a clock that was ahead, lies in the future. It would count as the
/// older of the two. `arrival` is the time after all known reports.
pub(crate) fn check_none_ahead(arrival: UnixNanos, now: UnixNanos) -> Result<(), WriteError> {
    if arrival.since(now) > SKEW_MAX { Err(WriteError::Fenced(Fence::Ahead)) } else { Ok(()) }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SenderTime {
    /// From when the report counts.
    pub(crate) at: UnixNanos,
    /// The time that its sender has given, if any.
    pub(crate) claimed: Option<UnixNanos>,
}

impl SenderTime {
    pub(crate) fn parse(field: &str, text: Option<&str>, arrival: UnixNanos, now: UnixNanos) -> Result<Self, ApiError> {
        let rule = "must be a time of RFC 3339 with its zone, such as 2026-12-24T18:30:00Z";
        let claimed = text.map(|text| time(text).ok_or_else(|| invalid(field, rule))).transpose()?;
        if claimed.is_some() {
            check_none_ahead(arrival, now)?;
        }
        let at = counts_from(claimed.unwrap_or(arrival), arrival).map_err(|rule| invalid(field, rule))?;
        Ok(Self { at, claimed })
    }
}

/// Also with an offset such as `+0100`, as `date +%z` writes it.
fn time(text: &str) -> Option<UnixNanos> {
    UnixNanos::from_rfc3339(text).or_else(|| {
        let (rest, minutes) = text.split_at_checked(text.len().checked_sub(2)?)?;
        UnixNanos::from_rfc3339(&format!("{rest}:{minutes}"))
    })
}

/// Pages link to it, so other schemes are refused.
pub(crate) fn web_link<'a>(field: &str, text: &'a str) -> Result<&'a str, ApiError> {
    let is_web = |scheme: &str| scheme.eq_ignore_ascii_case("https") || scheme.eq_ignore_ascii_case("http");
    if !text.split_once("://").is_some_and(|(scheme, rest)| is_web(scheme) && !rest.is_empty()) {
        return Err(invalid(field, "must begin with https:// or http://, and have a host"));
    }
    Ok(text)
}
