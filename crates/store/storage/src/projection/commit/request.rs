//! Requests to the writer, and their outcomes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::{ArtifactId, Author, NodeId, TenantId, TransitionId};
use plimsoll_domain::projection::{
    Body, Effect, Expectation, Fact, FactKey, IdScope, Projection, Refusal, Repair, Submission, Token, Transition,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{self, StoredFact};
use tokio::sync::{oneshot, watch};

use crate::error::{StoreFailure, WriteError};
use crate::projection::commit::queue::Ticket;
use crate::projection::position::Position;
use crate::projection::shared::Shared;

/// An accepted or repeated write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Accepted {
    /// Whether its content was accepted before.
    pub repeated: bool,
    /// The sequence of the fact that was stored. A repeat stores one only if it gives an earlier time.
    pub stored_at: Option<u64>,
    /// Whether it is a transition that does not give the status.
    pub superseded: bool,
    /// The artifact's token as it stands now.
    pub token: Token,
    /// Whether it is a repeat of a transition that is undone.
    pub is_undone: bool,
    /// Whether it is a repeat of a transition that a purge has reduced to a remainder.
    pub is_purged: bool,
    pub id_scope: IdScope,
    /// The stamp, if it is a deletion with a key of its own.
    pub deletion: Option<Timestamp>,
}

impl Accepted {
    /// The outcome for a fact that `projection` has already.
    pub(super) fn unchanged(projection: &Projection, fact: &Fact) -> Self {
        let winner = projection.winner.as_ref().map(|winner| &winner.transition);
        let superseded = fact.transition().is_some_and(|transition| winner != Some(&transition.id));
        let token = projection.token(fact.artifact()).expect("an artifact with a fact has a token");
        Self {
            repeated: true,
            stored_at: None,
            superseded,
            token,
            is_undone: fact.is_undone(),
            is_purged: fact.is_remainder,
            id_scope: fact.id_scope,
            deletion: matches!(fact.body, Body::Deletion(_)).then_some(fact.first),
        }
    }

    /// The key under which the accepted deletion is stored.
    pub fn deletion_key(&self, tenant: &TenantId, artifact: &ArtifactId) -> FactKey {
        match self.deletion {
            Some(stamp) => FactKey::of_deletion(tenant, artifact, stamp),
            None => FactKey::of_tombstone(tenant, artifact),
        }
    }

    /// The key under which the accepted transition is stored.
    pub fn key(&self, tenant: &TenantId, artifact: &ArtifactId, transition: &TransitionId) -> FactKey {
        FactKey::of_id(tenant, artifact, transition, self.id_scope)
    }
}

pub type Outcome = Result<Accepted, WriteError>;

/// A part of a peer's feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    pub peer: NodeId,
    /// The incarnation of its data directory.
    pub incarnation: u64,
    /// The sequence the page begins after.
    pub after: u64,
    /// Its facts, each with its sequence there, in order.
    pub facts: Vec<(u64, StoredFact)>,
    /// Everything of the peer's feed from `after` up to here is in `facts`.
    pub up_to: u64,
}

impl Delivery {
    /// Reads the facts of a page of a feed that begins after `after`.
    ///
    /// # Errors
    /// [`RecordError`]: one of them cannot be read.
    pub fn read(after: Position, facts: &[(u64, Vec<u8>)], up_to: u64) -> Result<Self, RecordError> {
        let facts = facts.iter().map(|(sequence, fact)| Ok((*sequence, v1::decode_fact(fact)?)));
        let facts = facts.collect::<Result<_, RecordError>>()?;
        Ok(Self { peer: after.node, incarnation: after.incarnation, after: after.sequence, facts, up_to })
    }
}

/// The size of an empty post in memory.
const REQUEST_BYTES: usize = 512;

/// About what a transition takes in memory.
pub(super) fn bytes_of(transition: &Transition) -> usize {
    REQUEST_BYTES + size_of_val(transition.refs()) + transition.text_bytes()
}

