//! The text of `plimsoll history` shows only what happened.

use plimsoll_tests::cli::run;
use plimsoll_tests::node::Node;
use plimsoll_tests::trace::transition;

use super::node;
use super::order::in_words;

const PULL_REQUEST: &str = "https://github.com/acme/web/pull/3";

/// The day and the change of each line. A time after 2025 is `now`.
pub(super) fn changes(node: &Node, arguments: &[&str]) -> Vec<String> {
    let shown = in_words(node, &[&["history"], arguments].concat(), "");
    assert_eq!(shown.code, 0, "{shown:?}");
    let change = |line: &str| {
        let day = if line < "2026" { &line[..10] } else { "now" };
        format!("{day} {}", line.split("  ").nth(1).expect("a line has columns"))
    };
    shown.answers.lines().map(change).collect()
}

fn set(node: &Node, arguments: &[&str]) {
    let done = run(&node.url, &[&["set", "spec"], arguments].concat());
    assert_eq!(done.code, 0, "{done:?}");
}

#[test]
fn a_link_is_no_second_status_and_has_the_time_at_which_it_was_made() {
    let (node, _data) = node();
    set(&node, &["Final", "--at", "2022-01-01"]);
    set(&node, &["--pull-request", PULL_REQUEST]);
    set(&node, &["--pull-request", "https://github.com/acme/api/pull/4", "--at", "2023-01-01"]);
    let expected = ["now Linked acme/web#3", "2023-01-01 Linked acme/api#4", "2022-01-01 Final"];
    assert_eq!(changes(&node, &["spec"]), expected);
    assert_eq!(changes(&node, &["spec", "--limit", "1", "--all"]), expected);
    let stored = run(&node.url, &["history", "spec", "--all"]).lines();
    assert_eq!(Vec::from_iter(stored.iter().map(|entry| entry["callback"] == true)), [true, true, false]);
    let latest = &node.get("/activity").json()["items"][0];
    assert!(latest["linked"] == true && latest["pr_url"] == PULL_REQUEST, "{latest}");
}

#[test]
fn a_repeat_for_an_acknowledgement_has_no_line_and_a_status_that_comes_back_has_one() {
    let (node, _data) = node();
    set(&node, &["Draft", "--at", "2021-01-01"]);
    set(&node, &["Final", "--at", "2022-01-01", "--pull-request", PULL_REQUEST]);
    set(&node, &["Draft", "--at", "2023-01-01"]);
    for _attempt in 0..2 {
        set(&node, &["--title", "Log in", "--ack", "1"]);
    }
    assert_eq!(run(&node.url, &["history", "spec", "--all"]).lines().len(), 5);
    let expected =
        ["now New title: Log in", "2023-01-01 Draft", "2022-01-01 Final, with acme/web#3", "2021-01-01 Draft"];
    assert_eq!(changes(&node, &["spec"]), expected);
    assert_eq!(changes(&node, &["spec", "--limit", "3"]), expected[..3]);
    assert_eq!(node.get("/activity").json()["items"][0]["at"], "2023-01-01T00:00:00.000000000+00:00");
}

#[test]
fn an_undelete_adds_no_line() {
    let (node, _data) = node();
    set(&node, &["Final", "--title", "Log in", "--at", "2023-01-01"]);
    for command in ["delete", "undelete"] {
        assert_eq!(run(&node.url, &["artifacts", command, "spec"]).code, 0);
    }
    assert_eq!(changes(&node, &["spec"]), ["2023-01-01 Final"]);
}

#[test]
fn a_transition_that_is_dated_long_before_its_post_says_when_it_was_posted() {
    let (node, _data) = node();
    set(&node, &["Draft", "--at", "2023-01-01"]);
    set(&node, &["Final"]);
    let text = in_words(&node, &["history", "spec"], "").answers;
    assert_eq!(Vec::from_iter(text.lines().map(|line| line.contains("  (posted at 20"))), [false, true], "{text}");
}

#[test]
fn thousands_of_repeats_are_one_line() {
    let (node, _data) = node();
    set(&node, &["down", "--at", "2022-01-01"]);
    set(&node, &["up", "--at", "2023-01-01"]);
    let repeats = (0..2_500).map(|number| format!("{}\n", transition("spec", &format!("t-{number}"), "up", &[])));
    assert_eq!(in_words(&node, &["artifacts", "import", "-"], &repeats.collect::<String>()).code, 0);
    assert_eq!(changes(&node, &["spec"]), ["2023-01-01 up", "2022-01-01 down"]);
    assert_eq!(changes(&node, &["spec", "--limit", "1"]), ["2023-01-01 up"]);
}
