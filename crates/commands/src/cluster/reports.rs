//! The part of `plimsoll status` about reports from other systems: the node's backlog, and its sources.

use plimsoll_client::wire::http::v1::{BacklogStatus, ClusterStatus, SourceKind, SourceStatus};

use crate::printer::table::{NOTHING, table, to_the_second};

/// Empty, or lines that each begin with a line break.
pub(super) fn text(status: &ClusterStatus) -> String {
    let mut lines = vec![String::new()];
    if let Some(BacklogStatus { reports, oldest_at, error, refused, last_refusal }) = &status.backlog {
        if let Some(oldest_at) = oldest_at {
            let cause = error.as_deref().unwrap_or("the node tries to hand them on");
            lines.push(format!(
                "reports in this node's backlog: {reports}, since {}: {cause}",
                to_the_second(oldest_at)
            ));
        }
        if let Some(last) = last_refusal {
            lines.push(format!("reports from the backlog that were refused: {refused}. The last was {last}"));
        }
    }
    if !status.sources.is_empty() {
        let header = ["source", "kind", "tenant", "last delivered", "error"].map(str::to_owned);
        let rows = status.sources.iter().map(|source| row(source, status));
        lines.extend([String::new(), table([header].into_iter().chain(rows))]);
    }
    lines.join("\n")
}

fn row(source: &SourceStatus, status: &ClusterStatus) -> [String; 5] {
    let leader = status.ledger.as_ref().and_then(|ledger| ledger.leader.as_ref());
    let poller =
        status.members.iter().find(|member| source.kind() != SourceKind::Webhook && Some(&member.node_id) == leader);
    let SourceStatus { tenant, kind, name, delivered_at, error } = source.clone();
    let delivered = match (poller, delivered_at) {
        (Some(poller), _) => format!("ask the leader, {}", poller.http),
        (None, Some(at)) => to_the_second(&at),
        (None, None) => "not since the start".to_owned(),
    };
    [name, kind, tenant, delivered, error.unwrap_or_else(|| NOTHING.to_owned())]
}
