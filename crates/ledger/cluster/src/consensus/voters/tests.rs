use proptest::collection::{btree_map, btree_set};
use proptest::prelude::*;

use super::*;

/// Nodes 1 and so on, each with the seat of its number, in these regions.
fn table(regions: &[&str], voters: &[u64]) -> Table {
    let nodes = || (1..).zip(regions);
    Table {
        seats: nodes().map(|(number, _)| (SeatId::new(number), NodeId::new(number))).collect(),
        voters: voters.iter().copied().map(SeatId::new).collect(),
        caught_up: nodes().map(|(number, _)| SeatId::new(number)).collect(),
        members: nodes().map(|(number, region)| (NodeId::new(number), Region::parse(*region).unwrap())).collect(),
        fit: nodes().map(|(number, _)| NodeId::new(number)).collect(),
        long_dead: BTreeSet::new(),
        dead: BTreeSet::new(),
        leader: SeatId::new(1),
        is_joint: false,
        reported: BTreeMap::new(),
    }
}

fn set_voters(seats: &[u64]) -> Option<Change> {
    Some(Change::SetVoters(seats.iter().copied().map(SeatId::new).collect()))
}

fn any_table() -> impl Strategy<Value = Table> {
    let (seat, node) = (|| (0..7_u64).prop_map(SeatId::new), || (0..7_u64).prop_map(NodeId::new));
    let region = (0..3).prop_map(|number| Region::parse(format!("region-{number}")).unwrap());
    let raft = (btree_map(seat(), node(), 0..7), btree_set(seat(), 0..5), btree_set(seat(), 0..7), any::<bool>());
    let cluster = (btree_map(node(), region, 3..7), btree_map(node(), proptest::option::of(seat()), 0..7));
    let living = (btree_set(node(), 0..7), btree_set(node(), 0..3), btree_set(seat(), 0..3), seat());
    (raft, cluster, living).prop_map(
        |((seats, voters, caught_up, is_joint), (members, reported), (fit, long_dead, dead, leader))| Table {
            fit,
            long_dead,
            dead,
            leader,
            seats,
            voters,
            caught_up,
            members,
            is_joint,
            reported,
        },
    )
}

/// Seats 1 to 3 vote, in any regions, and any members are fit.
fn three_voters() -> impl Strategy<Value = Table> {
    let regions = proptest::collection::vec(proptest::sample::select(&["eu", "us", "ap", "sa"]), 3..9);
    (regions, btree_set((1..9_u64).prop_map(NodeId::new), 0..8))
        .prop_map(|(regions, fit)| Table { fit, ..table(&regions, &[1, 2, 3]) })
}

proptest! {
    #[test]
    fn no_report_of_a_peer_leads_to_an_unsafe_change(table in any_table()) {
        table.next_change().inspect(|change| table.check(change));
    }

    #[test]
    fn a_settled_table_has_no_change_whoever_is_fit(table in three_voters()) {
        prop_assert!(!table.is_settled() || table.next_change().is_none());
    }

    #[test]
    fn replacing_a_dead_voter_never_puts_the_voters_into_fewer_regions(mut table in three_voters()) {
        table.dead.insert(SeatId::new(3));
        table.fit.remove(&NodeId::new(3));
        let occupied = table.occupied();
        let before = table.regions_of_voters(&occupied).len();
        if let Some(Change::SetVoters(voters)) = table.next_change() {
            table.voters = voters;
            prop_assert!(table.regions_of_voters(&occupied).len() >= before);
        }
    }
}

#[test]
#[should_panic(expected = "only learners are removed")]
fn the_check_finds_the_removal_of_a_voter() {
    table(&["eu", "us", "ap"], &[1, 2, 3]).check(&Change::Remove(BTreeSet::from([SeatId::new(2)])));
}

#[test]
fn there_is_one_voter_until_the_cluster_has_three_nodes() {
    assert_eq!(table(&["eu"], &[1]).next_change(), None);
    assert_eq!(table(&["eu", "us"], &[1]).next_change(), None);
    assert_eq!(table(&["eu", "us", "ap"], &[1]).next_change(), set_voters(&[1, 2, 3]));
    assert_eq!(table(&["eu", "us", "ap"], &[1, 2, 3]).next_change(), None);
}

#[test]
fn voters_are_spread_over_as_many_regions_as_possible() {
    assert_eq!(table(&["eu", "eu", "eu", "us", "ap"], &[1]).next_change(), set_voters(&[1, 4, 5]));
    assert_eq!(table(&["eu", "eu", "eu", "us"], &[1, 2, 3]).next_change(), set_voters(&[1, 2, 4]));
    assert_eq!(table(&["eu", "eu", "eu"], &[1]).next_change(), set_voters(&[1, 2, 3]));
}

#[test]
fn a_lagging_learner_is_not_promoted() {
    let mut table = table(&["eu", "us", "ap"], &[1]);
    table.caught_up.remove(&SeatId::new(3));
    assert_eq!(table.next_change(), None);
}

#[test]
fn a_member_that_is_gone_is_replaced_and_then_removed() {
    let mut table = table(&["eu", "us", "ap", "sa"], &[1, 2, 3]);
    table.members.remove(&NodeId::new(2));
    assert_eq!(table.next_change(), set_voters(&[1, 3, 4]));
    table.voters = [1, 3, 4].into_iter().map(SeatId::new).collect();
    assert_eq!(table.next_change(), Some(Change::Remove(BTreeSet::from([SeatId::new(2)]))));
}

#[test]
fn a_node_that_lost_its_disk_votes_only_with_its_new_seat() {
    let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
    table.seats.insert(SeatId::new(9), NodeId::new(2));
    table.caught_up.insert(SeatId::new(9));
    table.reported.insert(NodeId::new(2), Some(SeatId::new(9)));
    assert_eq!(table.next_change(), set_voters(&[1, 3, 9]));
}

