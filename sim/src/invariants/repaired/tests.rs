use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use serde_json::{Value, json};

use super::super::tests::{lost, tried};
use super::*;
use crate::history::Try;
use crate::history::edits::Shown;
use crate::history::repairs::{
    Command, Decided, Decision, Deletion, LogFollower, Quota, Selection, Verb, author_near, secrets_in,
};

const ARTIFACT: &str = "repairs/1";

fn id() -> WriteId {
    WriteId::transition(ARTIFACT.into(), "p-1".into())
}

/// The only transition, with changed fields. Its times have one digit.
fn logged(changes: &Value) -> Logged {
    let mut entry = json!({
        "artifact_id": ARTIFACT, "transition_id": "p-1", "accepted_at": "1", "stamp": "1/1", "status": "new", "title": id().secret("title"),
    });
    entry.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    Logged::of(&entry).unwrap()
}

fn at(second: u64) -> UnixNanos {
    UnixNanos::new(0).after(Duration::from_secs(second))
}

/// A deletion by the repairer near a node. It is later than the transition, and has a real time.
fn deletion(node: u8, changes: &Value) -> Logged {
    let stamp = format!("{}/{node}", at(2).to_text());
    let id = WriteId { artifact: ARTIFACT.into(), is_deletion: true, name: stamp.clone() };
    let author = Some(author_near(node));
    Logged { id, author, content: Content::default(), accepted_at: at(2).to_text(), stamp, ..logged(changes) }
}

fn log_of(writes: &[Logged]) -> Log {
    writes.iter().map(|write| (write.id.clone(), write.clone())).collect()
}

/// A run in which n1 has accepted the transition, and in which the log and the artifact end as these writes.
fn ending_with(writes: &[Logged]) -> Repairs {
    let attempts = vec![Try { stamp: Some("1/1".into()), ..tried(1, Outcome::Stands) }];
    let tombstone = writes.iter().filter(|write| write.is_live_deletion()).map(|write| write.stamp.clone()).max();
    let history = history_of(&Vec::from_iter(writes), tombstone.as_deref());
    let shown = Shown { version: None, state: fold::state(&history), history, tombstone, lost: Vec::new() };
    let deleters = (1..=2).filter(|node| writes.iter().any(|write| write.author == Some(author_near(*node))));
    let deletion =
        |node| Deletion { artifact: ARTIFACT.into(), not_before: "1".into(), attempt: tried(node, Outcome::Stands) };
    Repairs {
        posts: [(id(), Posts { content: logged(&json!({})).content, attempts })].into(),
        deletions: deleters.map(deletion).collect(),
        settled_at: Some(Duration::from_secs(9)),
        logs: [(1, log_of(writes))].into(),
        views: vec![View { node: 1, artifact: ARTIFACT.into(), shown }],
        ..Repairs::default()
    }
}

/// A command that n1 has acknowledged within one second.
fn command(verb: Verb, id: WriteId, second: u64) -> Command {
    let asked = Duration::from_secs(second);
    let attempt = Try { asked, told: asked + Duration::from_millis(500), ..tried(1, Outcome::Stands) };
    let selection = if id.is_deletion {
        Selection::Deletions { artifact: ARTIFACT.into(), author: Some(author_near(1)) }
    } else {
        Selection::Transition(id.clone())
    };
    Command { name: "p-2".into(), verb, selection, not_before: second.to_string(), attempt, covered: vec![id] }
}

fn reading(node: u8, second: u64, writes: &[Logged]) -> Reading {
    let asked = Duration::from_secs(second);
    let secrets = secrets_in(&format!("{writes:?}"));
    Reading { store: (node, 0), asked, told: asked, path: "/writes".into(), secrets, writes: writes.to_vec() }
}

fn right_run() -> Run {
    Run { right_clocks: [1].into(), retention: Duration::from_secs(4), ..Run::default() }
}

#[track_caller]
fn assert_finds(run: &Run, repairs: &Repairs, expected: &[&str]) {
    let found = Vec::from_iter(broken(run, repairs).iter().map(|one| format!("{}: {}", one.promise, one.what)));
    let is_expected =
        found.len() == expected.len() && found.iter().zip(expected).all(|(one, start)| one.starts_with(start));
    assert!(is_expected, "{found:#?}");
}

#[test]
fn a_lost_post_is_found_unless_a_deletion_or_a_lost_disk_explains_it() {
    assert_finds(&right_run(), &ending_with(&[logged(&json!({}))]), &[]);
    assert_finds(&right_run(), &ending_with(&[]), &["repaired: n1 acknowledged p-1"]);
    assert_finds(&Run { losses: vec![lost(1, 5)], ..right_run() }, &ending_with(&[]), &[]);
    assert_finds(&right_run(), &ending_with(&[deletion(1, &json!({}))]), &[]);
}

