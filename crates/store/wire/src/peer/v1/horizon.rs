//! The question `horizon`, which a member with protocol 23 asks before each feed, and its answer.

use plimsoll_domain::projection::Horizon;
use serde::{Deserialize, Serialize};

use super::super::{FrameError, decode, encode};
use crate::compact;

/// The version that brought these frames.
const SCHEMA: u8 = 3;

/// How far a node is with purging: the question `horizon`, and its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HorizonStatus {
    /// The horizon of its facts; `None` while it purges.
    #[serde(with = "compact")]
    pub horizon: Option<Horizon>,
    /// No node reads this.
    pub taken: Option<(u64, u64)>,
}

/// Writes how far a node is with purging, with its length.
pub fn encode_standing(standing: HorizonStatus) -> Vec<u8> {
    encode(SCHEMA, &standing)
}

pub fn decode_standing(frame: &[u8]) -> Result<HorizonStatus, FrameError> {
    decode(SCHEMA, frame)
}
