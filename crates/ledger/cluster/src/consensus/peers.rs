//! The interface through which the consensus reaches the rest of the cluster.

use std::pin::Pin;

use plimsoll_cluster::members::proxy::Unanswered;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_ledger_wire::peer::{Answer, Question};
use plimsoll_wire::peer::NEWEST;

use super::timing::Timing;

/// A pending RPC.
pub type Asking<'a> = Pin<Box<dyn Future<Output = Result<Answer, Unanswered>> + Send + 'a>>;

/// The members of the cluster, and RPCs to them.
pub trait Peers: Send + Sync + 'static {
    /// All nodes that may have a seat, this one included.
    fn members(&self) -> Vec<(NodeId, Region)>;

    /// Whether a member may have a seat. It has none while it runs with `--only projections`.
    fn runs_ledger(&self, _: NodeId) -> bool {
        true
    }

    /// The newest protocol version that all members speak.
    fn common_version(&self) -> u16 {
        NEWEST
    }

    /// The timeouts for the current round-trip times.
    fn timing(&self) -> Timing {
        Timing::WITHIN_REGION
    }

    /// Whether this node may lead. The leader stamps events, so its clock has to be right.
    fn may_lead(&self) -> bool {
        true
    }

    /// Sends an RPC. Dropping the future cancels it.
    fn ask(&self, node: NodeId, question: Question) -> Asking<'_>;

    /// Like [`Peers::ask`], but opens no connection of its own. Most members exchange only such requests.
    fn poll(&self, node: NodeId, question: Question) -> Asking<'_> {
        self.ask(node, question)
    }

    /// Whether a member may be running. RPCs to the others are spared if nothing depends on them.
    fn may_be_up(&self, _: NodeId) -> bool {
        true
    }

    /// Whether a member has been dead for longer than the grace period.
    fn is_long_dead(&self, _: NodeId) -> bool {
        false
    }

    /// Sends large packets to a node and back, on the connection of the RPCs. If the network drops them, that connection stalls.
    fn echo(&self, _: NodeId) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(std::future::ready(()))
    }
}

/// The peers of a node that runs without a cluster.
#[derive(Debug)]
pub struct Alone {
    pub node: NodeId,
    pub region: Region,
}

impl Peers for Alone {
    fn members(&self) -> Vec<(NodeId, Region)> {
        vec![(self.node, self.region.clone())]
    }

    fn ask(&self, _: NodeId, _: Question) -> Asking<'_> {
        Box::pin(std::future::ready(Err(Unanswered::NotHeard)))
    }
}
