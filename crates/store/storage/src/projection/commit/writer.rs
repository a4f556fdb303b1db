//! The one writer of a store: every fact enters the store here.
//!
//! The writer takes the waiting requests as one *group*. It decides their writes one by one over a [`Staging`], so that each sees the
//! earlier ones, and commits them as one batch. Log, projection, refs, clock and usage therefore change together or not at all.
//!
//! A second thread, the *syncer*, makes committed groups durable, shows them to readers and answers. While the disk syncs a large group,
//! the writer decides the next. During the sync of a small one, it lets requests gather. So a lone client waits for one sync, and
//! sixty-four clients share one. The idea is from DeWitt et al., "Implementation Techniques for Main Memory Database Systems"
//! (SIGMOD 1984). In simulated time the two are tasks: see [`Writer::run_as_tasks`].
//!
//! Nothing is answered or shown to readers before the sync that covers it. That holds for a repeat too, because its original may not be
//! durable yet. So every group passes the syncer, in order.
//!
//! A write that fails while it is decided has staged nothing: all that can fail is read before the first row is put. After a failed commit
//! or sync, every request is refused until the syncer has recovered the engine: see [`Disk`]. A write that was decided but not answered has
//! an unknown outcome for its caller, and is there after the recovery.

mod group;
mod purge_step;
mod upgrade_step;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::sync_channel;
use std::thread;
use std::time::Duration;

