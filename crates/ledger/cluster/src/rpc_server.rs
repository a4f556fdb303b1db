//! Handles the RPCs of the ledger, whether they come directly or through a third member.

use std::sync::atomic::Ordering;

use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer;
use tokio::time::Instant;

use super::request::{Refused, bytes_of, frame_of};
use crate::consensus::WeakConsensus;
use crate::context::Context;
use crate::members::ledger_links::{self, NO_LEDGER};
use crate::net::link::{Body, whole};

/// Statuses 503 and 404 tell the caller that the request had no effect.
pub(super) async fn answer_rpc(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    if context.runs_without_ledger.load(Ordering::Relaxed) {
        return Err(Refused::Status(NO_LEDGER));
    }
    let unavailable = Refused::Status(StatusCode::SERVICE_UNAVAILABLE);
    if context.is_out_of_ledger() {
        return Err(unavailable);
    }
    let Some(ledger) = context.ledger.get().and_then(WeakConsensus::upgrade) else { return Err(unavailable) };
    let question = peer::ledger::decode_question(&frame_of(body).await?)?;
    match ledger.answer(peer, question).await {
        Ok(answer) => Ok(whole(peer::ledger::encode_answer(&answer))),
        Err(error) => {
            tracing::warn!(%peer, %error, "cannot answer a request about the ledger");
            Err(Refused::Status(StatusCode::INTERNAL_SERVER_ERROR))
        }
    }
}

pub(super) async fn relay_rpc(context: &Context, ends: (NodeId, NodeId), body: Incoming) -> Result<Body, Refused> {
    ledger_links::relay_rpc(context, ends, bytes_of(body).await?.into()).await.map(whole).map_err(Refused::Status)
}

/// Answers a request that came by a detour, if its asker could have connected.
pub(super) async fn answer_relayed_rpc(context: &Context, asker: NodeId, body: Incoming) -> Result<Body, Refused> {
    if context.roster.peer(asker, |peer| !peer.entry.gone) != Some(true) {
        return Err(Refused::Status(StatusCode::SERVICE_UNAVAILABLE));
    }
    context.roster.update(asker, |peer| peer.heard_at = Instant::now());
    answer_rpc(context, asker, body).await
}
