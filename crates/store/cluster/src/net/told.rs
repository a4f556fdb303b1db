//! What the peer at the other end of one connection knows about the roster, so that it is sent only the changes.

use std::collections::BTreeMap;

use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::RosterEntry;

use crate::members::cluster_id::Claim;

#[derive(Default)]
pub(crate) struct Told {
    entries: BTreeMap<NodeId, Known>,
    /// The latest claim of this node that the peer has got.
    claim: Option<Claim>,
}

/// The parts of an entry that decide a merge.
#[derive(Clone, Copy, Default)]
struct Known {
    generation: u64,
    is_gone: bool,
}

impl Told {
    pub(crate) fn record<'a>(&mut self, entries: impl IntoIterator<Item = &'a RosterEntry>, claim: Claim) {
        self.claim = Some(claim);
        for entry in entries {
            let known = self.entries.entry(entry.member.node).or_default();
            known.generation = known.generation.max(entry.member.generation);
            known.is_gone |= entry.gone;
        }
    }

    /// Whether merging this entry may change the peer's roster.
    pub(crate) fn lacks(&self, entry: &RosterEntry) -> bool {
        let Some(known) = self.entries.get(&entry.member.node) else { return true };
        entry.member.generation > known.generation || (entry.gone && !known.is_gone)
    }

    pub(crate) fn has_claim(&self, claim: Claim) -> bool {
        self.claim == Some(claim)
    }

    /// Bounds the memory of a connection that outlives many members.
    pub(crate) fn retain(&mut self, is_in_roster: impl Fn(&NodeId) -> bool) {
        self.entries.retain(|node, _| is_in_roster(node));
    }
}
