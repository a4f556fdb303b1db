//! A monitor that asks its node how it is.

use rand::rngs::StdRng;
use serde_json::Value;

use super::{Clients, Pace, now};
use crate::history::readiness::{LedgerState, NodeState, Probe};
use crate::invariants::ready::PATIENCE;

/// Probes a second. A short run cannot break *ready*, so it has none.
pub(super) fn rate(clients: &Clients) -> f64 {
    if clients.plan.scenario.lasting >= PATIENCE * 2 { 0.5 } else { 0.0 }
}

pub(super) async fn probe(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let node = clients.nearest;
    while pace.next(&mut rng).await {
        let status = clients.status().await;
        let node_state = match status["state"].as_str() {
            Some("ready") => NodeState::Ready,
            Some("starting" | "catching_up") => NodeState::CatchingUp,
            Some("clock_fenced") => NodeState::Fenced,
            _ => NodeState::Other,
        };
        let ledger_state = match status["ledger"]["state"].as_str() {
            Some("ready") => LedgerState::Ready,
            Some(_) => LedgerState::NotReady,
            None => LedgerState::Absent,
        };
        let is_missing = |member: &&Value| member["state"] != "gone" && member["connected"] != true;
        let disconnected = status["members"].as_array().into_iter().flatten().filter(is_missing).count();
        let closed = clients.hosts.iter().filter(|host| host.has_closed_ledger()).count();
        let starts = clients.host(node).starts();
        let probe = Probe { node, at: now(), starts, node_state, ledger_state, missing_members: disconnected + closed };
        clients.history.readiness().probes.push(probe);
    }
}
