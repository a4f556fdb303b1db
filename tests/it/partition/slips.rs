//! An operator's slips: the ledger goes on, or the command is refused.

use std::fs;
use std::process::Command;

use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::node::Answer;
use serde_json::{Value, json};

use super::cluster;
use super::ledger::{all_vote, ask, form, leader};

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

fn write(cluster: &Cluster, number: u8, id: &str) -> Answer {
    ask(cluster, number, ("PUT", &format!("/directives/{id}")), &[("idempotency-key", id)], &json!({"goal": id}))
}

#[test]
fn a_follower_on_an_old_copy_of_its_disk_rejoins_and_breaks_no_other_node() {
    let Some(cluster) = cluster("an old copy of a disk", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let follower = leader(&cluster) % 3 + 1;
    let (data, copy) = (cluster.data(follower), cluster.folder().join("copy"));
    cluster.stop(follower);
    assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
    cluster.start(follower);
    until("it has a later write", || write(&cluster, follower, "later").status == 201);
    // Whichever node leads by then has seen that it has the write.
    until("it has another", || write(&cluster, follower, "latest").status == 201);
    cluster.stop(follower);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&copy, &data).unwrap();
    cluster.start(follower);

    until("it says what has happened", || cluster.log(follower).contains("older copy of its ledger"));
    all_vote(&cluster);
    for number in cluster.numbers() {
        until("it takes writes", || write(&cluster, number, &format!("at-{number}")).status == 201);
        assert_eq!(cluster.get(number, "/directives/later")["goal"], "later");
    }
}

#[test]
fn without_a_quorum_no_voter_leaves_or_is_forgotten() {
    let Some(cluster) = cluster("a removal without a quorum", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let path = format!("/cluster/members/{}", cluster.status(3)["node_id"].as_str().unwrap());
    cluster.kill(2);
    cluster.kill(3);
    until("the quorum is lost", || cluster.status(1)["ledger"]["state"] == "no_majority");
    assert_eq!(ask(&cluster, 1, ("POST", "/cluster/leave"), &[], &Value::Null).problem(), "quorum-at-risk");
    let forget = || ask(&cluster, 1, ("DELETE", &path), &[], &Value::Null).problem();
    until("the member is down", || forget() != "member-connected");
    assert_eq!(forget(), "quorum-at-risk");
    cluster.start(3);
    until("the ledger goes on", || write(&cluster, 1, "spec").status == 201);
}

#[test]
fn a_leader_that_is_stopped_hands_over_its_lead() {
    let Some(cluster) = cluster("a handover", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    // On a busy machine the successor may answer too late, and the others elect a leader instead.
    until("a leader has handed over", || {
        let former = leader(&cluster);
        cluster.stop(former);
        let has_handed_over = cluster.log(former).contains("handed over the lead");
        cluster.start(former);
        all_vote(&cluster);
        has_handed_over
    });
}
