//! The state of `members::proxy`.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use bytes::Bytes;
use http::{Request, Response};
use parking_lot::Mutex;
use plimsoll_domain::id::NodeId;
use tokio::sync::{mpsc, oneshot};

use crate::net::link::Link;

/// At most one connection to each member.
pub(crate) type LinkPool = Mutex<BTreeMap<NodeId, Link>>;

/// A request of another member's client. A `reply` of `None` declines it, and promises that it had no effect.
#[derive(Debug)]
pub struct ProxiedRequest {
    pub request: Request<Bytes>,
    pub reply: oneshot::Sender<Option<Response<Bytes>>>,
}

#[derive(Default)]
pub(crate) struct Proxy {
    pub(crate) pool: LinkPool,
    /// A connection has 64 streams. Workers that wait for a build must not hold up the renewals of leases.
    pub(crate) pool_for_long_polls: LinkPool,
    /// This node's API, once it serves.
    pub(crate) taker: OnceLock<mpsc::Sender<ProxiedRequest>>,
}
