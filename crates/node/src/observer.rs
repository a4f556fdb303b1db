//! Lets the simulator watch a node from the inside, so that its measurements need no requests and no fault can delay them.

use std::collections::BTreeSet;

use futures_util::FutureExt as _;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::id::{ArtifactId, NodeId};
use plimsoll_domain::projection::Fact;
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::app::App;
use plimsoll_storage::projection::Position;
use plimsoll_wire::record::v1::{StoredFact, decode_fact};

/// A read-only view of a running node. Drop it before the node is stopped, which waits for all handles to its store.
#[doc(hidden)]
pub struct Observer {
    pub(crate) app: App,
}

/// An event of [`Observer::follow_log`].
#[doc(hidden)]
pub enum Observation {
    /// Facts have become durable.
    Facts(LogPart),
    /// With exactly the facts so far, the node reports the decisions of an artifact with these stamps as lost.
    Lost(ArtifactId, Vec<Timestamp>),
}

/// The facts of a node's log from some sequence to its end.
#[doc(hidden)]
pub struct LogPart {
    /// The node of the store.
    pub node: NodeId,
    /// Whether it has all facts of the log, and not only the new ones.
    pub is_whole: bool,
    /// With their sequences, in order. A sequence is missing if its fact was purged, or has moved to a later one.
    pub facts: Vec<(u64, Fact)>,
    /// The last sequence of the log.
    pub up_to: u64,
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

    /// Reports the whole log, and then each new fact as soon as it is durable. After a purge, it reports the whole log again.
    pub async fn follow_log(&self, mut report: impl FnMut(Observation)) {
        let store = &self.app.projections;
        let mut progress = store.watch_progress();
        let mut position = store.position();
        let mut purged = None;
        loop {
            let purged_now = Some(store.purged_transitions());
            let is_whole = purged != purged_now || !store.knows(position);
            let after = if is_whole { Position { sequence: 0, ..store.position() } } else { position };
            // After a failed read, the next progress of the writer brings another attempt.
            if let Some((stored, end)) = self.facts_after(after).await {
                position = end;
                purged = purged_now;
                let changed = stored.iter().map(|(_, stored)| (stored.tenant.clone(), stored.fact.artifact().clone()));
                let changed = BTreeSet::from_iter(changed);
                let facts = stored.into_iter().map(|(sequence, stored)| (sequence, stored.fact)).collect();
                report(Observation::Facts(LogPart { node: end.node, is_whole, facts, up_to: end.sequence }));
                for (tenant, artifact) in changed {
                    // The read would wait if the artifact has a newer fact that is not durable. That fact brings the next look.
                    if let Some(Ok(lost)) = store.lost(&tenant, &artifact).now_or_never() {
                        let stamps = lost.decisions.iter().map(|lost| lost.place.stamp()).collect();
                        report(Observation::Lost(artifact, stamps));
                    }
                }
            }
            if progress.changed().await.is_err() {
                return;
            }
        }
    }

    /// The durable facts after a position, and the position after them. `None` if the log cannot be read.
    async fn facts_after(&self, mut position: Position) -> Option<(Vec<(u64, StoredFact)>, Position)> {
        let store = &self.app.projections;
        let mut facts = Vec::new();
        while position.sequence < store.position().sequence {
            let page = store.facts(position, usize::MAX, |_| true).await.ok()??;
            facts.extend(page.facts.iter().filter_map(|(sequence, bytes)| Some((*sequence, decode_fact(bytes).ok()?))));
            position.sequence = page.up_to;
        }
        Some((facts, position))
    }
}
