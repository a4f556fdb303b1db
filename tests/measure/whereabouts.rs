//! How soon a node tells where a change is, in a busy repository.

use std::fmt::Write as _;
use std::thread;
use std::time::Instant;

use plimsoll_tests::cluster::until;
use plimsoll_tests::node::Node;
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::{Value, json};

use crate::process::resident_max_mib;
use crate::table::{Table, digits};

const ARTIFACTS: usize = 100_000;
const PULL_REQUESTS: usize = 10_000;
const PACKAGES: usize = 1_000;
const PACKAGE_NAMES: usize = 10;
const ENVIRONMENTS: usize = 10;

/// For each way in, at each node.
const QUESTIONS: usize = 500;

const DELIVERIES: usize = 20;

/// It only sends webhooks, and is never called.
const FORGE: &str = "forge = 'gitlab'\nforge_api = 'https://git.example/api/v4'\npoll_s = 0\ndeployments = ['live-*']\n\
    deployed_by = 'guess'";

const BATCH_ARTIFACTS: usize = 2_500;
const WRITERS: usize = 16;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    plimsoll_tests::machine::command("git", &["--version"])?;
    let mut trunk = Trunk::empty();
    let queue = trunk.queue_table("main", "runner = 'fake'\npoll_s = 0\nrepository = 'acme/web'");
    let repository = format!("tenant = 'acme'\nname = 'acme/web'\ngit = {:?}\n{FORGE}", trunk.path("web"));
    trunk.serve(3, &format!("gitlab_secrets = 'acme:hush'\n{queue}[[repositories]]\n{repository}"));
    let commits = merge_all(&trunk);
    track_all(trunk.node());
    let digests = release_all(trunk.node(), &commits);
    for node in trunk.running() {
        until("each node has all facts", || node.get("/cluster").json()["facts"] == 2 * ARTIFACTS);
        assert_eq!(send(node, "GET", "/where?of=acme/web%231", &Value::Null).status, 200);
    }
    let ways: [(&str, &dyn Fn(usize) -> String); 5] = [
        ("pull request", &|number| format!("acme/web%23{number}")),
        ("commit", &|number| commits[number - 1][..12].to_owned()),
        ("artifact", &|number| format!("spec-{number}")),
        ("directive", &|number| format!("goal-{number}")),
        ("digest", &|number| digests[number % PACKAGES].clone()),
    ];
    for (way, name) in ways {
        let questions = trunk.running().flat_map(|node| (0..QUESTIONS).map(move |_| node)).enumerate();
        // The factor is prime, so no change is asked for twice.
        let mut taken: Vec<f64> =
            questions.map(|(turn, node)| ask(node, &name(turn * 7_919 % PULL_REQUESTS + 1))).collect();
        taken.sort_by(f64::total_cmp);
        let what = format!("by {way}, at each of three nodes: p99 (p50 is {} ms)", digits(taken[taken.len() / 2]));
        table.cost(&what, taken[taken.len() * 99 / 100], "ms");
    }
    let slowest = (0..DELIVERIES).map(|turn| deliver(&trunk, turn, &commits[0])).fold(0.0, f64::max);
    table.cost("a forge's delivery shows at all three nodes: the slowest of 20", slowest, "ms");
    trunk.kill_node(0);
    trunk.start_node(0);
    let started = Instant::now();
    until("the node answers", || trunk.node().get("/where?of=acme/web%231").status == 200);
    table.row(
        "the first answer after a restart, with all indexes built",
        format!("{} s", digits(started.elapsed().as_secs_f64())),
    );
    table.row("the most memory of that node", format!("{} MiB", digits(resident_max_mib(trunk.node().process_id()))));
    Ok(())
}

/// Returns the milliseconds.
fn ask(node: &Node, name: &str) -> f64 {
    let begun = Instant::now();
    let answer = node.get(&format!("/where?of={name}"));
    let taken = begun.elapsed().as_secs_f64() * 1e3;
    let steps = answer.json()["steps"].as_array().map_or(0, Vec::len);
    assert!(steps >= 3 + ARTIFACTS / PULL_REQUESTS + ENVIRONMENTS, "{name}: {}", answer.text);
    taken
}

