//! The filters, orders and counts of `plimsoll list`.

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

#[test]
fn each_warning_suggests_options_that_give_what_was_meant() {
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
        let (_, remarks) = list(&node, written);
        assert!(remarks.replace('\'', "").contains(&format!("Did you mean {meant}?")), "{written}: {remarks}");
        assert_eq!(list(&node, meant), (ids.to_owned(), String::new()));
    }
    assert!(list(&node, "--count --group done,open").1.contains("--group done --group open"));
}

#[test]
fn the_values_of_an_attribute_are_counted() {
    let (node, _data) = node();
    fill(&node);
    let counted = in_words(&node, &["list", "--count-by", "owner", "--except-group", "done"], "");
    assert_eq!(Vec::from_iter(counted.answers.split_whitespace()), ["COUNT", "OWNER", "1", "bob"]);
    assert_eq!(counted.remarks, "Without a value: 1 artifact.\n");
}
