//! The filters, orders and counts of `plimsoll list`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::thread;

use plimsoll_tests::cli::run;
use plimsoll_tests::node::Node;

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
        ("--attribute owner!=eve", "--except-attribute owner=eve", "bc"),
        ("--attribute Owner=bob", "--attribute owner=bob", "b"),
        ("--attribute owner=bob,eve", "--any-attribute owner=bob --any-attribute owner=eve", "ab"),
        ("--attribute owner=", "--without-attribute owner", "c"),
        ("--group done,open", "--group done --group open", "abc"),
        ("--status !done", "--except-status done", "bc"),
        ("--sort attribute:OWNER", "--sort attribute:owner", "bac"),
    ] {
        let remarks = refusal(&node, written);
        assert!(remarks.replace('\'', "").contains(&format!("Did you mean {meant}?")), "{written}: {remarks}");
        assert_eq!(list(&node, meant), (ids.to_owned(), String::new()));
    }
    assert!(refusal(&node, "--count --group done,open").contains("--group done --group open"));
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
fn incomplete_counts_are_shown_only_on_request() {
    // It answers as a node with too many artifacts does.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let body = r#"{"items": [], "folders": [], "deepest_folders": [],
                "distinct": 0, "without_value": 0, "complete": false}"#;
            let _ = writeln!(stream, "HTTP/1.1 200 \r\nconnection: close\r\n\r\n{body}");
        }
    });
    for count in ["--count", "--count-by=owner"] {
        let refused = run(&url, &["list", count]);
        assert!(refused.code == 5 && refused.remarks.contains("--allow-incomplete"), "{refused:?}");
        assert_eq!(run(&url, &["list", count, "--allow-incomplete"]).json()["complete"], false);
    }
}

#[test]
fn the_values_of_an_attribute_are_counted() {
    let (node, _data) = node();
    fill(&node);
    let counted = in_words(&node, &["list", "--count-by", "owner", "--except-group", "done"], "");
    assert_eq!(Vec::from_iter(counted.answers.split_whitespace()), ["COUNT", "OWNER", "1", "bob"]);
    assert_eq!(counted.remarks, "Without a value: 1 artifact.\n");
}
