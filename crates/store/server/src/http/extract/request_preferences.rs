//! `Prefer` (RFC 7240), and headers of the API's own.

use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue};
use plimsoll_cluster::projection::acknowledging::Ack;
use tokio::time::Instant;

use crate::http::error::ApiError;

/// The longest a request waits: proxies give an answer up after 60 seconds.
const WAIT_SECONDS_MAX: u64 = 50;

pub(crate) const PREFER: HeaderName = HeaderName::from_static("prefer");
static PLIMSOLL_ACK: HeaderName = HeaderName::from_static("plimsoll-ack");
pub static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
pub(crate) static PLIMSOLL_CONSISTENCY: HeaderName = HeaderName::from_static("plimsoll-consistency");
static PLIMSOLL_KEEP_ORDER: HeaderName = HeaderName::from_static("plimsoll-keep-order");

/// How long a client is ready to wait, as far as the node goes along with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wait {
    seconds: u64,
}

impl Wait {
    pub const fn duration(self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    /// When a wait ends that begins now.
    pub(crate) fn deadline(self) -> Instant {
        Instant::now() + self.duration()
    }

    /// The value of `Preference-Applied`.
    pub(crate) fn applied(self) -> HeaderValue {
        HeaderValue::try_from(format!("wait={}", self.seconds)).expect("digits are visible ASCII")
    }
}

pub const RESPOND_ASYNC: &str = "respond-async";

/// Whether a client accepts that its request takes effect later.
pub fn prefers_async(headers: &HeaderMap) -> bool {
    preferences(headers).any(|preference| preference.trim().eq_ignore_ascii_case(RESPOND_ASYNC))
}

/// Whether a client wants the items of a list whole.
pub(crate) fn prefers_whole_items(headers: &HeaderMap) -> bool {
    preferences(headers).any(|preference| preference.trim().eq_ignore_ascii_case("return=representation"))
}

/// Without their parameters.
fn preferences(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(PREFER).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(|preference| preference.split(';').next().unwrap_or(""))
}

/// The wait a client prefers. As RFC 7240 has it, the first one counts, and a preference that cannot be read is none.
pub fn preferred_wait(headers: &HeaderMap) -> Option<Wait> {
    let mut waits = preferences(headers).filter_map(|preference| {
        let (name, value) = preference.split_once('=')?;
        name.trim().eq_ignore_ascii_case("wait").then(|| value.trim().trim_matches('"'))
    });
    let digits = waits.next()?;
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let seconds = digits.parse().unwrap_or(u64::MAX).min(WAIT_SECONDS_MAX);
    Some(Wait { seconds })
}

/// Where a write has to be on disk before the answer: `2` members, or `regions=2`. `None` without the header.
pub(crate) fn wanted_ack(headers: &HeaderMap) -> Result<Option<Ack>, ApiError> {
    let mut lines = headers.get_all(&PLIMSOLL_ACK).iter();
    let Some(line) = lines.next() else { return Ok(None) };
    let refusal = || {
        let rule = "must be one number of members, such as 2, or of regions, such as regions=2";
        ApiError::bad_request("plimsoll-ack", rule)
    };
    if lines.next().is_some() {
        return Err(refusal());
    }
    line.to_str().ok().and_then(parse_ack).map(Some).ok_or_else(refusal)
}

/// Reads `2` or `regions=2`.
fn parse_ack(text: &str) -> Option<Ack> {
    let (unit, digits) = match text.split_once('=') {
        Some((unit, digits)) => (Some(unit), digits),
        None => (None, text),
    };
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    match unit {
        None => digits.parse().ok().map(Ack::Members),
        Some(unit) if unit.eq_ignore_ascii_case("regions") => digits.parse().ok().map(Ack::Regions),
        Some(_) => None,
    }
}

/// Whether a refused line of a batch holds back what follows of its artifact.
pub(crate) fn keeps_order(headers: &HeaderMap) -> Result<bool, ApiError> {
    match headers.get(&PLIMSOLL_KEEP_ORDER).map(HeaderValue::as_bytes) {
        None | Some(b"false") => Ok(false),
        Some(b"true") => Ok(true),
        Some(_) => Err(ApiError::bad_request("plimsoll-keep-order", "must be true or false")),
    }
}

/// Whether the client asks for a linearizable read.
pub fn wants_latest(headers: &HeaderMap) -> Result<bool, ApiError> {
    match headers.get(&PLIMSOLL_CONSISTENCY).map(HeaderValue::as_bytes) {
        None | Some(b"local") => Ok(false),
        Some(b"latest") => Ok(true),
        Some(_) => Err(ApiError::bad_request("plimsoll-consistency", "must be latest or local")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(name: &HeaderName, lines: &[&'static str]) -> HeaderMap {
        lines.iter().map(|line| (name.clone(), HeaderValue::from_static(line))).collect()
    }

    #[test]
    fn the_first_wait_counts_and_is_bounded() {
        for (lines, expected) in [
            (vec!["wait=5"], Some(5)),
            (vec!["respond-async, Wait = \"7\"; foo=bar, wait=9"], Some(7)),
            (vec!["return=minimal", "wait=3"], Some(3)),
            (vec!["wait=0"], Some(0)),
            (vec!["wait=51"], Some(50)),
            (vec!["wait=99999999999999999999999"], Some(50)),
            (vec!["wait=-1"], None),
            (vec!["wait=+1"], None),
            (vec!["wait"], None),
            (vec!["wait=x, wait=4"], None),
            (vec![], None),
        ] {
            let wait = preferred_wait(&headers(&PREFER, &lines));
            assert_eq!(wait.map(|wait| wait.seconds), expected, "{lines:?}");
        }
    }

    #[test]
    fn the_ack_header_is_one_number_of_members_or_of_regions() {
        for (lines, expected) in
            [(vec![], None), (vec!["0"], Some(Ack::Members(0))), (vec!["regions=3"], Some(Ack::Regions(3)))]
        {
            assert_eq!(wanted_ack(&headers(&PLIMSOLL_ACK, &lines)).unwrap(), expected, "{lines:?}");
        }
        for lines in [vec![""], vec!["-1"], vec!["+1"], vec!["all"], vec!["4294967296"], vec!["1", "1"]] {
            assert!(wanted_ack(&headers(&PLIMSOLL_ACK, &lines)).is_err(), "{lines:?}");
        }
    }
}
