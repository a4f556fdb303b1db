//! The projections of one node: the handle that everything else holds.
//!
//! Writes go through a bounded queue to the one [`Writer`]; reads go to the cache or the engine. A read never shows data that a crash
//! could lose: where it meets a change that is committed and not yet synced, it waits for the sync that covers it.

use std::sync::Arc;
use std::time::Duration;

use byteview::ByteView;
use plimsoll_domain::id::{ArtifactId, Author, NodeId, TenantId, TransitionId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{
    Expectation, Fingerprint, LostDecision, Metadata, ProducedRef, RefKey, RefState, RefsDigest, Submission, Token,
    Winner,
};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v1::{self, StoredFact, StoredIdentity, StoredUsage, StoredWatermark};
use plimsoll_wire::record::v2::{self, FactLocation, StoredHead, StoredRefs};
use quick_cache::sync::GuardResult;
use tokio::sync::{Notify, mpsc, oneshot, watch};

use crate::engine::{Direction, Engine, EngineError, KeyRange, Table};
use crate::error::{ReadError, StoreFailure, WriteError};
use crate::format::{self, Format, FormatError};
use crate::options::{Options, WallClock};
use crate::projection::commit::queue::{Admission, Queue};
use crate::projection::commit::request::{Delivery, Outcome, Reply, Request, Series, Work, unless_hanging};
use crate::projection::commit::staging::{Known, Staging};
use crate::projection::commit::writer::Writer;
use crate::projection::cursor_cache::{Cursor, CursorEntry};
use crate::projection::lists::budget::Indexes;
use crate::projection::recoveries::ReadStart;
use crate::projection::repair_notes::RunningRepairs;
use crate::projection::runs::Runs;
use crate::projection::shared::{Progress, Shared};
use crate::projection::{layout, packed_facts};

/// How often a read retries when a write came between its parts. Batches are atomic, so a second mismatch at the same sequence is
/// damage.
pub(crate) const TORN_READS_MAX: usize = 64;

/// When a full queue is likely to have room: a few groups later.
const OVERLOADED_RETRY: Duration = Duration::from_secs(1);

/// The whole projection of an artifact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Whole {
    /// The transition that gives the status.
    pub winner: Winner,
    pub metadata: Metadata,
    /// The refs, ordered by key.
    pub refs: Vec<ProducedRef>,
    /// The decisions that are lost, as [`Lost::decisions`](super::Lost::decisions).
    pub lost: Vec<LostDecision>,
    /// Names this state.
    pub token: Token,
}

/// The handle to read and write projections. Cheap to clone; the store closes when the last clone is gone.
#[derive(Clone)]
pub struct Projections {
    /// The writer's `Disk`, so that reads find the batches that it has queued.
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) shared: Arc<Shared>,
    queue: mpsc::UnboundedSender<Request>,
    admission: Arc<Admission>,
    identity: StoredIdentity,
    /// The format when the store was opened.
    pub(super) format: Format,
    pub(super) wall_clock: WallClock,
    drift_max: Duration,
    pub(crate) stamps_ahead_max: Duration,
    pub(super) runs: Arc<Runs>,
    pub(super) indexes: Arc<Indexes>,
    pub(super) retention: Duration,
    pub(super) running_repairs: Arc<RunningRepairs>,
}

impl std::fmt::Debug for Projections {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Projections").field("identity", &self.identity).finish_non_exhaustive()
    }
}

impl Projections {
    /// Opens the projections an engine holds, and the writer that has to [`Writer::run`] for writes to be answered.
    ///
    /// `fresh` names the node if the engine is empty: a random number each.
    ///
    /// # Errors
    /// [`FormatError`]: the store's metadata cannot be read, or is not for this version.
    pub fn open(
        engine: Arc<dyn Engine>,
        fresh: StoredIdentity,
        options: &Options,
    ) -> Result<(Self, Writer), FormatError> {
        let (format, identity) = format::open(&*engine, fresh)?;
        let (queue, requests) = mpsc::unbounded_channel();
        let writer = Writer::open(engine, (format, identity), options.clone(), Queue::new(requests))?;
        let engine: Arc<dyn Engine> = Arc::clone(&writer.disk) as _;
        let shared = Arc::clone(&writer.shared);
        let admission = Arc::new(Admission::new());
        let stamps_ahead_max = options.stamps_ahead_max();
        let runs = Arc::new(Runs::load(&*engine)?);
        let indexes = Arc::new(Indexes::new(options.index_bytes, shared.hasher.clone()));
        let projections = Self {
            engine,
            shared,
            queue,
            admission,
            identity,
            format,
            wall_clock: Arc::clone(&options.wall_clock),
            drift_max: options.drift_max,
            stamps_ahead_max,
            runs,
            indexes,
            retention: options.retention,
            running_repairs: Arc::default(),
        };
        Ok((projections, writer))
    }

