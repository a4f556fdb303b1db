//! What a clock that was far ahead leaves behind, and the way out.

use plimsoll_node::platform::system_time;
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::node::Answer;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::ledger::ask;
use super::{backups, cluster, retire};

/// Most of a year: the certificates of the nodes are still valid then.
const AHEAD_MS: i64 = 300 * 86_400_000;

fn happening_now(artifact: &str, status: &str) -> Value {
    let mut post = transition(artifact, &format!("{artifact}-{status}"), status, &[]);
    post["occurred_at"] = system_time().to_text().into();
    post
}

fn deployment(digit: char) -> Value {
    json!({"commit": format!("acme/web@{}", digit.to_string().repeat(40))})
}

fn deployment_now(digit: char) -> Value {
    let mut report = deployment(digit);
    report["deployed_at"] = system_time().to_text().into();
    report
}

fn deploy(cluster: &Cluster, report: &Value) -> Answer {
    ask(cluster, 1, ("PUT", "/environments/production"), &[], report)
}

#[test]
fn a_node_refuses_what_it_would_put_in_the_wrong_order_until_a_restore_gives_new_stamps() {
    let Some(cluster) = cluster("a clock that was far ahead", &["eu"], &[]) else { return };
    cluster.clock(1).set(AHEAD_MS);
    cluster.start_all();
    until("a ledger is formed", || {
        matches!(ask(&cluster, 1, ("POST", "/cluster/ledger"), &[], &Value::Null).status, 201 | 409)
    });
    for (artifact, status) in [("spec", "draft"), ("spec", "review"), ("retired", "draft")] {
        assert_eq!(cluster.post(1, &transition(artifact, &format!("{artifact}-{status}"), status, &[])).status, 201);
    }
    retire(&cluster, 1, "retired");
    for digit in ['a', 'b'] {
        assert!(deploy(&cluster, &deployment(digit)).status < 300);
    }
    assert_eq!(ask(&cluster, 1, ("PUT", "/directives/login"), &[], &json!({"goal": "Log in."})).status, 201);
    cluster.stop(1);
    cluster.clock(1).set(0);
    cluster.start_all();
    cluster.ready();

    for artifact in ["spec", "retired"] {
        assert_eq!(cluster.post(1, &happening_now(artifact, "approved")).problem(), "clock-fenced");
    }
    assert_eq!(deploy(&cluster, &deployment_now('c')).problem(), "clock-fenced");
    assert_eq!(cluster.post(1, &happening_now("other", "draft")).status, 201);
    assert!(cluster.status(1)["trouble"].to_string().contains("the clock was ahead"));

    let restored = backups::restore_last(&cluster, &[]);
    assert_eq!(restored.get("/cluster").json()["trouble"], Value::Null);
    assert_eq!(restored.get("/projections/spec").json()["status"], "review");
    assert_eq!(restored.get("/projections/retired/cursor").status, 404);
    until("the ledger is read", || restored.get("/directives/login").json()["goal"] == "Log in.");
    assert_eq!(restored.get("/environments/production").json()["commit"], deployment('b')["commit"]);
    for artifact in ["spec", "retired"] {
        assert_eq!(restored.post(&happening_now(artifact, "approved")).status, 201);
        assert_eq!(restored.get(&format!("/projections/{artifact}")).json()["status"], "approved");
    }
    let (json, report) = ([("content-type", "application/json")], deployment_now('c').to_string());
    let deployed = restored.send("PUT", "/environments/production", &json, report.as_bytes());
    assert_eq!(deployed.json()["commit"], deployment('c')["commit"], "{deployed:?}");
    until("it is recorded", || restored.get("/environments/production").json()["commit"] == deployment('c')["commit"]);
    assert_eq!(restored.get("/cluster/ledger/verification").json()["is_sound"], true);
}

#[test]
fn sound_members_get_ready_beside_a_node_with_stamps_from_the_future() {
    let Some(cluster) = cluster("stamps from the future", &["eu", "us", "ap"], &[]) else { return };
    cluster.clock(1).set(0);
    cluster.start_all();
    cluster.numbers().for_each(|number| cluster.kill(number));
    cluster.clock(1).set(AHEAD_MS);
    cluster.start(1);
    until("it goes on alone", || cluster.post(1, &transition("spec", "early", "draft", &[])).status == 201);
    cluster.stop(1);
    cluster.clock(1).set(0);
    cluster.numbers().for_each(|number| cluster.start(number));
    for number in [2, 3] {
        let readiness = || cluster.network.as_client(|| cluster.client(number, BOUND).get("/readyz")).unwrap();
        until("a sound member is ready", || readiness().status == 200);
        until("it takes posts", || {
            cluster.post(number, &happening_now(&format!("at-{number}"), "draft")).status == 201
        });
    }
}
