//! Which version of the peer protocol all members speak. Whatever is new in a version waits until no member runs the previous release.

use std::sync::Arc;

use plimsoll_wire::peer::REPORTS_LOST_DECISIONS;
use plimsoll_wire::peer::v1::Versions;

use crate::context::Context;

/// Lets the store upgrade itself once all members speak the version that brings its format.
///
/// Two new nodes may meet each other before they meet the members, so a new node first needs an answer from each of its seeds.
pub(crate) fn allow_upgrade_of_store(context: &Arc<Context>) {
    let weak = Arc::downgrade(context);
    context.projections.allow_upgrade_if(move || {
        weak.upgrade().is_some_and(|context| {
            let knows_members = (context.identity.claim().is_settled && context.lifecycle.has_joined())
                || context.seeds.have_all_answered();
            knows_members && context.common_version() >= REPORTS_LOST_DECISIONS
        })
    });
}

/// The versions of which a peer has to speak one. Earlier ones cannot read the facts of an upgraded store.
pub(crate) fn accepted(context: &Context) -> Versions {
    let Versions { oldest, newest } = context.options.versions;
    let oldest = if context.projections.is_upgraded() { oldest.max(REPORTS_LOST_DECISIONS) } else { oldest };
    Versions { oldest, newest }
}

/// Why this node must not serve, if its release is too old for the cluster. One newer node does not stop all others.
pub(crate) fn outdated(context: &Context) -> Option<String> {
    let newer = context.refusals.newer_nodes.addresses();
    let connected = || context.roster.count_members(|peer| peer.link.is_some()) as usize;
    (!newer.is_empty() && newer.len() >= connected())
        .then(|| format!("its release is too old for the cluster, so {} refuses it: upgrade it", newer.join(", ")))
}