/// The later of the times in a post, and its field. The post's timestamp must not be earlier.
pub(super) fn latest_time(post: &Submission) -> Option<(UnixNanos, &'static str)> {
    let occurred_at = post.occurred_at.map(|time| (time, "occurred_at"));
    occurred_at.max(post.after.map(|after| (after.stamp.time, "committed_version")))
}

pub(crate) struct Request {
    /// The writes that are not decided yet. A request can span several groups.
    pub(crate) work: Work,
    /// The outcomes of the others.
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) reply: oneshot::Sender<Vec<Outcome>>,
    pub(crate) ticket: Ticket,
    /// When it arrived, if it has posts with times.
    pub(crate) arrived_at: Option<UnixNanos>,
    /// Each undecided request holds one reference, so their count is the length of the queue.
    pub(crate) _waiting: Arc<()>,
    /// Whether the disk hangs, last seen before the request was queued.
    pub(crate) hangs: watch::Receiver<bool>,
}

/// Whose work a request is. Owners share the queue and the writer's time fairly.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owner {
    Tenant(TenantId),
    Peer(NodeId),
    AntiEntropy,
    Node,
}

pub(crate) enum Work {
    Submit(TenantId, Author, Vec<Submission>, Option<Series>),
    Retire(TenantId, Author, Vec<(ArtifactId, Expectation)>),
    /// Stored facts to undo, redo or erase.
    Repair(TenantId, RepairOrder, Vec<Target>),
    /// Facts of a peer.
    Receive(Delivery),
    /// Facts that were missing here.
    Absorb(Vec<StoredFact>),
    /// Rows of the table of small things, each with its key: to write, or to remove.
    Meta(Vec<(Vec<u8>, Option<Vec<u8>>)>),
    /// Artifacts to purge that were retired by a moment, by key of their heads.
    Purge(UnixNanos, Vec<Vec<u8>>),
    /// Notes that the engine's files are to be compacted.
    NeedCompaction,
    /// The next step of the upgrade to the current format.
    Upgrade,
}

impl Work {
    pub(super) fn owner(&self) -> Owner {
        match self {
            Self::Submit(tenant, ..) | Self::Retire(tenant, ..) | Self::Repair(tenant, ..) => {
                Owner::Tenant(tenant.clone())
            }
            Self::Receive(delivery) => Owner::Peer(delivery.peer),
            Self::Absorb(_) => Owner::AntiEntropy,
            Self::Meta(_) | Self::Purge(..) | Self::NeedCompaction | Self::Upgrade => Owner::Node,
        }
    }

    pub(crate) fn writes(&self) -> usize {
        match self {
            Self::Submit(_, _, posts, _) => posts.len(),
            Self::Retire(_, _, artifacts) => artifacts.len(),
            Self::Repair(_, _, targets) => targets.len(),
            Self::Receive(delivery) => delivery.facts.len(),
            Self::Absorb(facts) => facts.len(),
            Self::Meta(_) | Self::Purge(..) | Self::NeedCompaction | Self::Upgrade => 0,
        }
    }

    /// Whether it is a client's, and kept out by a fence.
    pub(crate) const fn is_of_a_client(&self) -> bool {
        matches!(self, Self::Submit(..) | Self::Retire(..) | Self::Repair(..))
    }

    /// Whether its sender waits for a disk that hangs. The feed of a peer does: no client waits for it, and it goes on when the disk does.
    pub(crate) const fn outwaits_a_hang(&self) -> bool {
        matches!(self, Self::Receive(_))
    }

    /// Whether it writes rows without advancing the sequence.
    pub(super) const fn changes_no_sequence(&self) -> bool {
        matches!(self, Self::Meta(_) | Self::Purge(..) | Self::NeedCompaction | Self::Upgrade)
    }

    /// The latest time in each of its posts that has one.
    pub(crate) fn times(&self) -> impl Iterator<Item = UnixNanos> {
        let posts = if let Self::Submit(_, _, posts, _) = self { posts.as_slice() } else { &[] };
        posts.iter().filter_map(latest_time).map(|(time, _)| time)
    }

