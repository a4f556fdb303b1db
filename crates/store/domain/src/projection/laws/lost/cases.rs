//! Single histories, many of them from the bug reports of other replicated stores.

use super::*;

/// The statuses that are reported after a history and a heal. A deletion has none.
fn lost_after(actions: &[(usize, Action)]) -> Vec<Option<String>> {
    let mut world = World::of(actions);
    world.heal();
    let status = |lost: &LostDecision| lost.transition.as_ref().map(|(_, status)| status.to_string());
    world.nodes[0].projection.decisions.lost.iter().map(status).collect()
}

#[test]
fn a_conflict_stays_until_a_decision_that_wins_knows_it() {
    let conflict = [(0, decide(0)), (1, decide(1)), (0, Action::Fetch(0))];
    let then = |more: &[(usize, Action)]| lost_after(&[&conflict, more].concat());
    let lost = [Some("s-0".to_owned())];
    assert_eq!(then(&[]), lost);
    assert_eq!(then(&[(1, decide(2))]), lost, "its node has not heard of the lost one");
    assert_eq!(then(&[(0, Action::Post(Writer::Person, 2, Some(100)))]), lost, "a late post");
    assert_eq!(then(&[(0, decide(1))]), [], "a repeat of the winner");
    assert_eq!(then(&[(0, decide(1)), (0, Action::Toggle(0))]), lost, "the repeat is undone");
    assert_eq!(then(&[(0, Action::Toggle(0))]), [], "the winner is undone");
    assert_eq!(then(&[(2, Action::Post(Writer::Unrecorded, 2, None))]), [], "a write of the previous release");
}

#[test]
fn a_deletion_can_win_and_lose() {
    let shared = [(0, decide(0)), (1, Action::Fetch(1))];
    assert_eq!(lost_after(&[&shared[..], &[(0, Action::Delete), (1, decide(1))]].concat()), [None]);
    assert_eq!(lost_after(&[&shared[..], &[(1, decide(1)), (0, Action::Delete)]].concat()), [Some("s-1".to_owned())]);
    assert_eq!(lost_after(&[&shared[..], &[(1, Action::Delete), (0, Action::Delete)]].concat()), []);
}

/// syncthing/syncthing#1613 and #3876: after a reset of its index, a device's changes were overwritten without a conflict.
#[test]
fn a_node_with_an_old_disk_does_not_know_the_decision_that_it_has_forgotten() {
    let actions = [(0, decide(0)), (0, decide(1)), (1, Action::Fetch(1)), (0, Action::RollBack(0)), (0, decide(2))];
    assert_eq!(lost_after(&actions), [Some("s-1".to_owned())]);
}

#[test]
fn the_undo_of_a_settling_decision_reopens_the_conflict_with_a_forgotten_one() {
    let forked = [(0, decide(0)), (0, decide(1)), (1, Action::Fetch(1)), (0, Action::RollBack(0)), (0, decide(2))];
    let settled = [(1, Action::Fetch(1)), (1, decide(2)), (1, Action::Toggle(0))];
    assert_eq!(lost_after(&[&forked[..], &settled].concat()), [Some("s-1".to_owned())]);
}

#[test]
fn a_report_waits_for_the_retry_that_a_later_write_has_followed() {
    let retried = [(0, decide(0)), (1, Action::Retry(0, None)), (1, decide(1)), (1, decide(2))];
    let world = World::of(&[&retried[..], &[(0, Action::Receive(0, 0)), (0, Action::Receive(0, 1))]].concat());
    assert_eq!((world.nodes[0].projection.decisions.open.len(), reported(&world.nodes[0])), (2, BTreeSet::new()));
}

#[test]
fn a_report_waits_for_the_first_acceptance_of_the_winner() {
    let followed = [(0, decide(0)), (1, Action::Fetch(1)), (1, decide(1))];
    let world = World::of(&[&followed[..], &[(2, Action::Retry(1, None)), (2, Action::Receive(1, 0))]].concat());
    assert_eq!((world.nodes[2].projection.decisions.open.len(), reported(&world.nodes[2])), (2, BTreeSet::new()));
}

/// apache/couchdb#2501: a document had two first revisions.
#[test]
fn two_nodes_that_create_one_artifact_conflict_unless_they_agree() {
    assert_eq!(lost_after(&[(0, decide(0)), (1, decide(1))]), [Some("s-0".to_owned())]);
    assert_eq!(lost_after(&[(0, decide(0)), (1, decide(0))]), []);
}

/// couchbase/couchbase-lite-ios#1788: each deletion only revealed the next conflicting revision.
#[test]
fn one_deletion_settles_all_conflicts_and_reveals_no_loser() {
    let conflicts = [(0, decide(0)), (1, decide(1)), (2, decide(2)), (0, Action::Fetch(0)), (0, Action::Fetch(1))];
    let mut world = World::of(&conflicts);
    assert_eq!(reported(&world.nodes[0]).len(), 2);
    world.act(0, Action::Delete);
    assert_eq!(world.heal(), BTreeSet::new());
    assert!(world.nodes.iter().all(|node| !node.projection.is_visible()));
}

/// couchbaselabs/ToDoLite-Android#38: live queries did not notice the arrival of a loser.
#[test]
fn the_arrival_of_an_older_loser_changes_the_version() {
    let world = World::of(&[(0, decide(0)), (1, decide(1))]);
    let mut winning = world.nodes[1].clone();
    assert_eq!(winning.receive(&facts_by_stamp(&world.nodes[0])[0]), Merge::Advanced);
    assert_eq!(winning.projection.winner, world.nodes[1].projection.winner);
}

/// syncthing/syncthing#2629: a device that had been offline brought back what a third one had deleted.
#[test]
fn a_deletion_that_comes_through_a_third_node_is_no_conflict() {
    let shared = [(0, decide(0)), (1, Action::Fetch(1)), (2, Action::Fetch(0))];
    let relayed = [(0, Action::Delete), (2, Action::Fetch(0)), (2, Action::Fetch(1)), (1, Action::Fetch(0))];
    assert_eq!(lost_after(&[&shared[..], &relayed].concat()), []);
}

/// syncany/syncany#515: a clock that was set back made conflicts with changes that were known.
#[test]
fn a_decision_that_gets_an_earlier_time_does_not_conflict_with_one_that_it_knew() {
    assert_eq!(
        lost_after(&[(0, decide(0)), (1, Action::Fetch(1)), (1, decide(1)), (1, Action::Retry(0, Some(500)))]),
        []
    );
}

/// redgeoff/spiegel#46: several instances of one program kept conflicting with each other.
#[test]
fn a_shared_author_conflicts_with_itself_only_if_a_person_decides() {
    let both =
        |first, second| lost_after(&[(0, Action::Post(first, 0, None)), (1, Action::Post(second, 1, None))]).len();
    assert_eq!(both(Writer::Tool, Writer::Tool), 0);
    assert_eq!(
        [both(Writer::Tool, Writer::Person), both(Writer::Person, Writer::Tool), both(Writer::Tool, Writer::OtherTool)],
        [1; 3]
    );
}
