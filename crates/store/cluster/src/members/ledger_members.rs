//! Remembers on disk which members have a seat in the ledger. With `--only projections`, a node has no ledger that could tell it.
//!
//! A note is never removed: a voter stays a voter while its disk is full, or while it runs only projections.

use plimsoll_domain::id::NodeId;

use crate::context::Context;
use crate::net::link::Link;

fn note_name(member: NodeId) -> String {
    format!("has-seat-{member}")
}

/// Whether the member has ever told this node of a seat. A store that cannot be read counts as yes, the safe answer.
pub(crate) fn contains(context: &Context, member: NodeId) -> bool {
    !matches!(context.projections.note(&note_name(member)), Ok(None))
}

/// Asks the member for its seat, unless that is known. After any failure, the next call asks again.
pub(crate) async fn learn(context: &Context, link: &Link, member: NodeId) {
    if contains(context, member) || !context.ledger.ask_if_raft_member(link).await {
        return;
    }
    match context.projections.set_notes(vec![(&note_name(member), vec![1])]).await {
        Ok(()) => tracing::info!(peer = %member, "a member has a seat in the ledger"),
        Err(error) => tracing::debug!(peer = %member, %error, "cannot store the seat of a member"),
    }
}
