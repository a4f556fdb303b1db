use plimsoll_wire::peer::membership::DepartedMember;
use plimsoll_wire::peer::v1::ROSTER_MAX;
use proptest::prelude::*;

use super::fixture::member;
use super::*;

fn roster_of(stored: Vec<RosterEntry>) -> Roster {
    Roster::new(member(1, 1), stored, FormerMembers::default(), ROSTER_MAX)
}

fn entries() -> impl Strategy<Value = Vec<RosterEntry>> {
    let entry = (2..6_u64, 0..4_u64, any::<bool>())
        .prop_map(|(node, generation, gone)| RosterEntry { member: member(node, generation), gone });
    prop::collection::vec(entry, 0..12)
}

fn merged(parts: &[&Vec<RosterEntry>]) -> Vec<RosterEntry> {
    let roster = roster_of(Vec::new());
    for part in parts {
        roster.merge(part.iter().cloned());
    }
    let mut entries = roster.entries();
    entries.sort_by_key(|entry| entry.member.node);
    entries
}

proptest! {
    #[test]
    fn roster_merges_are_order_independent_and_idempotent(one in entries(), two in entries(), three in entries()) {
        let expected = merged(&[&one, &two, &three]);
        prop_assert_eq!(&merged(&[&three, &one, &two]), &expected);
        prop_assert_eq!(&merged(&[&two, &two, &three, &one]), &expected);
    }
}

#[test]
fn a_departed_member_is_not_revived_by_a_newer_generation() {
    let roster = roster_of(Vec::new());
    let entry = |generation, gone| RosterEntry { member: member(2, generation), gone };
    assert_eq!(roster.merge([entry(1, true)]), Merged::Changed);
    assert_eq!(roster.merge([entry(9, false)]), Merged::Changed);
    assert_eq!(roster.admits(NodeId::new(2)), Err(HelloRefusal::Gone));
    assert_eq!(roster.merge([entry(9, false), RosterEntry { member: member(1, 7), gone: true }]), Merged::Same);
    assert_eq!(roster.here().generation, 1, "peers cannot change this node's entry");
}

fn entry(node: u64, gone: bool) -> RosterEntry {
    RosterEntry { member: member(node, 1), gone }
}

fn counts_for_staleness(roster: &Roster, node: u64) -> bool {
    roster.peer(NodeId::new(node), Peer::counts_for_staleness).unwrap()
}

#[test]
fn a_departed_member_counts_for_staleness_until_all_peers_are_reconciled() {
    let roster = roster_of(vec![entry(2, false), entry(3, false), entry(4, false)]);
    assert!(roster.finish_departures() && counts_for_staleness(&roster, 2), "no member has left");
    roster.merge([entry(2, true)]);
    assert!(!roster.finish_departures() && counts_for_staleness(&roster, 2));
    roster.set_reconciled(NodeId::new(3), 1);
    assert!(!roster.finish_departures() && counts_for_staleness(&roster, 2), "node 4 may have what 2 had");
    roster.set_reconciled(NodeId::new(4), 1);
    assert!(roster.finish_departures() && !counts_for_staleness(&roster, 2) && counts_for_staleness(&roster, 3));
}

/// What node 2 had is at 3, and then at 4, which was compared with in between.
#[test]
fn a_second_departure_restarts_the_reconciliation_for_the_first() {
    let roster = roster_of(vec![entry(2, false), entry(3, false), entry(4, false)]);
    roster.merge([entry(2, true)]);
    roster.set_reconciled(NodeId::new(4), 1);
    roster.merge([entry(3, true)]);
    roster.set_reconciled(NodeId::new(4), 1);
    assert!(
        !roster.finish_departures() && counts_for_staleness(&roster, 2) && counts_for_staleness(&roster, 3),
        "4 was compared with before 3 went"
    );
    roster.set_reconciled(NodeId::new(4), 2);
    assert!(roster.finish_departures() && !counts_for_staleness(&roster, 2) && !counts_for_staleness(&roster, 3));
    roster.merge([entry(4, true)]);
    assert!(roster.finish_departures() && !counts_for_staleness(&roster, 4), "no peer is left to reconcile with");
}

