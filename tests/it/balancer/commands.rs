//! Commands work behind a load balancer, or refuse it before they do anything.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;

use plimsoll_tests::balancer::Balancer;
use plimsoll_tests::cli::{self, Run, run, run_with, text};
use plimsoll_tests::cluster::{BOUND, until};
use plimsoll_tests::machine::not_run;
use plimsoll_tests::node::{BACKUP_TOKEN, Client, Start};
use serde_json::{Value, json};

use super::balanced;

fn transition(artifact: &str, id: &str, status: &str) -> Value {
    json!({"artifact_id": artifact, "transition_id": id, "status": status, "produced_refs": []})
}

#[track_caller]
fn succeeds(run: Run) -> Run {
    assert_eq!(run.code, 0, "{run:?}");
    run
}

#[track_caller]
fn refuses_the_balancer(run: &Run) {
    assert!(run.code == 2 && run.remarks.contains("the URL is a load balancer"), "{run:?}");
}

fn run_as_backup(url: &str, arguments: &[&str]) -> Run {
    let mut command = cli::command(url, arguments);
    command.env("PLIMSOLL_TOKEN", BACKUP_TOKEN);
    cli::finish(command, "")
}

/// The nodes that have served requests that begin so, and have not refused them as those of another node.
fn nodes_serving(balancer: &Balancer, beginning: &str) -> BTreeSet<String> {
    let served = balancer.requests().into_iter().filter(|line| line.starts_with(beginning) && !line.contains(" 421 "));
    served.map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn commands_about_one_node_refuse_a_load_balancer() {
    let Some((nodes, balancer)) = balanced("commands about one node behind a load balancer", &[]) else { return };
    nodes.form_ledger();
    for command in [&["cluster", "leave"][..], &["cluster", "ledger", "recover"], &["cluster", "ledger", "verify"]] {
        refuses_the_balancer(&run(&balancer.url, command));
    }
    assert_eq!(nodes_serving(&balancer, "POST"), BTreeSet::new());
    assert_eq!(run(&balancer.url, &["cluster", "members"]).json()["members"].as_array().unwrap().len(), 2);

    let of_one_node = Balancer::start(&[nodes.url(2)]).unwrap();
    assert_eq!(run(&of_one_node.url, &["cluster", "ledger", "verify"]).json()["is_sound"], true);
}

#[test]
fn a_backup_through_a_load_balancer_is_that_of_one_node() {
    let Some((nodes, balancer)) = balanced("a backup behind a load balancer", &[]) else { return };
    nodes.form_ledger();
    for number in nodes.numbers() {
        let id = format!("at-{number}");
        assert_eq!(nodes.client(number).post(&transition(&id, &id, "open")).unwrap().status, 201);
    }
    succeeds(run_with(&nodes.url(1), &["directives", "put", "plan", "-"], "text"));
    nodes.converged();
    let backups = nodes.folder().join("backups");
    assert_eq!(run_as_backup(&balancer.url, &["backup", text(&backups)]).json()["facts"], 3);
    assert_eq!(nodes_serving(&balancer, "").len(), 1);
    succeeds(run("", &["restore", text(&backups), "--check"]));
    refuses_the_balancer(&run_as_backup("", &["restore", text(&backups), "--check", "--compare", &balancer.url]));
}

#[test]
fn a_package_is_pushed_and_pulled_although_a_node_is_cut_off() {
    let Some((nodes, balancer)) = balanced("packages behind a load balancer", &[]) else { return };
    nodes.form_ledger();
    let (source, target) = (nodes.folder().join("source"), nodes.folder().join("target"));
    fs::create_dir(&source).unwrap();
    let push = |names: [&str; 3]| {
        for name in names {
            fs::write(source.join(name), name.repeat(100_000)).unwrap();
        }
        run(&balancer.url, &["packages", "push", text(&source), "--producer", "ci", "--subject", "build"])
    };
    succeeds(push(["a", "b", "c"]));
    let leader = nodes.status(1)["ledger"]["leader"].clone();
    nodes.cut_off(nodes.numbers().find(|number| nodes.status(*number)["node_id"] != leader).unwrap());
    let package = push(["d", "e", "f"]).json();
    let id = package["id"].as_str().unwrap();
    assert_eq!(run(&balancer.url, &["packages", "pull", id, text(&target)]).json()["fetched"], 6);
    assert_eq!(run(&balancer.url, &["packages", "manifest", id, "--verify", text(&target)]).json()["equal"], true);
}

#[test]
fn an_import_keeps_its_order_at_one_node_and_resumes_at_any() {
    let Some((nodes, balancer)) = balanced("an import behind a load balancer", &[]) else { return };
    let (file, progress) = (nodes.folder().join("lines.ndjson"), nodes.folder().join("progress"));
    let import = |count: u32| {
        let mut lines = String::new();
        for number in 0..count {
            let artifact = format!("specs/{}/{}", "long".repeat(50), number % 500);
            writeln!(lines, "{}", transition(&artifact, &format!("t-{number}"), &format!("s{number}"))).unwrap();
        }
        fs::write(&file, lines).unwrap();
        run(&balancer.url, &["artifacts", "import", text(&file), "--resume", text(&progress)]).json()["accepted"]
            .clone()
    };
    assert_eq!(import(12_000), 12_000);
    until("nginx has logged the last batch", || balancer.requests().last().unwrap().contains("/batch 200"));
    assert_eq!(nodes_serving(&balancer, "POST").len(), 1);
    for count in [12_001, 12_002, 12_003] {
        assert_eq!(import(count), count);
    }
}

#[test]
fn a_command_does_not_mix_the_answers_of_nodes_that_differ() {
    let Some((nodes, balancer)) = balanced("reads behind a load balancer", &[]) else { return };
    nodes.cut_off(3);
    for id in ["first", "second", "third"] {
        assert_eq!(nodes.client(3).post(&transition("spec", id, id)).unwrap().status, 201);
    }
    // The first request of a command has the first turn.
    let from_the_third = || Balancer::start(&[3, 1, 2].map(|number| nodes.url(number))).unwrap();
    assert_eq!(run(&from_the_third().url, &["artifacts", "explain", "spec"]).json()["explanation"]["status"], "third");
    assert_eq!(succeeds(run(&from_the_third().url, &["history", "spec", "--limit", "1", "--all"])).lines().len(), 3);

    let version = run(&nodes.url(3), &["artifacts", "cursor", "spec"]).json()["committed_version"].clone();
    succeeds(run(&from_the_third().url, &["artifacts", "delete", "spec", "--if-match", version.as_str().unwrap()]));
    let restored = run(&from_the_third().url, &["artifacts", "undelete", "spec"]);
    assert_eq!((restored.code, &restored.lines()[0]["outcome"]), (3, &"restored".into()), "the node is cut off");

    nodes.heal();
    nodes.converged();
    nodes.kill(1);
    assert_eq!(succeeds(run(&balancer.url, &["history", "spec", "--limit", "1", "--all"])).lines().len(), 3);
}

#[test]
fn a_batch_whose_body_arrives_in_pieces_gets_through_nginx_whole() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(folder.path()).start().unwrap();
    let started = Balancer::start(std::slice::from_ref(&node.url));
    let Ok(balancer) = started.map_err(|why| not_run("a batch behind nginx", &why)) else { return };
    // Blanks make the body longer than the buffers of the connections, and leave the node little to do.
    let line = |number| format!("{}{}\n", transition("spec", &format!("t-{number}"), "open"), " ".repeat(4_000));
    let body: String = (0..2_000).map(line).collect();
    let ndjson = [("content-type", "application/x-ndjson")];
    let client = Client::new(&balancer.url, BOUND);
    let answer = client.send("POST", "/projections/transitions/batch", &ndjson, body.as_bytes()).unwrap();
    assert_eq!(answer.text.matches("\"status\":201").count(), 2_000, "{:?}", answer.text.lines().last());
}
