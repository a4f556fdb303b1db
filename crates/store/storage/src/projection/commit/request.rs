//! Requests to the writer, and their outcomes.

use std::sync::Arc;

use plimsoll_domain::id::{ArtifactId, Author, NodeId, TenantId, TransitionId};
use plimsoll_domain::projection::{Expectation, Fact, FactKey, IdScope, Projection, Submission, Token, Transition};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{self, StoredFact};
use tokio::sync::{oneshot, watch};

use crate::error::{StoreFailure, WriteError};
use crate::projection::commit::held_back::Series;
use crate::projection::commit::queue::Ticket;
use crate::projection::commit::repair_order::{RepairOrder, Target};
use crate::projection::position::Position;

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
    pub id_scope: IdScope,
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
            id_scope: fact.id_scope,
        }
    }

    /// The key under which the accepted transition is stored.
    pub fn key(&self, tenant: &TenantId, artifact: &ArtifactId, transition: &TransitionId) -> FactKey {
        FactKey::of_id(tenant, artifact, transition, self.id_scope)
    }
}

pub type Outcome = Result<Accepted, WriteError>;

/// A transition to accept, and its precondition.
#[derive(Debug, Clone)]
pub struct Post {
    pub submission: Submission,
    pub expectation: Expectation,
    pub author: Author,
    /// `Artifact` for a writer that is limited to prefixes. It then neither takes an id from other artifacts, nor learns that they have it.
    pub id_scope: IdScope,
}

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
    REQUEST_BYTES + 64 * transition.refs().len() + transition.text_bytes()
}

pub(crate) struct Request {
    /// The writes that are not decided yet. A request can span several groups.
    pub(crate) work: Work,
    /// The outcomes of the others.
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) reply: oneshot::Sender<Vec<Outcome>>,
    pub(crate) ticket: Ticket,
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
    Submit(TenantId, Vec<Post>, Option<Series>),
    Retire(TenantId, ArtifactId, Expectation, Author),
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
}

impl Work {
    pub(super) fn owner(&self) -> Owner {
        match self {
            Self::Submit(tenant, ..) | Self::Retire(tenant, ..) | Self::Repair(tenant, ..) => {
                Owner::Tenant(tenant.clone())
            }
            Self::Receive(delivery) => Owner::Peer(delivery.peer),
            Self::Absorb(_) => Owner::AntiEntropy,
            Self::Meta(_) | Self::Purge(..) | Self::NeedCompaction => Owner::Node,
        }
    }

    pub(crate) fn writes(&self) -> usize {
        match self {
            Self::Submit(_, posts, _) => posts.len(),
            Self::Retire(..) => 1,
            Self::Repair(_, _, targets) => targets.len(),
            Self::Receive(delivery) => delivery.facts.len(),
            Self::Absorb(facts) => facts.len(),
            Self::Meta(_) | Self::Purge(..) | Self::NeedCompaction => 0,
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
        matches!(self, Self::Meta(_) | Self::Purge(..) | Self::NeedCompaction)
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
            Self::Submit(_, posts, _) => posts.iter().map(|post| bytes_of(&post.submission.transition)).sum(),
            Self::Retire(..) | Self::NeedCompaction => REQUEST_BYTES,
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
        if let Work::Submit(_, _, Some(series)) = &self.work {
            series.end();
        }
        let decided = self.outcomes.iter().map(|_| Err(WriteError::Failed(failure)));
        // At least one: for work without outcomes, an empty list means success.
        let undecided = (0..self.work.writes().max(1)).map(|_| Err(WriteError::Unavailable(failure)));
        let _ = self.reply.send(decided.chain(undecided).collect());
    }
}
