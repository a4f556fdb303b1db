//! Compatibility with protocol 7 and older, whose members agreed on a purge *horizon*, and purged tombstones too.
//!
//! A node that missed such a purge could resurrect artifacts, so facts pass only between nodes with the same horizon. Requests for
//! facts carry it in a header. Newer versions never advance it, and clusters that began with them have none.

use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Horizon;
use plimsoll_store::error::ReadError;
use plimsoll_wire::peer::PURGES_ALONE;
use plimsoll_wire::peer::v1::{HorizonStatus, decode_standing, encode_standing};

use crate::context::Context;
use crate::members::roster::{Liveness, Peer};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError, header_of};

/// The answer waits for a sync of the peer's disk.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// Whether a caller's header names this node's horizon.
pub(crate) fn is_common(context: &Context, header: Option<&str>) -> bool {
    let own = context.projections.horizon();
    header.map_or(own == Horizon::default(), |theirs| theirs == header_of(own))
}

/// Compares horizons with a peer, and adopts a later one if that loses nothing.
pub(crate) async fn negotiate(context: &Context, link: &Link) -> Result<Horizon, LinkError> {
    // A restart may have interrupted the purge of the present horizon.
    context.projections.finish_agreed_purge().await?;
    let own = context.projections.horizon();
    let question = encode_standing(HorizonStatus { horizon: Some(own), taken: None });
    let theirs = link.ask_for(Endpoint::Horizon, question, ANSWER_TIME_MAX, decode_standing).await?.horizon;
    let is_later = theirs.is_some_and(|theirs| theirs.until > own.until);
    match theirs {
        Some(theirs) if theirs == own => {
            context.lifecycle.set_missed_purge(false);
            Ok(own)
        }
        Some(theirs) if is_later && context.projections.adopt(theirs).await? => {
            context.projections.finish_agreed_purge().await?;
            context.lifecycle.set_missed_purge(false);
            tracing::info!(until = %theirs.until, "purged the deleted artifacts that the other members have purged");
            Ok(theirs)
        }
        _ if is_later => {
            // A ready node has peers with its own horizon, so the one that is ahead may be the outlier.
            if !context.lifecycle.is_ready() {
                context.lifecycle.set_missed_purge(true);
            }
            Err(LinkError::MissedPurge)
        }
        _ => Err(LinkError::OtherHorizon),
    }
}

/// Reports this node's horizon, and its watermark for the caller.
pub(crate) async fn answer(context: &Context, peer: NodeId) -> Result<Vec<u8>, ReadError> {
    let horizon = Some(context.projections.horizon());
    let taken = context.projections.durable_watermark(peer).await?;
    Ok(encode_standing(HorizonStatus { horizon, taken: taken.map(|taken| (taken.incarnation, taken.sequence)) }))
}

/// Purging needs a correct clock, and no live member with an older protocol, which would keep sending the purged facts back.
pub(crate) fn may_purge(context: &Context) -> bool {
    let is_older = |peer: &Peer| {
        let is_alive = !peer.entry.gone && peer.liveness != Liveness::Down;
        is_alive && peer.entry.member.versions.newest < PURGES_ALONE
    };
    context.lifecycle.is_ready()
        && context.projections.fence().is_none()
        && !context.roster.view(|peers| peers.values().any(is_older))
}
