//! Makes room in a full roster.

use plimsoll_domain::id::NodeId;

use super::{Peer, Roster, State};

impl State {
    pub(super) fn is_full(&self) -> bool {
        self.peers.len() + 1 >= self.limit
    }

    /// Evicts the member that went first, preferring those whose facts are all here. Returns whether there was one.
    pub(super) fn evict_gone(&mut self) -> bool {
        let gone = self.peers.iter().filter(|(_, peer)| peer.entry.gone);
        let first = gone.min_by_key(|(_, peer)| (peer.counts_for_staleness(), peer.departure())).map(|(node, _)| *node);
        first.inspect(|node| self.evict(*node)).is_some()
    }

    fn evict(&mut self, node: NodeId) {
        if let Some(peer) = self.peers.remove(&node) {
            self.departures.unlist(&peer);
        }
    }
}

impl Roster {
    /// Whether members may have been evicted, here or at a node whose roster this one has merged.
    pub(crate) fn has_evicted(&self) -> bool {
        let state = self.lock();
        state.is_full() || !state.departures.former.ids().is_empty()
    }

    /// Evicts a gone or dead member if the roster is full, and returns whether the newcomer fits. A dead member may join again later.
    pub(crate) fn make_room(&self, newcomer: NodeId, is_dead: impl Fn(&Peer) -> bool) -> bool {
        let mut state = self.lock();
        if state.peers.contains_key(&newcomer) || !state.is_full() || state.evict_gone() {
            return true;
        }
        let dead = state.peers.iter().filter(|(_, peer)| is_dead(peer));
        let rank = |peer: &Peer| (!peer.is_replaced, peer.last_seen, peer.entry.member.generation);
        let Some(node) = dead.min_by_key(|(_, peer)| rank(peer)).map(|(node, _)| *node) else { return false };
        state.evict(node);
        self.check(&state);
        let limit = state.limit;
        drop(state);
        tracing::warn!(
            peer = %node,
            "the cluster has its limit of {limit} members: a new one replaced a member that was down for long. \
             Remove dead members with `plimsoll cluster forget`"
        );
        self.notify();
        true
    }
}
