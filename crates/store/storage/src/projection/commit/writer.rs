//! Group commit: one writer, a bounded queue, one sync for all waiting requests.
//!
//! Two stages, each a thread of its own. The *writer* takes the waiting requests, decides them and commits them as one group; the
//! *syncer* makes committed groups durable, shows them to readers and answers. While the disk syncs one group, the writer decides the
//! next: so a lone client waits for one sync, and sixty-four share one without waiting for each other. The idea of sharing is DeWitt et
//! al., "Implementation Techniques for Main Memory Database Systems" (SIGMOD 1984). With fjall, the syncer also does the engine's part
//! of each commit: see [`crate::engine::write_behind`].
//!
//! Nothing is answered, and nothing shown to readers, before the sync that covers it: not even a repetition, as the original may not be
//! durable yet. So every group passes the syncer, in order.
//!
//! The two may also be tasks ([`Writer::run_as_tasks`]), where time is simulated and a thread would not see it.
//!
//! After a failed commit or sync every request is refused until the syncer has recovered the engine: see `engine_recovery`. A write
//! that was decided but not answered has an unknown outcome for its caller, and is there after recovery.

use std::future::ready;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::thread;
use std::time::Duration;

use plimsoll_domain::coverage::{self, Mark};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;
use tokio::sync::mpsc;

use crate::engine::{Table, block_on};
use crate::error::StoreFailure;
use crate::projection::commit::budget::{Budget, GROUP_TIME_MAX, weight_of};
use crate::projection::commit::committer::{Committer, State};
use crate::projection::commit::group::{Group, Room};
use crate::projection::commit::queue::Queue;
use crate::projection::commit::request::{Request, Work};
use crate::projection::commit::syncer::{Committed, Decided, Syncer, answer_failed, fail};
use crate::projection::range_fingerprints::CheckpointWhen;
use crate::projection::shared::Shared;

/// The most groups that are committed and not yet synced: one at the disk, one that waits for it, so that neither stage
/// waits for the other unless it is the slower one.
const GROUPS_IN_FLIGHT_MAX: usize = 1;

/// How long a reading of the free space is reused: it costs as much as deciding several transitions. A gigabyte a second fills less
/// than the usual reserve in this time.
const ROOM_VALID_NANOS: u64 = 50_000_000;

/// The one writer of a store. It ends when every handle to the store is gone and the queue is empty.
pub struct Writer {
    committer: Committer,
    queue: Queue,
    shared: Arc<Shared>,
    /// When the disk was last found to have room.
    had_room: Option<UnixNanos>,
    /// `None` in simulated time.
    group_time_max: Option<Duration>,
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Writer").field("sequence", &self.committer.state.sequence).finish_non_exhaustive()
    }
}

/// However the writer ends, all waiters are woken.
impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.fail(StoreFailure::Closed);
    }
}

impl Writer {
    pub(crate) fn new(committer: Committer, queue: Queue) -> Self {
        Self { shared: Arc::clone(&committer.state.shared), committer, queue, had_room: None, group_time_max: None }
    }

    /// Writes until the store is closed. Blocks its thread, and one more that it starts for the syncs; give it one of
    /// its own.
    pub fn run(mut self) {
        self.group_time_max = Some(GROUP_TIME_MAX);
        let (to_syncer, committed) = sync_channel(GROUPS_IN_FLIGHT_MAX);
        let syncer = Syncer::new(Arc::clone(&self.committer.disk), Arc::clone(&self.shared));
        thread::scope(|scope| {
            let thread = thread::Builder::new().name("plimsoll-syncer".to_owned());
            if let Err(error) = thread.spawn_scoped(scope, move || syncer.run(&committed)) {
                tracing::error!(%error, "cannot start the sync thread: writes are refused");
                return;
            }
            block_on(self.write_all(move |group| ready(to_syncer.send(group).map_err(|unsent| unsent.0))));
        });
        self.close();
    }