    /// The node, and the incarnation of its data directory.
    pub const fn identity(&self) -> StoredIdentity {
        self.identity
    }

    pub fn format(&self) -> Format {
        if self.is_upgraded() { Format::CURRENT } else { self.format }
    }

    /// How far the writer has come.
    pub fn progress(&self) -> Progress {
        *self.shared.progress().borrow()
    }

    /// Signals each time the writer makes progress.
    pub fn watch_progress(&self) -> watch::Receiver<Progress> {
        self.shared.progress()
    }

    pub fn queue_length(&self) -> usize {
        Arc::strong_count(&self.admission.waiting) - 1
    }

    /// Accepts a transition: returns once it is durable, or refused.
    pub async fn submit(&self, tenant: &TenantId, author: &Author, post: Submission) -> Outcome {
        let outcomes =
            self.write(Work::Submit(tenant.clone(), author.clone(), vec![post], None), WhenFull::Refuse).await?;
        outcomes.into_iter().next().unwrap_or(Err(WriteError::Failed(StoreFailure::Closed)))
    }

    /// Hands transitions to the writer, in order, and returns a handle to their outcomes. Waits for room in the queue. Parts handed
    /// over one after another are decided in that order; once one part of a `series` was refused as a whole, because the disk is full
    /// or has failed, so are all its later ones: they may depend on the ones before.
    ///
    /// # Errors
    /// See [`WriteError`]; then none of them was stored.
    pub async fn enqueue(
        &self,
        tenant: &TenantId,
        author: &Author,
        posts: Vec<Submission>,
        series: &Series,
    ) -> Result<Enqueued, WriteError> {
        let writes = posts.len();
        let work = Work::Submit(tenant.clone(), author.clone(), posts, Some(series.clone()));
        let reply = self.send(work, WhenFull::Wait).await.inspect_err(|_| series.end())?;
        Ok(Enqueued { reply, writes, shared: Arc::clone(&self.shared) })
    }

    /// Deletes an artifact. It may also be one that only looks deleted, because its statuses are undone.
    pub async fn retire(
        &self,
        tenant: &TenantId,
        artifact: ArtifactId,
        expectation: Expectation,
        author: Author,
    ) -> Outcome {
        let outcomes =
            self.write(Work::Retire(tenant.clone(), author, vec![(artifact, expectation)]), WhenFull::Refuse).await?;
        outcomes.into_iter().next().unwrap_or(Err(WriteError::Failed(StoreFailure::Closed)))
    }