#[test]
fn a_departure_loaded_at_startup_counts_until_all_peers_are_reconciled() {
    let roster = roster_of(vec![entry(2, true), entry(3, false)]);
    assert!(!roster.finish_departures() && counts_for_staleness(&roster, 2));
    assert_eq!(roster.to_reconcile().0, 1);
    roster.set_reconciled(NodeId::new(3), 1);
    assert!(roster.finish_departures() && !counts_for_staleness(&roster, 2));
}

#[test]
#[cfg(debug_assertions)]
#[should_panic(expected = "only a merge changes an entry")]
fn the_check_finds_a_member_that_is_brought_back() {
    roster_of(vec![entry(2, true)]).update(NodeId::new(2), |peer| peer.entry.gone = false);
}

#[test]
#[cfg(debug_assertions)]
#[should_panic(expected = "only for known departures")]
fn the_check_finds_a_departure_that_has_not_happened() {
    let roster = roster_of(vec![entry(2, false)]);
    roster.set_reconciled(NodeId::new(2), 1);
    roster.finish_departures();
}

#[test]
fn a_roster_has_a_bound() {
    let roster = roster_of(Vec::new());
    roster.merge((2..5_000).map(|node| RosterEntry { member: member(node, 1), gone: false }));
    assert_eq!(roster.entries().len(), ROSTER_MAX);
    roster.merge([RosterEntry { member: member(2, 1), gone: true }]);
    roster.merge([RosterEntry { member: member(9_000, 1), gone: false }]);
    assert_eq!(roster.entries().len(), ROSTER_MAX);
    let known = |node| roster.peer(NodeId::new(node), |_| ()).is_some();
    assert!(known(9_000) && !known(2), "a departed member is evicted to make room");
}

/// A roster with room for three other nodes.
fn small_roster(stored: Vec<RosterEntry>) -> Roster {
    Roster::new(member(1, 1), stored, FormerMembers::default(), 4)
}

fn collect(roster: &Roster) {
    let departures = roster.to_reconcile().0;
    for entry in roster.entries().into_iter().filter(|entry| !entry.gone) {
        roster.set_reconciled(entry.member.node, departures);
    }
    assert!(roster.finish_departures());
}

#[test]
fn a_full_roster_counts_each_departure_once() {
    let roster = small_roster(vec![entry(2, false), entry(3, true), entry(4, true)]);
    collect(&roster);
    for visitor in 5..100 {
        roster.merge([entry(visitor, true)]);
        assert!(roster.has_facts_to_collect(), "the departure of {visitor} is new");
        collect(&roster);
    }
    assert_eq!(roster.merge((3..100).map(|node| entry(node, node % 2 == 0))), Merged::Same);
    assert_eq!(roster.admits(NodeId::new(3)), Err(HelloRefusal::Gone));
}

#[test]
fn a_departure_counts_even_when_the_roster_has_no_room_for_it() {
    let roster = small_roster(vec![entry(2, false), entry(3, false), entry(4, false)]);
    roster.merge([entry(5, true)]);
    assert!(roster.view_with_departures(|_, departures| departures.lacks_unlisted_facts()));
    collect(&roster);
    assert!(!roster.view_with_departures(|_, departures| departures.lacks_unlisted_facts()));
}

#[test]
fn a_node_that_was_away_learns_of_departures_that_no_roster_lists_any_more() {
    let roster = small_roster(vec![entry(2, false), entry(3, false)]);
    let departed = [2, 7].map(|node| DepartedMember { generation: 1, node: NodeId::new(node) });
    roster.merge_departed(&departed);
    assert_eq!(roster.size(), 2);
    assert_eq!(roster.all_departed(), departed);
    assert!(roster.has_facts_to_collect());
}

#[test]
fn the_member_that_went_first_is_evicted_even_after_a_restart() {
    let roster = small_roster(vec![entry(2, false), entry(3, false), entry(4, false)]);
    roster.merge([entry(4, true), entry(2, true)]);
    let restarted = small_roster(roster.entries());
    restarted.merge([entry(5, false)]);
    assert!(restarted.peer(NodeId::new(2), |_| ()).is_some() && restarted.peer(NodeId::new(4), |_| ()).is_none());
}
