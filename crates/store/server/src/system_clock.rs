//! The only place where a node reads the system's time. A running node gets its clock from its `Platform`.

use std::time::{SystemTime, UNIX_EPOCH};

use plimsoll_domain::timestamp::UnixNanos;

/// The system's clock, clamped to the years 1970 to 2554.
#[must_use]
pub fn system_time() -> UnixNanos {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixNanos::new(u64::try_from(since.as_nanos()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_time_is_after_2020() {
        assert!(system_time() > UnixNanos::new(1_600_000_000_000_000_000));
    }
}