/// Delivers a deployment to one node. Returns the milliseconds until all nodes show it.
fn deliver(trunk: &Trunk, turn: usize, commit: &str) -> f64 {
    let environment = format!("live-{turn:02}");
    let delivery = json!({
        "object_kind": "deployment", "project": {"path_with_namespace": "acme/web"}, "deployment_id": turn, "status": "success",
        "status_changed_at": "2026-04-22 18:04:11 +0000", "environment": environment,
        "commit_url": format!("https://git.example/acme/web/-/commit/{commit}"),
    });
    let headers = [("x-gitlab-token", "hush"), ("content-type", "application/json")];
    let receiver = trunk.running().nth(turn % 3).expect("three nodes run");
    let begun = Instant::now();
    assert_eq!(receiver.send("POST", "/webhooks/gitlab/acme", &headers, delivery.to_string().as_bytes()).status, 204);
    for node in trunk.running() {
        until("the delivery shows", || node.get("/where?of=acme/web%231").text.contains(&environment));
    }
    begun.elapsed().as_secs_f64() * 1e3
}

fn url(number: usize) -> String {
    format!("https://github.com/acme/web/pull/{number}")
}

/// Each pull request has a directive, and a commit that is reported. Returns the commits, oldest first.
fn merge_all(trunk: &Trunk) -> Vec<String> {
    let mut import = String::new();
    for title in (1..=PULL_REQUESTS).map(|number| format!("Change something (#{number})")) {
        let committer = "committer test <test@example.com> 1776000000 +0000";
        writeln!(import, "commit refs/heads/main\n{committer}\ndata {}\n{title}", title.len()).expect("a string grows");
    }
    trunk.git_with(&["fast-import", "--quiet"], &import);
    let commits: Vec<String> = trunk.git(&["rev-list", "--reverse", "main"]).lines().map(str::to_owned).collect();
    trunk.ingest();
    trunk.wait_for(&commits[PULL_REQUESTS - 1], "green");
    let node = trunk.node();
    thread::scope(|scope| {
        for writer in 1..=WRITERS {
            let commits = &commits;
            scope.spawn(move || {
                for number in (writer..=PULL_REQUESTS).step_by(WRITERS) {
                    write(
                        node,
                        "PUT",
                        &format!("/directives/goal-{number}"),
                        &json!({"goal": "A goal.", "pr_url": url(number)}),
                    );
                    let merged =
                        json!({"pr_url": url(number), "pr_state": "merged", "merge_commit": commits[number - 1]});
                    write(node, "PUT", "/pull-requests/state", &merged);
                }
            });
        }
    });
    commits
}

/// Each artifact has a ref that is resolved to a pull request.
fn track_all(node: &Node) {
    for first in (0..ARTIFACTS).step_by(BATCH_ARTIFACTS) {
        let mut lines = String::new();
        for artifact in first..first + BATCH_ARTIFACTS {
            let number = artifact % PULL_REQUESTS + 1;
            let pending = json!({"kind": "pending", "target_repo": "acme/web", "idempotency_key": "k"});
            let resolved = json!({
                "kind": "resolved", "target_repo": "acme/web", "idempotency_key": "k", "number": number, "url": url(number),
                "created_at": "2026-04-22T18:04:11Z",
            });
            for (status, produced) in [("in_review", pending), ("merged", resolved)] {
                let id = format!("spec-{artifact}");
                let line = json!({"artifact_id": id, "transition_id": format!("{id}-{status}"), "status": status, "produced_refs": [produced]});
                writeln!(lines, "{line}").expect("a string grows");
            }
        }
        assert_eq!(node.post_batch(&lines).status, 200);
    }
}

/// Every tenth commit is packaged and deployed. Returns the digests.
fn release_all(node: &Node, commits: &[String]) -> Vec<String> {
    let release = |(number, commit): (usize, &String)| {
        let (name, subject) = (format!("service-{}", number % PACKAGE_NAMES), format!("acme/web@{commit}"));
        let package = json!({"name": name, "producer": "ci", "subject": subject, "retention_class": "transient"});
        let id = write(node, "POST", "/packages", &package)["id"].take();
        write(node, "POST", &format!("/packages/{}/finalize", id.as_str().expect("an id")), &json!({}));
        let deployed =
            write(node, "PUT", &format!("/environments/e-{}", number % ENVIRONMENTS), &json!({"package_id": id}));
        deployed["manifest_digest"].as_str().expect("a digest").to_owned()
    };
    commits.iter().step_by(PULL_REQUESTS / PACKAGES).enumerate().map(release).collect()
}

fn write(node: &Node, method: &str, path: &str, body: &Value) -> Value {
    let answer = send(node, method, path, body);
    assert!(answer.status < 300, "{path}: {}", answer.text);
    answer.json()
}
