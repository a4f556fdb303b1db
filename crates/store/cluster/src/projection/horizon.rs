//! What a member with protocol 23 expects to hear about the purge *horizon*, the last purge that members had to agree on.
//!
//! It asks for the horizon before each feed, and refuses requests for facts whose header names another one than its own. Most clusters have
//! none. This module can go with protocol 23.

use plimsoll_domain::projection::{Fingerprint, Horizon};
use plimsoll_wire::peer::v1::{HorizonStatus, encode_standing};

pub(crate) const HEADER: &str = "plimsoll-horizon";

/// The value of [`HEADER`]. A node without a horizon sends none.
pub(crate) fn header_of(horizon: Horizon) -> Option<String> {
    let Horizon { until, facts: Fingerprint { sum, count } } = horizon;
    (horizon != Horizon::default()).then(|| format!("{}/{count}/{sum:032x}", until.get()))
}

/// Answers the question `horizon`.
pub(crate) fn answer(horizon: Horizon) -> Vec<u8> {
    encode_standing(HorizonStatus { horizon: Some(horizon), taken: None })
}
