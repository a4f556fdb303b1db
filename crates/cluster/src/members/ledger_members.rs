//! Remembers on disk which members run the ledger. With `--only projections`, a node has no ledger that could tell it who may vote.

use plimsoll_domain::id::NodeId;

use crate::context::Context;

fn note_name(member: NodeId) -> String {
    format!("runs-ledger-{member}")
}

/// Whether the member ran the ledger when this node last heard from it. A store that cannot be read counts as yes, the safe answer.
pub(crate) fn contains(context: &Context, member: NodeId) -> bool {
    !matches!(context.projections.note(&note_name(member)), Ok(None))
}

/// Stores whether the member runs the ledger, if that has changed. After a failed write, the member's next answer tries again.
pub(crate) async fn record(context: &Context, member: NodeId, runs_ledger: bool) {
    if contains(context, member) == runs_ledger {
        return;
    }
    let name = note_name(member);
    let note = if runs_ledger { Some(vec![1]) } else { None };
    if let Err(error) = context.projections.change_notes(vec![(&name, note)]).await {
        tracing::debug!(peer = %member, %error, "cannot store whether a member runs the ledger");
    }
}
