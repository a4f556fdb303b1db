//! Draws idempotency keys and the secrets of leases.
//!
//! They do not come from the client's seed: two clients with the same seed would take each other's writes for retries, and a secret must
//! not be predictable.

use std::time::SystemTime;

use uuid::Builder;

/// A UUID of version 7, with 74 random bits from the operating system.
pub(crate) fn draw() -> String {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let mut random = [0; 10];
    getrandom::fill(&mut random).expect("the system has random numbers, which every HashMap needs too");
    Builder::from_unix_timestamp_millis(u64::try_from(now.as_millis()).unwrap_or(u64::MAX), &random)
        .into_uuid()
        .to_string()
}
