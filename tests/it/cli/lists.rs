//! The filters, orders and counts of `plimsoll list`.

use std::io::{Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use plimsoll_tests::cli::{command, run};
use plimsoll_tests::node::Node;
use serde_json::json;

use super::node;
use super::order::in_words;

fn fill(node: &Node) {
    for (id, status, owner) in [("a", "done", "owner=eve"), ("b", "open", "owner=bob"), ("c", "open", "team=web")] {
        assert_eq!(run(&node.url, &["set", id, status, "--attribute", owner]).code, 0);
    }
}

/// The ids that are listed, and what goes to the error output.
fn list(node: &Node, options: &str) -> (String, String) {
    let done = in_words(node, &Vec::from_iter(["list"].into_iter().chain(options.split(' '))), "");
    assert_eq!(done.code, 0, "{done:?}");
    (done.answers.lines().filter_map(|line| line.split_whitespace().nth(2)).collect(), done.remarks)
}

/// The message with which a list is refused.
fn refusal(node: &Node, options: &str) -> String {
    let done = in_words(node, &Vec::from_iter(["list"].into_iter().chain(options.split(' '))), "");
    assert!(done.code == 5 && done.answers.is_empty() && done.remarks.contains("--literal"), "{done:?}");
    done.remarks
}

#[test]
fn a_mistaken_filter_is_refused_with_options_that_give_what_was_meant() {
    let (node, _data) = node();
    fill(&node);
    for (written, meant, ids) in [
        ("--attribute Owner=bob", "--attribute owner=bob", "b"),
        ("--attribute owner=bob,eve", "--any-attribute owner=bob --any-attribute owner=eve", "ab"),
        ("--attribute owner=", "--without-attribute owner", "c"),
        ("--status done,open", "--status done --status open", "abc"),
        ("--status !done", "--except-status done", "bc"),
        ("--sort attribute:OWNER", "--sort attribute:owner", "bac"),
    ] {
        let remarks = refusal(&node, written);
        assert!(remarks.replace('\'', "").contains(&format!("Did you mean {meant}?")), "{written}: {remarks}");
        assert_eq!(list(&node, meant), (ids.to_owned(), String::new()));
    }
    assert!(refusal(&node, "--count --group done|open").replace('\'', "").contains("--group done --group open"));
    assert!(refusal(&node, "--count-by Owner").contains("--count-by owner"));
    assert!(refusal(&node, "--attribute owner>=b").contains("no comparisons"));
    assert_eq!(run(&node.url, &["set", "c", "--attribute", "team=web, api"]).code, 0);
    assert!(refusal(&node, "--attribute team=api").contains("--split"));
}

#[test]
fn an_unused_attribute_or_a_literal_filter_gets_only_a_warning() {
    let (node, _data) = node();
    fill(&node);
    for (options, ids) in [("--without-attribute blocker", "abc"), ("--attribute owner=Bob --literal", "")] {
        let (listed, remarks) = list(&node, options);
        assert!(listed == ids && remarks.contains("warning: No artifact has"), "{options}: {listed} {remarks}");
    }
}

#[test]
fn a_misspelled_group_or_a_repeated_attribute_gets_a_warning_with_what_was_meant() {
    let (node, _data) = node();
    fill(&node);
    for (options, ids, meant) in [
        ("--group done,opne", "a", "--group open"),
        ("--except-group dnoe", "abc", "--except-group done"),
        ("--attribute owner=bob --attribute owner=eve", "", "--any-attribute owner=bob --any-attribute owner=eve"),
    ] {
        assert_eq!(list(&node, options).0, ids);
        for form in ["", " --count", " --count-by owner"] {
            let remarks = list(&node, &format!("{options}{form}")).1.replace('\'', "");
            assert!(remarks.contains(&format!("Did you mean {meant}?")), "{options}{form}: {remarks}");
        }
    }
    assert_eq!(list(&node, "--group blocked"), (String::new(), String::new()));
}

#[test]
fn the_values_of_an_attribute_are_counted() {
    let (node, _data) = node();
    fill(&node);
    let counted = in_words(&node, &["list", "--count-by", "owner", "--except-group", "done"], "");
    assert_eq!(Vec::from_iter(counted.answers.split_whitespace()), ["COUNT", "OWNER", "1", "bob"]);
    assert_eq!(counted.remarks, "Without a value: 1 artifact.\n");
}

#[test]
fn short_filters_ages_and_orders_select_the_same_for_lists_and_counts() {
    let (node, _data) = node();
    fill(&node);
    let old = json!({"artifact_id": "d", "transition_id": "d", "status": "SEV-1", "title": "Outage", "produced_refs": [],
        "occurred_at": "2024-01-01T12:00:00Z"});
    assert_eq!(node.post(&old).status, 201);
    assert_eq!(run(&node.url, &["set", "e", "SEV-2", "--title", "delay"]).code, 0);
    for (options, ids) in [
        ("--attribute owner!=eve", "bcde"),
        ("--group done,sev_1", "ad"),
        ("--except-group done,open", "de"),
        ("--status open --except-status done", "bc"),
        ("--older-than 2h", "d"),
        ("--newer-than 2h --search e", "ace"),
        ("--newer-than 2024-01-01 --older-than 2024-01-02", "d"),
        ("--status done --older-than 2h", ""),
    ] {
        assert_eq!(list(&node, options), (ids.to_owned(), String::new()), "{options}");
        let counts = run(&node.url, &Vec::from_iter(["list", "--count"].into_iter().chain(options.split(' ')))).json();
        let counted: u64 = counts["items"].as_array().unwrap().iter().map(|item| item["count"].as_u64().unwrap()).sum();
        assert_eq!(counted, ids.len() as u64, "{options}");
    }
    for (order, ids) in
        [("-id", "edcba"), ("title", "edabc"), ("-title", "deabc"), ("status", "abcde"), ("-status", "edbca")]
    {
        assert_eq!(list(&node, &format!("--sort {order}")).0, ids, "{order}");
    }
}

const MANY: usize = 1_200;

/// Each artifact has its own build, and the last ones share a label.
fn fill_with_many(node: &Node) {
    let line = |number: usize| {
        let labels = if number < MANY - 2 { json!([format!("build-{number}")]) } else { json!(["late", "late"]) };
        let attributes = json!({"labels": labels, "notes": "x".repeat(1_000)});
        let id = format!("task-{number:04}");
        format!(
            "{}\n",
            json!({"artifact_id": id, "transition_id": id, "status": "open", "attributes": attributes, "produced_refs": []})
        )
    };
    assert_eq!(node.post_batch(&(0..MANY).map(line).collect::<String>()).status, 200);
}

/// Other tools have cut lists short in a pipe (lablup/backend.ai#677, StackStorm/st2#3488), have ignored a large limit
/// (garrytan/gbrain#2876), and have counted more than they listed (kryptobaseddev/cleo#1332).
#[test]
fn a_pipe_gets_all_rows_unless_there_is_a_limit() {
    let (node, _data) = node();
    fill_with_many(&node);
    let printed = |options: &str| {
        let done = in_words(&node, &Vec::from_iter(options.split(' ')), "");
        assert_eq!(done.code, 0, "{done:?}");
        (done.answers.lines().count(), done.remarks)
    };
    assert_eq!(printed("list"), (MANY, String::new()));
    let (count, remarks) = printed("list --sort -id --limit 1100");
    let next = remarks.trim_end().rsplit(' ').next().unwrap();
    assert_eq!((count, printed(&format!("list --sort -id --page {next}")).0), (1_100, MANY - 1_100));
    let page = run(&node.url, &["list", "--status", "open"]).json();
    assert!(page["items"].as_array().unwrap().len() == MANY && page["next"].is_null());

    let values = run(&node.url, &["list", "--count-by", "labels"]).json();
    assert_eq!((values["items"].as_array().unwrap().len(), &values["distinct"]), (MANY - 1, &json!(MANY - 1)));
    let first = run(&node.url, &["list", "--count-by", "labels", "--limit", "2"]).json();
    assert_eq!(first["items"].as_array().unwrap()[..], values["items"].as_array().unwrap()[..2]);

    let change = |number: usize| {
        let status = ["open", "done"][number % 2];
        format!(
            "{}\n",
            json!({"artifact_id": "a", "transition_id": number.to_string(), "status": status, "produced_refs": []})
        )
    };
    assert_eq!(node.post_batch(&(0..150).map(change).collect::<String>()).status, 200);
    assert_eq!(printed("history a"), (150, String::new()));
}

/// Node.js makes the streams that it shares non-blocking (travis-ci/travis-ci#4704, cube-js/cube#6272, napi-rs/napi-rs#1630).
#[test]
fn output_waits_for_a_full_non_blocking_stream() {
    let (node, _data) = node();
    fill_with_many(&node);
    for (line, code, last_words) in [
        ("list --all", 0, "task-1199"),
        ("list --help", 0, "Examples:"),
        ("list --no-such-option", 2, "--no-such-option"),
        ("get missing", 5, "not-projected"),
    ] {
        let (mut reader, mut writer) = UnixStream::pair().unwrap();
        writer.set_nonblocking(true).unwrap();
        while writer.write(b"\n").is_ok() {}
        let stream = || Stdio::from(OwnedFd::from(writer.try_clone().unwrap()));
        let mut child =
            command(&node.url, &Vec::from_iter(line.split(' '))).stdout(stream()).stderr(stream()).spawn().unwrap();
        drop(writer);
        // A command that does not wait loses its output meanwhile. One that waits passes at any speed.
        thread::sleep(Duration::from_millis(300));
        let mut text = String::new();
        reader.read_to_string(&mut text).unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(code), "{line}");
        assert!(text.contains(last_words), "{line}: {:.200}", text.trim());
    }
}
