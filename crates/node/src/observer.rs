//! Lets the simulator watch a node from the inside, so that its measurements need no requests and no fault can delay them.

use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::projection::Body;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::app::App;
use plimsoll_storage::projection::Position;
use plimsoll_wire::record::v1::decode_fact;

/// A read-only view of a running node. Drop it before the node is stopped, which waits for all handles to its store.
#[doc(hidden)]
pub struct Observer {
    pub(crate) app: App,
}

impl Observer {
    /// Whether the node has caught up with its cluster.
    pub fn is_ready(&self) -> bool {
        self.app.cluster.as_ref().is_none_or(Cluster::is_ready)
    }

    /// Whether the store has the format that it gets once all members are upgraded.
    pub fn is_upgraded(&self) -> bool {
        self.app.projections.is_upgraded()
    }

    /// The term in which the node leads the ledger, if it does.
    pub fn led_term(&self) -> Option<u64> {
        *consensus_of(&self.app)?.watch_led_term().borrow()
    }

    /// The voters of the ledger as this node knows them, each with its address for clients. One that is no member has an empty one.
    pub fn voters(&self) -> Vec<String> {
        let (Some(cluster), Some(ledger)) = (&self.app.cluster, consensus_of(&self.app)) else { return Vec::new() };
        let members = cluster.members().into_iter().filter(|status| !status.is_gone).map(|status| status.member);
        let members = Vec::from_iter(members.chain([cluster.here().clone()]));
        let address = |voter| members.iter().find(|member| member.node == voter).map(|member| member.http.clone());
        let voters = ledger.status().map(|status| status.voters).unwrap_or_default();
        voters.into_iter().map(|voter| address(voter).unwrap_or_default()).collect()
    }

    /// Reports the id of each stored transition, and then that of each new one as soon as it is durable. An id may be repeated.
    pub async fn follow_transitions(&self, mut report: impl FnMut(&str)) {
        let store = &self.app.projections;
        let mut progress = store.watch_progress();
        let mut position = Position { sequence: 0, ..store.position() };
        loop {
            // After a failed read, the next progress of the writer brings another attempt.
            while position.sequence < store.position().sequence
                && let Ok(Some(page)) = store.facts(position, usize::MAX, |_| true).await
            {
                for stored in page.facts.iter().filter_map(|(_, bytes)| decode_fact(bytes).ok()) {
                    if let Body::Transition(transition) = &stored.fact.body {
                        report(transition.id.as_str());
                    }
                }
                position.sequence = page.up_to;
            }
            if progress.changed().await.is_err() {
                return;
            }
            if !store.knows(position) {
                position = Position { sequence: 0, ..store.position() };
            }
        }
    }
}