    /// Writes until the store is closed, on the runtime. Each sync takes as long as `disk` does before it. What
    /// is not synced when this is dropped was not acknowledged.
    pub async fn run_as_tasks<Syncing: Future<Output = ()>>(mut self, disk: impl Fn() -> Syncing) {
        let (to_syncer, committed) = mpsc::channel(GROUPS_IN_FLIGHT_MAX);
        let syncer = Syncer::new(Arc::clone(&self.committer.disk), Arc::clone(&self.shared));
        let writing = async {
            self.write_all(|group| async { to_syncer.send(group).await.map_err(|unsent| unsent.0) }).await;
            drop(to_syncer);
        };
        tokio::join!(writing, syncer.run_as_task(committed, disk));
        self.close();
    }

    /// The writer's loop. `to_syncer` returns the group if the syncer has ended.
    async fn write_all<Sent: Future<Output = Result<(), Committed>>>(&mut self, to_syncer: impl Fn(Committed) -> Sent) {
        while self.wait_for_requests().await {
            if let Some(committed) = self.write_group()
                && let Err(unsent) = to_syncer(committed).await
            {
                self.shared.fail(StoreFailure::Closed);
                return answer_failed(unsent.decided, StoreFailure::Closed);
            }
            self.work_between_groups();
            if cfg!(debug_assertions) {
                self.committer.check();
            }
        }
    }

    /// Waits for requests, and rebuilds the range fingerprints and the filter of keys while there are none. `false` once the store is closed.
    async fn wait_for_requests(&mut self) -> bool {
        while (self.shared.fingerprints.is_behind() || self.committer.filter.is_loading()) && self.is_idle() {
            self.work_between_groups();
        }
        self.queue.fill().await
    }

    /// Takes one step with what is rebuilt after a start, and writes a checkpoint if one is due.
    fn work_between_groups(&mut self) {
        let shared = Arc::clone(&self.shared);
        let _writing = shared.writing.begin();
        self.update_fingerprints(CheckpointWhen::Due);
        if !self.committer.filter.is_loading() {
            return;
        }
        // The filter must not read an engine that is being recovered.
        let _write_lock = self.committer.disk.write_lock();
        if self.shared.failure().is_none() {
            self.committer.filter.load_slice(self.committer.disk.engine());
        }
    }

    /// Whether background work may run: the store is open and healthy, and no request waits.
    fn is_idle(&self) -> bool {
        self.queue.is_idle() && self.shared.failure().is_none()
    }

    /// Continues the rebuild of the range fingerprints, and commits a checkpoint if one is due. Returns whether it did. On a full disk
    /// it writes one only for a compaction: the next start replays more of the log.
    fn update_fingerprints(&mut self, when: CheckpointWhen) -> bool {
        let disk = Arc::clone(&self.committer.disk);
        let _write_lock = disk.write_lock();
        if self.shared.failure().is_some() {
            return false;
        }
        let State { sequence, fingerprint, .. } = self.committer.state;
        self.shared.fingerprints.catch_up(disk.engine(), sequence, fingerprint);
        if !self.shared.fingerprints.is_due(sequence, when) {
            return false;
        }
        if !self.shared.fingerprints.is_checkpoint_demanded() && matches!(self.room(), Room::Short { .. }) {
            return false;
        }
        disk.commit(self.shared.fingerprints.checkpoint(sequence)).map_err(|error| fail(&self.shared, &error)).is_ok()
    }

    /// No request waits for this sync: if it fails, the next start replays more of the log.
    fn close(&mut self) {
        if self.update_fingerprints(CheckpointWhen::Closing)
            && let Err(error) = self.committer.disk.sync()
        {
            tracing::warn!(%error, "cannot store the checkpoint of fingerprints for the next start");
        }
    }

    /// Whether the data disk has room. A full disk is checked each time, so that writes resume as soon as possible.
    fn room(&mut self) -> Room {
        let now = self.committer.now();
        let options = &self.committer.state.options;
        if self.had_room.and_then(|then| now.get().checked_sub(then.get())).is_some_and(|age| age < ROOM_VALID_NANOS) {
            return Room::Ample;
        }
        let reserve_bytes = options.reserve_bytes.saturating_add(self.committer.disk.engine().room_needed());
        let short = (options.free_bytes)().is_some_and(|free| free < reserve_bytes);
        self.had_room = (!short).then_some(now);
        if short { Room::Short { reserve_bytes } } else { Room::Ample }
    }

