//! The cluster's side of the ledger: the trait [`Ledger`] has what the cluster asks of it, and [`Members`] what the cluster offers to it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_storage::error::Fence;
use plimsoll_wire::peer::management::{Files, InitLedger};
use thiserror::Error;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::clock::NodeClock;
use crate::context::{Context, Origin};
use crate::members::roster::{Liveness, Peer};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Body, Link, LinkError};
use crate::net::request::Refused;
use crate::options::VoterReplacement;

/// This node's part in the ledger. It also exists while the ledger is starting, and on a node that runs without one.
pub trait Ledger: Send + Sync {
    /// Answers a member's request for the ledger, or for the files of packages.
    fn answer<'a>(
        &'a self,
        members: &'a Members,
        peer: NodeId,
        endpoint: Endpoint,
        body: Incoming,
    ) -> BoxFuture<'a, Result<Body, Refused>>;

    /// Whether this node keeps files of packages, and how many it lacks.
    fn files(&self) -> Files;

    /// Whether this node has a working ledger, and so could be made a voter.
    fn could_vote(&self) -> bool;

    /// Whether the ledger has more than one voter.
    fn has_several_voters(&self) -> bool;

    /// What `plimsoll cluster init` needs to know. `None` if this node runs without a ledger.
    fn init_status(&self) -> Option<InitLedger>;

    /// Tries to form a new ledger.
    fn form(&self) -> BoxFuture<'_, ()>;

    /// Checks that the ledger keeps its quorum if this node leaves.
    fn check_leave(&self) -> BoxFuture<'_, Result<(), QuorumRisk>>;

    /// Returns once other members lead the ledger and vote on it instead of this one.
    fn until_replaced(&self) -> BoxFuture<'_, ()>;

    /// Checks that the ledger keeps its quorum without a member that is down. `is_raft_member` says whether that member is known to be a Raft member.
    fn check_forget(
        &self,
        members: Members,
        node: NodeId,
        is_raft_member: bool,
    ) -> BoxFuture<'_, Result<(), QuorumRisk>>;

    /// Asks a member whether it is a Raft member. No answer counts as no.
    fn ask_if_raft_member<'a>(&'a self, link: &'a Link) -> BoxFuture<'a, bool>;
}

/// Why a member must stay for now. Nothing has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum QuorumRisk {
    #[error(
        "the ledger has no quorum, and may need the member that would be removed to get it back. Start the voters that are down. If they are lost for \
         good, run `plimsoll cluster ledger recover` first"
    )]
    NoQuorum,
    #[error(
        "this node votes in the ledger, and too few of the other members could take over. Start the members that are down, or forget \
         them. A member with --only projections cannot vote"
    )]
    NoSuccessor,
    #[error(
        "the ledger is closed on this node, so it cannot hand over its vote. Restart it first, or stop it and forget it"
    )]
    Closed,
    #[error(
        "the member may vote in the ledger, and no member that has the ledger answers. Start them, without --only projections. If \
         all are lost for good, start a new node with an empty data directory, and forget them there"
    )]
    NoLedgerMember,
}

/// The members of the cluster, and the connections to them. Cheap to clone.
#[derive(Clone)]
pub struct Members {
    context: Arc<Context>,
}

impl Members {
    pub(crate) fn of(context: &Arc<Context>) -> Self {
        Self { context: Arc::clone(context) }
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.context.node()
    }

    pub fn region(&self) -> &Region {
        &self.context.roster.here().region
    }

    pub fn clock(&self) -> &NodeClock {
        &self.context.clock
    }

    pub fn voter_replacement(&self) -> VoterReplacement {
        self.context.options.voter_replacement
    }

    /// The newest version of the protocol that all members speak.
    pub fn common_version(&self) -> u16 {
        self.context.common_version()
    }

    /// Whether this node had never met a member when it started, and has to join a cluster.
    pub fn is_newcomer(&self) -> bool {
        self.context.origin == Origin::Newcomer
    }

    /// Whether this node has no seeds, and knows no member.
    pub fn has_nobody_to_join(&self) -> bool {
        self.context.seeds.addresses.is_empty() && self.context.roster.is_empty()
    }

    /// Whether this node is neither leaving nor gone.
    pub fn is_staying(&self) -> bool {
        self.context.lifecycle.is_staying()
    }

    /// Whether other members may rely on this node to keep their files.
    pub fn keeps_files(&self) -> bool {
        self.context.lifecycle.keeps_files()
    }

    /// Whether this node must stay out of the ledger: it is no member, or another process has its id.
    pub fn is_out_of_ledger(&self) -> bool {
        self.context.is_out_of_ledger()
    }

    /// Why this node refuses posts, if it does.
    pub fn fence(&self) -> Option<Fence> {
        self.context.projections.fence()
    }

    /// Whether a test has partitioned this node, or it is stopping.
    pub fn is_cut(&self) -> bool {
        *self.context.cut.borrow()
    }

    pub fn watch_cut(&self) -> watch::Receiver<bool> {
        self.context.cut.subscribe()
    }

    /// Reads what is known of another member. `read` runs under the lock of the member list.
    pub fn member<T>(&self, node: NodeId, read: impl FnOnce(Member<'_>) -> T) -> Option<T> {
        self.context.roster.peer(node, |peer| read(Member { context: &self.context, peer }))
    }

    /// The same for all other members that are not gone. Returns the results that are not `None`.
    pub fn select<T>(&self, read: impl Fn(Member<'_>) -> Option<T>) -> Vec<T> {
        self.context.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone);
            members.filter_map(|peer| read(Member { context: &self.context, peer })).collect()
        })
    }

    /// Records that a request of this member has arrived through a third one.
    pub fn note_heard(&self, node: NodeId) {
        self.context.roster.update(node, |peer| peer.heard_at = Instant::now());
    }

    /// The connection to a member that also carries its feed.
    pub fn link(&self, node: NodeId) -> Option<Link> {
        self.context.roster.link(node)
    }

    pub fn links(&self) -> Vec<(NodeId, Link)> {
        self.context.roster.links()
    }

    /// Opens another connection to a member. `is_pinged` is for connections that have no heartbeats of their own.
    pub async fn connect(&self, node: NodeId, address: &str, is_pinged: bool) -> Result<Link, LinkError> {
        self.context.connect(node, address, is_pinged).await
    }
}

/// What this node knows of another member.
#[derive(Clone, Copy)]
pub struct Member<'a> {
    context: &'a Context,
    peer: &'a Peer,
}

impl<'a> Member<'a> {
    pub fn node(self) -> NodeId {
        self.peer.entry.member.node
    }

    pub fn region(self) -> &'a Region {
        &self.peer.entry.member.region
    }

    /// The address of its peer port.
    pub fn address(self) -> &'a str {
        &self.peer.entry.member.peer
    }

    pub fn link(self) -> Option<&'a Link> {
        self.peer.link.as_ref()
    }

    pub fn round_trip(self) -> Option<Duration> {
        self.peer.offset().map(|offset| offset.error * 2)
    }

    /// Whether it has left, or was removed.
    pub fn is_gone(self) -> bool {
        self.peer.entry.gone
    }

    /// Whether it is not connected, and the failure detector has declared it down.
    pub fn is_down(self) -> bool {
        self.peer.link.is_none() && self.peer.liveness == Liveness::Down
    }

    /// Whether it is a member, and has not been dead for long.
    pub fn is_living(self) -> bool {
        self.context.is_living(self.peer)
    }

    /// The time since its latest message.
    pub fn silent_for(self) -> Duration {
        self.peer.heard_at.elapsed()
    }

    pub fn files(self) -> Files {
        self.peer.files
    }
}
