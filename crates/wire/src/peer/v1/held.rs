//! Which of some facts a node has: the question `held`, from version 3 on.

use plimsoll_domain::projection::FactKey;

use super::super::{FrameError, decode, encode};

/// The version that brought these frames.
const SCHEMA: u8 = 3;

pub const HELD_MAX: usize = 4_096;

/// Writes the question `held`, with its length: the keys of the facts.
///
/// # Panics
/// If they are more than [`HELD_MAX`].
pub fn encode_ask_held(keys: &[FactKey]) -> Vec<u8> {
    assert!(keys.len() <= HELD_MAX, "a question is for at most {HELD_MAX} facts");
    encode(SCHEMA, &keys.iter().map(|key| key.bytes()).collect::<Vec<_>>())
}

pub fn decode_ask_held(frame: &[u8]) -> Result<Vec<FactKey>, FrameError> {
    let keys: Vec<[u8; FactKey::BYTES]> = decode(SCHEMA, frame)?;
    if keys.len() > HELD_MAX {
        return Err(FrameError::Field { field: "keys", rule: format!("must be at most {HELD_MAX}") });
    }
    Ok(keys.into_iter().map(FactKey::new).collect())
}

/// Writes the answer to it, with its length: for each, whether it is there.
pub fn encode_held(held: &[bool]) -> Vec<u8> {
    encode(SCHEMA, &held)
}

pub fn decode_held(frame: &[u8]) -> Result<Vec<bool>, FrameError> {
    decode(SCHEMA, frame)
}
