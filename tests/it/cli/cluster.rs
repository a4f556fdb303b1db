//! `plimsoll status`, `members`, `leave` and `forget`.

use plimsoll_tests::cli::run;
use plimsoll_tests::cluster::until;
use serde_json::{Value, json};

use super::dev_run::Regions;
use super::node;

#[test]
fn a_node_alone_has_a_status_and_no_cluster() {
    let (node, _data) = node();
    let status = run(&node.url, &["status"]).json();
    assert_eq!((&status["state"], &status["cluster"], &status["members"]), (&json!("ready"), &Value::Null, &json!([])));
    assert_eq!(run(&node.url, &["cluster", "members"]).json()["node_id"], status["node_id"]);
    let refused = run(&node.url, &["cluster", "leave"]);
    assert_eq!((refused.code, &refused.problem()["status"]), (5, &json!(404)));
}

#[test]
fn a_node_leaves_its_cluster_and_the_others_know() {
    let dev = Regions::start();
    let urls = &dev.urls;
    let status = dev.status(&urls[0]);
    let members = status["members"].as_array().unwrap();
    assert_eq!(members.len(), 2);
    let there = members[0]["node_id"].as_str().unwrap();
    let refused = dev.run(&urls[0], &["cluster", "forget", there]);
    assert_eq!((refused.code, &refused.problem()["status"]), (4, &json!(409)), "it is connected");
    let leaving = dev.status(&urls[1])["node_id"].clone();
    assert_eq!(dev.run(&urls[1], &["cluster", "leave"]).json()["left"], true);
    let members = || dev.status(&urls[0])["members"].as_array().unwrap().clone();
    let is_gone = |member: &Value| member["node_id"] == leaving && member["state"] == "gone";
    // The node notifies its peers before it responds; a peer that misses this learns it by gossip.
    until("it is gone", || members().iter().any(is_gone));
}
