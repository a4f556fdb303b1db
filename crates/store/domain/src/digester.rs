//! Digests of fields. They must never change: replicas compare them, and they are stored.

use smallvec::SmallVec;

use crate::timestamp::Timestamp;

/// Enough for the fields of most facts and projections.
const FIELDS_BYTES_USUAL: usize = 512;

/// Enough for the names in most keys.
const NAMES_BYTES_USUAL: usize = 256;

/// Hashes fields so that no two sequences of fields share an encoding: each is preceded by its length.
///
/// The fields are buffered and hashed at once, which is faster than feeding a hasher field by field.
pub struct Digester(SmallVec<[u8; FIELDS_BYTES_USUAL]>);

impl Digester {
    /// A digester for one purpose; purposes do not share digests.
    #[inline]
    pub fn new(purpose: &str) -> Self {
        let mut digester = Self(SmallVec::new());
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
        u128::from_be_bytes(hash(&self.0))
    }

    pub fn finish_64(&self) -> u64 {
        u64::from_be_bytes(hash(&self.0))
    }
}

/// Hashes a purpose and some names into a key. A zero byte ends each name, so no name may contain one.
pub fn hash_of_names<const BYTES: usize>(names: &[&str]) -> [u8; BYTES] {
    let mut joined = SmallVec::<[u8; NAMES_BYTES_USUAL]>::new();
    for name in names {
        joined.extend_from_slice(name.as_bytes());
        joined.push(0);
    }
    hash(&joined)
}

/// The first bytes of a BLAKE3 hash.
fn hash<const BYTES: usize>(bytes: &[u8]) -> [u8; BYTES] {
    *blake3::hash(bytes).as_bytes().first_chunk().expect("a BLAKE3 hash has 32 bytes")
}
