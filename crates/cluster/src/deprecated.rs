//! The names that 0.1.5 has released, for items that have been renamed since.

use bytes::Bytes;
use http::{Request, Response};
use plimsoll_store::projection::{Bookmark, ClosedTime};
use tokio::sync::mpsc;

use crate::cluster::Cluster;
use crate::consensus::Unanswered;
use crate::members::proxy::ProxiedRequest;
use crate::projection::bookmarks::{PeerPosition, Unusable};

impl Cluster {
    #[deprecated(note = "is `proxy_request`")]
    pub async fn hand_on(&self, request: Request<Bytes>) -> Result<Response<Bytes>, Unanswered> {
        self.proxy_request(request).await
    }

    #[deprecated(note = "is `take_proxied_requests`")]
    pub fn take_handed_on(&self) -> mpsc::Receiver<ProxiedRequest> {
        self.take_proxied_requests()
    }

    #[deprecated(note = "is `check_peer_position`")]
    pub fn foreign<'a>(&self, bookmark: &'a Bookmark) -> Result<PeerPosition<'a>, Unusable> {
        self.check_peer_position(bookmark)
    }

    #[deprecated(note = "is `all_members_are_in`")]
    pub fn is_named_by(&self, closed: &ClosedTime) -> bool {
        self.all_members_are_in(closed)
    }

    #[deprecated(note = "is `catch_up_to`")]
    pub async fn reach(&self, position: PeerPosition<'_>) -> Result<(), Unusable> {
        self.catch_up_to(position).await
    }
}
