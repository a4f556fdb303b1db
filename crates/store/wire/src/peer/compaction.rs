//! The frames of the request `compaction`, with which `plimsoll cluster compact` reaches all members.

use serde::{Deserialize, Serialize};

use super::FrameError;

/// The version that brought these frames.
const SCHEMA: u8 = 23;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Fetch the caller's facts, and begin a compaction.
    Start,
    Report,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    pub state: State,
    /// For [`Question::Start`]: whether the member could not fetch the caller's facts, and so may lack erasures.
    pub is_behind: bool,
}

/// Where a member stands with compacting its files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Done,
    Scheduled,
    Running,
    /// With the reason, in words.
    Failed(String),
    Unsupported,
}

impl Question {
    /// Writes the frame with its length.
    pub fn encode(&self) -> Vec<u8> {
        super::encode(SCHEMA, self)
    }

    pub fn decode(frame: &[u8]) -> Result<Self, FrameError> {
        super::decode(SCHEMA, frame)
    }
}

impl Answer {
    /// Writes the frame with its length.
    pub fn encode(&self) -> Vec<u8> {
        super::encode(SCHEMA, self)
    }

    pub fn decode(frame: &[u8]) -> Result<Self, FrameError> {
        super::decode(SCHEMA, frame)
    }
}
