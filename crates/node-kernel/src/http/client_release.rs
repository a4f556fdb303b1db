//! Recognises earlier releases of the Rust client, which the command line uses too.

use http::{HeaderMap, header};

/// Whether a request comes from a release before 0.1.`patch`. Some releases report a version that is too low, and none a higher one.
pub fn is_before(patch: u32, headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
    let reported = agent.and_then(|agent| agent.strip_prefix("plimsoll-client/0.1.")?.parse::<u32>().ok());
    reported.is_some_and(|reported| reported < patch)
}
