//! Digests of fields. They must never change: replicas compare them, and they are stored.

use crate::timestamp::Timestamp;

/// Enough for the fields of most facts and projections.
const FIELDS_BYTES_USUAL: usize = 512;

/// Hashes fields so that no two sequences of fields share an encoding: each is preceded by its length.
///
/// The fields are buffered and hashed at once, which is faster than feeding a hasher field by field.
pub struct Digester(Vec<u8>);

impl Digester {
    /// A digester for one purpose; purposes do not share digests.
    pub fn new(purpose: &str) -> Self {
        let mut digester = Self(Vec::with_capacity(FIELDS_BYTES_USUAL));
        digester.text(purpose);
        digester
    }

    pub fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.0.extend_from_slice(text.as_bytes());
    }

    pub fn number(&mut self, number: u64) {
        self.0.extend_from_slice(&number.to_be_bytes());
    }

    pub(crate) fn stamp(&mut self, stamp: Timestamp) {
        self.number(stamp.time.get());
        self.number(stamp.node.number());
    }

    pub fn wide_number(&mut self, number: u128) {
        self.0.extend_from_slice(&number.to_be_bytes());
    }

    pub fn finish_128(&self) -> u128 {
        u128::from_be_bytes(self.first_bytes())
    }

    pub fn finish_64(&self) -> u64 {
        u64::from_be_bytes(self.first_bytes())
    }

    fn first_bytes<const N: usize>(&self) -> [u8; N] {
        *blake3::hash(&self.0).as_bytes().first_chunk().expect("a BLAKE3 hash has 32 bytes")
    }
}
