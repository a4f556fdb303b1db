//! Which of some facts a node has: the questions `held` and `covered`.

use plimsoll_domain::projection::FactKey;

use super::super::{Blob, FrameError, decode, encode};
use crate::record::v1::{StoredFact, decode_fact, encode_fact};

/// The version that brought these frames.
const SCHEMA: u8 = 3;

const SCHEMA_COVERED: u8 = 14;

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

/// Writes the question `covered`, with its length: at most [`HELD_MAX`] facts, as stored records.
pub fn encode_ask_covered(facts: &[StoredFact]) -> Vec<u8> {
    let records = facts.iter().map(|stored| Blob(encode_fact(&stored.tenant, &stored.fact)));
    encode(SCHEMA_COVERED, &records.collect::<Vec<_>>())
}

pub fn decode_ask_covered(frame: &[u8]) -> Result<Vec<StoredFact>, FrameError> {
    let records: Vec<Blob> = decode(SCHEMA_COVERED, frame)?;
    if records.len() > HELD_MAX {
        return Err(FrameError::Field { field: "facts", rule: format!("must be at most {HELD_MAX}") });
    }
    records.iter().map(|Blob(record)| decode_fact(record).map_err(FrameError::text("facts"))).collect()
}

/// Writes the answer to either question, with its length: for each, whether it is there.
pub fn encode_held(held: &[bool]) -> Vec<u8> {
    encode(SCHEMA, &held)
}

pub fn decode_held(frame: &[u8]) -> Result<Vec<bool>, FrameError> {
    decode(SCHEMA, frame)
}
