//! Requests to the writer, and their outcomes.

use plimsoll_domain::id::{ArtifactId, Author, NodeId, TenantId};
use plimsoll_domain::projection::{Expectation, Fact, Projection, Submission, Token, Transition};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{self, StoredFact};
use tokio::sync::{OwnedSemaphorePermit, oneshot, watch};

use crate::error::{StoreFailure, WriteError};
use crate::projection::commit::held_back::Series;
use crate::projection::position::Position;

/// An accepted or repeated write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Accepted {
    /// Whether its content was accepted before.
    pub repeated: bool,
    /// Whether a fact was stored. For a repeat, that is so only if it gives an earlier time.
    pub is_changed: bool,
    /// Whether it is a transition that does not give the status.
    pub superseded: bool,
    /// The artifact's token as it stands now.
    pub token: Token,
}

impl Accepted {
    /// The outcome for a fact that `projection` has already.
    pub(super) fn unchanged(projection: &Projection, fact: &Fact) -> Self {
        let winner = projection.winner.as_ref().map(|winner| &winner.transition);
        let superseded = fact.transition().is_some_and(|transition| winner != Some(&transition.id));
        let token = projection.token(fact.artifact()).expect("an artifact with a fact has a token");
        Self { repeated: true, is_changed: false, superseded, token }
    }
}

pub type Outcome = Result<Accepted, WriteError>;

/// A transition to accept, and its precondition.
#[derive(Debug, Clone)]
pub struct Post {
    pub submission: Submission,
    pub expectation: Expectation,
    /// `None` while a member has an earlier release. Only a fact that such a member merges in the same way is accepted then.
    pub author: Option<Author>,
    /// A version of the peer protocol that all members speak. A fact that needs a later one is refused.
    pub common_protocol: u16,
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

/// Each multiple of this size counts as one more write of a group.
const POST_BYTES_USUAL: usize = 4 << 10;

/// A retirement counts as this many writes of a group.
const RETIREMENT_WEIGHT: usize = 64;

/// The most writes of one group: enough to make the sync's share of each small, few enough to bound the wait.
pub(super) const GROUP_WRITES_MAX: usize = 1_024;

pub(crate) struct Request {
    pub(crate) work: Work,
    pub(crate) reply: oneshot::Sender<Vec<Outcome>>,
    /// Room in the queue, given back when the request is answered.
    pub(crate) room: OwnedSemaphorePermit,
    /// Whether the disk hangs, last seen before the request was queued.
    pub(crate) hangs: watch::Receiver<bool>,
}

pub(crate) enum Work {
    Submit(TenantId, Vec<Post>, Option<Series>),
    Retire(TenantId, ArtifactId, Expectation, Option<Author>),
    /// Facts of a peer.
    Receive(Delivery),
    /// Facts that were missing here.
    Absorb(Vec<StoredFact>),
    /// Rows of the table of small things, each with its key: to write, or to remove.
    Meta(Vec<(Vec<u8>, Option<Vec<u8>>)>),
    /// Artifacts to purge that were retired by a moment, by key of their heads.
    Purge(UnixNanos, Vec<Vec<u8>>),
}

impl Work {
    pub(super) fn writes(&self) -> usize {
        match self {
            Self::Submit(_, posts, _) => posts.len(),
            Self::Retire(..) => 1,
            Self::Receive(delivery) => delivery.facts.len(),
            Self::Absorb(facts) => facts.len(),
            Self::Meta(_) | Self::Purge(..) => 0,
        }
    }

    /// Whether it is a client's, and kept out by a fence.
    pub(crate) const fn is_of_a_client(&self) -> bool {
        matches!(self, Self::Submit(..) | Self::Retire(..))
    }

    /// Whether its sender waits for a disk that hangs. The feed of a peer does: no client waits for it, and it goes on when the disk does.
    pub(crate) const fn outwaits_a_hang(&self) -> bool {
        matches!(self, Self::Receive(_))
    }

    /// Whether it writes rows without advancing the sequence.
    pub(super) const fn changes_no_sequence(&self) -> bool {
        matches!(self, Self::Meta(_) | Self::Purge(..))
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
        let of_transition =
            |transition: &Transition| REQUEST_BYTES + 64 * transition.refs().len() + transition.text_bytes();
        match self {
            Self::Submit(_, posts, _) => posts.iter().map(|post| of_transition(&post.submission.transition)).sum(),
            Self::Retire(..) => REQUEST_BYTES,
            Self::Receive(_) | Self::Absorb(_) => {
                let facts = self.facts().map(|stored| stored.fact.transition());
                facts.map(|transition| transition.map_or(REQUEST_BYTES, of_transition)).sum()
            }
            Self::Meta(rows) => rows.iter().map(|(_, row)| REQUEST_BYTES + row.as_ref().map_or(0, Vec::len)).sum(),
            Self::Purge(_, artifacts) => REQUEST_BYTES * artifacts.len(),
        }
    }

    /// Its weight against [`GROUP_WRITES_MAX`]: a retirement may take away as many refs as an artifact can have.
    pub(super) fn weight(&self) -> usize {
        match self {
            Self::Submit(_, posts, _) => posts.len() + self.bytes() / POST_BYTES_USUAL,
            Self::Retire(..) => RETIREMENT_WEIGHT,
            Self::Meta(rows) => rows.len().max(1),
            Self::Purge(..) => GROUP_WRITES_MAX,
            Self::Receive(_) | Self::Absorb(_) => {
                let tombstones = self.facts().filter(|stored| stored.fact.transition().is_none());
                self.writes() + tombstones.count() * RETIREMENT_WEIGHT + self.bytes() / POST_BYTES_USUAL
            }
        }
    }
}

impl Request {
    /// Whether it is a client's, and the disk has hung while it waited. The client has gone on at another node by now, and a stamp from
    /// this late would put the write after the client's later ones.
    pub(super) fn is_given_up(&self) -> bool {
        self.work.is_of_a_client() && self.hangs.has_changed().unwrap_or(false)
    }

    /// Answers that nothing was stored. The caller may be gone.
    pub(super) fn refuse(self, failure: StoreFailure) {
        if let Work::Submit(_, _, Some(series)) = &self.work {
            series.end();
        }
        // At least one: for work without outcomes, an empty list means success.
        let outcomes = (0..self.work.writes().max(1)).map(|_| Err(WriteError::Unavailable(failure))).collect();
        let _ = self.reply.send(outcomes);
    }
}
