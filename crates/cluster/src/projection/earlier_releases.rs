//! Compatibility with protocol 13 and older, whose members cannot read facts with a time, an author, or no status.
//!
//! No node accepts such facts while one of those is a member. But one can join later. It then gets the facts without their provenance, on
//! which no fingerprint depends. It refuses a fact with a time or without a status, and does not become ready.
//!
//! From titles on, a node that could not read the stored facts is refused instead: see [`accepted_versions`].

use std::sync::Arc;

use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Fact;
use plimsoll_wire::peer::v1::{RosterEntry, Versions};
use plimsoll_wire::peer::{HAS_AMENDMENTS, HAS_PLACES};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{decode_fact, encode_fact};

use crate::context::Context;

/// Whether a roster entry is that of a member with an earlier release.
const fn is_earlier(entry: &RosterEntry) -> bool {
    is_member_before(entry, HAS_PLACES)
}

pub(crate) const fn is_member_before(entry: &RosterEntry, protocol: u16) -> bool {
    !entry.gone && entry.member.versions.newest < protocol
}

/// Whether any member has an earlier release, connected or not.
pub(crate) fn has_any(context: &Context) -> bool {
    has_any_before(context, HAS_PLACES)
}

/// The versions that a peer may speak. With an earlier one it could not read the facts that this node has.
pub(crate) fn accepted_versions(context: &Context) -> Versions {
    let Versions { oldest, newest } = context.options.versions;
    Versions { oldest: oldest.max(context.projections.readers().protocol).min(newest), newest }
}

/// Whether any member, this node included, speaks only protocols before this one. If the data needs that protocol already, such a member is
/// refused until it is upgraded, and so holds nothing back. A node without the data may have admitted it.
pub(crate) fn has_any_before(context: &Context, protocol: u16) -> bool {
    let has_member = || context.roster.view(|peers| peers.values().any(|peer| is_member_before(&peer.entry, protocol)));
    context.options.versions.newest < protocol || (accepted_versions(context).oldest < protocol && has_member())
}

/// Why this node must not serve, if its release cannot read the data of the cluster. One node with newer data does not stop all others.
pub(crate) fn outdated(context: &Context) -> Option<String> {
    let newer = context.refusals.newer_nodes.addresses();
    let connected = || context.roster.count_members(|peer| peer.link.is_some()) as usize;
    (!newer.is_empty() && newer.len() >= connected()).then(|| {
        format!("its release cannot read the data of the cluster, so {} refuses it: upgrade it", newer.join(", "))
    })
}

/// Lets the store ask whether it may keep two transitions with one id. It needs to know only when it meets them.
pub(crate) fn inform_store(context: &Arc<Context>) {
    let weak = Arc::downgrade(context);
    let all_read_amendments = move || weak.upgrade().is_some_and(|context| !has_any_before(&context, HAS_AMENDMENTS));
    context.projections.watch_members_with(all_read_amendments);
}

/// The form in which a peer gets facts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FactForm {
    Whole,
    WithoutProvenance,
}

impl FactForm {
    pub(crate) fn for_peer(context: &Context, peer: NodeId) -> Self {
        match context.roster.peer(peer, |peer| is_earlier(&peer.entry)) {
            Some(true) => Self::WithoutProvenance,
            _ => Self::Whole,
        }
    }

    pub(crate) fn of(self, fact: Fact) -> Fact {
        match self {
            Self::Whole => fact,
            Self::WithoutProvenance => Fact { provenance: None, ..fact },
        }
    }

    /// The same for a stored record.
    pub(crate) fn of_record(self, record: Vec<u8>) -> Result<Vec<u8>, RecordError> {
        if self == Self::Whole {
            return Ok(record);
        }
        let stored = decode_fact(&record)?;
        Ok(encode_fact(&stored.tenant, &self.of(stored.fact)))
    }
}
