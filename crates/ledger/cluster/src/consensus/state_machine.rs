//! openraft's state machine: applies committed entries to the local replica, and publishes its progress.
//!
//! A snapshot has only metadata. Events are never removed, so a lagging follower fetches those instead: see `snapshot_transfer`.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use openraft::RaftSnapshotBuilder;
use openraft::storage::{EntryResponder, RaftStateMachine};
use plimsoll_ledger_storage::{LedgerDisk, LedgerWriter};
use plimsoll_ledger_wire::record::{LogEntry, LogPlace, StoredApplied, StoredSeat};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::timing::WRITE_TIMEOUT;
use super::translate::{
    LogId, Outcome, Snapshot, SnapshotMeta, StoredMembership, Types, log_entry_of, place_of, seats_of, snapshot,
};

/// How far a node has applied the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// The applied index, or 0 before the first entry.
    pub index: u64,
    /// The reason, if the node has stopped applying at an event of a newer version.
    pub stopped: Option<String>,
    /// The last applied entry.
    pub(super) place: Option<LogPlace>,
    /// Recent applied indexes with the digest of the state at each, to detect divergence.
    digests: VecDeque<(u64, u128)>,
}

/// More digests than accumulate during one poll of the peers.
const DIGESTS_KEPT: usize = 8_192;

impl Progress {
    fn advance_to(&mut self, applied: &StoredApplied) {
        self.place = applied.place;
        self.index = applied.place.map_or(0, |place| place.index);
        if self.digests.len() == DIGESTS_KEPT {
            self.digests.pop_front();
        }
        self.digests.push_back((self.index, applied.state.sum));
    }

    /// The digest of the state at a recent applied index.
    pub(super) fn digest_at(&self, index: u64) -> Option<u128> {
        let position = self.digests.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        Some(self.digests[position].1)
    }

    /// Starts over from a state that was loaded, installed or cleared.
    pub(super) fn reset_to(&mut self, applied: &StoredApplied) {
        self.digests.clear();
        self.advance_to(applied);
    }
}

/// The most entries in one write to the state.
const APPLIED_AT_ONCE: usize = 64;

#[derive(Debug, Clone)]
pub(super) struct StateMachine {
    disk: LedgerDisk,
    /// Fences writes: openraft may still have queued work after the node has switched to another seat.
    seat: Option<StoredSeat>,
    progress: watch::Sender<Progress>,
}

impl StateMachine {
    pub(super) const fn new(disk: LedgerDisk, seat: Option<StoredSeat>, progress: watch::Sender<Progress>) -> Self {
        Self { disk, seat, progress }
    }

    async fn apply_batch(&self, batch: Vec<EntryResponder<Types>>) -> io::Result<()> {
        let (entries, responders): (Vec<LogEntry>, Vec<_>) =
            batch.into_iter().map(|(entry, responder)| (log_entry_of(&entry), responder)).unzip();
        let seat = self.seat;
        let applying = self.disk.write(move |writer| {
            writer.check_seat(seat)?;
            let outcomes = writer.apply(&entries)?;
            let newer = entries.get(outcomes.len()).and_then(|entry| LedgerWriter::check_known(entry).err());
            Ok((outcomes, writer.applied().clone(), newer))
        });
        let (outcomes, applied, newer) = applying.await.map_err(io::Error::other)?;
        let stopped = newer.as_ref().map(ToString::to_string);
        self.progress.send_modify(|progress| {
            progress.advance_to(&applied);
            progress.stopped = stopped;
        });
        for (responder, outcome) in responders.into_iter().zip(outcomes) {
            if let Some(responder) = responder {
                responder.send(Outcome(outcome));
            }
        }
        // An error stops openraft. It resumes at the newer entry after an upgrade.
        newer.map_or(Ok(()), |error| Err(io::Error::other(error)))
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let applied = self.disk.ledger().applied().map_err(io::Error::other)?;
        Ok(snapshot(applied.place, &applied.seats, applied.seats_by))
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = ();
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let meta = self.build_snapshot().await?.meta;
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<Entries>(&mut self, entries: Entries) -> io::Result<()>
    where
        Entries: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let mut batches = entries.try_chunks(APPLIED_AT_ONCE);
        while let Some(batch) = batches.next().await {
            self.apply_batch(batch.map_err(|failed| failed.1)?).await?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    /// The events are here already: see `snapshot_transfer`.
    async fn install_snapshot(&mut self, meta: &SnapshotMeta, (): ()) -> io::Result<()> {
        let applied = StoredApplied {
            place: meta.last_log_id.as_ref().map(place_of),
            seats: seats_of(meta.last_membership.membership()),
            seats_by: meta.last_membership.log_id().as_ref().map(place_of),
            ..StoredApplied::default()
        };
        let seat = self.seat;
        let installed = self.disk.write_durably(move |writer| {
            writer.check_seat(seat)?;
            writer.skip_to(applied)?;
            Ok(writer.applied().clone())
        });
        let applied = installed.await.map_err(io::Error::other)?;
        self.progress.send_modify(|progress| progress.reset_to(&applied));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(Some(self.build_snapshot().await?).filter(|snapshot| snapshot.meta.last_log_id.is_some()))
    }
}

/// The delay between applying an entry and syncing the state. Under constant writes it costs one sync each time, so it is not shorter.
const SYNC_DELAY: Duration = Duration::from_secs(1);

/// The pause after that sync, in multiples of its duration. On a slow disk, a write would otherwise wait behind several such syncs.
const SYNC_PAUSE_FACTOR: u32 = 4;

/// Syncs the state soon after the last write. Normally the sync of the next log entry covers it. After the last entry, a power cut would
/// roll back data that clients have read, and only a quorum could confirm that its log entries were committed.
pub(super) async fn sync_applied(disk: LedgerDisk, progress: watch::Sender<Progress>) {
    let mut progress = progress.subscribe();
    while progress.changed().await.is_ok() {
        sleep(SYNC_DELAY).await;
        progress.mark_unchanged();
        let began = Instant::now();
        let check = |writer: &mut LedgerWriter| {
            writer.check_engine();
            Ok(())
        };
        if let Err(error) = disk.write_durably(check).await {
            tracing::debug!(%error, "cannot sync the applied events of the ledger");
        }
        sleep(began.elapsed().min(WRITE_TIMEOUT) * SYNC_PAUSE_FACTOR).await;
    }
}
