//! Gives a copy another part in the consensus: where a backup was put back, where the majority is lost, or for another ledger.

use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_ledger_wire::record::{
    Ballot, FormerLedger, LogBody, LogPlace, Seats, StoredApplied, StoredSeat, encode_applied, encode_ballot,
    encode_former, encode_log_place, encode_seat,
};
use plimsoll_storage::engine::{Batch, Direction, KeyRange, Table};

use super::{LedgerError, LedgerWriter, layout};

/// How many former ledgers are remembered: one is added at each start that says that a backup was put back.
const FORMER_MAX: usize = 100;

/// About how many bytes of the log are applied at once.
const APPLIED_AT_ONCE: usize = 4 << 20;

impl LedgerWriter {
    /// Takes another seat, durably: a copy that was put back from a backup may have voted since, and must not vote once more. Entries
    /// that were not applied may have been replaced since, and go. `anew` is the ledger that begins where this copy alone had voted: a
    /// follower may have more of the old one.
    pub fn renew_seat(&mut self, seat: SeatId, anew: LedgerId) -> Result<(), LedgerError> {
        let Some(before) = self.ledger.seat()? else { return Ok(()) };
        let node = self.applied.seats.nodes.iter().find(|(seat, _)| *seat == before.seat).map(|(_, node)| *node);
        let voted_alone = self.applied.seats.voters == [[before.seat]];
        if let Some(node) = node.filter(|_| voted_alone) {
            return self.begin_again(anew, seat, node);
        }
        self.replace_seat(seat)
    }

    /// Takes another seat in the same ledger, durably. It keeps what is applied, and has no vote until a leader gives it one.
    pub fn replace_seat(&mut self, seat: SeatId) -> Result<(), LedgerError> {
        let Some(before) = self.ledger.seat()? else { return Ok(()) };
        let mut batch = self.without_log()?;
        batch.put(Table::LedgerMeta, layout::SEAT.to_vec(), encode_seat(&StoredSeat { seat, ..before }));
        match self.applied.place {
            Some(place) => {
                let heard = Ballot { term: place.term, candidate: place.leader, is_elected: true };
                batch.put(Table::LedgerMeta, layout::BALLOT.to_vec(), encode_ballot(&heard));
                batch.put(Table::LedgerMeta, layout::PURGED.to_vec(), encode_log_place(&place));
            }
            None => {
                batch.remove(Table::LedgerMeta, layout::BALLOT.to_vec());
                batch.remove(Table::LedgerMeta, layout::PURGED.to_vec());
            }
        }
        self.commit(batch)?;
        self.sync()
    }

    /// Begins a new ledger with all that this copy has, durably, and with one seat. Entries of its log that were not applied yet may
    /// have been acknowledged, so they are applied first.
    pub fn begin_again(&mut self, ledger: LedgerId, seat: SeatId, node: NodeId) -> Result<(), LedgerError> {
        loop {
            let from = self.applied.place.map_or(0, |place| place.index + 1);
            let entries = self.ledger.log_entries(from, u64::MAX, APPLIED_AT_ONCE)?;
            if entries.is_empty() || self.apply(&entries)?.len() < entries.len() {
                break;
            }
        }
        let (former, last) = (self.ledger.seat()?, self.ledger.log_ends()?.last);
        let terms = [last.map(|last| last.term), self.ledger.ballot()?.map(|ballot| ballot.term)];
        let term = terms.into_iter().flatten().max().unwrap_or_default() + 1;
        // No node has the log up to here: a node that joins fetches the events.
        let place = LogPlace { term, leader: seat, index: last.map_or(0, |last| last.index) + 1 };
        let only = Seats { voters: vec![vec![seat]], nodes: vec![(seat, node)] };
        let applied = StoredApplied { place: Some(place), seats: only, seats_by: Some(place), ..self.applied.clone() };
        let ballot = Ballot { term, candidate: seat, is_elected: false };
        let mut batch = self.without_log()?;
        let mut all = self.ledger.former()?;
        all.extend(former.map(|former| FormerLedger { ledger: former.ledger, last }));
        all.drain(..all.len().saturating_sub(FORMER_MAX));
        batch.put(Table::LedgerMeta, layout::FORMER.to_vec(), encode_former(&all));
        batch.put(Table::LedgerMeta, layout::SEAT.to_vec(), encode_seat(&StoredSeat { ledger, seat }));
        batch.put(Table::LedgerMeta, layout::BALLOT.to_vec(), encode_ballot(&ballot));
        batch.put(Table::LedgerMeta, layout::PURGED.to_vec(), encode_log_place(&place));
        batch.put(Table::LedgerMeta, layout::APPLIED.to_vec(), encode_applied(&applied));
        self.commit(batch)?;
        self.applied = applied;
        self.sync()
    }

    /// Takes all of a copy away, unless there is an event or a text. Returns whether it is empty then.
    pub fn clear_if_unused(&mut self) -> Result<bool, LedgerError> {
        let is_used = self.applied.events > 0 || self.ledger.log_ends()?.purged.is_some() || {
            let log = self.ledger.log_entries(0, u64::MAX, usize::MAX)?;
            log.iter().any(|entry| matches!(entry.body, LogBody::Entry(_)))
        };
        if !is_used {
            self.clear()?;
        }
        Ok(!is_used)
    }

    /// Takes all of a copy away, to join another ledger. Where a crash interrupts it, the next start goes on with it.
    pub fn clear(&mut self) -> Result<(), LedgerError> {
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::CLEARING.to_vec(), Vec::new());
        batch.remove(Table::LedgerMeta, layout::SEAT.to_vec());
        self.commit(batch)?;
        for table in [Table::LedgerLog, Table::LedgerEvent, Table::LedgerState, Table::LedgerText] {
            self.remove(table, &KeyRange::prefix(&[]), Direction::Forward)?;
        }
        self.remove(Table::LedgerMeta, &KeyRange::prefix(layout::WITNESSED), Direction::Forward)?;
        let mut batch = Batch::default();
        for key in [layout::BALLOT, layout::PURGED, layout::APPLIED, layout::AHEAD, layout::FORMER, layout::CLEARING] {
            batch.remove(Table::LedgerMeta, key.to_vec());
        }
        self.commit(batch)?;
        self.applied = StoredApplied::default();
        self.sync()
    }

    /// Notes from which ledgers this one went on, as another member of it says.
    pub fn note_former(&mut self, former: &[FormerLedger]) -> Result<(), LedgerError> {
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::FORMER.to_vec(), encode_former(former));
        self.commit(batch)
    }

    fn without_log(&self) -> Result<Batch, LedgerError> {
        let mut batch = Batch::default();
        for row in self.ledger.engine().scan(Table::LedgerLog, KeyRange::prefix(&[]), Direction::Forward) {
            batch.remove(Table::LedgerLog, row?.0);
        }
        Ok(batch)
    }
}
