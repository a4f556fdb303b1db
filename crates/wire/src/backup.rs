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
use crate::record::ledger::{Entry, decode_entry};
use crate::record::{is_v1, schema_of, token, v5, v6};

/// The newest format. It has the layout of the third, and says that the backup has facts with amendments, with an id that another
/// artifact may have too, or tokens with prefixes.
pub const FORMAT: u32 = 5;

/// It has the layout of the third format, and says that the backup has facts with attributes, which 0.1.7 does not know.
pub const FOURTH_FORMAT: u32 = 4;

/// It has managed API tokens.
pub const THIRD_FORMAT: u32 = 3;

/// It has the layout of the first format, and says that the backup has records that 0.1.3 does not know.
pub const SECOND_FORMAT: u32 = 2;

/// The format of a backup that each release from 0.1.3 on can restore.
pub const FIRST_FORMAT: u32 = 1;

/// The types of events that the first format knows.
const FIRST_EVENTS: [&str; 33] = [
    "v1.command.found_done",
    "v1.directive.retired",
    "v1.directive.written",
    "v1.environment.deleted",
    "v1.environment.deployed",
    "v1.file.ingested",
    "v1.files.dropped",
    "v1.package.created",
    "v1.package.deleted",
    "v1.package.expired",
    "v1.package.finalized",
    "v1.package.restored",
    "v1.parts.dropped",
    "v1.pull_request.merge_reported",
    "v1.pull_request.reported",
    "v1.pull_request.seen",
    "v1.queue.attempt_finished",
    "v1.queue.attempt_progressed",
    "v1.queue.attempt_taken",
    "v1.queue.configured",
    "v1.queue.ingested",
    "v1.queue.line_updated",
    "v1.queue.promotion_reported",
    "v1.queue.source_reported",
    "v1.queue.webhook_advanced",
    "v1.retention.extended",
    "v1.retention.held",
    "v1.retention.released",
    "v1.upload.begun",
    "v1.upload.continued",
    "v1.upload.ended",
    "v2.file.ingested",
    "v2.pull_request.reported",
];

/// The size of each piece of a file but the last.
pub const PIECE_BYTES: u64 = 4 << 20;

/// The table of contents of one backup, as JSON. Objects are named as `blake3:` and 64 hex digits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The lowest format that has all its records.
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
    /// How many backups its destination was to keep. Earlier releases neither write nor read it.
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

/// The lowest format that can have a fact.
pub fn format_of_fact(record: &[u8]) -> u32 {
    match schema_of(record) {
        _ if is_v1(record) => FIRST_FORMAT,
        Some(v5::SCHEMA) => FOURTH_FORMAT,
        Some(v6::SCHEMA) => FORMAT,
        _ => SECOND_FORMAT,
    }
}

/// The lowest format that can have a managed API token.
pub fn format_of_token(record: &[u8]) -> u32 {
    if token::is_of_limited_token(record) { FORMAT } else { THIRD_FORMAT }
}

/// The lowest format that can have an entry of the ledger's log.
pub fn format_of_entry(record: &[u8]) -> u32 {
    match decode_entry(record) {
        Ok(Entry::Text(_)) => FIRST_FORMAT,
        Ok(Entry::Events(events))
            if events.iter().all(|(_, event)| FIRST_EVENTS.contains(&&*event.kind.event_type)) =>
        {
            FIRST_FORMAT
        }
        Ok(Entry::Events(_)) | Err(_) => SECOND_FORMAT,
    }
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
