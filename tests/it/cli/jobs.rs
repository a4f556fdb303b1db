//! `plimsoll artifacts watch` as a job.

mod commands;
mod model;
mod state_files;

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command};

use plimsoll_tests::cli::{Run, finish};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, OTHER_TOKEN, Start, TOKEN, binary};
use plimsoll_tests::trace::transition;
use plimsoll_tests::{machine, root};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::tutorial::{examples, stable_words};

/// Notes the start of each run in the file `runs`. For the artifact `ID`, it hangs while `ID.hang` exists, and fails if `ID.fail` does.
const SCRIPT: &str = r#"#!/bin/sh
id=$PLIMSOLL_ARTIFACT_ID
printf '%s %s %s %s\n' "$id" "$PLIMSOLL_RUN_KEY" "$PLIMSOLL_FRESHNESS" $$ >> runs
while [ -e "$id.hang" ]; do sleep 0.05; done
[ ! -e "$id.fail" ]
"#;

const WATCH: &str = "plimsoll artifacts watch --status approved --state job.state";

/// The folder of a job, with the script `./act`.
struct Folder {
    folder: TempDir,
    url: String,
    token: &'static str,
}

/// A line of the file `runs`.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Started {
    artifact: String,
    key: String,
    freshness: String,
    process: String,
}

/// A job that keeps running. It is killed when it is dropped.
struct Running(Child);

impl Folder {
    fn new(url: &str, token: &'static str) -> Self {
        let folder = Self { folder: tempfile::tempdir().unwrap(), url: url.to_owned(), token };
        fs::write(folder.path("act"), SCRIPT).unwrap();
        fs::set_permissions(folder.path("act"), fs::Permissions::from_mode(0o755)).unwrap();
        folder
    }

