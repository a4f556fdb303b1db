//! The ledger of a node that runs none.

use futures_util::future::{BoxFuture, FutureExt as _, ready};
use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::management::{Files, InitLedger};

use crate::ledger::{Ledger, Members, QuorumRisk};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Body, Link};
use crate::net::request::Refused;

pub(super) struct NoLedger;

impl Ledger for NoLedger {
    fn answer(&self, _: &Members, _: NodeId, _: Endpoint, _: Incoming) -> BoxFuture<'_, Result<Body, Refused>> {
        ready(Err(Refused::Status(StatusCode::NOT_FOUND))).boxed()
    }

    fn files(&self) -> Files {
        Files::NotKept
    }

    fn could_vote(&self) -> bool {
        false
    }

    fn has_several_voters(&self) -> bool {
        false
    }

    fn init_status(&self) -> Option<InitLedger> {
        None
    }

    fn form(&self) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    fn check_leave(&self) -> BoxFuture<'_, Result<(), QuorumRisk>> {
        ready(Ok(())).boxed()
    }

    fn until_replaced(&self) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    fn check_forget(&self, _: Members, _: NodeId, _: bool) -> BoxFuture<'_, Result<(), QuorumRisk>> {
        ready(Ok(())).boxed()
    }

    fn ask_if_raft_member(&self, _: &Link) -> BoxFuture<'_, bool> {
        ready(false).boxed()
    }
}
