//! Which version of the peer protocol all members speak. Whatever is new in a version waits until no member runs the previous release.

use crate::context::Context;

/// Why this node must not serve, if its release is too old for the cluster. One newer node does not stop all others.
pub(crate) fn outdated(context: &Context) -> Option<String> {
    let newer = context.refusals.newer_nodes.addresses();
    let connected = || context.roster.count_members(|peer| peer.link.is_some()) as usize;
    (!newer.is_empty() && newer.len() >= connected())
        .then(|| format!("its release is too old for the cluster, so {} refuses it: upgrade it", newer.join(", ")))
}
