//! The backlog on the disk: a note for each report, and one with the range of their numbers.
//!
//! Notes belong to the projection plane, which takes writes without a quorum.

use std::ops::Range;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Command;
use plimsoll_ledger_wire::peer::{
    decode_backlog_bounds, decode_kept_command, encode_backlog_bounds, encode_kept_command,
};
use plimsoll_storage::error::{ReadError, WriteError};
use plimsoll_storage::projection::Projections;

const BOUNDS: &str = "backlog";

#[derive(Clone)]
pub(super) struct Kept {
    number: u64,
    pub(super) at: UnixNanos,
    pub(super) command: Command,
}

pub struct BacklogStore {
    projections: Projections,
    numbers: Range<u64>,
}

impl BacklogStore {
    /// Also returns the reports, oldest first. A damaged one is logged and left out, so that the node still starts.
    pub(super) fn open(projections: Projections) -> Result<(Self, Vec<Kept>), ReadError> {
        let numbers =
            projections.note(BOUNDS)?.map(|note| decode_backlog_bounds(&note)).transpose()?.unwrap_or_default();
        let mut reports = Vec::new();
        for number in numbers.clone() {
            match decode_kept_command(&projections.note(&name_of(number))?.unwrap_or_default()) {
                Ok((at, command)) => reports.push(Kept { number, at, command }),
                Err(error) => tracing::error!(%error, "a report in the backlog is damaged, and is lost"),
            }
        }
        Ok((Self { projections, numbers }, reports))
    }

    /// Returns once the report is durable. If the call is dropped, the next one overwrites what it may have written.
    pub(super) async fn push(&mut self, at: UnixNanos, command: Command) -> Result<Kept, WriteError> {
        let number = self.numbers.end;
        let note = (!planted::has(Bug::BacklogInMemory)).then(|| encode_kept_command(at, &command));
        self.write(number, note, self.numbers.start..number + 1).await?;
        Ok(Kept { number, at, command })
    }

    pub(super) async fn remove(&mut self, oldest: &Kept) -> Result<(), WriteError> {
        self.write(oldest.number, None, oldest.number + 1..self.numbers.end).await
    }

    async fn write(&mut self, number: u64, note: Option<Vec<u8>>, numbers: Range<u64>) -> Result<(), WriteError> {
        let name = name_of(number);
        self.projections.change_notes(vec![(&name, note), (BOUNDS, Some(encode_backlog_bounds(&numbers)))]).await?;
        self.numbers = numbers;
        Ok(())
    }
}

fn name_of(number: u64) -> String {
    format!("{BOUNDS}/{number}")
}
