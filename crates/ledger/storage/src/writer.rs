//! Writes the Raft log and the votes. `applying` applies committed entries.

use std::sync::Arc;

use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_ledger_wire::record::{
    Ballot, LogBody, LogEntry, LogPlace, Seats, StoredApplied, StoredSeat, encode_ballot, encode_log_entry,
    encode_log_place, encode_seat,
};
use plimsoll_storage::engine::{Batch, Direction, Engine, KeyRange, Table};
use plimsoll_wire::record::v1;

use super::{FORMAT, Ledger, LedgerError, layout};

/// How many rows one batch takes away, at most: the log may have grown long.
const REMOVED_AT_ONCE: usize = 10_000;

fn seated(seat: StoredSeat) -> Batch {
    let mut batch = Batch::default();
    batch.put(Table::LedgerMeta, layout::FORMAT.to_vec(), v1::encode_number(FORMAT));
    batch.put(Table::LedgerMeta, layout::SEAT.to_vec(), encode_seat(&seat));
    batch
}

/// The only writer of a copy. It must not be used after an error of the engine: the state of the disk is unknown until that is
/// reopened.
#[derive(Debug)]
pub struct LedgerWriter {
    pub(super) ledger: Ledger,
    pub(super) applied: StoredApplied,
}

impl LedgerWriter {
    /// Opens the only writer of an engine.
    pub fn open(engine: Arc<dyn Engine>) -> Result<Self, LedgerError> {
        let ledger = Ledger::open(engine)?;
        let applied = ledger.applied()?;
        let is_clearing = ledger.engine().get(Table::LedgerMeta, layout::CLEARING)?.is_some();
        let mut writer = Self { ledger, applied };
        if is_clearing {
            writer.clear()?;
        }
        Ok(writer)
    }

    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub const fn applied(&self) -> &StoredApplied {
        &self.applied
    }

    /// Whether the copy is still that of a seat: work that was begun for it may come late.
    ///
    /// # Errors
    /// [`LedgerError::Closed`] where it has another one.
    pub fn check_seat(&self, seat: Option<StoredSeat>) -> Result<(), LedgerError> {
        if self.ledger.seat()? == seat { Ok(()) } else { Err(LedgerError::Closed) }
    }

    /// Takes a seat of a ledger, durably. The copy must be empty.
    pub fn take_seat(&mut self, ledger: LedgerId, seat: SeatId) -> Result<(), LedgerError> {
        self.commit(seated(StoredSeat { ledger, seat }))?;
        self.sync()
    }

    /// Begins a ledger, durably, with its first seat as the only one that votes. The copy must be empty.
    pub fn begin(&mut self, ledger: LedgerId, seat: SeatId, node: NodeId) -> Result<(), LedgerError> {
        let only = Seats { voters: vec![vec![seat]], nodes: vec![(seat, node)] };
        let first = LogEntry { place: LogPlace::FIRST, body: LogBody::Seats(only) };
        // A crash leaves both or none: with a seat alone, this node would wait for a log that no node has.
        let mut batch = seated(StoredSeat { ledger, seat });
        batch.put(Table::LedgerLog, layout::log_entry(first.place.index), encode_log_entry(&first));
        self.commit(batch)?;
        self.sync()
    }

    pub fn vote(&mut self, ballot: &Ballot) -> Result<(), LedgerError> {
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::BALLOT.to_vec(), encode_ballot(ballot));
        self.commit(batch)
    }

    /// Notes that events up to an entry are going to be imported, bypassing the log. To be synced before the first of them.
    pub fn note_ahead(&mut self, up_to: u64) -> Result<(), LedgerError> {
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::AHEAD.to_vec(), v1::encode_number(up_to));
        self.commit(batch)
    }

    /// Notes up to which entry another seat has the committed log. A lower index than the noted one changes nothing.
    pub fn note_witnessed(&mut self, seat: SeatId, up_to: u64) -> Result<(), LedgerError> {
        let up_to = up_to.max(self.ledger.witnessed(seat)?);
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::witnessed(seat), v1::encode_number(up_to));
        self.commit(batch)
    }

    pub fn append(&mut self, entries: &[LogEntry]) -> Result<(), LedgerError> {
        let mut batch = Batch::default();
        for entry in entries {
            batch.put(Table::LedgerLog, layout::log_entry(entry.place.index), encode_log_entry(entry));
        }
        self.commit(batch)
    }

    /// Takes the entries from an index on out of the log: the last ones first, so that no crash leaves a gap.
    pub fn truncate(&mut self, from: u64) -> Result<(), LedgerError> {
        self.remove(Table::LedgerLog, &KeyRange::from_key(layout::log_entry(from)), Direction::Backward)
    }

    /// Takes the entries up to a place out of the log: the first ones first.
    pub fn purge(&mut self, up_to: LogPlace) -> Result<(), LedgerError> {
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::PURGED.to_vec(), encode_log_place(&up_to));
        self.commit(batch)?;
        self.remove(Table::LedgerLog, &KeyRange::prefix_to(&[], layout::log_entry(up_to.index)), Direction::Forward)
    }

    pub(super) fn remove(&mut self, table: Table, range: &KeyRange, direction: Direction) -> Result<(), LedgerError> {
        loop {
            let engine = self.ledger.engine();
            let rows = engine.scan(table, range.clone(), direction).take(REMOVED_AT_ONCE);
            let keys = rows.map(|row| Ok(row?.0)).collect::<Result<Vec<_>, LedgerError>>()?;
            if keys.is_empty() {
                return Ok(());
            }
            let mut batch = Batch::default();
            keys.into_iter().for_each(|key| batch.remove(table, key));
            self.commit(batch)?;
        }
    }

    pub(super) fn commit(&self, batch: Batch) -> Result<(), LedgerError> {
        self.ledger.changes.around(batch, |batch| Ok(self.ledger.engine().commit(batch)?))
    }

    /// Returns once all that was written would survive a power cut.
    pub fn sync(&self) -> Result<(), LedgerError> {
        Ok(self.ledger.engine().sync()?)
    }

    /// Logs a failure of the engine's background work. Otherwise damage that a compaction meets would show only when writes stall.
    pub fn check_engine(&self) {
        if let Err(error) = self.ledger.engine().check() {
            tracing::warn!(%error, "the background work of the ledger's storage engine has failed");
        }
    }
}
