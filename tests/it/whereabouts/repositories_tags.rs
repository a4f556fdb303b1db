//! Tags where a commit is taken: in deployments, and in the routes of a queue.

use std::fs;

use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Node};
use plimsoll_tests::trunk::send;
use serde_json::json;

use super::repositories::{change, entry, follow, follow_with, until_step};
use super::team::Team;

fn report_once(node: &Node, key: &str, commit: &str) -> Answer {
    let headers = [("content-type", "application/json"), ("idempotency-key", key)];
    node.send("PUT", "/environments/eu", &headers, json!({"commit": commit}).to_string().as_bytes())
}

#[track_caller]
fn report(node: &Node, key: &str, commit: &str) -> Answer {
    let mut answer = None;
    until("the report is answered", || answer.insert(report_once(node, key, commit)).status != 503);
    answer.unwrap()
}

#[test]
fn a_deployed_tag_keeps_its_commit_when_it_moves_and_a_retry_gets_the_first_answer() {
    let team = follow(3);
    let (node, tag) = (team.trunk.node(), "acme/web@v1.1.0");
    let old = change(&team, "login", "Log in (#7)");
    team.trunk.git(&["tag", "v1.1.0"]);
    let first = report(node, "k1", tag).json();
    assert_eq!(first["commit"], format!("acme/web@{old}"));

    let new = change(&team, "logout", "Log out (#8)");
    team.trunk.git(&["tag", "--force", "v1.1.0"]);
    for node in team.trunk.running() {
        assert_eq!(report(node, "k1", tag).json(), first);
    }
    assert_eq!(report(node, "k1", "acme/web@v1.0.0").problem(), "key-reused");
    until_step(&team, "acme/web#8", "running behind eu");
    assert_eq!(report(node, "k2", tag).json()["commit"], format!("acme/web@{new}"));
    until_step(&team, "acme/web#8", "running running eu");

    fs::rename(team.trunk.path("web"), team.trunk.path("away")).unwrap();
    assert_eq!(report(node, "k1", tag).json(), first, "a retry needs no git");
    assert_eq!(report_once(node, "k3", tag).problem(), "source-unavailable");
    assert_eq!(report(node, "k4", &format!("acme/web@{old}")).status, 200, "nor does a commit");
}

#[test]
fn each_form_of_a_tag_is_stored_as_its_commit_without_a_remark() {
    let team = follow(1);
    team.succeeds(&["deployed", "v1.0.0", "--to", "eu"]);
    let commit = change(&team, "login", "Log in (#7)");
    for tag in ["20260422", "api/v2.0.0", "web@3.0.0"] {
        team.trunk.git(&["tag", tag]);
    }
    team.trunk.git(&["tag", "--annotate", "--message", "A release", "v1.1.0"]);
    let annotation = team.trunk.git(&["rev-parse", "v1.1.0"]);
    until("the tags are fetched", || team.trunk.node().get("/repositories").json()["items"][0]["tags"] == 5);
    let (url, with_sign) = ("https://github.com/Acme/Web.git@v1.1.0", "acme/web@web@3.0.0");
    for what in ["v1.1.0", url, "20260422", "acme/web@20260422", "api/v2.0.0", with_sign, &annotation] {
        let run = team.succeeds(&["deployed", what, "--to", "eu", "--output", "text"]);
        assert!(run.remarks.is_empty() && run.answers.contains(&format!("acme/web@{commit}")), "{what}: {run:?}");
    }
}

#[test]
fn a_retry_gets_the_first_answer_after_the_node_has_learned_that_an_id_is_a_tag() {
    let team = follow(1);
    let (node, commit) = (team.trunk.node(), team.trunk.git(&["rev-parse", "HEAD"]));
    let object =
        format!("object {commit}\ntype commit\ntag v1.0.1\ntagger test <test@example.com> 1 +0000\n\nA release\n");
    let annotation = team.trunk.git_with(&["mktag"], &object);
    let mut first = report(node, "k1", &annotation).json();
    assert!(first.as_object_mut().unwrap().remove("warning").is_some(), "git does not have it yet");
    team.trunk.git(&["update-ref", "refs/tags/v1.0.1", &annotation]);
    until("the tag is fetched", || node.get("/repositories").json()["items"][0]["tags"] == 2);
    assert_eq!(report(node, "k1", &annotation).json(), first);
    assert_eq!(report(node, "k2", &annotation).json()["commit"], format!("acme/web@{commit}"));
}

#[test]
fn a_tag_that_cannot_be_deployed_names_the_cause() {
    let team = follow_with(1, |trunk| entry(trunk, "acme", "acme/fork", "web"));
    let long = "v".repeat(220);
    team.trunk.git(&["tag", &long]);
    for (commit, cause) in [
        ("acme/web@v7.7.7", "acme/web has no tag v7.7.7"),
        ("acme/web@main", "acme/web has no tag main"),
        ("acme/api@v1.0.0", "acme/api is not followed"),
        ("v1.0.0", "several repositories are followed"),
        (&format!("acme/web@{long}"), "too long"),
    ] {
        let answer = send(team.trunk.node(), "PUT", "/environments/eu", &json!({"commit": commit}));
        assert!(answer.status == 422 && answer.text.contains(cause), "{commit}: {}", answer.text);
    }
}

#[test]
fn the_routes_of_a_queue_take_a_tag_of_its_repository() {
    let team = Team::start(1);
    let commit = team.trunk.commit("Log in (#7)");
    team.trunk.git(&["tag", "--annotate", "--message", "A release", "v1.0.0"]);
    team.trunk.ingest();
    team.trunk.wait_for(&commit, "green");
    let annotation = team.trunk.git(&["rev-parse", "v1.0.0"]);
    for name in ["v1.0.0", "acme%2Fweb@v1.0.0", &annotation] {
        for route in ["/commits/", "/green?contains=", "/why?commit="] {
            let path = format!("{route}{name}");
            until(&format!("{path} is found"), || {
                let answer = team.trunk.get(&path);
                answer.status == 200 && answer.text.contains(&commit)
            });
        }
    }
    for name in ["v7.7.7", "acme%2Fapi@v1.0.0"] {
        assert_eq!(team.trunk.get(&format!("/commits/{name}")).status, 422, "{name}");
    }
}
