//! Which version of the peer protocol all members speak. Whatever is new in a version waits until no member runs the previous release.

use plimsoll_wire::peer::OLDEST;

use crate::context::Context;

/// The newest version that all members speak, this node and those that are down included.
///
/// A stored roster may list a member from before [`OLDEST`]. It is refused until it is upgraded, so it counts as that version.
pub(crate) fn common(context: &Context) -> u16 {
    let common = context.roster.view(|peers| {
        let members = peers.values().filter(|peer| !peer.entry.gone);
        members.map(|peer| peer.entry.member.versions.newest).fold(context.options.versions.newest, u16::min)
    });
    common.max(OLDEST)
}

/// Why this node must not serve, if its release is too old for the cluster. One newer node does not stop all others.
pub(crate) fn outdated(context: &Context) -> Option<String> {
    let newer = context.refusals.newer_nodes.addresses();
    let connected = || context.roster.count_members(|peer| peer.link.is_some()) as usize;
    (!newer.is_empty() && newer.len() >= connected())
        .then(|| format!("its release is too old for the cluster, so {} refuses it: upgrade it", newer.join(", ")))
}
