//! Whether facts may be left at other members that no feed brings: those of a member that is gone, or of this node before a restore.
//!
//! Departures are numbered. Once this node has reconciled with every member since the latest one, it has collected all such facts.

use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_wire::peer::membership::DepartedMember;
use plimsoll_wire::peer::v1::{Member, RosterEntry};

use super::{FormerMembers, Peer, Roster, State};
use crate::net::link::Link;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Membership {
    /// A member. The latest complete reconciliation with it began after this number of departures.
    Present { reconciled: u64 },
    /// It is gone, and other members may have facts of it that this node lacks.
    Departed { number: u64 },
    /// It is gone, and all its surviving facts are here.
    Collected { number: u64 },
}

impl Peer {
    /// Whether it may have stamped facts that other members have and this node lacks.
    pub(crate) fn counts_for_staleness(&self) -> bool {
        match self.membership {
            Membership::Present { .. } => true,
            Membership::Departed { .. } => !planted::has(Bug::DepartedUncounted),
            Membership::Collected { .. } => false,
        }
    }

    /// The number of its departure, if it is gone.
    pub(crate) const fn departure(&self) -> Option<u64> {
        match self.membership {
            Membership::Present { .. } => None,
            Membership::Departed { number } | Membership::Collected { number } => Some(number),
        }
    }

    const fn needs_reconciling(&self, departures: u64) -> bool {
        matches!(self.membership, Membership::Present { reconciled } if reconciled < departures)
    }
}

#[derive(Debug)]
pub(crate) struct Departures {
    /// How many this node has learned of. Each that it had stored counts again after a start.
    count: u64,
    /// Whether this node was restored, and other members may have facts that it has lost. That counts as a departure: of its former self.
    lacks_own_facts: bool,
    /// Whether the same holds for the facts of a member that the roster does not list.
    lacks_unlisted_facts: bool,
    pub(crate) former: FormerMembers,
}

impl Departures {
    pub(super) fn new(former: FormerMembers) -> Self {
        let has_former = !former.ids().is_empty();
        Self { count: has_former.into(), lacks_own_facts: false, lacks_unlisted_facts: has_former, former }
    }

    /// Whether other members may have facts that no entry of the roster accounts for, so that their age is unknown.
    pub(crate) fn lacks_unlisted_facts(&self) -> bool {
        self.lacks_own_facts || (self.lacks_unlisted_facts && !planted::has(Bug::DepartedUncounted))
    }

    pub(super) const fn count_if_gone(&mut self, peer: &mut Peer) {
        if peer.entry.gone && peer.departure().is_none() {
            self.count += 1;
            peer.membership = Membership::Departed { number: self.count };
        }
    }

    /// Records a departed member that the roster does not list. Returns whether that has changed anything.
    pub(super) fn count_unlisted(&mut self, member: DepartedMember) -> bool {
        let is_known = self.former.contains(member.node);
        let is_changed = self.former.insert(member);
        if is_changed && !is_known {
            self.count += 1;
            self.lacks_unlisted_facts = true;
        }
        is_changed
    }

    /// Takes over from an entry that is evicted. A dead member is not remembered, because it may come back.
    pub(super) fn unlist(&mut self, peer: &Peer) {
        self.lacks_unlisted_facts |= peer.counts_for_staleness();
        if peer.entry.gone {
            self.former.insert((&peer.entry).into());
        } else {
            self.count += 1;
        }
    }

    pub(super) fn check(&self, peer: &Peer) {
        let node = peer.entry.member.node;
        debug_assert_eq!(peer.entry.gone, peer.departure().is_some(), "the departure of {node} is counted");
        if let Membership::Present { reconciled } = peer.membership {
            debug_assert!(reconciled <= self.count, "{node} is reconciled only for known departures");
        }
    }
}

impl State {
    fn has_facts_to_collect(&self) -> bool {
        self.departures.lacks_unlisted_facts()
            || self.peers.values().any(|peer| peer.entry.gone && peer.counts_for_staleness())
    }
}

impl Roster {
    /// Records that this node was restored from a snapshot.
    pub(crate) fn set_lacks_own_facts(&self) {
        let mut state = self.lock();
        state.departures.lacks_own_facts = true;
        state.departures.count += 1;
        drop(state);
        self.notify();
    }

    /// Whether this node was restored, and has not reconciled with every member since.
    pub(crate) fn lacks_own_facts(&self) -> bool {
        self.lock().departures.lacks_own_facts
    }

    pub(crate) fn has_facts_to_collect(&self) -> bool {
        self.lock().has_facts_to_collect()
    }

    pub(crate) fn former(&self) -> FormerMembers {
        self.lock().departures.former.clone()
    }

    /// The former members and the gone ones that match, in the order of their last starts, which is the same at all nodes.
    pub(crate) fn departed(&self, matches: impl Fn(&Peer) -> bool) -> Vec<DepartedMember> {
        let state = self.lock();
        let gone = state.peers.values().filter(|peer| peer.entry.gone && matches(peer));
        let mut departed = Vec::from_iter(gone.map(|peer| DepartedMember::from(&peer.entry)));
        let former = state.departures.former.clone();
        drop(state);
        departed.extend(former.members());
        departed.sort_unstable();
        departed
    }

    pub(crate) fn all_departed(&self) -> Vec<DepartedMember> {
        self.departed(|_| true)
    }

    /// Merges the departed members of another node, which its roster may no longer list.
    pub(crate) fn merge_departed(&self, departed: &[DepartedMember]) {
        let mut entries = Vec::new();
        let mut is_changed = false;
        let mut state = self.lock();
        for member in departed.iter().filter(|member| member.node != self.here.node) {
            match state.peers.get(&member.node) {
                Some(peer) => entries.push(RosterEntry {
                    member: Member { generation: member.generation, ..peer.entry.member.clone() },
                    gone: true,
                }),
                None => is_changed |= state.departures.count_unlisted(*member),
            }
        }
        drop(state);
        self.merge(entries);
        if is_changed {
            self.notify();
        }
    }

    /// The number of departures, and the connected members with which this node has not reconciled since the latest.
    pub(crate) fn to_reconcile(&self) -> (u64, Vec<(NodeId, Link)>) {
        let state = self.lock();
        let departures = state.departures.count;
        let is_due = state.has_facts_to_collect();
        let due = state.peers.iter().filter(|(_, peer)| is_due && peer.needs_reconciling(departures));
        (departures, due.filter_map(|(node, peer)| Some((*node, peer.link.clone()?))).collect())
    }

    /// Records a reconciliation that began after this number of departures.
    pub(crate) fn set_reconciled(&self, node: NodeId, departures: u64) {
        self.update(node, |peer| {
            if peer.needs_reconciling(departures) {
                peer.membership = Membership::Present { reconciled: departures };
            }
        });
    }

    /// Stops counting departures for staleness once all members are reconciled. Returns whether none of them counts.
    pub(crate) fn finish_departures(&self) -> bool {
        let mut state = self.lock();
        let departures = state.departures.count;
        if !state.peers.values().any(|peer| peer.needs_reconciling(departures)) {
            for peer in state.peers.values_mut() {
                if let Membership::Departed { number } = peer.membership {
                    peer.membership = Membership::Collected { number };
                }
            }
            state.departures.lacks_own_facts = false;
            state.departures.lacks_unlisted_facts = false;
        }
        self.check(&state);
        !state.has_facts_to_collect()
    }
}