#[test]
fn an_undone_transition_that_still_counts_is_found() {
    let mut repairs = ending_with(&[logged(&json!({"undone": {"at": "3"}}))]);
    assert_finds(&right_run(), &repairs, &["undone: no client"]);
    repairs.commands.push(command(Verb::Undo, id(), 3));
    assert_finds(&right_run(), &repairs, &[]);
    repairs.views = ending_with(&[logged(&json!({}))]).views;
    assert_finds(&right_run(), &repairs, &["repaired: n1 shows repairs/1"]);
}

#[test]
fn an_earlier_undo_that_beats_a_later_redo_is_found() {
    let mut repairs = ending_with(&[logged(&json!({"undone": {"at": "3"}}))]);
    repairs.commands = vec![command(Verb::Undo, id(), 3), command(Verb::Redo, id(), 2)];
    assert_finds(&right_run(), &repairs, &[]);
    repairs.commands[1] = command(Verb::Redo, id(), 5);
    assert_finds(&right_run(), &repairs, &["undone: overruled"]);
    assert_finds(&Run::default(), &repairs, &[]);
    repairs.readings.push(reading(1, 6, &[logged(&json!({"redone": {"at": "5"}}))]));
    assert_finds(&Run::default(), &repairs, &["undone: mark lost"]);
}

#[test]
fn a_purge_after_an_undone_deletion_is_found() {
    let undone = deletion(1, &json!({"undone": {"at": "3"}}));
    let mut repairs = ending_with(std::slice::from_ref(&undone));
    repairs.commands.push(command(Verb::Undo, undone.id.clone(), 3));
    repairs.readings.push(reading(1, 4, &[logged(&json!({})), undone]));
    assert_finds(&right_run(), &repairs, &["deleted: p-1 of repairs/1 is gone"]);
}

#[test]
fn an_undo_that_covers_the_deletion_of_another_author_is_found() {
    let (live, undone) = (json!({}), json!({"undone": {"at": "3"}}));
    let after_undo = |other: &Value| {
        let mut repairs = ending_with(&[logged(&live), deletion(1, &undone), deletion(2, other)]);
        repairs.commands.push(command(Verb::Undo, deletion(1, &live).id, 3));
        repairs
    };
    assert_finds(&right_run(), &after_undo(&live), &[]);
    assert_finds(&right_run(), &after_undo(&undone), &["undone: no client"]);
    let revived = Repairs { views: after_undo(&undone).views, ..after_undo(&live) };
    assert_finds(&right_run(), &revived, &["deleted: wrong deletion"]);
}

#[test]
fn a_deletion_that_a_later_one_has_replaced_is_found() {
    let [first, second] = [1, 2].map(|node| deletion(node, &json!({})));
    let mut repairs = ending_with(&[first, second.clone()]);
    repairs.logs.insert(1, log_of(&[second]));
    assert_finds(&right_run(), &repairs, &["deleted: Some(\"repairer-1\") has deleted"]);
}

/// A run in which n1 has given this answer at a second, with these writes in its log. A deletion is due at second 10.
fn deciding(decided: Decided, second: u64, writes: &[Logged]) -> Repairs {
    let (asked, told, log) = (at(second), at(second), log_of(writes));
    let decision = Decision { node: 1, artifact: ARTIFACT.into(), asked, told, log, decided };
    Repairs { decisions: vec![decision], ..ending_with(&[logged(&json!({}))]) }
}

#[test]
fn an_answer_that_contradicts_the_log_or_the_purge_is_found() {
    let wrong = ["deleted: wrong answer"].as_slice();
    let deleted = [logged(&json!({})), deletion(1, &json!({}))];
    let undone = [logged(&json!({"undone": {"at": "3"}}))];
    for (decided, second, writes, expected) in [
        (Decided::NotDeleted, 5, deleted.as_slice(), [].as_slice()),
        (Decided::NotDeleted, 5, &undone, wrong),
        (Decided::Restored, 5, &deleted, &[]),
        (Decided::Restored, 5, &undone, wrong),
        (Decided::Restored, 11, &deleted, &["purged: n1 has restored"]),
        (Decided::NotRestored, 5, &deleted, wrong),
        (Decided::NotRestored, 11, &deleted, &[]),
    ] {
        assert_finds(&right_run(), &deciding(decided, second, writes), expected);
    }
}

#[test]
fn a_repaired_transition_that_outlives_its_purge_is_found() {
    let mut repairs = ending_with(&[logged(&json!({"undone": {"at": "3"}})), deletion(1, &json!({}))]);
    repairs.commands.push(command(Verb::Undo, id(), 3));
    assert_finds(&right_run(), &repairs, &[]);
    repairs.is_purge_over = true;
    assert_finds(&right_run(), &repairs, &["purged: never purged"]);
}

