//! Attributes in `set`, `list` and the commands that read one artifact.

use std::thread;

use plimsoll_tests::cli::{Background, command, run};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::Node;
use serde_json::{Map, Value, json};

use super::history::changes;
use super::order::in_words;
use super::{node, post};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn set(node: &Node, line: &str) -> Value {
    run(&node.url, &words(&format!("set {line}"))).json()
}

fn shown(node: &Node, line: &str) -> String {
    in_words(node, &words(line), "").answers
}

#[test]
fn set_changes_only_the_named_attributes_and_each_reader_shows_them() {
    let (node, _data) = node();
    set(&node, "spec draft --at 2025-01-01 --attribute owner=ann --attribute labels=b --attribute labels=a");
    for _attempt in 0..2 {
        let after = set(&node, "spec --remove-attribute owner --attribute note=\u{1b}[2J\n");
        assert_eq!(after["attributes"], json!({"labels": ["b", "a"], "note": "\u{1b}[2J\n"}));
    }
    assert!(shown(&node, "get spec").ends_with("attribute   labels=[b, a]\nattribute   note=\\u{1b}[2J\\n\n"));
    assert!(shown(&node, "artifacts explain spec").contains("attribute owner removed\n          from set-"));
    assert_eq!(set(&node, "spec --remove-attribute owner --ack 1")["posted"], 1);
    assert_eq!(
        changes(&node, &["spec"]),
        ["now note=\\u{1b}[2J\\n, owner removed", "2025-01-01 draft, labels=[b, a], owner=ann"]
    );
    let late = in_words(&node, &words("set spec --attribute owner=bo --at 2025-02-01"), "");
    assert!(late.remarks.contains("superseded"), "{late:?}");
}

// podman-container-tools/buildah#1414, huggingface/huggingface_hub#4570
#[test]
fn the_list_filters_by_whole_values_with_commas_and_equals_signs() {
    let (node, _data) = node();
    set(&node, "a draft --at 2025-01-01 --title A --attribute query=x=1,y&z+ --attribute tag=p --attribute tag=q");
    set(&node, "b draft --at 2025-01-01 --attribute query=x=1 --attribute tag=q");
    assert_eq!(
        in_words(&node, &["list", "--attribute", "query=x=1,y&z+", "--show", "tag, owner, query"], "").answers,
        "draft  2025-01-01T00:00:00Z  a  p, q  -  x=1,y&z+  A\n"
    );
    assert_eq!(shown(&node, "list --attribute tag=q").lines().count(), 2);
    assert_eq!(shown(&node, "list --attribute tag=q --attribute query=x=1"), "draft  2025-01-01T00:00:00Z  b\n");
    assert_eq!(run(&node.url, &words("list --count --attribute tag=p")).json()["items"][0]["count"], 1);
}

// moby/moby#24397
#[test]
fn a_malformed_attribute_is_refused_with_its_rule() {
    let (node, _data) = node();
    for (line, code, rule) in [
        ("set spec draft --remove-attribute owner=ann", 2, "has a name with `=`"),
        ("set spec draft --attribute owner", 2, "must be NAME=VALUE"),
        ("set spec draft --attribute owner=ann --remove-attribute owner", 2, "both name \"owner\""),
        ("list --attribute owner", 2, "must be NAME=VALUE"),
        (
            &format!("set spec draft --attribute note={}", "x".repeat(5_000)),
            5,
            "attributes.note must have at most 4096",
        ),
    ] {
        let refused = in_words(&node, &words(line), "");
        assert!(refused.code == code && refused.remarks.contains(rule), "{refused:?}");
    }
    assert_eq!(shown(&node, "list"), "");
}

#[test]
fn the_feed_carries_an_artifact_that_is_far_beyond_its_limits() {
    let (node, _data) = node();
    let mut attributes = Map::new();
    for part in 0..20 {
        let names = (0..4).map(|index| format!("{part}-{index}"));
        let added: Map<_, _> = names.map(|name| (name, json!("x".repeat(4_000)))).collect();
        let transition = json!({
            "artifact_id": "spec", "transition_id": format!("t-{part}"), "status": "draft", "produced_refs": [],
            "attributes": added, "exceed_limits": true,
        });
        post(&node, &transition);
        attributes.extend(added);
    }
    let mut watch = Background::start(command(&node.url, &["artifacts", "watch"]));
    let reader = thread::spawn(move || watch.line());
    let mut turn = 0;
    until("the watch has seen a change", || {
        turn += 1;
        set(&node, &format!("spec --title {turn}"));
        reader.is_finished()
    });
    let event: Value = serde_json::from_str(&reader.join().unwrap().expect("the watch goes on")).unwrap();
    assert_eq!(event["attributes"], Value::Object(attributes));
}
