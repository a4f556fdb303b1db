//! Regions that join, restart and are lost.

use std::fs;

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::node::Answer;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::cluster;
use super::ledger::{ask, form};

fn get(cluster: &Cluster, number: u8, path: &str) -> Answer {
    ask(cluster, number, ("GET", path), &[], &Value::Null)
}

fn until_started(cluster: &Cluster, number: u8) {
    until("the startup probe passes", || get(cluster, number, "/startupz").status == 200);
}

#[test]
fn later_regions_say_for_whom_they_wait_and_serve_nothing_until_the_first_is_there() {
    let Some(cluster) = cluster("regions that wait", &["eu", "us", "ap"], &[]) else { return };
    [2, 3].into_iter().for_each(|number| cluster.start_with_arguments(number, &["--bootstrap", "false"]));
    let wait = format!("waits for a ready member of its cluster at {}", cluster.peer_address(1));
    until("the log says for whom it waits", || cluster.log(2).contains(&wait));
    let answers = [
        get(&cluster, 2, "/readyz"),
        get(&cluster, 2, "/startupz"),
        get(&cluster, 2, "/projections/spec/cursor"),
        get(&cluster, 2, "/projections"),
        get(&cluster, 2, "/activity"),
        get(&cluster, 2, "/directives"),
        cluster.post(2, &transition("spec", "t-1", "draft", &[])),
        ask(&cluster, 2, ("POST", "/cluster/ledger"), &[], &Value::Null),
    ];
    for answer in answers {
        assert!(answer.status == 503 && answer.text.contains(&wait), "{answer:?}");
    }

    cluster.start(1);
    cluster.numbers().for_each(|number| until_started(&cluster, number));
    assert!(cluster.numbers().all(|number| cluster.status(number)["cluster_id"] == cluster.status(1)["cluster_id"]));
    assert_eq!(get(&cluster, 2, "/projections/spec/cursor").status, 404);

    // `0.1.5 (8ca6af44)` is `0.1.5+8ca6af44` in the list.
    let printed = cli::run("", &["--version"]).answers;
    let version = printed.trim().trim_start_matches("plimsoll ").replace(" (", "+").replace(')', "");
    let members =
        cluster.network.as_client(|| cli::run(&cluster.url(1), &["cluster", "members", "--output", "text"])).answers;
    assert_eq!(members.lines().filter(|line| line.ends_with(&version)).count(), 3, "{version}: {members}");
}

#[test]
fn what_two_regions_have_acknowledged_survives_the_loss_of_its_region() {
    let timeout = ["--ack-timeout-ms", "1000"];
    let Some(cluster) = cluster("a region that is lost", &["eu", "eu", "us"], &timeout) else { return };
    cluster.start_all();
    cluster.ready();
    let post = |id: &str, ack: &str| {
        let transition = transition(id, id, "draft", &[]);
        ask(&cluster, 1, ("POST", "/projections/transitions"), &[("plimsoll-ack", ack)], &transition)
    };
    let retire = |id: &str| {
        ask(&cluster, 1, ("DELETE", &format!("/projections/{id}")), &[("plimsoll-ack", "regions=2")], &Value::Null)
            .status
    };
    let batch = |id: &str| {
        let headers = [("content-type", "application/x-ndjson"), ("plimsoll-ack", "regions=2")];
        let (client, line) = (cluster.client(1, BOUND), transition(id, id, "draft", &[]).to_string());
        let send = || client.send("POST", "/projections/transitions/batch", &headers, line.as_bytes());
        cluster.network.as_client(send).unwrap().json()["status"].as_u64().unwrap()
    };
    for id in ["posted", "retired", "retired-late"] {
        until("two regions have the post", || post(id, "regions=2").status < 300);
    }
    until("two regions have the batch", || batch("batched") < 300);
    until("two regions have the retirement", || matches!(retire("retired"), 204 | 404));
    let too_many = post("posted", "regions=3");
    assert!(too_many.status == 504 && too_many.text.contains("the cluster has 2"), "{too_many:?}");

    cluster.network.cut_off(&[1, 2]);
    until("two members have the post", || post("late", "2").status < 300);
    assert_eq!([post("late", "regions=2").status, post("later", "regions=2").status], [504, 504]);
    assert_eq!(batch("batched-late"), 504);
    assert_eq!([retire("retired-late"), retire("retired-late")], [504, 504]);

    [1, 2].into_iter().for_each(|number| cluster.kill(number));
    let left = cluster.list(3, "/projections");
    assert_eq!(Vec::from_iter(left.iter().map(|item| &item["artifact_id"])), ["batched", "posted", "retired-late"]);
}

/// Once node 3 has passed its startup probe, a rollout stops the next voter.
fn ledger_survives_the_next_stop(cluster: &Cluster) {
    until_started(cluster, 3);
    cluster.kill(2);
    let put =
        || ask(cluster, 1, ("PUT", "/directives/login"), &[("idempotency-key", "login")], &json!({"goal": "Log in."}));
    until("the other two take a write", || put().status < 300);
}

#[test]
fn a_node_whose_ledger_was_deleted_passes_its_startup_probe_only_once_it_votes_again() {
    let Some(cluster) = cluster("the startup probe after a lost ledger", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    cluster.stop(3);
    fs::remove_dir_all(cluster.data(3).join("ledger")).unwrap();
    cluster.start(3);
    ledger_survives_the_next_stop(&cluster);
}

#[test]
fn a_node_with_a_new_disk_passes_its_startup_probe_only_once_the_lost_voter_is_forgotten() {
    let Some(cluster) = cluster("the startup probe after a lost disk", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let lost = cluster.status(3)["node_id"].as_str().unwrap().to_owned();
    cluster.stop(3);
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.start_with_arguments(3, &["--bootstrap", "false"]);
    until("the probe says what to do", || {
        get(&cluster, 3, "/startupz").text.contains(&format!("plimsoll cluster forget {lost}"))
    });
    let forget = || ask(&cluster, 1, ("DELETE", &format!("/cluster/members/{lost}")), &[], &Value::Null);
    until("the lost member is forgotten", || forget().status == 204);
    ledger_survives_the_next_stop(&cluster);
}

#[test]
fn the_startup_probe_waits_for_the_ledger_unless_the_node_is_cut_off() {
    let Some(cluster) = cluster("the startup probe", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    cluster.stop(3);
    let body = json!({"goal": "Log in."});
    until("two voters take a write", || {
        ask(&cluster, 1, ("PUT", "/directives/login"), &[("idempotency-key", "login")], &body).status < 300
    });
    cluster.start(3);
    until_started(&cluster, 3);
    assert_eq!(get(&cluster, 3, "/directives/login").status, 200, "it has passed before it had caught up");

    cluster.stop(3);
    let (ledger, aside) = (cluster.data(3).join("ledger"), cluster.folder().join("ledger"));
    fs::rename(&ledger, &aside).and_then(|()| fs::write(&ledger, "no folder")).unwrap();
    cluster.start(3);
    until("it serves statuses", || get(&cluster, 3, "/readyz").status == 200);
    let lost = get(&cluster, 3, "/startupz");
    assert!(lost.status == 503 && lost.text.contains("cannot take part in the ledger"), "{lost:?}");

    cluster.stop(3);
    fs::remove_file(&ledger).and_then(|()| fs::rename(&aside, &ledger)).unwrap();
    cluster.network.cut_off(&[3]);
    cluster.start(3);
    until_started(&cluster, 3);
    assert_eq!(cluster.status(3)["ledger"]["state"], "no_majority");
}
