//! Values a store keeps on its disk.
//!
//! Each value is one format byte (how the body is encoded: bincode 2, or frames one after another), one schema byte
//! (which version of its record type the body is), and the body. The body's encoding can neither add a field nor be read under another version, so a changed
//! record is a new schema with an explicit conversion from the old one, and the old one's golden file stays.
//!
//! Decoding validates: a record that breaks a rule of `domain` is a [`RecordError`], not a value.

mod stamp;
pub mod token;
pub mod v1;
pub mod v2;
pub mod v3;
pub mod v4;
pub mod v5;
pub mod v6;
pub mod v7;
pub mod v8;

use bincode::config::{Configuration, Limit};
use plimsoll_domain::id::TextRule;
use plimsoll_domain::projection::Invalid;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Bodies in bincode 2's standard configuration.
const FORMAT_BINCODE_2: u8 = 1;

/// Bodies of frames: each its length in four bytes, little-endian, and that many bytes.
const FORMAT_FRAMES: u8 = 2;

/// A capacity that most records fit, so that writing one allocates once.
const RECORD_BYTES_USUAL: usize = 384;

/// The most bytes of one body: the texts of a transition's refs have 128 KiB at most, the rest less than 64 KiB.
pub const BODY_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Error)]
pub enum RecordError {
    /// Shorter than its header.
    #[error("the record has {0} bytes, and no room for its header")]
    Truncated(usize),
    /// Written by a newer version, or damaged.
    #[error("the record has format {format} and schema {schema}, which this version does not read")]
    Unknown { format: u8, schema: u8 },
    /// The body is not of its schema.
    #[error("the record's body cannot be read: {0}")]
    Body(#[from] bincode::error::DecodeError),
    /// The first stamp of a fact is greater than its last, or not after the time of its writer.
    #[error("the record's timestamps are in the wrong order")]
    Stamps,
    /// A place in the log is before the pack it is in.
    #[error("the record names a place before the beginning of the log")]
    Place,
    /// The URL of a pull request is invalid.
    #[error("the record has an address of a pull request that is none")]
    Address,
    /// A name, or a list of them, breaks its rule.
    #[error("the record has a {0} that breaks its rule")]
    Name(&'static str),
    /// Entries that must be sorted are not.
    #[error("the record's entries are in the wrong order")]
    Order,
    /// A frame ends before its length.
    #[error("a frame of {length} bytes is cut short: {left} are left of the record")]
    Frame {
        /// Its declared length.
        length: usize,
        /// The bytes that are left.
        left: usize,
    },
    /// A head lists other refs than it counts.
    #[error("the record lists {listed} refs and counts {counted}")]
    RefsCount {
        /// The refs it lists.
        listed: usize,
        /// The refs it counts.
        counted: u64,
    },
    #[error("{0} bytes follow the record's body")]
    Trailing(usize),
    #[error("the record breaks a rule: {0}")]
    Field(#[from] Invalid),
    #[error("the record breaks a rule: {0}")]
    Text(#[from] TextRule),
}

fn configuration() -> Configuration<bincode::config::LittleEndian, bincode::config::Varint, Limit<BODY_BYTES_MAX>> {
    bincode::config::standard().with_limit::<BODY_BYTES_MAX>()
}

pub fn encode(schema: u8, body: &impl Serialize) -> Vec<u8> {
    encoded(|value| write(schema, body, value))
}

fn encoded(fill: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut value = Vec::with_capacity(RECORD_BYTES_USUAL);
    fill(&mut value);
    value
}

/// Replaces the contents of a buffer with a record.
fn write(schema: u8, body: &impl Serialize, value: &mut Vec<u8>) {
    value.clear();
    value.extend([FORMAT_BINCODE_2, schema]);
    append(body, value);
}

fn append(body: &impl Serialize, value: &mut Vec<u8>) {
    bincode::serde::encode_into_std_write(body, value, configuration())
        .expect("records have a known shape, and a vector takes every byte");
}

/// Reads the first field of a body, or the first few as a tuple, and leaves the rest.
fn decode_first<'a, Field: Deserialize<'a>>(schema: u8, value: &'a [u8]) -> Result<Field, RecordError> {
    Ok(decode_start(schema, value)?.0)
}

/// Whether a value is of version 1 of its record type; those are all bincode.
pub(crate) fn is_v1(value: &[u8]) -> bool {
    schema_of(value) == Some(1)
}

/// The version of a value's record type, if its body is bincode.
pub(crate) const fn schema_of(value: &[u8]) -> Option<u8> {
    match value {
        [FORMAT_BINCODE_2, schema, ..] => Some(*schema),
        _ => None,
    }
}

fn body_of(expected: u8, schema: u8, value: &[u8]) -> Result<&[u8], RecordError> {
    let [format, actual, body @ ..] = value else { return Err(RecordError::Truncated(value.len())) };
    if (*format, *actual) != (expected, schema) {
        return Err(RecordError::Unknown { format: *format, schema: *actual });
    }
    Ok(body)
}

/// Reads the start of a body, and returns the rest for [`decode_tail`].
fn decode_start<'a, Start: Deserialize<'a>>(schema: u8, value: &'a [u8]) -> Result<(Start, &'a [u8]), RecordError> {
    let body = body_of(FORMAT_BINCODE_2, schema, value)?;
    let (start, used) = bincode::serde::borrow_decode_from_slice(body, configuration())?;
    Ok((start, &body[used..]))
}

/// Reads the last part of a body. It borrows its texts, and so needs no limit.
fn decode_tail<'a, Tail: Deserialize<'a>>(rest: &'a [u8]) -> Result<Tail, RecordError> {
    let (tail, used) = bincode::serde::borrow_decode_from_slice(rest, configuration().with_no_limit())?;
    if used < rest.len() {
        return Err(RecordError::Trailing(rest.len() - used));
    }
    Ok(tail)
}

pub fn decode<'a, Body: Deserialize<'a>>(schema: u8, value: &'a [u8]) -> Result<Body, RecordError> {
    let (record, rest) = decode_start(schema, value)?;
    if !rest.is_empty() {
        return Err(RecordError::Trailing(rest.len()));
    }
    Ok(record)
}
