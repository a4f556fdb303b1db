//! The stored state of the purges that members of earlier versions agreed on.

use plimsoll_domain::projection::Horizon;
use serde::{Deserialize, Serialize};

use super::super::{RecordError, decode, encode};
use super::SCHEMA;
use crate::compact;

/// A store's progress with purging.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StoredHorizon {
    /// It has purged up to here, or had begun to.
    #[serde(with = "compact")]
    pub reached: Horizon,
    /// Whether it had only begun to.
    pub is_forgetting: bool,
    /// What it had promised to purge next.
    #[serde(with = "compact")]
    pub promised: Option<Horizon>,
}

pub fn encode_horizon(horizon: StoredHorizon) -> Vec<u8> {
    encode(SCHEMA, &horizon)
}

pub fn decode_horizon(value: &[u8]) -> Result<StoredHorizon, RecordError> {
    decode(SCHEMA, value)
}
