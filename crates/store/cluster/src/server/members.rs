//! Handles the requests about membership, settings and managed tokens.

use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::management::{AskReport, AskTokens, Frame as _, InitRequest, Tokens};
use plimsoll_wire::peer::membership::AskDeparted;
use plimsoll_wire::peer::v1::{
    decode_datagrams, decode_nodes, decode_roster, encode_datagrams, encode_nodes, encode_roster,
};
use tokio::sync::oneshot;

use crate::context::Context;
use crate::managed_tokens::replication;
use crate::members::failure_detector::input::Input;
use crate::members::init::promise;
use crate::members::{condition, roster_sync, standing};
use crate::net::link::{Body, whole};
use crate::net::request::{Refused, frame_of};

pub(super) async fn roster(context: &Context, body: Incoming) -> Result<Body, Refused> {
    context.merge_roster(decode_roster(&frame_of(body).await?)?);
    Ok(whole(encode_roster(&context.roster_for_peers())))
}

pub(super) async fn roster_changes(context: &Context, caller: NodeId, body: Incoming) -> Result<Body, Refused> {
    context.merge_roster(decode_roster(&frame_of(body).await?)?);
    // No member connects to a node that is gone, so it can learn that only from a response.
    let gone = context.roster.peer(caller, |peer| peer.entry.gone.then(|| peer.entry.clone())).flatten();
    Ok(whole(encode_roster(gone.as_slice())))
}

pub(super) async fn connected(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let mut nodes = decode_nodes(&frame_of(body).await?)?;
    nodes.retain(|node| context.roster.link(*node).is_some());
    Ok(whole(encode_nodes(&nodes)))
}

pub(super) async fn departed(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let ask = AskDeparted::decode(&frame_of(body).await?)?;
    Ok(whole(roster_sync::departed(context, ask).encode()))
}

pub(super) fn absent(context: &Context) -> Body {
    whole(standing::absences(context).encode())
}

pub(super) async fn swim(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let datagrams = decode_datagrams(&frame_of(body).await?)?;
    let (reply, answer) = oneshot::channel();
    let input = Input::Received(datagrams, Some((peer, reply)));
    let overloaded = |_| Refused::Status(StatusCode::SERVICE_UNAVAILABLE);
    context.failure_detector.try_send(input).map_err(overloaded)?;
    let datagrams = answer.await.map_err(|_| Refused::Status(StatusCode::SERVICE_UNAVAILABLE))?;
    Ok(whole(encode_datagrams(&datagrams)))
}

pub(super) async fn report(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let ask = AskReport::decode(&frame_of(body).await?)?;
    Ok(whole((condition::report(context, ask).await, context.ledger.files()).encode()))
}

pub(super) async fn init(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let request = InitRequest::decode(&frame_of(body).await?)?;
    Ok(whole(promise::give(context, request).await?.encode()))
}

pub(super) async fn get_tokens(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let ask = AskTokens::decode(&frame_of(body).await?)?;
    Ok(whole(replication::page(context, ask).encode()))
}

pub(super) async fn put_tokens(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let Tokens(entries) = Tokens::decode(&frame_of(body).await?)?;
    context.tokens.merge(entries).await?;
    Ok(whole(Vec::new()))
}
