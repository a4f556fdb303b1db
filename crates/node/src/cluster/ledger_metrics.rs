//! Metrics of the ledger.

use plimsoll_ledger_cluster::consensus::{Consensus, LedgerState};
use plimsoll_server::metrics::text_format::{counter, gauge, or_nan};

/// `None` is a ledger that could not be opened.
pub(crate) fn render(ledger: Option<&Consensus>, text: &mut String) {
    let status = ledger.and_then(|ledger| ledger.status().ok());
    let state = status.as_ref().map_or(LedgerState::Failed, |status| status.state);
    gauge(text, "plimsoll_ledger_state", "1 for the present state of the ledger on this node, 0 for the others.")
        .by("state", LedgerState::ALL.map(|known| (known.name(), u8::from(known == state))));
    let (Some(ledger), Some(status)) = (ledger, status) else { return };
    gauge(text, "plimsoll_ledger_leader", "1 while this node leads the ledger.")
        .value(u8::from(status.leader == Some(ledger.node())));
    gauge(text, "plimsoll_ledger_term", "The term of the ledger: it grows with each election.").value(ledger.term());
    gauge(text, "plimsoll_ledger_voters", "Voters of the ledger.").value(status.voters.len());
    counter(text, "plimsoll_ledger_voters_replaced_total", "Dead voters that this node has replaced as the leader.")
        .value(ledger.voters_replaced());
    gauge(text, "plimsoll_ledger_events", "Events of all tenants that this node has applied.").value(status.applied);
    gauge(text, "plimsoll_ledger_others", "1 if a member has another ledger (split-brain).")
        .value(u8::from(status.other.is_some()));
    let tenants = ledger.ledger().stream_heads().unwrap_or_default();
    let stored = tenants.iter().filter_map(|(tenant, _)| Some((tenant, ledger.ledger().stored(tenant).ok()?.bytes)));
    gauge(
        text,
        "plimsoll_tenant_file_bytes",
        "Size of the files in the tenant's packages. Equal files are counted once.",
    )
    .by("tenant", stored);
    gauge(text, "plimsoll_ledger_staleness_seconds", "Greatest age of ledger data that is read on this node.")
        .value(or_nan(ledger.staleness().map(|staleness| staleness.as_secs_f64())));
}