use plimsoll_domain::clock::{Clock, DriftExceeded};
use plimsoll_domain::coverage::{self, Mark};
use plimsoll_domain::id::{ArtifactId, Author, NodeId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{
    Acceptance, Body, Effect, Expectation, Fact, FactHash, FactKey, Fingerprint, History as _, IdScope, Merge,
    Projection, Provenance, PurgeCheck, RefRows, Refusal, Repeats, Signature, Submission, Token, Transition, Verdict,
    judge,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v1::{self, StoredFact, StoredIdentity, StoredRemoval, StoredUsage, StoredWatermark};
use plimsoll_wire::record::v2::{self, StoredHead};
use plimsoll_wire::record::v7::{self, StoredUpgrade};
use plimsoll_wire::record::v8;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use self::group::{Change, Group, Room};
use self::purge_step::PurgeStep;
use self::upgrade_step::UpgradeStep;
use crate::engine::{Batch, Engine, EngineError, Table, block_on};
use crate::error::{Fence, ReadError, StoreFailure, WriteError};
use crate::format::Format;
use crate::options::Options;
use crate::projection::commit::caches::{self, Heads, KeptMentions, KeyFilter};
use crate::projection::commit::disk::Disk;
use crate::projection::commit::queue::{Budget, GROUP_TIME_MAX, Queue, weight_of};
use crate::projection::commit::request::{
    Accepted, Delivery, Outcome, RepairOrder, Request, Target, Work, latest_time,
};
use crate::projection::commit::staging::{Known, LocalRow, LocatedFact, Removal, Staging};
use crate::projection::commit::syncer::{Committed, Decided, Syncer, answer_failed, fail};
use crate::projection::compaction_schedule::Compactions;
use crate::projection::cursor_cache::CursorEntry;
use crate::projection::layout;
use crate::projection::range_fingerprints::{CheckpointWhen, FactChange, RangeFingerprints};
use crate::projection::shared::{Changed, Shared};

/// The most groups that are committed and not yet synced: one at the disk, one that waits for it, so that neither stage
/// waits for the other unless it is the slower one.
const GROUPS_IN_FLIGHT_MAX: usize = 1;

/// A group is small if it has less than an eighth of the writes that it may have. The writer then waits for its sync.
///
/// Otherwise the next group would close with the first few posts that arrive, and all later ones would wait for two more syncs.
const SMALL_GROUP_DIVISOR: usize = 8;

/// How long a reading of the free space is reused: it costs as much as deciding several transitions. A gigabyte a second fills less
/// than the usual reserve in this time.
const ROOM_VALID_NANOS: u64 = 50_000_000;

/// The filter of keys gets a sixteenth of the memory for heads: about 2 MiB with the defaults, enough for 9 million facts.
const FILTER_SHARE: u64 = 16;

/// The least number of facts from one mark of the log to the next: a page of the feed.
const FACTS_BETWEEN_MARKS: u64 = 1_000;

/// The most refs of one artifact: few enough for one answer to list, and one tombstone to remove, quickly.
pub const ARTIFACT_REFS_MAX: u64 = 10_000;

/// The one writer of a store. It ends when every handle to the store is gone and the queue is empty.
///
/// After a failed commit its fields are ahead of the disk until the recovery.
pub struct Writer {
    options: Options,
    node: NodeId,
    queue: Queue,
    pub(crate) disk: Arc<Disk>,
    pub(crate) shared: Arc<Shared>,
    /// When the disk was last found to have room.
    had_room: Option<UnixNanos>,
    /// `None` in simulated time.
    group_time_max: Option<Duration>,
    runtime: Option<Handle>,

    clock: Clock,
    /// The sequence of the latest fact.
    sequence: u64,
    /// The sequence of the latest mark since the store was opened.
    marked: u64,
    usages: BTreeMap<TenantId, StoredUsage>,
    /// The facts of the tenants that are not in `usages`. It wraps, as a stored usage may be too high.
    other_facts: u64,
    heads: Heads,
    mentions: KeptMentions,
    pub(crate) fingerprint: Fingerprint,
    /// The row [`layout::COMPACTION_NEEDED`].
    compactions_needed: u64,
    /// The row [`layout::FORMAT`].
    format: Format,
    /// The row [`layout::UPGRADE`].
    upgrade: StoredUpgrade,
    group: Group,
}

/// A group that is decided, and not committed yet.
pub(crate) struct Decision {
    batch: Batch,
    changed: Changed,
    fact_changes: Vec<FactChange>,
}

/// How much of a request is decided.
enum Completion {
    Partly,
    Fully,
}

impl Writer {
    /// Resumes from the state in `engine`.
    pub(crate) fn open(
        engine: Arc<dyn Engine>,
        (format, identity): (Format, StoredIdentity),
        options: Options,
        queue: Queue,
    ) -> Result<Self, ReadError> {
        let high_water = UnixNanos::new(layout::read_meta(&*engine, layout::CLOCK, v1::decode_number)?);
        let sequence = layout::read_meta(&*engine, layout::SEQUENCE, v1::decode_number)?;
        let fingerprint = layout::read_meta(&*engine, layout::FINGERPRINT, v1::decode_fingerprint)?;
        let ranges = RangeFingerprints::open(&*engine, sequence, fingerprint)?;
        let compactions = Compactions::open(&*engine, &options)?;
        let shared = Shared::new((sequence, high_water), options.cursor_cache_bytes, identity, ranges, compactions);
        let upgrade = layout::read_meta(&*engine, layout::UPGRADE, v7::decode_upgrade)?;
        shared.is_upgraded.store(format == Format::CURRENT, Ordering::SeqCst);
        let disk = Arc::new(Disk::new(engine, sequence));
        let filter_bytes = options.head_cache_bytes / FILTER_SHARE;
        let filter = KeyFilter::new(filter_bytes, fingerprint.count);
        let staging = Staging::over(&(Arc::clone(&disk) as _)).with_filter(filter);
        Ok(Self {
            node: identity.node,
            queue,
            had_room: None,
            group_time_max: None,
            runtime: None,
            clock: Clock::resume(identity.node, high_water, options.drift_max),
            sequence,
            marked: 0,
            usages: BTreeMap::new(),
            other_facts: fingerprint.count,
            heads: caches::heads(options.head_cache_bytes - filter_bytes, shared.hasher.clone()),
            mentions: KeptMentions::default(),
            fingerprint,
            compactions_needed: shared.compactions.needed(),
            format,
            upgrade,
            group: Group::new(staging, shared.hasher.clone()),
            options,
            disk,
            shared: Arc::new(shared),
        })
    }

    /// Has one task on this runtime answer all requests of a group. From another thread, each answer could have to wake the runtime.
    #[must_use]
    pub fn answer_on(mut self, runtime: Handle) -> Self {
        self.runtime = Some(runtime);
        self
    }

    /// Writes until the store is closed. Blocks its thread, and one more that it starts for the syncs; give it one of
    /// its own.
    pub fn run(mut self) {
        self.group_time_max = Some(GROUP_TIME_MAX);
        let (to_syncer, committed) = sync_channel(GROUPS_IN_FLIGHT_MAX);
        let syncer = Syncer::new(Arc::clone(&self.disk), Arc::clone(&self.shared), self.runtime.take());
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
        let syncer = Syncer::new(Arc::clone(&self.disk), Arc::clone(&self.shared), self.runtime.take());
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
            let writes_max = self.options.group_writes_max;
            let mut budget = Budget::new(writes_max, self.group_time_max);
            let (in_flight, synced) = oneshot::channel();
            if let Some(committed) = self.write_group(&mut budget, in_flight)
                && let Err(unsent) = to_syncer(committed).await
            {
                self.shared.fail(StoreFailure::Closed);
                return answer_failed(unsent.decided, StoreFailure::Closed);
            }
            self.work_between_groups();
            if cfg!(debug_assertions) {
                self.check();
            }
            if writes_max - budget.writes_left() < writes_max / SMALL_GROUP_DIVISOR {
                let _dropped = synced.await;
            }
        }
    }

    /// Waits for requests, and rebuilds the range fingerprints and the filter of keys while there are none. `false` once the store is closed.
    async fn wait_for_requests(&mut self) -> bool {
        while (self.shared.fingerprints.is_behind() || self.group.staging.is_loading_filter()) && self.is_idle() {
            self.work_between_groups();
        }
        self.queue.fill().await
    }

    /// Takes one step with what is rebuilt after a start, and writes a checkpoint if one is due.
    pub(crate) fn work_between_groups(&mut self) {
        let shared = Arc::clone(&self.shared);
        let _writing = shared.writing.begin();
        self.update_fingerprints(CheckpointWhen::Due);
        if !self.group.staging.is_loading_filter() {
            return;
        }
        // The filter must not read an engine that is being recovered.
        let _write_lock = self.disk.write_lock();
        if self.shared.failure().is_none() {
            self.group.staging.load_filter_slice();
        }
    }

    /// Whether background work may run: the store is open and healthy, and no request waits.
    fn is_idle(&self) -> bool {
        self.queue.is_idle() && self.shared.failure().is_none()
    }

    /// Continues the rebuild of the range fingerprints, and commits a checkpoint if one is due. Returns whether it did. On a full disk
    /// it writes one only for a compaction: the next start replays more of the log.
    fn update_fingerprints(&mut self, when: CheckpointWhen) -> bool {
        let disk = Arc::clone(&self.disk);
        let _write_lock = disk.write_lock();
        if self.shared.failure().is_some() {
            return false;
        }
        let sequence = self.sequence;
        self.shared.fingerprints.catch_up(&*disk, sequence, self.fingerprint);
        if !self.shared.fingerprints.is_due(sequence, when) {
            return false;
        }
        if !self.shared.fingerprints.is_checkpoint_demanded() && matches!(self.measure_room(), Room::Short { .. }) {
            return false;
        }
        disk.commit(self.shared.fingerprints.checkpoint(sequence)).map_err(|error| fail(&self.shared, &error)).is_ok()
    }

    /// No request waits for this sync: if it fails, the next start replays more of the log.
    fn close(&mut self) {
        if self.update_fingerprints(CheckpointWhen::Closing)
            && let Err(error) = self.disk.sync()
        {
            tracing::warn!(%error, "cannot store the checkpoint of fingerprints for the next start");
        } else if self.shared.failure().is_none() {
            // The batches that are left needed no sync, so losing them breaks no guarantee.
            let _ = self.disk.pass_on();
        }
    }

    /// Whether the data disk has room. A full disk is checked each time, so that writes resume as soon as possible.
    fn measure_room(&mut self) -> Room {
        let now = (self.options.wall_clock)();
        let options = &self.options;
        if self.had_room.and_then(|then| now.get().checked_sub(then.get())).is_some_and(|age| age < ROOM_VALID_NANOS) {
            return Room::Ample;
        }
        let reserve_bytes = options.reserve_bytes.saturating_add(self.disk.room_needed());
        let short = (options.free_bytes)().is_some_and(|free| free < reserve_bytes);
        self.had_room = (!short).then_some(now);
        if short { Room::Short { reserve_bytes } } else { Room::Ample }
    }

    // One group, from its requests to its batch.

    /// Decides and commits a group, to be synced. While the store refuses writes it answers at once.
    fn write_group(&mut self, budget: &mut Budget, in_flight: oneshot::Sender<()>) -> Option<Committed> {
        let disk = Arc::clone(&self.disk);
        let _write_lock = disk.write_lock();
        if let Some(failure) = self.shared.failure() {
            self.queue.waiting.drain(..).for_each(|request| request.refuse(failure));
            return None;
        }
        let shared = Arc::clone(&self.shared);
        let _writing = shared.writing.begin();
        self.begin_group();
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
            let progress = self.decide(&mut request, budget);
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
        let decision = self.finish_group();
        let (changed, committed) = self.commit(decision);
        if let Err(error) = committed {
            answer_failed(std::mem::take(&mut decided), fail(&self.shared, &error));
        }
        if planted::has(Bug::AckBeforeSync) {
            decided.drain(..).for_each(Decided::answer);
        }
        Some(Committed { sequence: self.sequence, needs_sync, changed, decided, _in_flight: in_flight })
    }

    /// Reads the time, the free space and the fence that hold for all writes of the next group.
    pub(crate) fn begin_group(&mut self) {
        let room = self.measure_room();
        self.group.begin((self.options.wall_clock)(), room, self.shared.fence());
        self.mentions.trim(self.group.now);
    }

    /// Decides the writes of a request in their order, and takes them out of it, until the group's budget is spent.
    fn decide(&mut self, request: &mut Request, budget: &mut Budget) -> Completion {
        let Request { work, outcomes, arrived_at, .. } = request;
        self.group.arrived_at = arrived_at.map_or(self.group.now, |arrived_at| arrived_at.min(self.group.now));
        if work.writes() > 0 {
            self.raise_format_if_allowed();
        }
        match work {
            Work::Submit(tenant, author, posts, series) => {
                let mut undecided = std::mem::take(posts).into_iter();
                while !budget.is_spent()
                    && let Some(post) = undecided.next()
                {
                    let weight = weight_of(Some(&post.transition));
                    outcomes.push(match series {
                        Some(series) => {
                            series.decide(&post.transition.artifact.clone(), || self.submit(tenant, author, post))
                        }
                        None => self.submit(tenant, author, post),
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
                    outcomes.push(self.repair(tenant, order, &target));
                    budget.spend(1);
                }
                *targets = undecided.collect();
            }
            Work::Receive(delivery) => self.receive(delivery, outcomes, budget),
            Work::Absorb(facts) => self.absorb(facts, outcomes, budget),
            Work::Retire(tenant, author, artifacts) => {
                let mut undecided = std::mem::take(artifacts).into_iter();
                while !budget.is_spent()
                    && let Some((artifact, expectation)) = undecided.next()
                {
                    outcomes.push(self.retire(tenant, &artifact, &expectation, author.clone()));
                    budget.spend(weight_of(None));
                }
                *artifacts = undecided.collect();
            }
            Work::Meta(rows) => {
                budget.spend(rows.len().max(1));
                for (key, row) in rows.drain(..) {
                    match row {
                        Some(row) => self.group.staging.put(Table::Meta, key, row),
                        None => self.group.staging.remove(Table::Meta, key),
                    }
                }
            }
            Work::Purge(until, artifacts) => {
                outcomes.extend(PurgeStep::new(self, *until).run(artifacts).err().map(Err));
                budget.spend(usize::MAX);
            }
            Work::Upgrade => {
                outcomes.extend(UpgradeStep::new(self).run(budget).err().map(Err));
                budget.spend(usize::MAX);
            }
            Work::NeedCompaction => {
                self.need_compaction();
                budget.spend(1);
            }
        }
        if work.writes() == 0 { Completion::Fully } else { Completion::Partly }
    }

    /// Ends the group: the batch to commit, and what it changes.
    pub(crate) fn finish_group(&mut self) -> Decision {
        for tenant in std::mem::take(&mut self.group.changed_usages) {
            self.group.staging.put(Table::Meta, layout::usage(&tenant), v1::encode_usage(self.usages[&tenant]));
        }
        let fact_changes = std::mem::take(&mut self.group.fact_changes);
        if self.group.changed.is_empty() && fact_changes.is_empty() {
            return Decision { batch: self.group.staging.take_batch(), changed: Changed::new(), fact_changes };
        }
        self.keep_clock();
        self.mark_log();
        let mut changed = Changed::with_capacity(self.group.changed.len());
        for (key, Change { token, head }) in self.group.changed.drain(..) {
            let record = self.group.staging.put_head(key.clone(), &head);
            self.heads.insert(key.clone(), record.clone());
            changed.push((key, CursorEntry::of(token, &head), record));
        }
        // An index of lists compares its rows faster if it gets new ids in their order.
        changed.sort_unstable_by(|(one, ..), (other, ..)| one[..].cmp(other));
        self.group.staging.put(Table::Meta, layout::SEQUENCE, v1::encode_number(self.sequence));
        self.group.staging.put(Table::Meta, layout::FINGERPRINT, v1::encode_fingerprint(self.fingerprint));
        Decision { batch: self.group.staging.take_batch(), changed, fact_changes }
    }

    /// Commits a decided group; it is durable only after the next sync. If the disk fails, recovery writes it.
    pub(crate) fn commit(&mut self, decision: Decision) -> (Changed, Result<(), EngineError>) {
        let Decision { mut batch, fact_changes, changed } = decision;
        let mut committed = Ok(());
        if planted::has(Bug::BatchHalfApplied) {
            let heads = batch.split_off(Table::Head);
            committed = self.disk.commit(std::mem::replace(&mut batch, heads));
        }
        if !batch.is_empty() {
            committed = committed.and(self.disk.commit(batch));
        }
        self.shared.fingerprints.apply(fact_changes);
        self.shared.is_upgraded.store(self.format == Format::CURRENT, Ordering::SeqCst);
        self.shared.compactions.set_needed(self.compactions_needed);
        // After the commit: a purge that begins later than this sees the heads itself.
        let until = self.shared.purged_until();
        if self.group.oldest_retirement.take().is_some_and(|at| at <= until) {
            self.shared.has_late_tombstone.store(true, Ordering::SeqCst);
        }
        (changed, committed)
    }

    /// Asserts the invariants that hold between groups, also while the disk fails. Reads no row.
    pub(crate) fn check(&self) {
        assert_eq!(self.disk.check_sequences(self.shared.durable()), self.sequence, "every decided fact is committed");
        let facts = self.usages.values().fold(self.other_facts, |sum, usage| sum.wrapping_add(usage.facts));
        assert_eq!(facts, self.fingerprint.count, "the facts of the tenants add up to the store's");
        self.shared.fingerprints.check(self.sequence, self.fingerprint);
    }

    // Posts, deletions and repairs of clients. Each one that changes something gets a timestamp of this node.

    /// Decides on a transition a client posted.
    pub(crate) fn submit(
        &mut self,
        tenant: &TenantId,
        author: &Author,
        submission: Submission,
    ) -> Result<Accepted, WriteError> {
        self.group.check_fence()?;
        let known =
            self.group.staging.known_transition(tenant, &submission.transition.artifact, &submission.transition.id)?;
        let known = match submission.id_scope {
            IdScope::Tenant => known.in_artifact.or(known.elsewhere),
            IdScope::Artifact => known.in_artifact,
        };
        // A repeat keeps the scope of its transition.
        let id_scope = known.as_ref().map_or(submission.id_scope, |known| known.fact.id_scope);
        let head = self.head(tenant, &submission.transition.artifact)?;
        let rows = self.rows(tenant, &head, [&submission.transition])?;
        let verdict = judge(&submission, &head.projection, known.as_ref().map(|known| &known.fact), &rows)?;
        if verdict == Verdict::Repeat
            && let Some(known) = &known
        {
            return Ok(Accepted::unchanged(&head.projection, &known.fact));
        }
        self.group.check_room()?;
        if verdict == Verdict::Accept {
            self.check_no_stamp_ahead(&submission, &head.projection)?;
            self.check_quota(tenant, head.projection.refs.count + new_refs(&submission.transition, &rows))?;
        }
        self.observe_times(&submission)?;
        let by_person = submission.is_of_person();
        let Submission { transition, occurred_at, .. } = submission;
        let provenance = Some(Provenance { author: author.clone(), previous_tombstone: None });
        let mut fact =
            Fact { occurred_at, provenance, id_scope, ..Fact::new(Body::Transition(transition), self.stamp()) };
        if verdict == Verdict::Accept {
            let acceptance = self.acceptance_of(&fact, &head.projection);
            fact.acceptances =
                acceptance.map(|acceptance| Acceptance { by_person, ..acceptance }).into_iter().collect();
        }
        let accepted = self.admit(tenant, &fact, known, head, rows)?;
        Ok(Accepted { repeated: verdict == Verdict::Backdate, ..accepted })
    }

    /// Decides on a client's wish to retire an artifact.
    fn retire(
        &mut self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        expectation: &Expectation,
        author: Author,
    ) -> Result<Accepted, WriteError> {
        self.group.check_fence()?;
        let head = self.head(tenant, artifact)?;
        let token = head.projection.token(artifact);
        let holds = expectation.holds(&head.projection, artifact);
        if !head.projection.is_visible() {
            let has_version =
                matches!(expectation, Expectation::OneOf(tokens) if tokens.iter().any(|one| Some(*one) == token));
            if !(holds || has_version) || !self.has_undone_transition(tenant, artifact, &head)? {
                return Err(WriteError::NotProjected);
            }
        } else if !holds {
            return Err(Refusal::Moved { token }.into());
        }
        self.group.check_room()?;
        let provenance = Some(Provenance { author, previous_tombstone: None });
        let mut fact = Fact { provenance, ..Fact::new(Body::Deletion(artifact.clone()), self.stamp()) };
        fact.acceptances = self.acceptance_of(&fact, &head.projection).into_iter().collect();
        self.admit(tenant, &fact, None, head, RefRows::default())
    }

    /// What is recorded about a new fact. The previous release cannot read it, so there is none until the store is upgraded.
    fn acceptance_of(&self, fact: &Fact, projection: &Projection) -> Option<Acceptance> {
        let is_recorded = self.format == Format::CURRENT && fact.is_decision();
        is_recorded.then(|| projection.acceptance_of(fact, self.shared.closed_time()))
    }

    /// Whether an artifact without a status has undone transitions that no deletion hides. They are purged only if it can be deleted.
    fn has_undone_transition(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        head: &StoredHead,
    ) -> Result<bool, ReadError> {
        if head.projection.has_undo_marks {
            let history = self.group.staging.history_of(tenant, artifact, &head.history, &self.shared.writing);
            for fact in history.between(head.projection.floor(), None) {
                let fact = fact?;
                if fact.transition().is_some() && fact.is_undone() && !fact.is_remainder {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn stamp(&mut self) -> Timestamp {
        self.clock.stamp(self.group.now)
    }

    /// Moves the clock past the times of a post, so that its timestamp is later than both. If either is too far ahead, nothing moves.
    ///
    /// The request has waited for the times that were near enough when it arrived. Any other time that is still ahead is refused, even if it
    /// is near enough by now: it would put the clock ahead for all clients.
    fn observe_times(&mut self, submission: &Submission) -> Result<(), WriteError> {
        let Some((time, field)) = latest_time(submission) else { return Ok(()) };
        let now = if time <= self.group.now { self.group.now } else { self.group.arrived_at };
        let told = Timestamp { time, node: self.clock.node() };
        let observed = self.clock.observe_told(now, told);
        let clock_lag = &self.options.clock_lag;
        observed.map_err(|drift| WriteError::AheadOfClock { field, time, now, drift, clock_lag: clock_lag() })
    }

    /// Refuses a post with a time while its artifact has a status or a retirement from a clock that was ahead. It would count as older.
    fn check_no_stamp_ahead(&self, submission: &Submission, projection: &Projection) -> Result<(), WriteError> {
        let status_at = projection.winner.as_ref().map(|winner| winner.place.time());
        let latest = status_at.max(projection.tombstone.map(|tombstone| tombstone.time));
        let is_ahead = latest.is_some_and(|latest| latest.since(self.group.now) > self.options.stamps_ahead_max());
        if is_ahead && submission.occurred_at.is_some() { Err(WriteError::Fenced(Fence::Ahead)) } else { Ok(()) }
    }

    /// `refs` is how many the artifact would have.
    fn check_quota(&mut self, tenant: &TenantId, refs: u64) -> Result<(), WriteError> {
        let mut usage = self.usage(tenant)?;
        let options = &self.options;
        // Most tenants are far below their quota, and need no second row.
        if usage.facts >= options.tenant_facts_max || usage.bytes >= options.tenant_bytes_max {
            usage = usage.without(self.uncounted(tenant)?);
        }
        let quotas = [
            (usage.facts + 1, options.tenant_facts_max, "transitions a tenant"),
            (usage.bytes + 1, options.tenant_bytes_max, "bytes a tenant"),
            (refs, ARTIFACT_REFS_MAX, "refs an artifact"),
        ];
        match quotas.into_iter().find(|(wanted, limit, _)| wanted > limit) {
            Some((_, limit, unit)) => Err(WriteError::QuotaExceeded { limit, unit }),
            None => Ok(()),
        }
    }

    /// Fails with [`WriteError::NotProjected`] if the selected fact is gone. A fact that has replaced it is later in the log, where the
    /// repair finds it again.
    fn repair(&mut self, tenant: &TenantId, order: &RepairOrder, target: &Target) -> Result<Accepted, WriteError> {
        self.group.check_fence()?;
        let known = match &target.transition {
            Some(id) => self.group.staging.known_transition(tenant, &target.artifact, id)?.in_artifact,
            None => self.group.staging.known_deletion(tenant, &target.artifact, target.first)?,
        };
        let known = known.filter(|known| known.fact.first == target.first && !known.fact.is_remainder);
        let known = known.ok_or(WriteError::NotProjected)?;
        let (head, rows) = self.state_for(tenant, &known.fact, None)?;
        let effect = order.repair.effect_on(&known.fact, order.started_at);
        if !order.stamps(effect) || (effect == Effect::Unchanged && self.rules_out_purge(&known.fact, &head)) {
            return Ok(Accepted::unchanged(&head.projection, &known.fact));
        }
        self.group.check_room()?;
        let signature = Signature { stamp: self.stamp(), author: order.author.clone() };
        let amended = order.repair.apply(&known.fact, signature);
        self.admit(tenant, &amended, Some(known), head, rows)
    }

    /// Whether a fact is the proof that no node has purged its artifact: it has brought the artifact back before the purge of a deletion was
    /// due, and it was never undone. A redo must leave such a fact unmarked, because a mark could also mean that it was undone for a while.
    fn rules_out_purge(&self, fact: &Fact, head: &StoredHead) -> bool {
        let retention = self.options.retention;
        let cutoff = self.shared.purge_cutoff(self.group.now, retention);
        head.projection.tombstone.filter(|_| !head.projection.hides(fact.place())).is_some_and(|deletion| {
            let mut check = PurgeCheck::new(&head.projection, deletion, cutoff, retention);
            let is_due = check.may_be_purged();
            check.offer(fact);
            is_due && !check.may_be_purged() && fact.amendments.undo_mark().is_none()
        })
    }

    // Facts of peers. Another node has accepted them, so only the clock or a full disk can refuse one, and its origin then offers it
    // again. The watermark of a peer's feed is committed with its facts, so a restart resumes there.

    /// Merges the facts of a delivery, and leaves in it those that the budget has no room for. If one cannot be merged, its error is the
    /// last outcome, and the rest is dropped.
    fn receive(&mut self, delivery: &mut Delivery, outcomes: &mut Vec<Outcome>, budget: &mut Budget) {
        let mut undecided = std::mem::take(&mut delivery.facts).into_iter();
        let mut reached = delivery.after;
        let mut is_refused = false;
        while !budget.is_spent()
            && !is_refused
            && let Some((sequence, StoredFact { tenant, fact })) = undecided.next()
        {
            let outcome = self.receive_fact(&tenant, &fact);
            budget.spend(weight_of(fact.transition()));
            is_refused = outcome.is_err();
            outcomes.push(outcome);
            if !is_refused {
                reached = sequence;
            }
        }
        if is_refused {
            coverage::hit(Mark::DeliveryCutShort);
        } else {
            delivery.facts = undecided.collect();
        }
        if delivery.facts.is_empty() && (!is_refused || planted::has(Bug::WatermarkBeforeFacts)) {
            reached = delivery.up_to;
        }
        let watermark = StoredWatermark { incarnation: delivery.incarnation, sequence: reached };
        if let Err(failure) = self.note_watermark(delivery.peer, delivery.after, watermark) {
            outcomes.push(Err(failure.into()));
            delivery.facts.clear();
        }
        delivery.after = reached;
    }

    /// Merges facts that were missing here, each for itself: they come from no feed, and those that cannot be merged now
    /// are missed again. It leaves those that the budget has no room for.
    fn absorb(&mut self, facts: &mut Vec<StoredFact>, outcomes: &mut Vec<Outcome>, budget: &mut Budget) {
        let mut undecided = std::mem::take(facts).into_iter();
        while !budget.is_spent()
            && let Some(StoredFact { tenant, fact }) = undecided.next()
        {
            outcomes.push(self.receive_fact(&tenant, &fact));
            budget.spend(weight_of(fact.transition()));
        }
        *facts = undecided.collect();
    }

    /// Advances the watermark of a peer's feed, unless the page begins after a gap: an earlier page was cut short, and its rest is
    /// offered again. A new incarnation starts at 0.
    fn note_watermark(&mut self, peer: NodeId, after: u64, reached: StoredWatermark) -> Result<(), ReadError> {
        let key = layout::watermark(peer);
        let stored =
            self.group.staging.get(Table::Meta, &key)?.map(|value| v1::decode_watermark(&value)).transpose()?;
        let before = match stored {
            Some(stored) if stored.incarnation == reached.incarnation => stored.sequence,
            _ => 0,
        };
        if after <= before && reached.sequence > before {
            self.group.staging.put(Table::Meta, key, v1::encode_watermark(reached));
        }
        Ok(())
    }

    fn receive_fact(&mut self, tenant: &TenantId, fact: &Fact) -> Result<Accepted, WriteError> {
        self.observe(fact.last)?;
        let Known { in_artifact: known, elsewhere } = self.group.staging.known_fact(tenant, fact)?;
        if self.format != Format::CURRENT && v8::is_needed_for(fact) {
            self.raise_format();
        }
        let stored = known.as_ref().map(|known| &known.fact);
        let until = self.shared.purged_until();
        let mut part = Cow::Borrowed(fact);
        // Most are too young, and cost no look at their artifact.
        if stored.map_or_else(|| fact.place().time() <= until, |stored| stored.is_remainder) {
            let projection = self.head(tenant, fact.artifact())?.projection;
            match projection.unpurged_part(stored, fact, until) {
                Some(unpurged) => part = unpurged,
                None => {
                    coverage::hit(Mark::PurgedFactArrived);
                    return Ok(Accepted::unchanged(&projection, fact));
                }
            }
        }
        let fact = &*part;
        if known.as_ref().is_none_or(|known| known.fact != *fact) {
            self.group.check_room()?;
        }
        match elsewhere.filter(|_| known.is_none() && fact.id_scope == IdScope::Tenant) {
            None => self.merge(tenant, fact, known),
            Some(holder) => self.keep_both(tenant, fact, holder),
        }
    }

    /// Two nodes have accepted one transition id for two artifacts. The greater artifact gives up its claim to the id: see [`IdScope`].
    fn keep_both(&mut self, tenant: &TenantId, fact: &Fact, holder: LocatedFact) -> Result<Accepted, WriteError> {
        coverage::hit(Mark::IdKeptTwice);
        let artifacts = [holder.fact.artifact().as_str(), fact.artifact().as_str()];
        tracing::info!(%tenant, ?artifacts, "two nodes accepted one transition id for two artifacts: both are kept");
        let within_artifact = |fact: &Fact| Fact { id_scope: IdScope::Artifact, ..fact.clone() };
        if fact.artifact() > holder.fact.artifact() {
            return self.merge(tenant, &within_artifact(fact), None);
        }
        self.merge(tenant, &within_artifact(&holder.fact), Some(holder))?;
        self.merge(tenant, fact, None)
    }

    fn merge(&mut self, tenant: &TenantId, fact: &Fact, known: Option<LocatedFact>) -> Result<Accepted, WriteError> {
        let (head, rows) = self.state_for(tenant, fact, known.as_ref())?;
        self.admit(tenant, fact, known, head, rows)
    }

    /// The head and the refs that a fact is merged into.
    fn state_for(
        &mut self,
        tenant: &TenantId,
        fact: &Fact,
        known: Option<&LocatedFact>,
    ) -> Result<(StoredHead, RefRows), ReadError> {
        let head = self.head(tenant, fact.artifact())?;
        let replaced = known.and_then(|known| known.fact.transition());
        let rows = self.rows(tenant, &head, fact.transition().into_iter().chain(replaced))?;
        Ok((head, rows))
    }

    /// Notes that this group removes bytes which have to leave the engine's files: see [`crate::projection::compaction`].
    fn need_compaction(&mut self) {
        self.compactions_needed += 1;
        let count = v1::encode_number(self.compactions_needed);
        self.group.staging.put(Table::Meta, layout::COMPACTION_NEEDED, count);
    }

    /// See [`crate::projection::upgrade`].
    fn raise_format_if_allowed(&mut self) {
        if self.format != Format::CURRENT && self.shared.may_upgrade() {
            self.raise_format();
        }
    }

    fn raise_format(&mut self) {
        self.format = Format::CURRENT;
        self.group.staging.put(Table::Meta, layout::FORMAT, v1::encode_number(self.format.number()));
        self.format.announce();
    }

    // The merge of one fact, which all of the above share.

    /// Merges a fact, and stages all its effects. It replaces `known`, the stored fact with the same key.
    fn admit(
        &mut self,
        tenant: &TenantId,
        fact: &Fact,
        known: Option<LocatedFact>,
        mut head: StoredHead,
        mut rows: RefRows,
    ) -> Result<Accepted, WriteError> {
        let artifact = fact.artifact();
        let head_key = layout::head(tenant, artifact);
        let mut kept = self.mentions.take(&head_key, known.is_some(), self.group.now);
        let history = self.group.staging.history_of(tenant, artifact, &head.history, &self.shared.writing);
        let stored = known.as_ref().map(|known| &known.fact);
        let had_lost = !head.projection.decisions.lost.is_empty();
        let mut merged =
            head.projection.merge((&mut rows, &mut kept.mentions, &mut head.gap), stored, fact, &history)?;
        head.purged_up_to = None;
        let unchanged = Accepted::unchanged(&head.projection, &merged.fact);
        if merged.merge == Merge::Duplicate {
            self.mentions.keep(&head_key, kept, &head);
            return Ok(unchanged);
        }
        if let Some(stored) = stored.filter(|_| !merged.conflict) {
            merged
                .fact
                .to_mut()
                .note_repeats(Repeats::between(stored, fact).join(Repeats::replaced_between(stored, fact)));
        }
        let usage = self.usage(tenant)?;
        let uncounted = self.uncounted_row(tenant, stored, Some(&merged.fact))?;
        let local_rows =
            stored.map(|stored| self.group.staging.rows_for_join(tenant, (stored, fact), &merged)).transpose()?;
        let removal = known.map(|known| self.group.staging.removal(known)).transpose()?;
        self.group.staging.put_refs(tenant, artifact, &mut head.refs, &rows)?;
        // From here on nothing fails.
        self.count_conflicts((tenant, artifact), merged.disputes.len(), usize::from(merged.conflict));
        self.mentions.keep(&head_key, kept, &head);
        self.group.staging.keep_local_rows(local_rows.into_iter().flatten().chain(uncounted));
        if let Some(replaced) = removal.as_ref().map(|removal| &removal.known.fact) {
            if replaced.id_scope != merged.fact.id_scope {
                self.group.staging.remove(Table::Identity, FactKey::of(tenant, replaced).bytes());
            }
            if merged.erases_from(replaced) {
                self.need_compaction();
                tracing::debug!(%tenant, artifact = artifact.as_str(), "erased a value");
            }
        }
        let usage = self.remove(tenant, &mut head, usage, removal);
        self.append(tenant, &mut head, usage, &merged.fact);
        let accepted = Accepted { repeated: false, stored_at: Some(head.sequence), ..unchanged };
        self.group.staging.put_conflict(&head_key, had_lost, &head.projection);
        self.group.note_if_retired(&head);
        self.group.change(&head_key, accepted.token, head);
        Ok(accepted)
    }

    /// Stages a fact at the end of the log. `usage` is that of its tenant without it.
    fn append(&mut self, tenant: &TenantId, head: &mut StoredHead, usage: StoredUsage, fact: &Fact) {
        self.sequence = self.next_sequence();
        head.sequence = self.sequence;
        if fact.first.node == self.node || may_replace_others(fact) {
            self.shared.own_facts_up_to.store(head.sequence, Ordering::SeqCst);
        }
        let key = FactKey::of(tenant, fact);
        let (location, bytes) = self.group.staging.put_fact(tenant, fact, key, head.sequence);
        self.group.staging.put_history(tenant, fact.artifact(), &mut head.history, (fact.place(), location));
        let hash = FactHash::of(tenant, fact);
        self.fingerprint.add_hash(hash);
        self.group.fact_changes.push(FactChange::Added { sequence: head.sequence, key, hash });
        self.set_usage(tenant, usage.and(StoredUsage { facts: 1, bytes }));
    }

    /// Removes a stored fact without a merge, and appends its successor, if it has one. That has the same key and the same effect.
    fn replace(
        &mut self,
        tenant: &TenantId,
        head: &mut StoredHead,
        fact: &Fact,
        successor: Option<&Fact>,
    ) -> Result<(), ReadError> {
        let known = self.group.staging.known_fact(tenant, fact)?.in_artifact.filter(|known| known.fact == *fact);
        let removal = self.group.staging.removal(known.ok_or(ReadError::Dangling { sequence: head.sequence })?)?;
        let usage = self.usage(tenant)?;
        let uncounted = self.uncounted_row(tenant, Some(fact), successor)?;
        // From here on nothing fails.
        self.group.staging.keep_local_rows(uncounted);
        let usage = self.remove(tenant, head, usage, Some(removal));
        if let Some(successor) = successor {
            self.append(tenant, head, usage, successor);
        } else {
            self.set_usage(tenant, usage);
            self.group.staging.remove(Table::Identity, FactKey::of(tenant, fact).bytes());
        }
        Ok(())
    }

    /// The part of a tenant's usage that its quota leaves out.
    fn uncounted(&self, tenant: &TenantId) -> Result<StoredUsage, ReadError> {
        let row = self.group.staging.get(Table::Meta, &layout::uncounted(tenant))?;
        Ok(row.map(|row| v1::decode_usage(&row)).transpose()?.unwrap_or_default())
    }

    /// Its new row when one fact of an artifact replaces another. `None` if it stays, or if the upgrade has yet to count that artifact.
    fn uncounted_row(
        &self,
        tenant: &TenantId,
        removed: Option<&Fact>,
        added: Option<&Fact>,
    ) -> Result<Option<LocalRow>, ReadError> {
        let [removed, added] = [removed, added].map(|fact| fact.filter(|fact| !fact.counts_for_quota()));
        let Some(fact) = removed.or(added) else { return Ok(None) };
        if self.upgrade.next_head.as_ref().is_some_and(|next| layout::head(tenant, fact.artifact())[..] >= next[..]) {
            return Ok(None);
        }
        let [removed, added] = [removed, added].map(|fact| fact.map(|fact| StoredUsage::of(tenant, fact)));
        let usage = self.uncounted(tenant)?.and(added.unwrap_or_default()).without(removed.unwrap_or_default());
        Ok(Some((layout::uncounted(tenant), v1::encode_usage(usage))))
    }

    /// Counts conflicts of rule 3 and of rule 6, and says where they are.
    fn count_conflicts(&self, (tenant, artifact): (&TenantId, &ArtifactId), disputes: usize, reuses: usize) {
        if disputes + reuses > 0 {
            tracing::warn!(
                %tenant,
                artifact = artifact.as_str(),
                "two nodes accepted conflicting writes: `plimsoll artifacts explain` shows which one was lost"
            );
        }
        self.shared.conflicts.add(disputes, reuses);
    }

    /// Removes a fact, if one is given. Returns the tenant's usage without it.
    fn remove(
        &mut self,
        tenant: &TenantId,
        head: &mut StoredHead,
        usage: StoredUsage,
        removal: Option<Removal>,
    ) -> StoredUsage {
        let Some(removal) = removal else { return usage };
        let removed = StoredUsage::of(tenant, &removal.known.fact);
        self.discount(tenant, &removal);
        if self.may_stand_for_own_write(&removal.known) {
            self.shared.own_replacements_up_to.store(self.next_sequence(), Ordering::SeqCst);
        }
        self.group.staging.remove_fact(tenant, &mut head.history, removal);
        usage.without(removed)
    }

    /// Whether this node has stamped a fact last, or the fact may have replaced such a one.
    fn may_stand_for_own_write(&self, known: &LocatedFact) -> bool {
        let replacements_up_to = self.shared.own_replacements_up_to.load(Ordering::SeqCst);
        let may_be_replacement = may_replace_others(&known.fact) && known.location.sequence <= replacements_up_to;
        known.fact.last.node == self.node || may_be_replacement
    }

    /// Takes a fact out of the fingerprints. If a checkpoint holds it, that is noted with the commit: after a restart
    /// nothing else would tell that it is gone.
    fn discount(&mut self, tenant: &TenantId, removal: &Removal) {
        let key = FactKey::of(tenant, &removal.known.fact);
        let hash = FactHash::of(tenant, &removal.known.fact);
        let sequence = removal.known.location.sequence;
        self.fingerprint.remove_hash(hash);
        if self.shared.fingerprints.is_in_checkpoint(sequence) {
            let removal = StoredRemoval { key, hash };
            self.group.staging.put(Table::Meta, layout::gone(sequence), v1::encode_removal(removal));
        }
        self.group.fact_changes.push(FactChange::Removed { sequence, key, hash });
    }

    pub(crate) fn set_usage(&mut self, tenant: &TenantId, usage: StoredUsage) {
        self.usages.insert(tenant.clone(), usage);
        self.group.changed_usages.insert(tenant.clone());
    }

    /// The rows of the refs that some transitions of one artifact name.
    fn rows<'t>(
        &self,
        tenant: &TenantId,
        head: &StoredHead,
        transitions: impl IntoIterator<Item = &'t Transition>,
    ) -> Result<RefRows, ReadError> {
        let mut rows = RefRows::default();
        if head.projection.refs.count == 0 {
            return Ok(rows);
        }
        for transition in transitions {
            self.group.staging.load_refs(tenant, transition, &head.refs, &mut rows)?;
        }
        Ok(rows)
    }

    /// The sequence of the next fact.
    const fn next_sequence(&self) -> u64 {
        self.sequence + 1
    }

    /// Moves the clock past a stamp another node gave.
    fn observe(&mut self, stamp: Timestamp) -> Result<(), DriftExceeded> {
        self.clock.observe(self.group.now, stamp)
    }

    /// Writes the clock's mark: after a restart nothing is stamped before it.
    fn keep_clock(&mut self) {
        let high_water = self.clock.high_water().get();
        if !planted::has(Bug::HighWaterNotPersisted) {
            self.group.staging.put(Table::Meta, layout::CLOCK, v1::encode_number(high_water));
        }
    }

    /// Notes that no fact so far is stamped later than the clock, so that a reader of later facts can begin here.
    fn mark_log(&mut self) {
        if self.sequence >= self.marked + FACTS_BETWEEN_MARKS {
            self.marked = self.sequence;
            let key = layout::mark(self.clock.high_water());
            self.group.staging.put(Table::Meta, key, v1::encode_number(self.sequence));
        }
    }

    fn usage(&mut self, tenant: &TenantId) -> Result<StoredUsage, ReadError> {
        if let Some(usage) = self.usages.get(tenant) {
            return Ok(*usage);
        }
        let value = self.group.staging.get(Table::Meta, &layout::usage(tenant))?;
        let usage = value.map(|value| v1::decode_usage(&value)).transpose()?.unwrap_or_default();
        self.usages.insert(tenant.clone(), usage);
        self.other_facts = self.other_facts.wrapping_sub(usage.facts);
        Ok(usage)
    }

    fn head(&mut self, tenant: &TenantId, artifact: &ArtifactId) -> Result<StoredHead, ReadError> {
        let key = layout::head(tenant, artifact);
        if let Some(change) = self.group.changed.get(key.as_slice()) {
            return Ok(change.head.clone());
        }
        if let Some(record) = self.heads.get(key.as_slice()) {
            return Ok(v2::decode_head(record)?);
        }
        let Some(record) = self.group.staging.get(Table::Head, &key)? else { return Ok(StoredHead::default()) };
        let head = v2::decode_head(&record)?;
        self.heads.insert(key.as_slice().into(), record.into());
        Ok(head)
    }
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Writer").field("sequence", &self.sequence).finish_non_exhaustive()
    }
}

/// However the writer ends, all waiters are woken.
impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.fail(StoreFailure::Closed);
    }
}

pub(crate) fn token_of(projection: &Projection, artifact: &ArtifactId) -> Token {
    projection.token(artifact).expect("an artifact with a fact has a token")
}

/// Whether a fact is a join or a tombstone.
fn may_replace_others(fact: &Fact) -> bool {
    fact.has_several_stamps() || matches!(fact.body, Body::Tombstone(_))
}

/// How many refs the transition brings that the artifact does not have.
fn new_refs(transition: &Transition, rows: &RefRows) -> u64 {
    transition.ref_states().filter(|produced| rows.get(&produced.key).is_none()).count() as u64
}
