//! openraft's storage for the log and the vote.

use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{LogId, LogState, RaftLogReader, StorageError, StorageIOError, Vote};
use plimsoll_domain::id::SeatId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_store::ledger::{LedgerDisk, LedgerError, LedgerWriter};
use plimsoll_wire::record::ledger::{Ballot, LogEntry, LogPlace};

use super::log_writes::LogWrites;
use super::translate::{Entry, Types, ballot_of, entry, failed, log_entry_of, log_id, place_of, vote};

/// The approximate size limit of an `AppendEntries`, which has to arrive within the RPC timeout. At least one entry is sent.
const SENT_BYTES_MAX: usize = 128 << 10;

#[derive(Debug, Clone)]
pub(super) struct LogStore {
    disk: LedgerDisk,
    writes: Arc<LogWrites>,
    seat: SeatId,
    /// The term that this seat has won since its start, unless it has voted since.
    leader_term: Option<u64>,
}

impl LogStore {
    pub(super) const fn new(disk: LedgerDisk, writes: Arc<LogWrites>, seat: SeatId) -> Self {
        Self { disk, writes, seat, leader_term: None }
    }

    fn read(&self, from: u64, before: u64, bytes_max: usize) -> Result<Vec<Entry>, LedgerError> {
        Ok(self.disk.ledger().log_entries(from, before, bytes_max)?.into_iter().map(entry).collect())
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<Range: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: Range,
    ) -> Result<Vec<Entry>, StorageError<u64>> {
        let from = match range.start_bound() {
            Bound::Included(from) => *from,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let before = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(before) => *before,
            Bound::Unbounded => u64::MAX,
        };
        self.read(from, before, usize::MAX).map_err(failed(StorageIOError::read_logs))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, StorageError<u64>> {
        self.read(start, end, SENT_BYTES_MAX).map_err(failed(StorageIOError::read_logs))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<u64>> {
        let ends = self.disk.ledger().log_ends().map_err(failed(StorageIOError::read_logs))?;
        Ok(LogState { last_purged_log_id: ends.purged.map(log_id), last_log_id: ends.last.map(log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError<u64>> {
        let ballot = ballot_of(vote);
        let vote = move |writer: &mut LedgerWriter| writer.vote(&ballot);
        let saved = match planted::has(Bug::VoteUnsynced) {
            true => self.disk.write(vote).await,
            false => self.writes.vote(ballot.candidate, self.disk.write_durably(vote)).await,
        };
        saved.map_err(failed(StorageIOError::write_vote))?;
        let Ballot { term, candidate, is_elected } = ballot;
        self.leader_term = (is_elected && candidate == self.seat).then_some(term);
        // The simulation reads this line to check that a seat's vote never goes back.
        tracing::debug!(seat = %self.seat, term, candidate = candidate.number(), is_elected, "voted in an election of the ledger");
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError<u64>> {
        let ballot = self.disk.ledger().ballot().map_err(failed(StorageIOError::read_vote))?;
        // A restarted leader has to win a new election. openraft would resume its term at once, and serve a read index as old as the start
        // of that term.
        let led = |ballot: &Ballot| ballot.candidate == self.seat;
        Ok(ballot.map(|ballot| vote(Ballot { is_elected: ballot.is_elected && !led(&ballot), ..ballot })))
    }

    async fn append<Entries>(&mut self, entries: Entries, synced: LogFlushed<Types>) -> Result<(), StorageError<u64>>
    where
        Entries: IntoIterator<Item = Entry> + Send,
        Entries::IntoIter: Send,
    {
        let entries: Vec<LogEntry> = entries.into_iter().map(|entry| log_entry_of(&entry)).collect();
        let Some(LogPlace { term, leader, index }) = entries.first().map(|first| first.place) else {
            synced.log_io_completed(Ok(()));
            return Ok(());
        };
        // A leader replicates its entries while its own disk syncs them (Ongaro's thesis, section 10.2.1). Until the sync ends, it neither
        // applies them nor announces their commit.
        let is_own = leader == self.seat && self.leader_term == Some(term);
        let append = move |writer: &mut LedgerWriter| writer.append(&entries);
        let written = match planted::has(Bug::LogUnsynced) {
            true => self.disk.write(append).await,
            false if is_own => self.disk.write_ahead(index, append).await,
            false => self.writes.sync(self.disk.write_durably(append)).await,
        };
        written.map_err(failed(StorageIOError::write_logs))?;
        synced.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u64>) -> Result<(), StorageError<u64>> {
        self.disk.write(move |writer| writer.truncate(from.index)).await.map_err(failed(StorageIOError::write_logs))
    }

    async fn purge(&mut self, up_to: LogId<u64>) -> Result<(), StorageError<u64>> {
        let place = place_of(&up_to);
        self.disk.write(move |writer| writer.purge(place)).await.map_err(failed(StorageIOError::write_logs))
    }
}
