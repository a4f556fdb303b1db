//! openraft's storage for the log and the vote.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, RaftLogReader};
use plimsoll_domain::id::SeatId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_storage::{LedgerDisk, LedgerWriter};
use plimsoll_ledger_wire::record::{Ballot, LogEntry, LogPlace};

use super::log_writes::LogWrites;
use super::translate::{Entry, LogId, Types, Vote, ballot_of, entry, log_entry_of, log_id, place_of, vote};

/// The approximate size limit of an `AppendEntries`, which has to arrive within the RPC timeout. At least one entry is sent.
const SENT_BYTES_MAX: usize = 128 << 10;

#[derive(Debug, Clone)]
pub(super) struct LogStore {
    disk: LedgerDisk,
    writes: Arc<LogWrites>,
    seat: SeatId,
}

impl LogStore {
    pub(super) const fn new(disk: LedgerDisk, writes: Arc<LogWrites>, seat: SeatId) -> Self {
        Self { disk, writes, seat }
    }

    /// The simulation reads this line to check that a seat's vote never goes back, also across a restart.
    pub(super) fn log_vote(&self, Ballot { term, candidate, is_elected }: Ballot) {
        tracing::debug!(seat = %self.seat, term, candidate = candidate.number(), is_elected, "the vote of this node in the ledger");
    }

    fn read(&self, from: u64, before: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let entries = self.disk.ledger().log_entries(from, before, bytes_max).map_err(io::Error::other)?;
        Ok(entries.into_iter().map(entry).collect())
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<Range: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: Range,
    ) -> io::Result<Vec<Entry>> {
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
        self.read(from, before, usize::MAX)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end, SENT_BYTES_MAX)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.disk.ledger().ballot().map_err(io::Error::other)?.map(vote))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let ends = self.disk.ledger().log_ends().map_err(io::Error::other)?;
        Ok(LogState { last_purged_log_id: ends.purged.map(log_id), last_log_id: ends.last.map(log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let ballot = ballot_of(vote);
        let vote = move |writer: &mut LedgerWriter| writer.vote(&ballot);
        let saved = match planted::has(Bug::VoteUnsynced) {
            true => self.disk.write(vote).await,
            false => self.writes.vote(ballot.candidate, self.disk.write_durably(vote)).await,
        };
        saved.map_err(io::Error::other)?;
        self.log_vote(ballot);
        Ok(())
    }

    /// Returns once the entries can be read, and reports their sync later. So a leader replicates them while its own disk is at work.
    async fn append<Entries>(&mut self, entries: Entries, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        Entries: IntoIterator<Item = Entry> + Send,
        Entries::IntoIter: Send,
    {
        let entries: Vec<LogEntry> = entries.into_iter().map(|entry| log_entry_of(&entry)).collect();
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            flushed.io_completed(Ok(()));
            return Ok(());
        };
        let first: LogPlace = first.place;
        let last: LogPlace = last.place;
        let append = move |writer: &mut LedgerWriter| writer.append(&entries);
        let written = match planted::has(Bug::LogUnsynced) {
            true => self.disk.write(append).await,
            false => self.disk.write_ahead(first.index, append).await,
        };
        written.map_err(io::Error::other)?;
        let skips_sync = planted::has(Bug::DecidedUnsynced) && first.leader == self.seat;
        let Self { disk, writes, .. } = self.clone();
        tokio::spawn(async move {
            let synced = if skips_sync { Ok(()) } else { writes.sync(disk.synced(last.index)).await };
            flushed.io_completed(synced.map_err(io::Error::other));
        });
        Ok(())
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        let from = last_kept.map_or(0, |kept| kept.index + 1);
        self.disk.write(move |writer| writer.truncate(from)).await.map_err(io::Error::other)
    }

    async fn purge(&mut self, up_to: LogId) -> io::Result<()> {
        let place = place_of(&up_to);
        self.disk.write(move |writer| writer.purge(place)).await.map_err(io::Error::other)
    }
}
