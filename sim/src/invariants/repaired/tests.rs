use std::time::Duration;

use serde_json::{Value, json};

use super::super::tests::{lost, tried};
use super::*;
use crate::history::Try;
use crate::history::edits::Shown;
use crate::history::repairs::{Command, LogFollower, Selection, secrets_in};

const ARTIFACT: &str = "repairs/1";

fn id() -> WriteId {
    WriteId { artifact: ARTIFACT.into(), transition: Some("p-1".into()) }
}

/// The only transition, with changed fields. Times have one digit here.
fn logged(changes: &Value) -> Logged {
    let mut entry = json!({
        "artifact_id": ARTIFACT, "transition_id": "p-1", "accepted_at": "1", "stamp": "1/1", "status": "new", "title": id().secret("title"),
    });
    entry.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    serde_json::from_value(entry).unwrap()
}

fn deletion(changes: &Value) -> Logged {
    let (id, content) = (WriteId::deletion_of(ARTIFACT), Content::default());
    Logged { id, content, accepted_at: "2".into(), stamp: "2/1".into(), ..logged(changes) }
}

/// A run in which n1 has accepted the transition, and in which the log and the artifact end as these writes.
fn ending_with(writes: &[Logged]) -> Repairs {
    let attempts = vec![Try { stamp: Some("1/1".into()), ..tried(1, Outcome::Stands) }];
    let live = writes.iter().filter(|write| write.undone.is_none());
    let tombstone = live.clone().find(|write| write.id.is_deletion()).map(|write| write.stamp.clone());
    let history = fold::visible(live.filter_map(transition_of).collect(), tombstone.as_deref());
    let shown = Shown { version: None, state: fold::state(&history), history, tombstone };
    Repairs {
        posts: [(id(), Posts { content: logged(&json!({})).content, attempts })].into(),
        settled_at: Some(Duration::from_secs(9)),
        logs: [(1, writes.iter().map(|write| (write.id.clone(), write.clone())).collect())].into(),
        views: vec![View { node: 1, artifact: ARTIFACT.into(), shown }],
        ..Repairs::default()
    }
}

/// A command that n1 has acknowledged within one second.
fn command(verb: Verb, id: WriteId, second: u64) -> Command {
    let asked = Duration::from_secs(second);
    let attempt = Try { asked, told: asked + Duration::from_millis(500), ..tried(1, Outcome::Stands) };
    let selection = Selection::Write(id.clone());
    Command { name: "p-2".into(), verb, selection, not_before: second.to_string(), attempt, covered: vec![id] }
}

fn reading(node: u8, second: u64, writes: &[Logged]) -> Reading {
    let asked = Duration::from_secs(second);
    let secrets = secrets_in(&format!("{writes:?}"));
    Reading { store: (node, 0), asked, told: asked, path: "/writes".into(), secrets, writes: writes.to_vec() }
}

fn right_run() -> Run {
    Run { right_clocks: [1].into(), ..Run::default() }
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
    let mut purged = ending_with(&[deletion(&json!({}))]);
    purged.commands.push(command(Verb::Delete, WriteId::deletion_of(ARTIFACT), 2));
    assert_finds(&right_run(), &purged, &[]);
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
fn a_purge_of_an_amended_transition_or_after_an_undone_deletion_is_found() {
    let deletion_id = WriteId::deletion_of(ARTIFACT);
    let mut repairs = ending_with(&[deletion(&json!({}))]);
    repairs.commands.push(command(Verb::Delete, deletion_id.clone(), 2));
    repairs.readings.push(reading(1, 3, &[logged(&json!({"undone": {"at": "1"}}))]));
    assert_finds(&right_run(), &repairs, &["undone: purged with its amendments"]);

    let undone = deletion(&json!({"undone": {"at": "3"}}));
    let mut repairs = ending_with(std::slice::from_ref(&undone));
    repairs.commands = vec![command(Verb::Delete, deletion_id.clone(), 2), command(Verb::Undo, deletion_id, 3)];
    repairs.readings.push(reading(1, 4, &[logged(&json!({})), undone]));
    assert_finds(&right_run(), &repairs, &["repaired: p-1 of repairs/1 is gone"]);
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
            .insert(1, LogFollower { position: None, received: [(id(), forms)].into(), has_finished: true });
        assert_finds(&right_run(), &repairs, expected);
    }
}
