//! Whether facts may be left at other members that no feed brings: those of a member that is gone, or of this node before a restore.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use plimsoll_domain::id::NodeId;

use super::{Peer, Roster};
use crate::net::link::Link;

impl Roster {
    /// Records that this node was restored from a snapshot.
    pub(crate) fn set_lacks_own_facts(&self) {
        let peers = self.lock();
        self.lacks_own_facts.store(true, Ordering::Relaxed);
        self.departures.fetch_add(1, Ordering::Relaxed);
        drop(peers);
        self.notify();
    }

    /// Whether this node was restored, and has not reconciled with every member since.
    pub(crate) fn lacks_own_facts(&self) -> bool {
        self.lacks_own_facts.load(Ordering::Relaxed)
    }

    /// The members that are gone and match, in the order of their last starts, which is the same at all nodes.
    pub(crate) fn departed(&self, matches: impl Fn(&Peer) -> bool) -> Vec<NodeId> {
        let peers = self.lock();
        let mut gone = Vec::from_iter(peers.values().filter(|peer| peer.entry.gone && matches(peer)));
        gone.sort_by_key(|peer| (peer.entry.member.generation, peer.entry.member.node));
        gone.into_iter().map(|peer| peer.entry.member.node).collect()
    }

    fn has_facts_to_collect(&self, peers: &BTreeMap<NodeId, Peer>) -> bool {
        self.lacks_own_facts() || peers.values().any(|peer| peer.entry.gone && peer.counts_for_staleness())
    }

    /// The number of departures, and the connected members with which this node has not reconciled since the latest.
    pub(crate) fn to_reconcile(&self) -> (u64, Vec<(NodeId, Link)>) {
        let peers = self.lock();
        let departures = self.departures.load(Ordering::Relaxed);
        let is_due = self.has_facts_to_collect(&peers);
        let due =
            peers.iter().filter(|(_, peer)| is_due && !peer.entry.gone && peer.reconciled_departures < departures);
        (departures, due.filter_map(|(node, peer)| Some((*node, peer.link.clone()?))).collect())
    }

    /// Records a reconciliation that began after this number of departures.
    pub(crate) fn set_reconciled(&self, node: NodeId, departures: u64) {
        self.update(node, |peer| peer.reconciled_departures = peer.reconciled_departures.max(departures));
    }

    /// Stops counting departures for staleness once all members are reconciled. Returns whether none of them counts.
    pub(crate) fn finish_departures(&self) -> bool {
        let mut peers = self.lock();
        let departures = self.departures.load(Ordering::Relaxed);
        if peers.values().all(|peer| peer.entry.gone || peer.reconciled_departures >= departures) {
            peers.values_mut().filter(|peer| peer.entry.gone).for_each(|peer| peer.is_collected = true);
            self.lacks_own_facts.store(false, Ordering::Relaxed);
        }
        self.check(&peers);
        !self.has_facts_to_collect(&peers)
    }
}
