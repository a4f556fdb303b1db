//! Reports at a node that has no quorum.

use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Node};
use serde_json::{Value, json};

use super::deployments::history;
use super::repositories::{change, follow, until_step};
use super::team::{Team, steps};

fn report_or_later(node: &Node, key: &str, report: &Value) -> Answer {
    let headers = [("content-type", "application/json"), ("idempotency-key", key), ("prefer", "wait=1, Respond-Async")];
    node.send("PUT", "/environments/eu", &headers, report.to_string().as_bytes())
}

/// Leaves the first node alone.
fn lose_quorum(team: &mut Team) {
    (1..3).for_each(|number| team.trunk.kill_node(number));
    until("the node has no quorum", || team.trunk.node().get("/cluster").json()["ledger"]["state"] == "no_majority");
}

/// Kills the first node, and lets the others go on without it.
fn change_sides(team: &mut Team) {
    team.trunk.kill_node(0);
    (1..3).for_each(|number| team.trunk.start_node(number));
    team.trunk.leader();
}

#[test]
fn a_report_without_a_quorum_shows_at_once_survives_a_kill_and_reaches_the_ledger_once_at_its_time() {
    let mut team = follow(3);
    let [a, b, c] = [2, 3, 4].map(|number| change(&team, "file", &format!("Change (#{number})")));
    until_step(&team, "#4", "merged merged main");
    team.succeeds(&["deployed", &a, "--to", "eu"]);
    until_step(&team, "#2", "running running eu");
    lose_quorum(&mut team);

    for _ in 0..2 {
        let kept = report_or_later(team.trunk.node(), "k1", &json!({"commit": b}));
        assert_eq!((kept.status, kept.header("preference-applied")), (202, "respond-async"), "{}", kept.text);
    }
    assert_eq!(report_or_later(team.trunk.node(), "k1", &json!({"commit": c})).problem(), "key-reused");
    assert_eq!(team.succeeds(&["deployed", &b, "--to", "ap", "--or-later"]).json()["pending"], true);
    assert_eq!(steps(&team.succeeds(&["where", "#3"]).json())[1..], ["running running eu", "running running ap"]);
    assert_eq!(history(&team, "eu"), [&*b, &a]);
    assert!(team.trunk.node().get("/metrics").text.contains("plimsoll_backlog_reports 2\n"));
    let leaving = team.trunk.node().send("POST", "/cluster/leave", &[], &[]);
    assert!(leaving.text.contains("its backlog has reports"), "{}", leaving.text);

    change_sides(&mut team);
    team.succeeds(&["deployed", &c, "--to", "eu"]);
    team.trunk.start_node(0);
    until("the backlog is handed on", || team.trunk.node().get("/cluster").json()["backlog"].is_null());
    assert_eq!(history(&team, "eu"), [&*c, &b, &a]);
    for node in team.trunk.running() {
        until("each node has the other report", || node.get("/environments/ap").json()["commit"] == *b);
    }
}

#[test]
fn a_report_that_the_ledger_refuses_later_shows_in_the_status() {
    let mut team = follow(3);
    let package = team.package("site", &team.trunk.git(&["rev-parse", "HEAD"]));
    lose_quorum(&mut team);
    let report = |key, body| report_or_later(team.trunk.node(), key, &body).status;
    assert_eq!(report("k1", json!({"package_id": "00000000000000aa"})), 404, "the node must know the package");
    assert_eq!(report("k2", json!({"manifest_digest": package["manifest_digest"]})), 202);

    change_sides(&mut team);
    let path = format!("/packages/{}", package["id"].as_str().unwrap());
    until("the package is deleted", || team.trunk.node().send("DELETE", &path, &[], &[]).status != 503);
    team.trunk.start_node(0);
    until("the refusal is counted", || {
        team.trunk.node().get("/metrics").text.contains("plimsoll_backlog_refusals_total 1\n")
    });
    let status = team.succeeds(&["status", "--output", "text"]).answers;
    assert!(status.contains("a deployment to eu") && status.contains("there is no such package"), "{status}");
}
