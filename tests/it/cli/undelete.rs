//! `plimsoll artifacts undelete`, and what other commands say of a retired artifact.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cli::{Run, run};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, READ_TOKEN, Start, TOKEN};
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};

use super::import::attributes::{fill_beyond_limits, fill_with_each_kind, unstamped};
use super::order::{at, callback, content, in_words, named_node};
use super::{node, post};

fn retire(node: &Node, artifact: &str) {
    assert_eq!(run(&node.url, &["artifacts", "delete", artifact]).code, 0);
}

fn retired_at(node: &Node, artifact: &str) -> String {
    run(&node.url, &["artifacts", "explain", artifact]).json()["retirement"]["retired_at"].as_str().unwrap().to_owned()
}

fn undelete(url: &str, arguments: &[&str]) -> Run {
    run(url, &[&["artifacts", "undelete"], arguments].concat())
}

/// The exit code, and each artifact with its outcome.
fn outcomes(run: &Run) -> (i32, String) {
    let line =
        |line: &Value| format!("{} {}", line["artifact_id"].as_str().unwrap(), line["outcome"].as_str().unwrap());
    (run.code, run.lines().iter().map(line).collect::<Vec<_>>().join(", "))
}

/// Gives `spec` this many hundreds of refs, each opened and resolved, and retires it. Returns what it was.
fn retire_large(node: &Node, hundreds: u64, url_padding: usize) -> Value {
    for group in 0..hundreds * 2 {
        let numbers = (1..=50).map(|number| group * 50 + number);
        let (mut opened, mut closed) = (Vec::new(), Vec::new());
        for number in numbers {
            let mut produced = resolved(&format!("k-{number}"), number);
            produced["url"] = format!("https://forge.example/{}/{number}", "x".repeat(url_padding)).into();
            opened.push(pending(&format!("k-{number}")));
            closed.push(produced);
        }
        assert_eq!(node.post(&transition("spec", &format!("t-{group}"), "approved", &opened)).status, 201);
        assert_eq!(node.post(&callback("spec", &format!("c-{group}"), &closed)).status, 201);
    }
    let was = content(node, "spec");
    retire(node, "spec");
    was
}

#[test]
fn an_artifact_comes_back_with_its_last_status_and_its_refs_and_only_once() {
    let (node, _data) = node();
    post(&node, &transition("spec", "t-0", "of an earlier life", &[pending("old")]));
    retire(&node, "spec");
    post(&node, &transition("spec", "t-1", "in_review", &[pending("a"), pending("b")]));
    post(&node, &transition("spec", "t-2", "approved", &[]));
    post(&node, &callback("spec", "t-3", &[resolved("a", 7)]));
    let was = content(&node, "spec");
    for _ in 0..2 {
        retire(&node, "spec");
        assert_eq!(outcomes(&undelete(&node.url, &["spec"])), (0, "spec restored".to_owned()));
        assert_eq!(content(&node, "spec"), was);
        let version = run(&node.url, &["artifacts", "cursor", "spec"]).json();
        assert_eq!(outcomes(&undelete(&node.url, &["spec"])), (0, "spec not_retired".to_owned()));
        assert_eq!(run(&node.url, &["artifacts", "cursor", "spec"]).json(), version);
    }
}

#[test]
fn a_commit_after_the_retirement_wins_although_it_is_posted_after_the_undelete() {
    let (node, _data) = node();
    post(&node, &at("2026-01-01T00:00:00Z", transition("spec", "t-1", "draft", &[])));
    retire(&node, "spec");
    let committed = UnixNanos::parse(&retired_at(&node, "spec")).unwrap().after(Duration::from_micros(1));
    assert_eq!(undelete(&node.url, &["spec"]).code, 0);
    post(&node, &at(&committed.to_text(), transition("spec", "t-2", "approved", &[])));
    assert_eq!(content(&node, "spec")["status"], "approved");
}

#[test]
fn the_most_refs_and_the_longest_urls_come_back() {
    for (hundreds, url_padding) in [(100, 1), (2, 2_000)] {
        let (node, _data) = node();
        let was = retire_large(&node, hundreds, url_padding);
        assert_eq!(undelete(&node.url, &["spec"]).json()["refs"], hundreds * 100);
        assert!(content(&node, "spec") == was);
    }
}

#[test]
fn attributes_removed_refs_and_the_history_come_back_without_a_copy_even_beyond_the_limits() {
    let (node, _data) = node();
    fill_with_each_kind(&node);
    fill_beyond_limits(&node);
    let history = || run(&node.url, &["history", "spec", "--all"]).lines();
    let was = (unstamped(&node), history());
    for _ in 0..2 {
        retire(&node, "spec");
        assert_eq!(undelete(&node.url, &["spec"]).code, 0);
        assert!((unstamped(&node), history()) == was);
    }
}

