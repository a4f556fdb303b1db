//! Handles the RPCs of the ledger, whether they come directly or through a third member.

use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_cluster::ledger::Members;
use plimsoll_cluster::net::link::{Body, whole};
use plimsoll_cluster::net::request::{Refused, bytes_of, frame_of};
use plimsoll_domain::id::NodeId;
use plimsoll_ledger_wire::peer::{decode_question, encode_answer};

use crate::consensus::Consensus;
use crate::ledger_links::{self, NO_LEDGER};

pub(crate) struct RpcServer<'a> {
    pub(crate) members: &'a Members,
    pub(crate) runs_ledger: bool,
    /// `None` while the ledger is starting, and after it has stopped.
    pub(crate) consensus: Option<Consensus>,
}

impl RpcServer<'_> {
    /// Statuses 503 and 404 tell the caller that the request had no effect.
    pub(crate) async fn answer(self, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
        if !self.runs_ledger {
            return Err(Refused::Status(NO_LEDGER));
        }
        let ledger = self.consensus.filter(|_| !self.members.is_out_of_ledger());
        let ledger = ledger.ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
        let question = decode_question(&frame_of(body).await?)?;
        match ledger.answer(peer, question).await {
            Ok(answer) => Ok(whole(encode_answer(&answer))),
            Err(error) => {
                tracing::warn!(%peer, %error, "cannot answer a request about the ledger");
                Err(Refused::Status(StatusCode::INTERNAL_SERVER_ERROR))
            }
        }
    }

    pub(crate) async fn relay(members: &Members, ends: (NodeId, NodeId), body: Incoming) -> Result<Body, Refused> {
        ledger_links::relay_rpc(members, ends, bytes_of(body).await?.into()).await.map(whole).map_err(Refused::Status)
    }

    /// Answers a request that came by a detour, if its asker could have connected.
    pub(crate) async fn answer_relayed(self, asker: NodeId, body: Incoming) -> Result<Body, Refused> {
        if self.members.member(asker, |member| !member.is_gone()) != Some(true) {
            return Err(Refused::Status(StatusCode::SERVICE_UNAVAILABLE));
        }
        self.members.note_heard(asker);
        self.answer(asker, body).await
    }
}