    fn with_node() -> (Self, Node) {
        let mut folder = Self::new("", TOKEN);
        let tokens = format!("acme:{TOKEN}:read+write+tokens,other:{OTHER_TOKEN}");
        let node = Start::on(&folder.path("data")).variable("PLIMSOLL_TOKENS", &tokens).start().unwrap();
        folder.url.clone_from(&node.url);
        (folder, node)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    fn shell(&self, line: &str) -> Command {
        let path = format!("{}:{}", binary().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(&self.folder).env("PATH", path);
        shell.env("PLIMSOLL_URL", &self.url).env("PLIMSOLL_TOKEN", self.token);
        shell
    }

    fn run(&self, line: &str) -> Run {
        finish(self.shell(line), "")
    }

    #[track_caller]
    fn succeed(&self, line: &str) -> String {
        let done = self.run(line);
        assert_eq!(done.code, 0, "{line}: {done:?}");
        done.answers
    }

    /// Runs the job with `--once`, and returns the artifacts for which it has started the command.
    #[track_caller]
    fn once(&self, options: &str) -> Vec<String> {
        let before = self.runs().len();
        self.succeed(&format!("{WATCH} --once {options} -- ./act"));
        let mut artifacts = Vec::from_iter(self.runs().drain(before..).map(|run| run.artifact));
        artifacts.sort();
        artifacts
    }

    /// Starts a command whose output goes to the files `answers` and `remarks`, and waits for its first position.
    fn start(&self, line: &str) -> Running {
        let [answers, remarks] = ["answers", "remarks"].map(|name| File::create(self.path(name)).unwrap());
        let mut job = Running(self.shell(&format!("exec {line}")).stdout(answers).stderr(remarks).spawn().unwrap());
        until("the job prints its position", || {
            let remarks = self.read("remarks");
            assert!(job.0.try_wait().unwrap().is_none(), "{remarks}");
            remarks.contains("following from here") || remarks.contains("{\"position\":")
        });
        job
    }

    fn runs(&self) -> Vec<Started> {
        let lines = self.read("runs");
        let started = |line: &str| {
            let mut words = line.strip_suffix('\n')?.rsplitn(4, ' ').map(str::to_owned);
            let (process, freshness, key) = (words.next()?, words.next()?, words.next()?);
            Some(Started { artifact: words.next()?, key, freshness, process })
        };
        lines.split_inclusive('\n').filter_map(started).collect()
    }

    fn runs_of(&self, artifact: &str) -> Vec<Started> {
        self.runs().into_iter().filter(|run| run.artifact == artifact).collect()
    }

    #[track_caller]
    fn wait_for_runs(&self, artifact: &str, count: usize) -> Vec<Started> {
        until(&format!("{count} runs for {artifact}"), || self.runs_of(artifact).len() >= count);
        self.runs_of(artifact)
    }
}

impl Running {
    fn signal(&self, name: &str) {
        machine::command("kill", &[&format!("-{name}"), &self.0.id().to_string()]).unwrap();
    }

    fn exit_code(mut self) -> Option<i32> {
        until("the job ends", || self.0.try_wait().unwrap().is_some());
        self.0.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[track_caller]
fn wait_for_end_of(process: &str) {
    let state = || machine::command("ps", &["-o", "stat=", "-p", process]);
    until("the process ends", || state().ok().is_none_or(|state| state.trim().starts_with('Z')));
}

/// Posts a status under an id of its own.
fn set(node: &Node, artifact: &str, status: &str) {
    let id = format!("{:x}", std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0));
    assert_eq!(node.post(&transition(artifact, &id, status, &[])).status, 201);
}

#[test]
fn the_guide_goes_as_it_shows() {
    let (folder, _node) = Folder::with_node();
    let guide = fs::read_to_string(root().join("docs/guides/jobs.md")).unwrap();
    let script = guide.split_once("```sh\n").unwrap().1.split_once("```").unwrap().0;
    fs::write(folder.path("create-tickets.sh"), script).unwrap();
    for (line, shown) in examples("docs/guides/jobs.md") {
        let answers = folder.succeed(&format!("{line} 2>&1"));
        if !shown.is_empty() {
            assert_eq!(stable_words(&answers), stable_words(&shown), "{line}");
        }
    }
}

#[test]
fn watch_prints_its_first_position_as_json() {
    let (folder, node) = Folder::with_node();
    set(&node, "spec", "draft");
    let _watch = folder.start("plimsoll --output json artifacts watch");
    until("the line is whole", || folder.read("remarks").ends_with('\n'));
    let first: Value = serde_json::from_str(&folder.read("remarks")).unwrap();
    let list = folder.succeed(&format!("plimsoll list --all --position {}", first["position"].as_str().unwrap()));
    assert!(list.contains("spec") && folder.read("answers").is_empty(), "{list}");
}

#[test]
fn without_a_command_each_entry_is_printed_at_once() {
    let (folder, node) = Folder::with_node();
    set(&node, "old", "approved");
    let _job = folder.start("plimsoll --output json artifacts watch --status approved --parallel 1");
    for (artifact, status) in [("old", "approved"), ("other", "draft"), ("new", "approved")] {
        set(&node, artifact, status);
    }
    until("a line is printed", || folder.read("answers").ends_with('\n'));
    let line: Value = serde_json::from_str(&folder.read("answers")).unwrap();
    assert_eq!([&line["artifact_id"], &line["status"], &line["freshness"]], ["new", "approved", "current"]);
    let existing = folder.succeed("plimsoll artifacts watch --status approved --existing --once --parallel 1");
    assert_eq!(existing, "new  approved\nold  approved\n");
}

#[test]
fn undoing_many_approvals_and_rejections_causes_no_run() {
    let (folder, node) = Folder::with_node();
    let post_all = |status: &str| {
        let line =
            |number| format!("{}\n", transition(&format!("spec-{number}"), &format!("{status}-{number}"), status, &[]));
        node.post_batch(&String::from_iter((0..30).map(line)));
    };
    post_all("draft");
    assert_eq!(folder.once(""), [""; 0]);
    let before = node.get("/whoami").json()["time"].as_str().unwrap().to_owned();
    post_all("approved");
    assert_eq!(folder.once("").len(), 30);
    for repair in ["undo", "redo"] {
        folder.succeed(&format!("plimsoll artifacts {repair} --since '{before}' --yes"));
        assert_eq!(folder.once(""), [""; 0], "{repair}");
    }
}

#[test]
fn undeleting_what_was_deleted_before_the_first_start_causes_no_run() {
    let (folder, node) = Folder::with_node();
    for artifact in ["undeleted", "posted"] {
        set(&node, artifact, "approved");
    }
    folder.succeed("plimsoll artifacts delete undeleted posted");
    assert_eq!(folder.once(""), [""; 0]);
    folder.succeed("plimsoll artifacts undelete undeleted");
    set(&node, "posted", "approved");
    assert_eq!(folder.once(""), ["posted"]);
}

#[test]
fn the_log_says_which_writes_have_lost() {
    let (folder, node) = Folder::with_node();
    for (id, mut fields) in [
        ("rejection", json!({"status": "rejected", "title": "Refunds"})),
        ("late", json!({"status": "approved", "occurred_at": "2020-01-01T00:00:00Z"})),
        ("bob", json!({"attributes": {"owner": "bob"}})),
        ("ann", json!({"attributes": {"owner": "ann"}})),
    ] {
        (fields["artifact_id"], fields["transition_id"]) = ("spec".into(), id.into());
        assert_eq!(node.post(&fields).status, 201);
    }
    let standing = || {
        let log = folder.run("plimsoll --output json artifacts log").lines();
        let standing = log.iter().filter(|write| write["superseded"] != true);
        Vec::from_iter(standing.map(|write| write["transition_id"].as_str().unwrap_or("deletion"))).join(" ")
    };
    assert_eq!(standing(), "rejection ann");
    assert!(folder.succeed("plimsoll artifacts log --transition late").ends_with("  late  (superseded)\n"));
    for (change, expected) in [
        ("artifacts undo --transition rejection --yes", "late ann"),
        ("artifacts delete spec", "deletion"),
        ("artifacts undelete spec", "late ann"),
    ] {
        folder.succeed(&format!("plimsoll {change}"));
        assert_eq!(standing(), expected, "{change}");
    }
}
