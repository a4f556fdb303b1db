//! The answer to the question `condition`, from version 18 on.

use serde::{Deserialize, Serialize};

use super::super::{FrameError, decode, encode};

/// The version that brought this frame.
const SCHEMA: u8 = 18;

/// What a node that is up cannot do. Other members only show it to operators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// Why it refuses posts, if it does.
    pub refuses_posts: Option<PostsRefused>,
    /// Whether it could not vote, as with `--only projections` or a full disk.
    pub is_out_of_ledger: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PostsRefused {
    WrongClock,
    StampsAhead,
    /// Another process has its id, or it was removed from the cluster.
    NoMember,
    Disk,
}

/// Writes the answer, with its length.
pub fn encode_condition(condition: Condition) -> Vec<u8> {
    encode(SCHEMA, &condition)
}

pub fn decode_condition(frame: &[u8]) -> Result<Condition, FrameError> {
    decode(SCHEMA, frame)
}
