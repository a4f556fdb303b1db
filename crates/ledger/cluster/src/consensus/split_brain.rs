//! Detects a second ledger in the cluster, and a replica whose state has diverged from the majority's.

use std::collections::BTreeSet;

use plimsoll_domain::id::LedgerId;
use plimsoll_ledger_wire::record::FormerLedger;

use super::peer_status::{PeerStatus, poll_sample};
use super::seat::VOTERS;
use super::shared::Shared;

/// Records whether a member has another ledger than `own`.
pub(super) fn detect(shared: &Shared, own: LedgerId, statuses: &[PeerStatus]) {
    // An empty ledger of one or two members is about to yield, as when a node joins that has run alone before.
    let members = |ledger| statuses.iter().filter(|peer| peer.is_in(ledger)).count();
    let yields = |ledger, events| events == 0 && members(ledger) < VOTERS;
    let has_voters = shared.seat.get().is_some_and(|seat| seat.has_several_committed_voters());
    let own_yields = !has_voters && shared.ledger().applied().is_ok_and(|applied| applied.events == 0);
    let mut ledgers = statuses.iter().filter_map(|peer| Some((peer.node, peer.seat?.ledger, peer.events)));
    let other = ledgers.find(|(_, ledger, events)| *ledger != own && !own_yields && !yields(*ledger, *events));
    let other = other.map(|(node, ledger, _)| (node, ledger));
    let previous = shared.divergence.swap_other_ledger(other.map(|(_, ledger)| ledger));
    if let Some((node, ledger)) = other.filter(|(_, ledger)| previous != Some(*ledger)) {
        tracing::error!(
            %node, %ledger, %own,
            "split-brain: a member has another ledger, and both continue separately until an operator removes one"
        );
    }
}

/// Records whether this replica differs from the majority. Each member's digest is compared with this node's at the same applied index.
pub(super) async fn detect_divergence(shared: &Shared) {
    let Some(seat) = shared.seat.get() else { return };
    let compare = |(index, digest)| Some((index, digest, shared.progress.borrow().digest_at(index)? == digest));
    let differs = |peer: &PeerStatus| {
        peer.digest.and_then(|digest| compare((peer.applied, digest))).is_some_and(|(.., is_equal)| !is_equal)
    };
    let mut statuses = poll_sample(shared, differs).await;
    statuses.retain(|peer| peer.is_in(seat.id.ledger));
    let compared: Vec<_> = statuses.iter().filter_map(|peer| compare((peer.applied, peer.digest?))).collect();
    // This is the only regular poll of a follower, so it serves for the history too.
    adopt_recovery_history(shared, statuses).await;
    let Some(has_diverged) = has_diverged(&compared) else { return };
    let had_diverged = shared.divergence.swap_diverged(has_diverged);
    if has_diverged && !had_diverged {
        tracing::error!(
            "this node's copy of the ledger has diverged from those of the other members: it no longer serves the ledger"
        );
    }
}

/// Stores the recoveries from before this node joined. A returning member of a former ledger needs them to find its successor.
pub(super) async fn adopt_recovery_history(shared: &Shared, statuses: Vec<PeerStatus>) {
    let former: Vec<FormerLedger> =
        statuses.into_iter().map(|peer| peer.former).max_by_key(Vec::len).unwrap_or_default();
    if shared.ledger().former().is_ok_and(|own| own.len() < former.len())
        && let Err(error) = shared.disk.write(move |writer| writer.note_former(&former)).await
    {
        tracing::warn!(%error, "cannot store from which ledgers this one was recovered");
    }
}

/// Whether this replica differs from a majority of the compared ones, itself included; `None` if there is no majority. Each item is a
/// member's applied index, its digest there, and whether this node had the same digest.
fn has_diverged(others: &[(u64, u128, bool)]) -> Option<bool> {
    if others.is_empty() {
        return None;
    }
    let quorum = others.len().div_ceil(2) + 1;
    let differing: Vec<_> = others.iter().filter(|(.., is_equal)| !is_equal).collect();
    if others.len() - differing.len() + 1 >= quorum {
        return Some(false);
    }
    // The differing members are no majority if two of them disagree at the same index. At different indexes they cannot be compared,
    // and count as agreeing: under load, members are rarely at the same one.
    let indexes: BTreeSet<u64> = differing.iter().map(|(index, ..)| *index).collect();
    let states: BTreeSet<_> = differing.iter().collect();
    (differing.len() >= quorum && indexes.len() == states.len()).then_some(true)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_majority_decides_which_replica_has_diverged() {
        let has_diverged = |digests: &[u128]| {
            super::has_diverged(&digests.iter().map(|digest| (9, *digest, *digest == 1)).collect::<Vec<_>>())
        };
        assert_eq!(has_diverged(&[1, 1]), Some(false));
        assert_eq!(has_diverged(&[1, 2]), Some(false));
        assert_eq!(has_diverged(&[2, 2]), Some(true));
        assert_eq!(has_diverged(&[2]), None, "one of the two is wrong, but it is unknown which");
        assert_eq!(has_diverged(&[2, 3]), None);
        assert_eq!(has_diverged(&[]), None, "a node without peers keeps its verdict");
        assert_eq!(super::has_diverged(&[(9, 2, false), (10, 3, false)]), Some(true), "at different indexes");
    }
}
