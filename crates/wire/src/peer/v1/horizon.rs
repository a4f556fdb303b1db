//! The frames for members with protocol 7 or older, which agree on each purge.

use plimsoll_domain::projection::Horizon;
use serde::{Deserialize, Serialize};

use super::super::{FrameError, decode, encode};
use crate::compact::{self, Compact as _};

/// The version that brought these frames.
const SCHEMA: u8 = 3;

/// How far a node is with purging: the question `horizon`, and its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HorizonStatus {
    /// The horizon of its facts; `None` while it purges.
    #[serde(with = "compact")]
    pub horizon: Option<Horizon>,
    /// Its watermark in the recipient's feed, as incarnation and sequence; `None` if it has nothing of that feed.
    pub taken: Option<(u64, u64)>,
}

/// Writes how far a node is with purging, with its length.
pub fn encode_standing(standing: HorizonStatus) -> Vec<u8> {
    encode(SCHEMA, &standing)
}

pub fn decode_standing(frame: &[u8]) -> Result<HorizonStatus, FrameError> {
    decode(SCHEMA, frame)
}

/// Writes the answer to the question `promise`, with its length: this node purges by itself, and promises nothing.
pub fn encode_no_promise() -> Vec<u8> {
    encode(SCHEMA, &None::<Horizon>.pack())
}
