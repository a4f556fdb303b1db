//! `plimsoll artifacts log`.

use plimsoll_tests::cli::{Background, command};
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::{Store, assert_has, status};

#[test]
fn each_option_selects_writes_and_all_must_match() {
    let store = Store::start(&[]);
    store.post("ann", "web/a", "t-1", status("draft"));
    store.post("ci", "web/b", "t-2", json!({"status": "draft", "occurred_at": "2020-01-01T00:00:00Z"}));
    store.post("ci", "api/c", "t-3", status("draft"));
    assert_eq!(store.run("artifacts delete web/a").code, 0);
    let second = store.run("artifacts log --transition t-2").json();
    assert_eq!((&second["author"], &second["artifact_id"]), (&json!("ci"), &json!("web/b")));
    let time = second["accepted_at"].as_str().unwrap();
    for (options, expected) in [
        ("", "t-1 t-2 t-3 deleted"),
        ("--author ci", "t-2 t-3"),
        ("--prefix web/", "t-1 t-2 deleted"),
        ("--prefix web/ --author ci --since 1h", "t-2"),
        ("--artifact web/a", "t-1 deleted"),
        ("--deletions", "deleted"),
        ("--limit 2", "t-3 deleted"),
        ("--until 2021-01-01", ""),
        (&format!("--since {time}"), "t-2 t-3 deleted"),
        (&format!("--until {time}"), "t-1 t-2"),
    ] {
        assert_eq!(store.logged(options).join(" "), expected, "{options}");
    }
    assert_eq!(store.in_words("artifacts log --author nobody").remarks, "No write matches.\n");
}

#[test]
fn a_long_log_is_read_to_its_end() {
    let store = Store::start(&[]);
    let ids = Vec::from_iter((0..2_100).map(|number| format!("t-{number}")));
    store.node.post_batch(&String::from_iter(ids.iter().map(|id| format!("{}\n", transition(id, id, "open", &[])))));
    assert!(store.logged("") == ids);
    assert!(store.logged("--limit 1001") == ids[1_099..]);
}

#[test]
fn values_cannot_steer_the_terminal_or_begin_a_line() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", json!({"status": "draft", "attributes": {"note": "a\n\u{1b}[2J"}}));
    store.post("ci", "spec", "t-2", json!({"attributes": {"note": "\u{202e}b"}}));
    let log = store.in_words("artifacts log").answers;
    assert_eq!(log.lines().count(), 2, "{log}");
    assert_has(&log, "  ann  spec  draft, note=a\\n\\u{1b}[2J  t-1\n");
    let undo = store.in_words("artifacts undo --author ci --dry-run").answers;
    assert_has(&undo, "  spec: note \\u{202e}b → a\\n\\u{1b}[2J\n");
}

#[test]
fn a_follower_gets_every_status_and_misses_none_from_any_printed_position() {
    let store = Store::start(&[]);
    let follow = |more: &[&str]| {
        Background::start(command(
            &store.node.url,
            &[&["artifacts", "log", "--follow", "--prefix", "spec"], more].concat(),
        ))
    };
    let next = |follower: &mut Background| serde_json::from_str::<Value>(&follower.line().unwrap()).unwrap();
    store.post("ann", "spec", "t-0", status("draft"));
    let mut follower = follow(&["--since", "1h"]);
    assert_eq!(next(&mut follower)["transition_id"], "t-0");
    store.post("ann", "other", "other", status("draft"));
    let statuses = ["in_review", "approved", "merged"];
    store.node.post_batch(&String::from_iter(
        statuses.map(|status| format!("{}\n", transition("spec", status, status, &[]))),
    ));
    let lines = statuses.map(|_| next(&mut follower));
    assert_eq!(lines.each_ref().map(|line| line["status"].as_str().unwrap()), statuses);

    assert_eq!(store.run("artifacts delete spec").code, 0);
    for (index, line) in lines.iter().enumerate() {
        let mut resumed = follow(&["--from", line["position"].as_str().unwrap()]);
        let mut delivered = Vec::new();
        while let Some(id) = next(&mut resumed)["transition_id"].as_str() {
            delivered.push(id.to_owned());
        }
        let is_all = delivered.ends_with(&Vec::from_iter(statuses[index + 1..].iter().map(ToString::to_string)));
        assert!(is_all && !delivered.contains(&"t-0".to_owned()), "after line {index}: {delivered:?}");
    }
    // The missed writes are older than the duration by now.
    std::thread::sleep(std::time::Duration::from_millis(1_100));
    let mut late = follow(&["--since", "1s", "--from", lines[0]["position"].as_str().unwrap()]);
    assert!(next(&mut late)["transition_id"].is_string());
    assert!(next(&mut follower)["transition_id"].is_null());
    assert_eq!(store.run("artifacts undo --transition merged --yes").code, 0);
    let again = next(&mut follower);
    assert_eq!((&again["status"], &again["undone"]["author"]), (&json!("merged"), &json!("ops")));
}

#[test]
fn the_log_of_an_author_has_its_repairs_but_no_repair_selects_those() {
    let store = Store::start(&[]);
    for id in ["undone", "redone", "erased", "untouched"] {
        store.post("ci", id, id, json!({"status": "draft", "title": "Refunds"}));
    }
    let last_post = store.run("artifacts log --limit 1").json()["accepted_at"].as_str().unwrap().to_owned();
    for repair in [
        "undo --artifact undone",
        "undo --artifact redone",
        "redo --artifact redone",
        "erase --artifact erased --field title",
    ] {
        assert_eq!(store.run(&format!("artifacts {repair} --yes")).code, 0);
    }
    assert_eq!(store.logged(&format!("--author ops --since {last_post}")), ["undone", "redone", "erased"]);
    assert_eq!(store.logged(&format!("--author ops --until {last_post}")), [""; 0]);
    assert_eq!(store.logged(&format!("--since {last_post}")), ["untouched"]);
    for repair in ["undo", "redo", "erase --field title"] {
        let done = store.in_words(&format!("artifacts {repair} --author ops --yes"));
        assert_eq!((done.code, &*done.answers), (5, "No write matches.\n"), "{repair}");
    }
}

#[test]
fn the_log_still_says_who_has_undone_a_write_that_was_redone() {
    let store = Store::start(&[]);
    store.post("ci", "spec", "t-1", json!({"status": "draft"}));
    assert_eq!(store.run("artifacts delete spec --token secret-of-ci").code, 0);
    let repair = |line: &str| assert_eq!(store.run(&format!("artifacts {line} --author ci --yes")).code, 0, "{line}");
    repair("undo --token secret-of-ann");
    repair("redo");
    assert_eq!(store.logged("--author ann"), ["t-1", "deleted"]);
    for line in store.in_words("artifacts log").answers.lines() {
        assert!(line.contains("  (earlier undone at ") && line.contains(" by ann)  (redone at "), "{line}");
    }
    for _ in 0..4 {
        repair("undo");
        repair("redo");
    }
    assert_eq!(store.logged("--author ann"), [""; 0], "a write keeps eight earlier marks");
}
