//! The inputs of the failure detector.

use foca::{Identity, Timer};
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::Datagrams;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

/// A node's generation is multiplied by this, so that a process can renew its identity without overtaking its successor.
pub(super) const RENEWALS_MAX: u64 = 1 << 16;

/// A member's identity in SWIM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SwimId {
    pub(super) node: u64,
    pub(super) generation: u64,
}

impl Identity for SwimId {
    type Addr = u64;

    fn renew(&self) -> Option<Self> {
        Some(Self { generation: self.generation + 1, ..*self })
    }

    fn addr(&self) -> u64 {
        self.node
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.generation > other.generation
    }
}

/// An event for the failure detector's queue.
pub(crate) enum Input {
    /// A handshake has succeeded.
    Met {
        node: NodeId,
        generation: u64,
    },
    /// Datagrams have arrived. If they came in a request, with its sender and the channel for the response.
    Received(Datagrams, Option<(NodeId, oneshot::Sender<Datagrams>)>),
    /// No member is connected to this one any more: see `lost_members`.
    Lost(NodeId),
    Due(Due),
    Leave,
}

/// Hides `foca`'s timer from other modules.
pub(crate) struct Due(pub(super) Timer<SwimId>);
