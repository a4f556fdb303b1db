//! The default wait of a write for a second disk in its region.

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::node::Answer;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::cluster;
use super::ledger::ask;

const TRANSITIONS: &str = "/projections/transitions";

fn started(test: &str, regions: &[&'static str]) -> Option<Cluster> {
    let cluster = cluster(test, regions, &["--only", "projections"])?;
    cluster.start_all();
    cluster.ready();
    Some(cluster)
}

/// On a busy machine, a neighbour can be too slow to be waited for. Writes that it confirms quickly end that.
fn until_copied(what: &str, mut write: impl FnMut(usize) -> Option<u64>) {
    let mut attempts = 0..;
    until(what, || write(attempts.next().unwrap()) == Some(2));
}

fn copies(answer: &Answer) -> Option<u64> {
    assert!(answer.status < 300, "{answer:?}");
    answer.header("plimsoll-copies").parse().ok()
}

fn post(cluster: &Cluster, number: u8, id: &str) -> Answer {
    cluster.post(number, &transition(id, id, "draft", &[]))
}

fn status(cluster: &Cluster, number: u8) -> String {
    cluster.network.as_client(|| cli::run(&cluster.url(number), &["status", "--output", "text"])).answers
}

#[test]
fn every_kind_of_write_says_that_a_neighbour_has_it() {
    let Some(cluster) = started("copies of each kind of write", &["eu", "eu"]) else { return };
    let new = |kind: &str, attempt: usize| {
        let id = format!("{kind}-{attempt}");
        post(&cluster, 1, &id);
        id
    };
    until_copied("a post", |attempt| copies(&post(&cluster, 1, &format!("post-{attempt}"))));
    until_copied("a retry at the other node", |attempt| {
        let answer = post(&cluster, 2, &new("retry", attempt));
        copies(&answer).filter(|_| answer.status == 200)
    });
    until_copied("a deletion", |attempt| {
        let path = format!("/projections/{}", new("deletion", attempt));
        copies(&ask(&cluster, 1, ("DELETE", &path), &[], &Value::Null))
    });
    let undo = |id: &str, dry_run: bool| {
        let body = json!({"selection": {"artifact_id": id}, "dry_run": dry_run});
        copies(&ask(&cluster, 1, ("POST", "/writes/undo"), &[], &body))
    };
    until_copied("an undo", |attempt| undo(&new("undo", attempt), false));
    assert_eq!(undo("post-0", true), None, "a dry run writes nothing");
    until_copied("a new line and a repeated one", |attempt| {
        let [fresh, repeated] = [format!("line-{attempt}"), new("repeat", attempt)];
        let lines = format!(
            "{}\n{{\n{}\n",
            transition(&fresh, &fresh, "draft", &[]),
            transition(&repeated, &repeated, "draft", &[])
        );
        let (client, ndjson) = (cluster.client(1, BOUND), [("content-type", "application/x-ndjson")]);
        let send = || client.send("POST", "/projections/transitions/batch", &ndjson, lines.as_bytes());
        let answer = cluster.network.as_client(send).unwrap();
        let lines = Vec::from_iter(answer.text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
        assert_eq!(Vec::from_iter(lines.iter().map(|line| &line["status"])), [201, 400, 200]);
        assert_eq!(lines[1].get("copies"), None);
        lines[0]["copies"].as_u64().min(lines[2]["copies"].as_u64())
    });
    let alone = ask(&cluster, 1, ("POST", TRANSITIONS), &[("plimsoll-ack", "1")], &transition("a", "a", "draft", &[]));
    assert_eq!(copies(&alone), Some(1));
}

#[test]
fn a_node_with_a_hung_neighbour_answers_alone_and_reports_that_until_the_neighbour_is_back() {
    let Some(cluster) = started("a hung neighbour", &["eu", "eu", "us"]) else { return };
    until_copied("a post", |attempt| copies(&post(&cluster, 1, &format!("before-{attempt}"))));
    cluster.freeze(2);
    // The other region confirms too, but is not waited for.
    let mut ids = (0..).map(|number| format!("later-{number}"));
    until("it answers alone", || copies(&post(&cluster, 1, &ids.next().unwrap())) == Some(1));
    let report = "it has acknowledged writes with one copy";
    assert!(status(&cluster, 1).contains(report), "{}", status(&cluster, 1));
    assert_eq!(post(&cluster, 3, "elsewhere").status, 201);
    assert!(!status(&cluster, 3).contains(report), "the only node of a region has nothing to report");
    let wanted = [("plimsoll-ack", "3")];
    let explicit = ask(&cluster, 1, ("POST", TRANSITIONS), &wanted, &transition("b", "b", "draft", &[]));
    assert_eq!(explicit.problem(), "under-replicated");

    cluster.signal(2, "CONT");
    until("it waits again", || {
        post(&cluster, 1, &ids.next().unwrap());
        !status(&cluster, 1).contains(report)
    });
}