#[test]
fn a_voter_with_a_new_node_id_keeps_its_vote() {
    let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
    table.members = [1, 12, 13].map(|node| (NodeId::new(node), Region::parse("eu").unwrap())).into();
    assert!(table.awaits_unknown_member(), "they have not been asked yet");
    table.reported.insert(NodeId::new(12), Some(SeatId::new(2)));
    assert!(table.awaits_unknown_member());
    table.reported.insert(NodeId::new(13), Some(SeatId::new(3)));
    assert_eq!(table.next_change(), None);
    table.reported.insert(NodeId::new(13), None);
    assert_eq!(table.next_change(), set_voters(&[1]));
}

#[test]
fn voters_are_unchanged_until_the_replacement_seat_has_caught_up() {
    let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
    table.seats.insert(SeatId::new(9), NodeId::new(2));
    table.reported.insert(NodeId::new(2), Some(SeatId::new(9)));
    assert_eq!(table.next_change(), None);
}

#[test]
fn a_node_that_leaves_does_not_vote_any_more() {
    let mut table = table(&["eu", "us", "ap", "sa"], &[1, 2, 3]);
    table.reported.insert(NodeId::new(2), None);
    assert_eq!(table.next_change(), set_voters(&[1, 3, 4]));
}

#[test]
fn a_change_that_was_interrupted_is_finished() {
    let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
    table.is_joint = true;
    assert_eq!(table.next_change(), set_voters(&[1, 2, 3]));
}

#[test]
fn a_removed_node_does_not_cost_its_successor_the_seat() {
    let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
    let (removed, successor, seat) = (NodeId::new(0), NodeId::new(3), Some(SeatId::new(3)));
    table.reported = BTreeMap::from([(removed, seat), (successor, seat)]);
    assert_eq!(table.next_change(), None);
}

#[test]
fn the_sole_voter_is_one_that_is_up() {
    for (down, up) in [(2, 3), (3, 2)] {
        let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
        table.members.remove(&NodeId::new(1));
        table.fit.remove(&NodeId::new(down));
        assert_eq!(table.next_change(), set_voters(&[up]));
    }
}

#[test]
fn the_leader_stays_the_sole_voter_if_it_can() {
    let mut table = table(&["eu", "us", "ap"], &[1, 2, 3]);
    table.members.remove(&NodeId::new(2));
    table.leader = SeatId::new(3);
    assert_eq!(table.next_change(), set_voters(&[3]));
}

#[test]
fn a_learner_that_is_down_is_not_promoted() {
    let mut table = table(&["eu", "us", "ap"], &[1]);
    table.fit.remove(&NodeId::new(3));
    assert_eq!(table.next_change(), None);
}

#[test]
fn a_voter_that_is_down_keeps_its_vote() {
    let mut table = table(&["eu", "us", "ap", "eu"], &[1, 2, 3]);
    table.fit.remove(&NodeId::new(3));
    assert_eq!(table.next_change(), None);
}

#[test]
fn no_voters_are_chosen_of_which_most_are_down() {
    let mut table = table(&["eu", "us", "ap", "sa"], &[1, 2, 3]);
    table.members.remove(&NodeId::new(1));
    table.fit = BTreeSet::from([NodeId::new(4)]);
    assert_eq!(table.next_change(), None);
}

#[test]
fn a_learner_with_a_new_node_id_is_promoted_before_its_former_id_is_forgotten() {
    for former in [0, 9].map(NodeId::new) {
        let mut table = table(&["eu", "us", "ap"], &[1]);
        table.members.insert(former, Region::parse("ap").unwrap());
        table.reported = [former, NodeId::new(3)].map(|node| (node, Some(SeatId::new(3)))).into();
        assert_eq!(table.next_change(), set_voters(&[1, 2, 3]));
    }
}

fn with_dead_third_voter(regions: &[&str]) -> Table {
    let mut table = table(regions, &[1, 2, 3]);
    table.fit.remove(&NodeId::new(3));
    table.dead.insert(SeatId::new(3));
    table
}

#[test]
fn the_vote_of_a_dead_voter_stays_in_its_region_or_moves_to_one_without_a_voter() {
    assert_eq!(with_dead_third_voter(&["eu", "us", "ap", "eu", "sa", "ap"]).next_change(), set_voters(&[1, 2, 6]));
    assert_eq!(with_dead_third_voter(&["eu", "us", "ap", "eu", "sa"]).next_change(), set_voters(&[1, 2, 5]));
    assert_eq!(with_dead_third_voter(&["eu", "us", "ap", "eu", "us"]).next_change(), None);
    assert_eq!(with_dead_third_voter(&["eu", "eu", "eu", "eu"]).next_change(), set_voters(&[1, 2, 4]));
}

#[test]
fn the_vote_of_a_dead_voter_moves_only_to_a_member_that_is_up_and_has_caught_up() {
    let mut table = with_dead_third_voter(&["eu", "us", "ap", "ap", "ap"]);
    table.caught_up.remove(&SeatId::new(4));
    table.fit.remove(&NodeId::new(5));
    assert_eq!(table.next_change(), None);
}

#[test]
fn a_learner_that_is_long_dead_does_not_keep_a_voter_from_leaving() {
    let mut table = table(&["eu", "us", "ap", "eu"], &[1, 2, 3]);
    table.members.remove(&NodeId::new(3));
    table.fit.remove(&NodeId::new(4));
    assert_eq!(table.next_change(), None, "the learner may only be restarting");
    table.long_dead.insert(NodeId::new(4));
    assert_eq!(table.next_change(), set_voters(&[1]));
}
