//! Handles the requests that replicate facts, or ask about them.

use std::sync::Arc;

use http::StatusCode;
use hyper::body::Incoming;
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::compaction::Question;
use plimsoll_wire::peer::v1::{
    decode_ask_covered, decode_ask_held, decode_ask_refs, decode_ask_token, decode_fingerprint, decode_follow,
    decode_question, encode_held, encode_token,
};
use tokio::time::timeout;

use crate::context::{Context, is_set};
use crate::managed_tokens::replication;
use crate::net::link::{Body, FrameReader, LinkError, streamed, whole};
use crate::net::request::{GREETING_TIME_MAX, Refused, frame_of};
use crate::projection::{anti_entropy, compaction, feed_out, read_repair};

/// Starts an outgoing feed.
pub(super) async fn follow(context: Arc<Context>, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let mut reader = FrameReader::new(body);
    let frame = match timeout(GREETING_TIME_MAX, reader.next()).await {
        Ok(Ok(Some(frame))) => frame,
        Ok(Err(LinkError::Frame(error))) => return Err(error.into()),
        _ => return Err(Refused::Status(StatusCode::BAD_REQUEST)),
    };
    let follow = decode_follow(&frame)?;
    let (sender, body) = streamed();
    let mut cut = context.cut.subscribe();
    tokio::spawn(async move {
        let ended = tokio::select! {
            biased;
            () = is_set(&mut cut) => Ok(()),
            ended = feed_out::send_feed(&context, peer, follow, reader, sender) => ended,
        };
        tracing::debug!(%peer, ended = ?ended.err(), "a reader of the change feed has disconnected");
    });
    Ok(body)
}

/// Answers which of some facts are stored here.
pub(super) async fn held(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let keys = decode_ask_held(&frame_of(body).await?)?;
    Ok(whole(encode_held(&context.projections.held(&keys).await?)))
}

/// Answers which of some facts are stored here with their times and resolved refs.
pub(super) async fn covered(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let facts = decode_ask_covered(&frame_of(body).await?)?;
    Ok(whole(encode_held(&context.projections.covered(&facts).await?)))
}

pub(super) async fn refs(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let ask = decode_ask_refs(&frame_of(body).await?)?;
    Ok(whole(read_repair::answer(context, ask).await?))
}

pub(super) async fn token(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let (tenant, artifact) = decode_ask_token(&frame_of(body).await?)?;
    let cursor = context.projections.cursor(&tenant, &artifact).await?;
    Ok(whole(encode_token(cursor.as_ref().map(|cursor| &*cursor.text))))
}

pub(super) async fn differ(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let question = decode_question(&frame_of(body).await?)?;
    let answer = anti_entropy::answer(context, question).await?;
    answer.map(whole).ok_or(Refused::Status(StatusCode::SERVICE_UNAVAILABLE))
}

pub(super) async fn compact(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let question = Question::decode(&frame_of(body).await?)?;
    Ok(whole(compaction::answer(context, peer, question).await.encode()))
}

/// Fetches all that the caller has: it is about to leave.
pub(super) async fn fetch(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let theirs = decode_fingerprint(&frame_of(body).await?)?;
    let unavailable = Refused::Status(StatusCode::SERVICE_UNAVAILABLE);
    let leaves_too = || {
        let leaves_too = !context.lifecycle.is_staying() || context.lifecycle.is_stopping();
        if leaves_too {
            tracing::debug!(%peer, "refused the data of a leaving member: this node is leaving or stopping, too");
        }
        leaves_too
    };
    if leaves_too() {
        return Err(unavailable);
    }
    let Some(link) = context.roster.link(peer) else { return Err(unavailable) };
    if replication::fetch(context, &link).await.is_err() {
        return Err(unavailable);
    }
    match anti_entropy::run_with(context, &link, theirs).await {
        // If this node began to leave meanwhile, its own handover may have missed these facts.
        Ok(_) if leaves_too() => Err(unavailable),
        Ok(run) => {
            tracing::info!(%peer, facts = run.facts, "has all data of a leaving member");
            Ok(whole(Vec::new()))
        }
        Err(error) => {
            tracing::warn!(%peer, %error, "cannot compare the data with a leaving member");
            Err(unavailable)
        }
    }
}
