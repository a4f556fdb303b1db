//! The records of commands that a node keeps until it can forward them. They have the form in which they are forwarded.

use std::ops::Range;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Command;
use plimsoll_wire::record::{RecordError, decode, encode};

use super::command::CommandV6;

const SCHEMA: u8 = 1;

/// The numbers of the commands that are kept.
pub fn encode_backlog_bounds(numbers: &Range<u64>) -> Vec<u8> {
    encode(SCHEMA, &(numbers.start, numbers.end))
}

pub fn decode_backlog_bounds(value: &[u8]) -> Result<Range<u64>, RecordError> {
    decode(SCHEMA, value).map(|(start, end)| start..end)
}

pub fn encode_kept_command(kept_at: UnixNanos, command: &Command) -> Vec<u8> {
    encode(SCHEMA, &(kept_at.get(), CommandV6::from(command)))
}

pub fn decode_kept_command(value: &[u8]) -> Result<(UnixNanos, Command), RecordError> {
    let (kept_at, command): (u64, CommandV6<'_>) = decode(SCHEMA, value)?;
    Ok((UnixNanos::new(kept_at), command.try_into().map_err(|_| RecordError::Name("Command"))?))
}