    /// The facts of other nodes.
    fn facts(&self) -> impl Iterator<Item = &StoredFact> {
        let (delivered, absorbed) = match self {
            Self::Receive(delivery) => (delivery.facts.as_slice(), &[][..]),
            Self::Absorb(facts) => (&[][..], facts.as_slice()),
            _ => (&[][..], &[][..]),
        };
        delivered.iter().map(|(_, stored)| stored).chain(absorbed)
    }

    /// Its approximate size in the queue.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Submit(_, _, posts, _) => posts.iter().map(|post| bytes_of(&post.transition)).sum(),
            Self::NeedCompaction | Self::Upgrade => REQUEST_BYTES,
            Self::Retire(_, _, artifacts) => REQUEST_BYTES * artifacts.len(),
            Self::Repair(_, _, targets) => REQUEST_BYTES * targets.len(),
            Self::Receive(_) | Self::Absorb(_) => {
                let facts = self.facts().map(|stored| stored.fact.transition());
                facts.map(|transition| transition.map_or(REQUEST_BYTES, bytes_of)).sum()
            }
            Self::Meta(rows) => rows.iter().map(|(_, row)| REQUEST_BYTES + row.as_ref().map_or(0, Vec::len)).sum(),
            Self::Purge(_, artifacts) => REQUEST_BYTES * artifacts.len(),
        }
    }
}

impl Request {
    /// Whether it is a client's, and the disk has hung while it waited. The client has gone on at another node by now, and a stamp from
    /// this late would put the write after the client's later ones.
    pub(super) fn is_given_up(&self) -> bool {
        self.work.is_of_a_client() && self.hangs.has_changed().unwrap_or(false)
    }

    /// Answers that the undecided writes were not stored. The others may not be durable. The caller may be gone.
    pub(super) fn refuse(self, failure: StoreFailure) {
        if let Work::Submit(.., Some(series)) = &self.work {
            series.end();
        }
        let decided = self.outcomes.iter().map(|_| Err(WriteError::Failed(failure)));
        // At least one: for work without outcomes, an empty list means success.
        let undecided = (0..self.work.writes().max(1)).map(|_| Err(WriteError::Unavailable(failure)));
        let _ = self.reply.send(decided.chain(undecided).collect());
    }
}

/// The writer's answer to a queued request.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) outcomes: oneshot::Receiver<Vec<Outcome>>,
    /// Whether the disk hangs; `None` if the request waits however long that lasts.
    pub(crate) patience: Option<watch::Receiver<bool>>,
}

impl Reply {
    /// After an error it is unknown whether the work is stored.
    pub(crate) async fn outcomes(mut self, shared: &Shared) -> Result<Vec<Outcome>, StoreFailure> {
        let outcomes = unless_hanging(self.patience.as_mut(), self.outcomes).await?;
        outcomes.map_err(|_| shared.failure().unwrap_or(StoreFailure::Closed))
    }
}

/// Waits for a future until `hangs` is true.
pub(crate) async fn unless_hanging<T>(
    hangs: Option<&mut watch::Receiver<bool>>,
    future: impl Future<Output = T>,
) -> Result<T, StoreFailure> {
    let Some(hangs) = hangs else { return Ok(future.await) };
    // The future comes first: a known outcome is better than an unknown one.
    tokio::select! {
        biased;
        output = future => Ok(output),
        Ok(_) = hangs.wait_for(|hangs| *hangs) => Err(StoreFailure::Stuck),
    }
}

/// A repair, and the circumstances that hold for all its steps.
#[derive(Debug, Clone)]
pub struct RepairOrder {
    pub repair: Repair,
    pub author: Author,
    /// The time of the node's latest stamp when the repair began.
    pub started_at: UnixNanos,
    /// Whether the node had the writes of all members then.
    pub is_current: bool,
}

