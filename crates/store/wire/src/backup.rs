//! The format of backups.
//!
//! A backup is a [`Manifest`] and the *objects* that it names. An object has a few megabytes at most, and its name is its BLAKE3 hash. So
//! backups in one place share what has not changed, and damage is found by hashing. An object is one of:
//!
//! - [records](encode_records): facts or managed tokens as a store keeps them, or entries of the ledger's log with one event or one part of a text each;
//! - a list of [`SavedFile`]s, as JSON;
//! - a piece of a file.

use std::num::NonZeroUsize;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::http::v1::BackupPoint;
use crate::record::{schema_of, v6, v8};

/// The newest format. Earlier formats have the same layout, with fewer kinds of records, and are read in the same way.
pub const FORMAT: u32 = 7;

/// The format of the previous release, which has no records of version 8.
pub const PREVIOUS_FORMAT: u32 = 6;

/// The first format that can have facts with amendments.
pub const FORMAT_WITH_AMENDMENTS: u32 = 5;

/// The size of each piece of a file but the last.
pub const PIECE_BYTES: u64 = 4 << 20;

/// The table of contents of one backup, as JSON. Objects are named as `blake3:` and 64 hex digits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// [`FORMAT`], or that of the release that wrote it.
    pub format: u32,
    /// The state of the node that was saved.
    pub point: BackupPoint,
    /// The objects with the facts of all tenants.
    pub facts: Vec<String>,
    /// For each tenant of `point`, in the same order.
    pub tenants: Vec<SavedTenant>,
    /// The objects with the hashes and revocations of managed API tokens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tokens: Vec<String>,
    /// How many backups its destination was to keep. Older backups lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<Retention>,
}

/// How many backups of a cluster a folder or a bucket keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    pub keep: NonZeroUsize,
    /// Counts the runs at the destination. The times of backups cannot tell which was last, as a clock may have been ahead.
    pub run: u64,
}

/// One tenant's part of the ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedTenant {
    /// The objects with its events, in order.
    pub events: Vec<String>,
    /// The objects that list its files.
    pub files: Vec<String>,
    /// The digests of files that no node could supply.
    pub missing_files: Vec<String>,
}

/// The bytes that files of packages refer to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedFile {
    /// The hash of the whole file.
    pub digest: String,
    /// In bytes.
    pub size: u64,
    /// The objects that have them, in order.
    pub pieces: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("a record is cut short")]
pub struct Truncated;

/// Whether a fact may have amendments. This is much faster than decoding it.
pub fn may_have_amendments(record: &[u8]) -> bool {
    v8::unwrap(record).is_ok_and(|(inner, _)| schema_of(inner) >= Some(v6::SCHEMA))
}

/// The oldest format that is still written and can have this fact. So the previous release restores a backup from before the last member's upgrade.
pub fn format_for(record: &[u8]) -> u32 {
    if schema_of(record) >= Some(v8::SCHEMA) { FORMAT } else { PREVIOUS_FORMAT }
}

/// Writes each record after its length, which has four bytes, big-endian.
///
/// # Panics
/// If a record has 4 GiB. Those of a store have a megabyte at most.
pub fn encode_records(records: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for record in records {
        let record = record.as_ref();
        bytes.extend(u32::try_from(record.len()).expect("a record has a megabyte at most").to_be_bytes());
        bytes.extend(record);
    }
    bytes
}

pub fn decode_records(mut bytes: &[u8]) -> Result<Vec<&[u8]>, Truncated> {
    let mut records = Vec::new();
    while !bytes.is_empty() {
        let (length, rest) = bytes.split_first_chunk().ok_or(Truncated)?;
        let (record, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or(Truncated)?;
        records.push(record);
        bytes = rest;
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_round_trip_and_truncation_inside_one_is_detected() {
        let bytes = encode_records([&b"ab"[..], b"", b"c"]);
        assert_eq!(bytes, b"\0\0\0\x02ab\0\0\0\0\0\0\0\x01c");
        assert_eq!(decode_records(&bytes), Ok(vec![&b"ab"[..], b"", b"c"]));
        let whole: Vec<usize> = (0..=bytes.len()).filter(|end| decode_records(&bytes[..*end]).is_ok()).collect();
        assert_eq!(whole, [0, 6, 10, 15]);
    }
}
