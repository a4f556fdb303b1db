//! Chooses the connection for a file transfer. A transfer waits for a dedicated one, because it would delay the feeds on the shared
//! one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_cluster::ledger::Members;
use plimsoll_cluster::net::link::{Link, LinkError};
use plimsoll_domain::id::NodeId;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;

use super::send_window::SendWindow;
use crate::link_pool::LinkPool;

/// After a failed attempt, transfers use the shared connection for this long.
const RETRY: Duration = Duration::from_secs(10);

/// After this long without a file, a window starts again from its smallest size: the link may have changed.
const WINDOW_IDLE_MAX: Duration = Duration::from_secs(10);

pub(super) struct BlobLinks {
    members: Members,
    pool: LinkPool,
    /// Held while a connection to a member is made, so that transfers that begin together share it.
    connecting: Mutex<BTreeMap<NodeId, Arc<AsyncMutex<()>>>>,
    windows: Mutex<BTreeMap<NodeId, Arc<SendWindow>>>,
}

pub(super) struct BlobLink {
    pub(super) link: Link,
    /// Whether this is the connection dedicated to blobs.
    is_dedicated: bool,
}

impl BlobLink {
    /// Discards a dedicated connection after a timeout, because the peer may have died silently. The shared one has heartbeats for
    /// that.
    pub(super) fn on_error(&self, error: &LinkError) {
        if self.is_dedicated
            && let LinkError::Timeout(time_max) = error
        {
            self.link.set_timed_out(*time_max);
        }
    }
}

impl BlobLinks {
    pub(super) fn new(members: Members) -> Self {
        Self { members, pool: LinkPool::default(), connecting: Mutex::default(), windows: Mutex::default() }
    }

    /// The window that all replicas for a member share.
    pub(super) fn window(&self, node: NodeId) -> Arc<SendWindow> {
        let round_trip = self.members.member(node, |member| member.round_trip()).flatten().unwrap_or_default();
        let mut windows = self.windows.lock();
        windows.retain(|_, window| Arc::strong_count(window) > 1 || window.idle_for() < WINDOW_IDLE_MAX);
        Arc::clone(windows.entry(node).or_insert_with(|| Arc::new(SendWindow::new(round_trip))))
    }

    /// Returns a connection to a member, and connects first if necessary.
    pub(super) async fn link(&self, node: NodeId) -> Result<BlobLink, LinkError> {
        if self.members.is_cut() {
            return Err(LinkError::Ended);
        }
        let connecting = Arc::clone(self.connecting.lock().entry(node).or_default());
        let _turn = connecting.lock().await;
        let known = self.members.member(node, |member| (member.address().to_owned(), member.link().cloned()));
        let (address, shared) = known.ok_or(LinkError::Ended)?;
        let shared = shared.filter(Link::is_connected).map(|link| BlobLink { link, is_dedicated: false });
        match self.pool.with_slot(node, |slot| (slot.link.clone(), slot.may_connect())) {
            (Some(link), _) if link.is_open() => return Ok(BlobLink { link, is_dedicated: true }),
            (None, false) => return shared.ok_or(LinkError::Ended),
            _ => {}
        }
        match self.pool.connect(&self.members, node, &address, true).await {
            Ok(link) => Ok(BlobLink { link, is_dedicated: true }),
            Err(error) => {
                self.pool.with_slot(node, |slot| (slot.link, slot.retry_at) = (None, Some(Instant::now() + RETRY)));
                shared.ok_or(error)
            }
        }
    }
}
