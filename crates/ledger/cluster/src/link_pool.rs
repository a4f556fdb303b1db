//! Dedicated connections to the members, for traffic that must not share a connection with the feeds.
//!
//! The ledger has a pool, so that feeds do not delay its heartbeats. Files have another, so that they do not delay the feeds. Both
//! fall back on the roster's connection, which is the only one to a member behind a NAT.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use plimsoll_cluster::ledger::Members;
use plimsoll_cluster::net::link::{Link, LinkError};
use plimsoll_domain::id::NodeId;
use tokio::sync::Notify;
use tokio::time::Instant;

/// At most one connection to each member.
#[derive(Default)]
pub(crate) struct LinkPool(Mutex<BTreeMap<NodeId, Slot>>);

#[derive(Default)]
pub(crate) struct Slot {
    pub(crate) link: Option<Link>,
    /// When the first request after the latest response was sent.
    pub(crate) unanswered_since: Option<Instant>,
    /// The end of the back-off before the next attempt to connect.
    pub(crate) retry_at: Option<Instant>,
    /// Whether the ledger is making a connection. Under overload that takes longer than its back-off.
    pub(crate) is_connecting: bool,
    /// The route that the ledger takes without `link`.
    pub(crate) fallback: Turn,
    /// Fails the requests that wait on a detour. Its connection belongs to the roster, and so cannot be aborted.
    pub(crate) fallback_fell_silent: Arc<Notify>,
    /// The routine requests that were sent on the roster's connection since the member last answered.
    pub(crate) routine_unanswered: u32,
}

/// Selects one of the fallback routes to a member. They take turns: the roster's connection first, and then each detour.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Turn(usize);

impl Turn {
    pub(crate) const ROSTER: Self = Self(0);
    pub(crate) const FIRST_DETOUR: Self = Self::ROSTER.next();

    pub(crate) const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// The route whose turn it is. After the last route, the first has its turn again.
    pub(crate) fn pick<T>(self, mut routes: Vec<T>) -> Option<T> {
        let index = self.0.checked_rem(routes.len())?;
        Some(routes.swap_remove(index))
    }
}

impl Slot {
    pub(crate) fn may_connect(&self) -> bool {
        self.retry_at.is_none_or(|retry_at| retry_at <= Instant::now())
    }
}

impl LinkPool {
    pub(crate) fn with_slot<T>(&self, node: NodeId, access: impl FnOnce(&mut Slot) -> T) -> T {
        access(self.0.lock().entry(node).or_default())
    }

    /// Connects to a member, and puts the connection into its slot.
    pub(crate) async fn connect(
        &self,
        members: &Members,
        node: NodeId,
        address: &str,
        is_pinged: bool,
    ) -> Result<Link, LinkError> {
        let link = members.connect(node, address, is_pinged).await?;
        self.with_slot(node, |slot| (slot.link, slot.unanswered_since) = (Some(link.clone()), None));
        Ok(link)
    }
}
