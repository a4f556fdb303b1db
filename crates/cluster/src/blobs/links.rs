//! Chooses the connection for a file transfer. A transfer waits for a dedicated one, because it would delay the feeds on the shared
//! one.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::NodeId;
use tokio::time::Instant;

use crate::context::Context;
use crate::members::link_pool::LinkPool;
use crate::net::link::{Greeting, Link, LinkError};

/// After a failed attempt, transfers use the shared connection for this long.
const RETRY: Duration = Duration::from_secs(10);

pub(super) struct BlobLinks {
    context: Arc<Context>,
    pool: LinkPool,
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
        if self.is_dedicated && matches!(error, LinkError::Timeout(_)) {
            self.link.set_timed_out();
        }
    }
}

impl BlobLinks {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, pool: LinkPool::default() }
    }

    /// Returns a connection to a member, and connects first if necessary.
    pub(super) async fn link(&self, node: NodeId) -> Result<BlobLink, LinkError> {
        if *self.context.cut.borrow() {
            return Err(LinkError::Ended);
        }
        let known = self.context.roster.peer(node, |peer| (peer.entry.member.peer.clone(), peer.link.clone()));
        let (address, shared) = known.ok_or(LinkError::Ended)?;
        let shared = shared.filter(Link::is_connected).map(|link| BlobLink { link, is_dedicated: false });
        match self.pool.with_slot(node, |slot| (slot.link.clone(), slot.may_connect())) {
            (Some(link), _) if link.is_open() => return Ok(BlobLink { link, is_dedicated: true }),
            (None, false) => return shared.ok_or(LinkError::Ended),
            _ => {}
        }
        let greeting = || Greeting { is_pinged: true, ..self.context.greeting(false) };
        match self.pool.connect(&self.context.dialer, node, &address, greeting).await {
            Ok(link) => Ok(BlobLink { link, is_dedicated: true }),
            Err(error) => {
                self.pool.with_slot(node, |slot| (slot.link, slot.retry_at) = (None, Some(Instant::now() + RETRY)));
                shared.ok_or(error)
            }
        }
    }
}