#[test]
fn an_artifact_that_has_come_back_is_left_alone() {
    let (node, _data) = node();
    retire_large(&node, 1, 1);
    post(&node, &transition("spec", "back", "draft", &[]));
    assert_eq!(outcomes(&undelete(&node.url, &["spec"])), (0, "spec not_retired".to_owned()));
    assert_eq!(content(&node, "spec"), json!({"status": "draft", "produced_refs": []}));
}

#[test]
fn since_and_author_choose_among_the_artifacts_that_are_still_retired() {
    let (node, _data) = named_node();
    for artifact in ["earlier", "a", "b", "back", "by-ops"] {
        post(&node, &transition(artifact, artifact, "approved", &[]));
        let token = if artifact == "by-ops" { "secret-of-ops" } else { TOKEN };
        assert_eq!(run(&node.url, &["--token", token, "artifacts", "delete", artifact]).code, 0);
    }
    post(&node, &transition("back", "again", "draft", &[]));
    let since = retired_at(&node, "a");
    let since = |more: &[&str]| outcomes(&undelete(&node.url, &[&["--since", &since], more].concat()));
    assert_eq!(since(&["--dry-run"]), (0, "a would_restore, b would_restore, by-ops would_restore".to_owned()));
    assert_eq!(since(&["--author", "ci"]), (0, "a restored, b restored".to_owned()));
    assert_eq!(since(&["--author", "ci"]), (0, String::new()));
    assert_eq!(since(&[]), (0, "by-ops restored".to_owned()));
    assert_eq!((run(&node.url, &["get", "earlier"]).code, &content(&node, "back")["status"]), (5, &json!("draft")));
}

#[test]
fn an_unknown_artifact_does_not_stop_the_others_and_wrong_arguments_change_nothing() {
    let (node, _data) = node();
    post(&node, &transition("spec", "t-1", "draft", &[]));
    retire(&node, "spec");
    let wrong: [&[&str]; 5] = [
        &[],
        &["--since", "yesterday"],
        &["spec", "--author", "ci"],
        &["spec", "--since", "2020-01-01T00:00:00Z"],
        &["spec", "--token", READ_TOKEN],
    ];
    for arguments in wrong {
        assert_eq!(undelete(&node.url, arguments).code, 2, "{arguments:?}");
    }
    let both = undelete(&node.url, &["nothing", "spec"]);
    assert_eq!(outcomes(&both), (6, "nothing unknown, spec restored".to_owned()));
}

#[test]
fn a_purged_artifact_is_still_explained_and_cannot_be_restored() {
    let data = tempfile::tempdir().unwrap();
    let node = Start::on(data.path()).arguments(&["--retention-s", "2"]).start().unwrap();
    post(&node, &transition("spec", "t-1", "approved", &[]));
    retire(&node, "spec");
    post(&node, &at("2026-01-01T00:00:00Z", transition("spec", "late", "draft", &[])));
    until("it is purged", || run(&node.url, &["artifacts", "explain", "spec"]).json()["last"].is_null());
    assert!(in_words(&node, &["artifacts", "explain", "spec"], "").answers.contains("its transitions are purged"));
    assert_eq!(outcomes(&undelete(&node.url, &["spec"])), (5, "spec purged".to_owned()));
}

#[test]
fn explain_get_and_history_say_who_retired_an_artifact() {
    let (node, _data) = named_node();
    post(&node, &transition("my spec", "t-1", "approved", &[pending("k")]));
    assert_eq!(run(&node.url, &["--token", "secret-of-ops", "artifacts", "delete", "my spec"]).code, 0);
    let retired = format!("at {:.19}Z by ops", retired_at(&node, "my spec"));
    let explained = in_words(&node, &["artifacts", "explain", "my spec"], "").answers;
    for part in [&retired, "was approved, with 1 ref", "by ci", "plimsoll artifacts undelete 'my spec'"] {
        assert!(explained.contains(part), "no {part}: {explained}");
    }
    for command in ["get", "history"] {
        let missing = in_words(&node, &[command, "my spec"], "");
        assert!(missing.code == 5 && missing.remarks.contains(&retired), "{missing:?}");
    }
    let history = in_words(&node, &["history", "my spec", "--retired"], "");
    assert!(
        history.answers.ends_with("with acme/web (pending)  by ci  t-1\n") && history.remarks.contains(&retired),
        "{history:?}"
    );
    assert_eq!(run(&node.url, &["artifacts", "explain", "nothing"]).code, 5);
}

#[test]
fn a_reader_without_a_token_is_told_only_that_a_retired_artifact_is_not_found() {
    let data = tempfile::tempdir().unwrap();
    let node = Start::on(data.path()).arguments(&["--anon-projections", "acme"]).start().unwrap();
    post(&node, &transition("spec", "t-1", "approved", &[]));
    retire(&node, "spec");
    let explained = run(&node.url, &["--token", "", "artifacts", "explain", "spec"]);
    assert_eq!((explained.code, &explained.problem()["status"]), (5, &json!(404)));
}