impl RepairOrder {
    /// Whether a fact gets a new stamp.
    ///
    /// A node that is not current may lack the opposite mark. So it also marks what looks right already, and the later command wins.
    pub(crate) const fn stamps(&self, effect: Effect) -> bool {
        match effect {
            Effect::Changes => true,
            Effect::Unchanged => !self.is_current && !matches!(self.repair, Repair::Erase(_)),
            Effect::None => false,
        }
    }
}

/// Names a fact that was selected for a repair.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(super) artifact: ArtifactId,
    /// `None` for a deletion.
    pub(super) transition: Option<TransitionId>,
    pub(super) first: Timestamp,
}

impl Target {
    pub(crate) fn of(fact: &Fact) -> Self {
        let transition = fact.transition().map(|transition| transition.id.clone());
        Self { artifact: fact.artifact().clone(), transition, first: fact.first }
    }
}

/// When to resend the parts after a refused one.
const BROKEN_SERIES_RETRY: Duration = Duration::from_secs(1);

/// A series ends once this many artifacts had a transition refused.
const REFUSED_MAX: usize = 100_000;

/// The parts of one stream of transitions. None is decided after one that failed, as it may depend on that.
#[derive(Debug, Clone, Default)]
pub struct Series {
    is_broken: Arc<AtomicBool>,
    /// The artifacts with a refused transition, if the series is ordered.
    refused: Option<Arc<Mutex<BTreeSet<ArtifactId>>>>,
    /// The artifacts with a transition that may be accepted later, if the series is not ordered.
    postponed: Arc<Mutex<BTreeSet<ArtifactId>>>,
}

impl Series {
    /// A series in which an artifact stops at its first refused transition. The client can correct that one, and resend it and the rest
    /// in order.
    pub fn in_order() -> Self {
        Self { refused: Some(Arc::default()), ..Self::default() }
    }

    /// Decides on the next one, unless it may rest on one that is missing.
    pub(crate) fn decide<T>(
        &self,
        artifact: &ArtifactId,
        submit: impl FnOnce() -> Result<T, WriteError>,
    ) -> Result<T, WriteError> {
        if self.is_broken.load(Ordering::Acquire) {
            return Err(WriteError::Overloaded { retry_after: BROKEN_SERIES_RETRY });
        }
        let outcome = match &self.refused {
            None => submit().map_err(|error| self.unless_postponed(artifact, error)),
            Some(refused) => {
                let mut refused = refused.lock();
                if refused.contains(artifact) {
                    return Err(WriteError::HeldBack);
                }
                let outcome = submit();
                if outcome.as_ref().is_err_and(leaves_a_gap) {
                    refused.insert(artifact.clone());
                    if refused.len() >= REFUSED_MAX {
                        self.end();
                    }
                }
                outcome
            }
        };
        if matches!(outcome, Err(WriteError::DiskFull { .. } | WriteError::Fenced(_) | WriteError::Read(_))) {
            self.end();
        }
        outcome
    }

    /// Keeps a ref from being refused for good while the transition that opens it may only have to wait.
    fn unless_postponed(&self, artifact: &ArtifactId, error: WriteError) -> WriteError {
        let mut postponed = self.postponed.lock();
        match error {
            WriteError::Refused(Refusal::UnknownPendingRef { .. }) if postponed.contains(artifact) => {
                return WriteError::AfterPostponed;
            }
            WriteError::AheadOfClock { .. } => {
                postponed.insert(artifact.clone());
            }
            _ => {}
        }
        if postponed.len() >= REFUSED_MAX {
            self.end();
        }
        error
    }

    pub(crate) fn end(&self) {
        self.is_broken.store(true, Ordering::Release);
    }
}

/// Whether a step of the artifact is missing. Of two transitions with one id the first one stands, and is that step.
const fn leaves_a_gap(error: &WriteError) -> bool {
    !matches!(error, WriteError::Refused(Refusal::TransitionConflict))
}