#[test]
fn a_purged_transition_that_comes_back_without_its_mark_is_found() {
    let mut repairs = ending_with(&[deletion(1, &json!({}))]);
    repairs.readings.push(reading(1, 3, &[logged(&json!({"undone": {"at": "3"}}))]));
    assert_finds(&right_run(), &repairs, &[]);
    let retried = ending_with(&[logged(&json!({"stamp": "9/1"})), deletion(1, &json!({}))]);
    assert_finds(&right_run(), &Repairs { readings: repairs.readings, ..retried }, &["undone: mark lost"]);
}

#[test]
fn a_wrong_past_or_one_from_before_a_purge_is_found() {
    let state = ending_with(&[logged(&json!({}))]).views.remove(0).shown.state;
    let telling = |is_known, state, writes: &[Logged]| {
        let past = Past { artifact: ARTIFACT.into(), time: "1".into(), is_known, state };
        Repairs { pasts: vec![past], ..ending_with(writes) }
    };
    let deleted = [logged(&json!({})), deletion(1, &json!({}))];
    assert_finds(&right_run(), &telling(true, state.clone(), &deleted), &[]);
    assert_finds(&right_run(), &telling(true, None, &deleted), &["repaired: repairs/1 is None as of 1"]);
    assert_finds(&right_run(), &telling(false, None, &deleted), &[]);
    assert_finds(&right_run(), &telling(false, None, &deleted[..1]), &["repaired: repairs/1 is unknown"]);
    let guessed = Repairs { is_purge_over: true, ..telling(true, state, &deleted) };
    assert_finds(&right_run(), &guessed, &["purged: never purged", "purged: past guessed"]);
}

#[test]
fn a_quota_that_counts_more_than_the_live_transitions_is_found() {
    let mut repairs = Repairs { is_purge_over: true, ..ending_with(&[logged(&json!({}))]) };
    repairs.quotas = vec![Quota { node: 1, counted: 1, live: 1 }, Quota { node: 2, counted: 2, live: 1 }];
    assert_finds(&right_run(), &repairs, &["purged: wrong quota: n2"]);
}

#[test]
fn an_erased_value_is_found_at_its_node_and_in_the_end_at_any() {
    let mut repairs = ending_with(&[logged(&json!({"title": null, "erased": {"title": {"at": "3"}}}))]);
    assert_finds(&right_run(), &repairs, &["erased: no client"]);
    repairs.commands.push(command(Verb::Erase("title"), id(), 3));
    let came_back = ["erased: value came back"].as_slice();
    for (node, second, expected) in [(1, 3, [].as_slice()), (1, 4, came_back), (2, 4, &[]), (2, 9, came_back)] {
        repairs.readings = vec![reading(node, second, &[logged(&json!({}))])];
        assert_finds(&right_run(), &repairs, expected);
    }
    assert_finds(&Run { losses: vec![lost(1, 5)], ..right_run() }, &repairs, &[]);
}

#[test]
fn a_value_that_is_missing_without_an_erasure_is_found() {
    assert_finds(&right_run(), &ending_with(&[logged(&json!({"title": null}))]), &["repaired: the log has p-1"]);
}

#[test]
fn a_retry_that_is_refused_as_a_conflict_is_found() {
    let mut repairs = ending_with(&[logged(&json!({}))]);
    let conflict = Outcome::Refused { problem: "409 transition-conflict".into(), is_final: true };
    repairs.posts.get_mut(&id()).unwrap().attempts.push(tried(2, conflict));
    assert_finds(&right_run(), &repairs, &["repaired: n2 refused p-1"]);
}

#[test]
fn logs_that_differ_are_found() {
    let mut repairs = ending_with(&[logged(&json!({}))]);
    repairs.logs.insert(2, [(id(), logged(&json!({"redone": {"at": "3"}})))].into());
    assert_finds(&right_run(), &repairs, &["converge: n1 logs p-1"]);
}

#[test]
fn a_follower_that_misses_a_write_or_its_change_is_found() {
    let undone = logged(&json!({"undone": {"at": "3"}}));
    let mut repairs = ending_with(std::slice::from_ref(&undone));
    repairs.commands.push(command(Verb::Undo, id(), 3));
    let missed = ["followed: missed write"].as_slice();
    for (forms, expected) in [(vec![], missed), (vec![logged(&json!({}))], missed), (vec![undone], &[])] {
        repairs
            .followers
            .insert(1, LogFollower { received: [(id(), forms)].into(), has_finished: true, ..LogFollower::default() });
        assert_finds(&right_run(), &repairs, expected);
    }
}

#[test]
fn a_follower_may_miss_a_transition_only_if_it_reads_past_its_purge() {
    let deletion = deletion(1, &json!({}));
    let mut repairs = ending_with(&[logged(&json!({})), deletion.clone()]);
    for (second, expected) in [(9, ["followed: missed write"].as_slice()), (11, &[])] {
        let received = [(deletion.id.clone(), vec![deletion.clone()])].into();
        let received_at = [(deletion.id.clone(), at(second))].into();
        repairs.followers.insert(1, LogFollower { position: None, received, received_at, has_finished: true });
        assert_finds(&right_run(), &repairs, expected);
    }
}
