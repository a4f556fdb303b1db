//! Replica placement: which members own a blob, and in which order to ask them for it.
//!
//! Every node ranks the members for a digest in the same way (rendezvous hashing: Thaler and Ravishankar, "Using Name-Based Mappings to
//! Increase Hit Rates", 1998). The first ones own the blob. When a member joins or leaves, few blobs change their owners.

use std::collections::BTreeSet;

use plimsoll_domain::id::{NodeId, Region};
use plimsoll_domain::ledger::Digest;
use plimsoll_wire::peer::HAS_LEDGER;

use crate::context::Context;
use crate::members::roster::{Liveness, Peer};

/// All members that can store blobs, owners first.
pub(super) fn all(context: &Context, digest: &Digest) -> Vec<NodeId> {
    let members = context.roster.view(|peers| {
        let members = peers.values().filter(|peer| !peer.entry.gone).map(|peer| &peer.entry.member);
        let members = members.filter(|member| member.versions.newest >= HAS_LEDGER);
        members.map(|member| (member.node, member.region.clone())).collect::<Vec<_>>()
    });
    let here = context.roster.here();
    ranked(members.into_iter().chain([(here.node, here.region.clone())]).collect(), digest)
}

/// The same order without this node, and with members that are down last.
pub(super) fn others(context: &Context, digest: &Digest) -> Vec<NodeId> {
    let is_down = |node: &NodeId| {
        let is_down = |peer: &Peer| peer.link.is_none() && peer.liveness == Liveness::Down;
        context.roster.peer(*node, is_down).unwrap_or(true)
    };
    let mut others = all(context, digest);
    others.retain(|node| *node != context.node());
    others.sort_by_key(is_down);
    others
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

    #[test]
    fn adding_a_member_moves_few_blobs() {
        let first = |count, number: u64| ranked(members(count), &Digest::of(&number.to_be_bytes()))[0];
        let moved = (0..600).filter(|number| first(5, *number) != first(6, *number)).count();
        assert!((50..250).contains(&moved), "{moved} of 600");
    }
}
