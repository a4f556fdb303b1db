//! The last `set` wins, and repeating a status keeps its age.

use plimsoll_tests::cli::{run, run_with};
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::dev_run::Regions;
use super::history::changes;
use super::{node, post};

const FIRST: &str = "https://github.com/acme/web/pull/1";
const SECOND: &str = "https://github.com/acme/web/pull/2";

fn set(dev: &Regions, url: &str, line: &str) -> Value {
    dev.run(url, &Vec::from_iter(["set", "spec"].into_iter().chain(line.split(' ')))).json()
}

#[test]
fn a_repeat_of_each_value_wins_against_an_earlier_write_across_a_partition() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    let ours = format!(
        "draft --title A --link https://a.example --attribute owner=ann --remove-attribute team \
         --pull-request {FIRST} --remove-pull-request {SECOND}"
    );
    let theirs = format!(
        "done --title B --link https://b.example --attribute owner=bo --attribute team=web \
         --pull-request {SECOND} --remove-pull-request {FIRST}"
    );
    set(&dev, eu, &format!("draft --at 2025-01-01 --pull-request {SECOND}"));
    let before = set(&dev, eu, &format!("{ours} --ack 3"));

    dev.order("cut ap");
    set(&dev, ap, &theirs);
    set(&dev, eu, &ours);
    assert_eq!(dev.order("heal")["equal"], true);
    let after = dev.run(ap, &["get", "spec"]).json();
    for field in ["status", "title", "url", "attributes", "removed_refs"] {
        assert_eq!(after[field], before[field], "{field}");
    }
    assert!(after["since"].as_str() > before["since"].as_str(), "another status has come between");
}

#[test]
fn a_repeat_while_a_member_is_down_keeps_the_age_and_has_no_line_in_the_history() {
    let dev = Regions::start();
    let [eu, ..] = &dev.urls;
    let line = format!("draft --title A --attribute owner=ann --pull-request {FIRST}");
    let before = set(&dev, eu, &format!("{line} --at 2025-01-01"));
    dev.order("stop ap");
    for options in ["", " --ack 2"] {
        let after = set(&dev, eu, &format!("{line}{options}"));
        assert_eq!((&after["posted"], &after["since"]), (&json!(1), &before["since"]));
    }
    let history = dev.run(eu, &["history", "spec", "--output", "text"]).answers;
    assert_eq!(history.lines().count(), 1, "{history}");
    assert_ne!(set(&dev, eu, "done")["since"], before["since"]);
}

#[test]
fn a_pull_request_can_be_linked_to_a_status_whose_age_begins_before_a_retirement() {
    let (node, _data) = node();
    assert_eq!(run(&node.url, &["set", "spec", "draft"]).code, 0);
    assert_eq!(run(&node.url, &["artifacts", "delete", "spec"]).code, 0);
    let transition = json!({
        "artifact_id": "spec", "transition_id": "t", "status": "draft", "since": "2025-01-01T00:00:00Z", "produced_refs": [],
    });
    post(&node, &transition);
    assert_eq!(run(&node.url, &["set", "spec", "--pull-request", FIRST]).json()["produced_refs"][0]["url"], FIRST);
    assert_eq!(changes(&node, &["spec"]), ["now Linked acme/web#1", "now draft since 2025-01-01T00:00:00Z"]);
}

#[test]
fn a_post_without_produced_refs_repeats_one_with_an_empty_list() {
    let (node, _data) = node();
    let without = |id: &str| json!({"artifact_id": "spec", "transition_id": id, "status": id});
    let with = |id: &str| transition("spec", id, id, &[]);
    assert_eq!([node.post(&with("t-1")).status, node.post(&without("t-1")).status], [201, 200]);
    assert_eq!([node.post(&without("t-2")).status, node.post(&with("t-2")).status], [201, 200]);
    let lines = [without("t-1"), without("t-3"), with("t-3")].map(|line| line.to_string()).join("\n");
    let imported = run_with(&node.url, &["artifacts", "import", "-"], &lines).json();
    assert_eq!([&imported["accepted"], &imported["repeated"]], [1, 2]);
}