    /// Deletes several artifacts: returns once that is durable, with an outcome for each. Waits for room in the queue.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn retire_all(
        &self,
        tenant: &TenantId,
        author: &Author,
        artifacts: Vec<(ArtifactId, Expectation)>,
    ) -> Result<Vec<Outcome>, WriteError> {
        if artifacts.is_empty() {
            return Ok(Vec::new());
        }
        self.write(Work::Retire(tenant.clone(), author.clone(), artifacts), WhenFull::Wait).await
    }

    /// Merges a part of a peer's feed: returns once it is durable, with an outcome for each of its facts up to the
    /// first that could not be merged. Waits for room in the queue.
    ///
    /// # Errors
    /// See [`WriteError`]; then none of them was stored.
    pub async fn receive(&self, delivery: Delivery) -> Result<Vec<Outcome>, WriteError> {
        self.write(Work::Receive(delivery), WhenFull::Wait).await
    }

    /// Merges facts that were missing here, whatever feed they once came by: returns once they are durable, with an outcome for each. Waits for room in the queue.
    ///
    /// # Errors
    /// See [`WriteError`]; then none of them was stored.
    pub async fn absorb(&self, facts: Vec<StoredFact>) -> Result<Vec<Outcome>, WriteError> {
        self.write(Work::Absorb(facts), WhenFull::Wait).await
    }

    /// Has something done that has no outcome of its own: returns once it is on the disk.
    pub(crate) async fn write_durably(&self, work: Work) -> Result<(), WriteError> {
        let outcomes = self.write(work, WhenFull::Wait).await?;
        outcomes.into_iter().collect::<Result<Vec<_>, _>>()?;
        match self.shared.failure() {
            Some(failure) => Err(WriteError::Failed(failure)),
            None => Ok(()),
        }
    }

    pub(crate) async fn write(&self, work: Work, when_full: WhenFull) -> Result<Vec<Outcome>, WriteError> {
        let reply = self.send(work, when_full).await?;
        reply.outcomes(&self.shared).await.map_err(WriteError::Failed)
    }

    async fn send(&self, work: Work, when_full: WhenFull) -> Result<Reply, WriteError> {
        if work.is_of_a_client()
            && let Some(fence) = self.fence()
        {
            return Err(WriteError::Fenced(fence));
        }
        if let Some(failure) =
            self.failure().filter(|failure| work.is_of_a_client() && *failure != StoreFailure::Closed)
        {
            return Err(WriteError::Unavailable(failure));
        }
        let hangs = self.shared.hangs.subscribe();
        let mut patience = (!work.outwaits_a_hang()).then(|| hangs.clone());
        if patience.is_some() && *hangs.borrow() {
            return Err(WriteError::Unavailable(StoreFailure::Stuck));
        }
        let ticket = match when_full {
            WhenFull::Refuse => self.admission.try_admit(&work),
            WhenFull::Wait => {
                let admitted = unless_hanging(patience.as_mut(), self.admission.admit(&work)).await;
                Some(admitted.map_err(WriteError::Unavailable)?)
            }
        };
        let ticket = ticket.ok_or(WriteError::Overloaded { retry_after: OVERLOADED_RETRY })?;
        let arrived_at = self.wait_for_times(&work).await;
        let (reply, outcomes) = oneshot::channel();
        let _waiting = Arc::clone(&self.admission.waiting);
        let request =
            Request { outcomes: Vec::with_capacity(work.writes()), work, reply, ticket, arrived_at, _waiting, hangs };
        self.queue
            .send(request)
            .map_err(|_| WriteError::Failed(self.shared.failure().unwrap_or(StoreFailure::Closed)))?;
        Ok(Reply { outcomes, patience })
    }

    /// Waits until the times in some posts have come, except those that are too far ahead to be accepted. Returns when the wait began, or
    /// `None` if no post has a time.
    ///
    /// A post's timestamp is never before its times. Without the wait, a client with a fast clock would push the timestamps of all others
    /// into the future, and their next posts with a correct `occurred_at` would count as older.
    async fn wait_for_times(&self, work: &Work) -> Option<UnixNanos> {
        work.times().next()?;
        let now = (self.wall_clock)();
        let latest = work.times().filter(|time| *time > now && time.since(now) <= self.drift_max).max();
        // A member with a faster clock may have moved the timestamps past it already.
        if let Some(latest) = latest.filter(|latest| *latest > self.progress().latest) {
            tokio::time::sleep(latest.since(now)).await;
        }
        Some(now)
    }

    /// The cursor of an artifact, if it is projected here. From memory, where it was read or written lately.
    pub async fn cursor(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<Cursor>, ReadError> {
        Ok(self.version(tenant, artifact).await?.and_then(|entry| entry.cursor(artifact.clone())))
    }

    /// The version of an artifact, also if it is retired.
    pub async fn version(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<CursorEntry>, ReadError> {
        let key = layout::head(tenant, artifact);
        match self.shared.cursors.get(key.as_slice()) {
            Some(entry) => Ok(Some(entry)),
            None => self.load_cursor(&key, artifact).await,
        }
    }

    /// The same, if it is in memory.
    pub fn cached_version(&self, tenant: &TenantId, artifact: &ArtifactId) -> Option<CursorEntry> {
        self.shared.cursors.get(layout::head(tenant, artifact).as_slice())
    }

    async fn load_cursor(&self, key: &[u8], artifact: &ArtifactId) -> Result<Option<CursorEntry>, ReadError> {
        let (entry, sequence) = {
            let guard = match self.shared.cursors.get_value_or_guard(&ByteView::new(key), None) {
                GuardResult::Value(entry) => return Ok(Some(entry)),
                GuardResult::Guard(guard) => guard,
                GuardResult::Timeout => return Err(ReadError::Failed(StoreFailure::Closed)),
            };
            let Some(value) = self.engine.get(Table::Head, key)? else { return Ok(None) };
            let head = v2::decode_head(&value)?;
            let Some(token) = head.projection.token(artifact) else { return Ok(None) };
            let entry = CursorEntry::of(token, &head);
            if head.sequence <= self.shared.durable() {
                // A newer entry may have taken its place; then that one stays.
                let _ = guard.insert(entry);
            }
            (entry, head.sequence)
        };
        self.wait_durable(sequence).await?;
        Ok(Some(entry))
    }

    /// Notified when the artifact changes, and sometimes spuriously. To miss nothing: register, then read the cursor, then wait.
    pub fn notifier(&self, tenant: &TenantId, artifact: &ArtifactId) -> &Notify {
        self.shared.notifier(&layout::head(tenant, artifact))
    }

    /// The whole projection of an artifact, if it is projected here: one exact state, however many writes go on.
    pub async fn projection(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<Whole>, ReadError> {
        let mut torn_at = None;
        for _ in 0..TORN_READS_MAX {
            let Some(head) = self.head(tenant, artifact)? else { return Ok(None) };
            let (refs, digest) = self.refs(tenant, artifact, head.refs)?;
            if digest != head.projection.refs {
                if torn_at.replace(head.sequence) == Some(head.sequence) {
                    return Err(ReadError::RefsDoNotMatch { artifact: artifact.to_string() });
                }
                tokio::task::yield_now().await;
                continue;
            }
            self.wait_durable(head.sequence).await?;
            let token = head.projection.token(artifact);
            let metadata = head.projection.registers.visible_with(&refs);
            let lost = head.projection.decisions.listed();
            return Ok(head.projection.winner.zip(token).map(|(winner, token)| Whole {
                winner,
                metadata,
                refs,
                lost,
                token,
            }));
        }
        Err(ReadError::Busy { artifact: artifact.to_string() })
    }

    pub(crate) fn head(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<StoredHead>, ReadError> {
        let value = self.engine.get(Table::Head, &layout::head(tenant, artifact))?;
        Ok(value.map(|value| v2::decode_head(&value)).transpose()?)
    }

    fn refs(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        refs: StoredRefs,
    ) -> Result<(Vec<ProducedRef>, RefsDigest), ReadError> {
        let rows = match refs {
            StoredRefs::Here(refs) => refs,
            StoredRefs::Apart => self.refs_apart(&layout::of_artifact(tenant, artifact))?,
        };
        let mut digest = RefsDigest::default();
        rows.iter().for_each(|(key, state)| digest.add(key, state));
        let mut refs: Vec<_> = rows.into_iter().map(|(key, state)| ProducedRef::of(key, state)).collect();
        refs.sort();
        Ok((refs, digest))
    }

    fn refs_apart(&self, prefix: &[u8]) -> Result<Vec<(RefKey, RefState)>, ReadError> {
        let rows = self.engine.scan(Table::Ref, KeyRange::prefix(prefix), Direction::Forward);
        rows.map(|row| Ok(v1::decode_ref(&row?.1)?)).collect()
    }

    /// Whether a transition of an artifact is here.
    pub async fn contains(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        transition: &TransitionId,
    ) -> Result<bool, ReadError> {
        retry_if_moved(|| self.contains_now(tenant, artifact, transition)).await
    }

    async fn contains_now(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        transition: &TransitionId,
    ) -> Result<bool, ReadError> {
        let Known { in_artifact, elsewhere } =
            Staging::over(&self.engine).known_transition(tenant, artifact, transition)?;
        if let Some(known) = in_artifact.as_ref().or(elsewhere.as_ref())
            && !planted::has(Bug::ContainsTooEarly)
        {
            self.wait_durable(known.location.sequence).await?;
        }
        Ok(in_artifact.is_some())
    }

    /// What counts towards a tenant's quota.
    pub fn usage(&self, tenant: &TenantId) -> Result<StoredUsage, ReadError> {
        let read = |key: Vec<u8>| layout::read_meta(&*self.engine, &key, v1::decode_usage);
        Ok(read(layout::usage(tenant))?.without(read(layout::uncounted(tenant))?))
    }

    /// The fingerprint of all facts, as of the latest commit.
    pub fn fingerprint(&self) -> Result<Fingerprint, ReadError> {
        layout::read_meta(&*self.engine, layout::FINGERPRINT, v1::decode_fingerprint)
    }

    /// How far the feed of a peer is merged, as of the latest commit; `None` before its first delivery.
    pub fn watermark(&self, peer: NodeId) -> Result<Option<StoredWatermark>, ReadError> {
        let value = self.engine.get(Table::Meta, &layout::watermark(peer))?;
        Ok(value.map(|value| v1::decode_watermark(&value)).transpose()?)
    }

    /// The same, once everything it covers is durable: it may be acknowledged to the peer.
    pub async fn durable_watermark(&self, peer: NodeId) -> Result<Option<StoredWatermark>, ReadError> {
        let start = self.begin_read();
        let watermark = self.watermark(peer)?;
        self.synced_since(start).await?;
        Ok(watermark)
    }

    /// Waits until all that is committed by now is on the disk.
    pub async fn synced(&self) -> Result<(), ReadError> {
        self.synced_since(self.begin_read()).await
    }

    pub(crate) fn begin_read(&self) -> ReadStart {
        self.shared.recoveries.begin_read()
    }

    /// Waits until every row that was visible at any time since `start` is on the disk.
    pub(crate) async fn synced_since(&self, start: ReadStart) -> Result<(), ReadError> {
        let committed = layout::read_meta(&*self.engine, layout::SEQUENCE, v1::decode_number)?;
        if self.shared.recoveries.have_disturbed(start) {
            return Err(EngineError::Reopening.into());
        }
        self.wait_durable(committed).await
    }

    pub(crate) fn fact_at(&self, location: FactLocation) -> Result<Option<StoredFact>, ReadError> {
        let pack = self.engine.get(Table::Log, &layout::log(location.pack()))?;
        Ok(pack.map(|pack| packed_facts::fact_in(&pack, location)).transpose()?.flatten())
    }

    /// Waits until everything up to `sequence` is on the disk: at most one sync.
    pub(crate) async fn wait_durable(&self, sequence: u64) -> Result<(), ReadError> {
        if sequence <= self.shared.durable() {
            return Ok(());
        }
        let mut progress = self.shared.progress();
        let come = progress.wait_for(|progress| progress.durable >= sequence || progress.failure.is_some()).await;
        match come.map(|progress| *progress) {
            Ok(Progress { durable, .. }) if durable >= sequence => Ok(()),
            Ok(Progress { failure: Some(failure), .. }) => Err(ReadError::Failed(failure)),
            _ => Err(ReadError::Failed(StoreFailure::Closed)),
        }
    }
}

/// Retries a read if a fact moved after its location was read: a joined fact moves to the end of the log. The same location twice is
/// damage.
pub(crate) async fn retry_if_moved<T, Reading>(mut read: impl FnMut() -> Reading) -> Result<T, ReadError>
where
    Reading: Future<Output = Result<T, ReadError>>,
{
    let mut moved_from = None;
    for _ in 1..TORN_READS_MAX {
        match read().await {
            Err(ReadError::Dangling { sequence }) if moved_from.replace(sequence) != Some(sequence) => {
                tokio::task::yield_now().await;
            }
            outcome => return outcome,
        }
    }
    read().await
}

/// Transitions that were handed to the writer.
#[derive(Debug)]
pub struct Enqueued {
    reply: Reply,
    writes: usize,
    shared: Arc<Shared>,
}

impl Enqueued {
    /// Their outcomes, in order, once each is durable or refused.
    pub async fn outcomes(self) -> Vec<Outcome> {
        match self.reply.outcomes(&self.shared).await {
            Ok(outcomes) => outcomes,
            Err(failure) => (0..self.writes).map(|_| Err(WriteError::Failed(failure))).collect(),
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) enum WhenFull {
    Refuse,
    Wait,
}
