//! Decides which feeds a node follows, and with which filter.
//!
//! Within a region, all nodes follow each other. Each node of another region is followed by one local node, its *relay*, which
//! takes only the facts that the remote node has stamped. They then appear in the relay's feed. From a neighbour, a node takes all
//! facts except those that other neighbours have stamped. So a fact crosses into a region once, regardless of the region's size.
//!
//! Every neighbour repeats a remote fact, not just the relay. Otherwise a change of relay would lose facts: those that the old
//! relay had sent to only some nodes could be behind the others' position in the new relay's feed.
//!
//! Relays are chosen by rendezvous hashing (Thaler and Ravishankar, "Using name-based mappings to increase hit rates", 1998). All
//! nodes compute the same result, and a failure reassigns only the failed node's work.

use plimsoll_domain::id::NodeId;
use plimsoll_domain::split_mix::mix;
use plimsoll_storage::projection::Stamps;
use plimsoll_wire::peer::v1::Wanted;

/// The filter with which node `here` follows a peer, or `None` if it does not. `near` has the nodes of this region that `here` can reach,
/// and `here` itself, in ascending order.
pub(crate) fn filter_for(peer: NodeId, here: NodeId, near: &[NodeId]) -> Option<Wanted> {
    if near.contains(&peer) {
        let others = near.iter().copied().filter(|node| *node != peer);
        return Some(Wanted::AllBut(others.collect()));
    }
    (relay(peer, near) == Some(here)).then_some(Wanted::Own)
}

/// The relay of a remote node among the nodes of this region.
fn relay(far: NodeId, near: &[NodeId]) -> Option<NodeId> {
    near.iter().copied().max_by_key(|node| (mix(far.number() ^ mix(node.number())), *node))
}

/// Whether a follower has got the earlier forms of the facts in a page. A fact leaves the log when a join or a later tombstone replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EarlierForms {
    Sent,
    MaybeMissed,
}

/// Whether a fact passes a filter on the feed of `node`.
///
/// A write always gives its fact the last stamp, so a relay needs only the facts whose last stamp is the feed's own. But if it has missed such a
/// fact, it needs the replacement, whose stamps may not show that.
pub(crate) fn is_wanted(wanted: &Wanted, node: NodeId, stamps: Stamps, earlier: EarlierForms) -> bool {
    match wanted {
        Wanted::Own => stamps.last.node == node || (earlier == EarlierForms::MaybeMissed && stamps.may_hide_others()),
        Wanted::AllBut(others) => !others.contains(&stamps.last.node) || stamps.may_hide_others(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use plimsoll_domain::id::Region;
    use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

    use super::*;

    type Plan = BTreeMap<NodeId, Wanted>;

    fn plan(here: NodeId, region: &Region, alive: &[(NodeId, Region)]) -> Plan {
        let mut near = Vec::from_iter(alive.iter().filter(|(_, other)| other == region).map(|(node, _)| *node));
        near.push(here);
        near.sort_unstable();
        alive.iter().filter_map(|(peer, _)| Some((*peer, filter_for(*peer, here, &near)?))).collect()
    }

    fn stamped_by(node: NodeId) -> Stamps {
        let stamp = Timestamp { time: UnixNanos::new(1), node };
        Stamps { first: stamp, last: stamp, is_tombstone: false }
    }

    fn regions() -> impl Strategy<Value = Vec<(NodeId, Region)>> {
        prop::collection::btree_map(any::<u64>(), 0..4_u8, 1..12).prop_map(|nodes| {
            let named = |number: u8| Region::parse(format!("r{number}")).unwrap();
            nodes.into_iter().map(|(node, region)| (NodeId::new(node), named(region))).collect()
        })
    }

    fn plan_of(at: usize, nodes: &[(NodeId, Region)]) -> Plan {
        let others: Vec<_> =
            nodes.iter().enumerate().filter(|(other, _)| *other != at).map(|(_, node)| node.clone()).collect();
        plan(nodes[at].0, &nodes[at].1, &others)
    }

    proptest! {
        /// A fact from any origin reaches every node, and crosses into each region once.
        #[test]
        fn a_fact_reaches_all_nodes_and_crosses_into_each_region_once(nodes in regions(), origin in any::<prop::sample::Index>()) {
            let origin = origin.index(nodes.len());
            let stamper = nodes[origin].0;
            let plans: Vec<Plan> = (0..nodes.len()).map(|at| plan_of(at, &nodes)).collect();
            // Each feed delivers the fact to the followers that subscribe to its origin, until every node has it.
            let mut has = BTreeSet::from([origin]);
            let mut crossings = Vec::new();
            while has.len() < nodes.len() {
                let before = has.len();
                for (at, plan) in plans.iter().enumerate() {
                    let told_by = |from: &usize| {
                        let wanted = plan.get(&nodes[*from].0);
                        wanted.is_some_and(|wanted| is_wanted(wanted, nodes[*from].0, stamped_by(stamper), EarlierForms::Sent))
                    };
                    if (0..nodes.len()).filter(told_by).any(|from| has.contains(&from)) {
                        has.insert(at);
                    }
                }
                prop_assert!(has.len() > before, "it does not reach all");
            }
            for (at, plan) in plans.iter().enumerate() {
                for (followed, wanted) in plan.iter().filter(|(followed, wanted)| is_wanted(wanted, **followed, stamped_by(stamper), EarlierForms::Sent)) {
                    let region = &nodes.iter().find(|(node, _)| node == followed).unwrap().1;
                    if *region != nodes[at].1 {
                        crossings.push(nodes[at].1.clone());
                    }
                    prop_assert!(matches!(wanted, Wanted::Own) == (*region != nodes[at].1));
                }
            }
            let others: BTreeSet<_> = nodes.iter().map(|(_, region)| region).filter(|region| **region != nodes[origin].1).collect();
            crossings.sort_by(|one, other| one.as_str().cmp(other.as_str()));
            prop_assert_eq!(crossings.len(), others.len());
        }
    }

    #[test]
    fn a_relay_gets_the_replacement_of_a_fact_only_if_it_may_have_missed_that_fact() {
        let [own, other] = [1, 2].map(NodeId::new);
        let tombstone = Stamps { is_tombstone: true, ..stamped_by(other) };
        let joined = Stamps { last: stamped_by(other).last, ..stamped_by(own) };
        for stamps in [tombstone, joined] {
            assert!(is_wanted(&Wanted::Own, other, stamps, EarlierForms::Sent));
            assert!(!is_wanted(&Wanted::Own, own, stamps, EarlierForms::Sent));
            assert!(is_wanted(&Wanted::Own, own, stamps, EarlierForms::MaybeMissed));
        }
        assert!(!is_wanted(&Wanted::Own, own, stamped_by(other), EarlierForms::MaybeMissed));
    }

    #[test]
    fn facts_from_a_departed_origin_are_relayed_within_a_region() {
        let region = Region::parse("eu").unwrap();
        let [one, two, gone] = [1, 2, 3].map(NodeId::new);
        let wanted = &plan(one, &region, &[(two, region.clone())])[&two];
        assert!(is_wanted(wanted, two, stamped_by(gone), EarlierForms::Sent));
        let twice = Stamps { last: Timestamp { time: UnixNanos::new(2), node: one }, ..stamped_by(one) };
        assert!(is_wanted(wanted, two, twice, EarlierForms::Sent), "another node may have stamped it in between");
        assert!(!is_wanted(wanted, two, stamped_by(one), EarlierForms::Sent));
    }
}
