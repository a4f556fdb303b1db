//! Nodes that run with `--only projections`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::{Cluster, until};
use serde_json::{Value, json};

use super::cluster;
use super::ledger::{all_vote, ask, form, leader};
use super::packages::files;

const ONLY_PROJECTIONS: [&str; 2] = ["--only", "projections"];

/// Every file below the folders of the ledger and of packages, with its bytes.
fn closed_files(data: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let (mut found, mut pending) = (BTreeMap::new(), vec![data.join("ledger"), data.join("blobs")]);
    while let Some(path) = pending.pop() {
        match fs::read_dir(&path) {
            Ok(entries) => pending.extend(entries.map(|entry| entry.unwrap().path())),
            Err(_) => found.extend(fs::read(&path).ok().map(|bytes| (path, bytes))),
        }
    }
    found
}

fn posts_reach_all(cluster: &Cluster) {
    cluster.ready();
    for number in cluster.numbers() {
        let post = json!({"artifact_id": format!("a{number}"), "transition_id": format!("t{number}"), "status": "new", "produced_refs": []});
        until("the post is accepted", || cluster.post(number, &post).status < 300);
    }
    cluster.converged();
    assert!(cluster.numbers().all(|number| cluster.facts(number) == 3));
}

#[test]
fn a_node_with_only_projections_keeps_its_seat_and_catches_up_when_it_runs_whole_again() {
    let Some(cluster) = cluster("a node with only projections", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let run = |number: u8, arguments: &[&str]| cluster.network.as_client(|| cli::run(&cluster.url(number), arguments));
    let voters = cluster.status(1)["ledger"]["voters"].clone();
    let partial = leader(&cluster);
    let whole = partial % 3 + 1;
    cluster.stop(partial);
    let before = closed_files(&cluster.data(partial));
    assert!(!before.is_empty());
    cluster.start_with_arguments(partial, &ONLY_PROJECTIONS);
    cluster.met();

    posts_reach_all(&cluster);
    let refused = ask(&cluster, partial, ("GET", "/directives"), &[], &Value::Null);
    assert_eq!((refused.status, refused.problem().as_str()), (503, "product-unavailable"));
    let site = tempfile::tempdir().unwrap();
    fs::write(site.path().join("index.html"), "hello").unwrap();
    let push = ["packages", "push", text(site.path()), "--producer", "ci", "--subject", "commit-1"];
    until("the other two take a package", || run(whole, &push).code == 0);
    let left = ask(&cluster, partial, ("POST", "/cluster/leave"), &[], &Value::Null);
    assert!(left.json()["detail"].as_str().unwrap().contains("without `--only projections`"), "{left:?}");
    assert_eq!(cluster.status(whole)["ledger"]["voters"], voters);
    let absent = json!([cluster.status(partial)["node_id"]]);
    until("the others name it as absent", || cluster.status(whole)["ledger"]["absent_voters"] == absent);

    cluster.stop(partial);
    assert!(closed_files(&cluster.data(partial)) == before, "the closed data has changed");
    cluster.start(partial);
    all_vote(&cluster);
    assert_eq!(cluster.status(partial)["ledger"]["voters"], voters);
    until("no voter is absent", || cluster.status(whole)["ledger"]["absent_voters"].is_null());
    let packages = || ask(&cluster, partial, ("GET", "/packages"), &[], &Value::Null).json();
    until("it has the package", || packages()["items"].as_array().is_some_and(|items| items.len() == 1));
    until("it has a copy of the file", || !files(&cluster.data(partial).join("blobs")).is_empty());
}

#[test]
fn a_cluster_with_only_projections_needs_no_ledger() {
    let Some(cluster) = cluster("a cluster with only projections", &["eu", "us", "ap"], &[]) else { return };
    cluster.numbers().for_each(|number| cluster.start_with_arguments(number, &ONLY_PROJECTIONS));
    cluster.met();
    posts_reach_all(&cluster);
    for number in cluster.numbers() {
        until("it is ready, without trouble", || {
            cluster.get(number, "/readyz") == json!({"ready": true, "reason": null})
        });
        let metrics = ask(&cluster, number, ("GET", "/metrics"), &[], &Value::Null).text;
        // The alerts about the ledger need its metrics. Backups are watched as at any node.
        assert!(!metrics.contains("plimsoll_ledger_") && metrics.contains("plimsoll_backup_"), "{metrics}");
        assert!(!cluster.data(number).join("ledger").exists() && !cluster.data(number).join("blobs").exists());
    }
    until("a node leaves", || ask(&cluster, 3, ("POST", "/cluster/leave"), &[], &Value::Null).status == 204);
}

#[test]
fn a_node_with_only_projections_forgets_no_voter_while_it_reaches_no_ledger() {
    let Some(cluster) = cluster("all voters are down", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let path = format!("/cluster/members/{}", cluster.status(3)["node_id"].as_str().unwrap());
    until("the first node knows of the seat", || {
        cluster.log(1).matches("a member has a seat in the ledger").count() >= 2
    });
    cluster.kill(2);
    cluster.kill(3);
    cluster.stop(1);
    cluster.start_with_arguments(1, &ONLY_PROJECTIONS);

    let forget = || ask(&cluster, 1, ("DELETE", &path), &[], &Value::Null);
    until("the member is down", || forget().problem() != "member-connected");
    assert_eq!(forget().problem(), "quorum-at-risk");
}