    /// Decides and commits a group, to be synced. While the store refuses writes it answers at once.
    fn write_group(&mut self) -> Option<Committed> {
        let disk = Arc::clone(&self.committer.disk);
        let _write_lock = disk.write_lock();
        if let Some(failure) = self.shared.failure() {
            self.queue.waiting.drain(..).for_each(|request| request.refuse(failure));
            return None;
        }
        let shared = Arc::clone(&self.shared);
        let _writing = shared.writing.begin();
        let room = self.room();
        let mut budget = Budget::new(self.committer.state.options.group_writes_max, self.group_time_max);
        let mut group = self.committer.group(room);
        let mut needs_sync = false;
        let mut decided = Vec::new();
        while !budget.is_spent()
            && let Some(mut request) = self.queue.waiting.pop_front()
        {
            if request.is_given_up() {
                request.refuse(StoreFailure::Stuck);
                continue;
            }
            needs_sync |= request.work.changes_no_sequence();
            let progress = decide(&mut group, &mut request, &mut budget);
            self.queue.filled_by = budget.is_spent().then(|| request.work.owner());
            match progress {
                Completion::Partly => {
                    coverage::hit(Mark::RequestSplit);
                    self.queue.waiting.push_front(request);
                }
                Completion::Fully => {
                    let Request { outcomes, reply, ticket, .. } = request;
                    decided.push(Decided { reply, outcomes, _ticket: ticket });
                }
            }
        }
        let decision = group.finish();
        let (changed, committed) = self.committer.commit(decision);
        if let Err(error) = committed {
            answer_failed(std::mem::take(&mut decided), fail(&self.shared, &error));
        }
        if planted::has(Bug::AckBeforeSync) {
            decided.drain(..).for_each(Decided::answer);
        }
        let sequence = self.committer.state.sequence;
        Some(Committed { sequence, needs_sync, changed, decided })
    }
}

/// How much of a request is decided.
enum Completion {
    Partly,
    Fully,
}

/// Decides the writes of a request in their order, and takes them out of it, until the group's budget is spent.
fn decide(group: &mut Group<'_>, request: &mut Request, budget: &mut Budget) -> Completion {
    let Request { work, outcomes, .. } = request;
    match work {
        Work::Submit(tenant, posts, series) => {
            let mut undecided = std::mem::take(posts).into_iter();
            while !budget.is_spent()
                && let Some(post) = undecided.next()
            {
                let weight = weight_of(Some(&post.submission.transition));
                outcomes.push(match series {
                    Some(series) => {
                        series.decide(&post.submission.transition.artifact.clone(), || group.submit(tenant, post))
                    }
                    None => group.submit(tenant, post),
                });
                budget.spend(weight);
            }
            *posts = undecided.collect();
        }
        Work::Repair(tenant, order, targets) => {
            let mut undecided = std::mem::take(targets).into_iter();
            while !budget.is_spent()
                && let Some(target) = undecided.next()
            {
                outcomes.push(group.repair(tenant, order, &target));
                budget.spend(if target.is_deletion() { weight_of(None) } else { 1 });
            }
            *targets = undecided.collect();
        }
        Work::Receive(delivery) => group.receive(delivery, outcomes, budget),
        Work::Absorb(facts) => group.absorb(facts, outcomes, budget),
        Work::Retire(tenant, artifact, expectation, author) => {
            outcomes.push(group.retire(tenant, artifact, expectation, author.clone()));
            budget.spend(weight_of(None));
            return Completion::Fully;
        }
        Work::Meta(rows) => {
            budget.spend(rows.len().max(1));
            for (key, row) in rows.drain(..) {
                match row {
                    Some(row) => group.staging.put(Table::Meta, key, row),
                    None => group.staging.remove(Table::Meta, key),
                }
            }
        }
        Work::Purge(until, artifacts) => {
            *outcomes = group.purge(*until, artifacts);
            budget.spend(usize::MAX);
        }
        Work::NeedCompaction => {
            group.need_compaction();
            budget.spend(1);
        }
    }
    if work.writes() == 0 { Completion::Fully } else { Completion::Partly }
}
