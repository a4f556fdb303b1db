//! Replica placement: which members own a blob, and in which order to ask them for it.
//!
//! Every node ranks the members for a digest in the same way (rendezvous hashing: Thaler and Ravishankar, "Using Name-Based Mappings to
//! Increase Hit Rates", 1998). The first ones own the blob. When a member joins or leaves, few blobs change their owners.

use std::collections::BTreeSet;

use plimsoll_cluster::ledger::{Member, Members};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_wire::peer::management::Files;

/// The living members that keep blobs, including this node. A member that is long dead is no copy, so the next one takes its place.
pub(super) fn keepers(members: &Members) -> Vec<(NodeId, Region)> {
    let others = members
        .select(|member| (member.is_living() && keeps_blobs(member)).then(|| (member.node(), member.region().clone())));
    [(members.node(), members.region().clone())].into_iter().chain(others).collect()
}

/// Counts the members that would keep blobs if all were alive, including this node.
pub(super) fn count_with_dead(members: &Members) -> usize {
    1 + members.select(|member| keeps_blobs(member).then_some(())).len()
}

/// Whether no other member could ever take a copy. If there is one, its death does not make a single copy enough.
pub(super) fn is_alone(members: &Members) -> bool {
    members.select(|_| Some(())).is_empty()
}

fn keeps_blobs(member: Member<'_>) -> bool {
    member.files() != Files::NotKept
}

/// The [`keepers`] in their order for a blob, owners first.
pub(super) fn all(members: &Members, digest: &Digest) -> Vec<NodeId> {
    ranked(keepers(members), digest)
}

/// The same order without this node, and with members that are down last.
pub(super) fn others(members: &Members, digest: &Digest) -> Vec<NodeId> {
    let mut others = all(members, digest);
    others.retain(|node| *node != members.node());
    others.sort_by_key(|node| is_down(members, *node));
    others
}

pub(super) fn is_down(members: &Members, node: NodeId) -> bool {
    members.member(node, |member| member.is_down()).unwrap_or(true)
}

/// Members in their order for a digest: the first of each region before all others.
fn ranked(members: Vec<(NodeId, Region)>, digest: &Digest) -> Vec<NodeId> {
    let rank = |node: NodeId| Digest::of(&[node.number().to_be_bytes().as_slice(), digest.bytes()].concat());
    let mut members: Vec<_> = members.into_iter().map(|(node, region)| (rank(node), node, region)).collect();
    members.sort_unstable();
    let mut regions = BTreeSet::new();
    let (first, others): (Vec<_>, Vec<_>) =
        members.into_iter().partition(|(_, _, region)| regions.insert(region.clone()));
    first.into_iter().chain(others).map(|(_, node, _)| node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(count: u64) -> Vec<(NodeId, Region)> {
        (0..count)
            .map(|number| (NodeId::new(number), Region::parse(["eu", "us"][number as usize % 2]).unwrap()))
            .collect()
    }

    #[test]
    fn the_top_two_nodes_are_in_different_regions_and_placement_is_balanced() {
        let mut kept = [0; 6];
        for number in 0..600_u64 {
            let ranked = ranked(members(6), &Digest::of(&number.to_be_bytes()));
            assert_eq!(ranked.len(), 6);
            assert_ne!(ranked[0].number() % 2, ranked[1].number() % 2);
            kept[usize::try_from(ranked[0].number()).unwrap()] += 1;
        }
        assert!(kept.iter().all(|kept| (60..140).contains(kept)), "{kept:?}");
    }

    /// So no copy becomes surplus because a member has died.
    #[test]
    fn the_living_owners_of_a_blob_stay_owners_when_a_member_dies() {
        for number in 0..200_u64 {
            let owners =
                |members| Vec::from_iter(ranked(members, &Digest::of(&number.to_be_bytes())).into_iter().take(3));
            let dead = NodeId::new(number % 7);
            let after = owners(members(7).into_iter().filter(|(node, _)| *node != dead).collect());
            assert!(owners(members(7)).iter().all(|node| *node == dead || after.contains(node)));
        }
    }

    #[test]
    fn adding_a_member_moves_few_blobs() {
        let first = |count, number: u64| ranked(members(count), &Digest::of(&number.to_be_bytes()))[0];
        let moved = (0..600).filter(|number| first(5, *number) != first(6, *number)).count();
        assert!((50..250).contains(&moved), "{moved} of 600");
    }
}
