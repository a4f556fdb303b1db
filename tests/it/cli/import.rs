//! `plimsoll artifacts import`, across refusals and interruptions.

pub(super) mod attributes;
mod repairs;

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli::{Background, Run, command, finish, run, text};
use plimsoll_tests::node::{Node, Start};
use plimsoll_tests::root;
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::node;

#[test]
fn export_and_import_preserve_projections() {
    let (before, data) = node();
    let lines = [
        transition("spec/1", "t-1", "in_review", &[pending("k")]),
        transition("spec/2", "t-2", "draft", &[]),
        transition("spec/1", "t-3", "merged", &[resolved("k", 7)]),
        transition("spec/2", "t-4", "größe", &[]),
    ];
    for line in &lines {
        let answer = before.post(line);
        assert_eq!(answer.status, 201, "{answer:?}");
    }
    let seen = |node: &Node| {
        let whole = |id| {
            let mut projection = run(&node.url, &["get", id]).json();
            // The stamps are new, so the old time is now an `occurred_at`.
            let stamped = ["committed_version", "updated_at", "occurred_at"];
            projection.as_object_mut().unwrap().retain(|field, _| !stamped.contains(&field.as_str()));
            projection
        };
        [whole("spec/1"), whole("spec/2")]
    };
    let (was, exported) = (seen(&before), data.path().join("exported"));
    let export = || run("", &["artifacts", "export", "--data-dir", text(data.path()), text(&exported)]);
    assert_eq!(export().code, 2, "the node still runs");
    assert!(before.stop().success());
    assert_eq!(export().json()["transitions"], 4);
    let (after, _data) = node();
    assert_eq!(run(&after.url, &["artifacts", "import", text(&exported.join("acme.ndjson"))]).json()["accepted"], 4);
    assert_eq!(seen(&after), was);
}

/// Enough for several requests.
const LINES: u64 = 12_000;

/// A file to import, and what an import leaves.
struct Files {
    directory: TempDir,
}

impl Files {
    fn new(input: &str) -> Self {
        let files = Self { directory: tempfile::tempdir().expect("there is room") };
        fs::write(files.input(), input).expect("there is room");
        files
    }

    fn input(&self) -> PathBuf {
        self.directory.path().join("input.ndjson")
    }

    fn state(&self) -> PathBuf {
        self.directory.path().join("state")
    }

    fn refused(&self) -> PathBuf {
        self.directory.path().join("refused.ndjson")
    }

    fn command(&self, url: &str) -> Command {
        let (input, state, refused) = (self.input(), self.state(), self.refused());
        command(url, &["artifacts", "import", text(&input), "--resume", text(&state), "--refused", text(&refused)])
    }

    fn import(&self, node: &Node) -> Run {
        finish(self.command(&node.url), "")
    }

    /// Starts an import, and waits until it has come some way.
    fn begin(&self, node: &Node) -> Background {
        let import = Background::start(self.command(&node.url));
        let began = Instant::now();
        while !self.state().exists() {
            assert!(began.elapsed() < Duration::from_secs(60), "nothing is imported");
            thread::sleep(Duration::from_millis(1));
        }
        import
    }
}

fn many() -> String {
    let line = |n| transition(&format!("a-{}", n % 100), &format!("t-{n}"), &format!("s-{n}"), &[]);
    (0..LINES).map(|n| format!("{}\n", line(n))).collect()
}

fn sum(run: &Run) -> Value {
    serde_json::from_str(&run.answers).unwrap_or_else(|error| panic!("{error}: {run:?}"))
}

/// Each artifact has the status of its last line.
fn check_order(node: &Node) {
    let items = run(&node.url, &["list", "--all"]).lines();
    assert_eq!(items.len(), 100);
    for item in items {
        let artifact = item["artifact_id"].as_str().and_then(|id| id[2..].parse::<u64>().ok()).expect("ours");
        assert_eq!(item["status"], format!("s-{}", LINES - 100 + artifact), "{item}");
    }
}

#[test]
fn the_real_trace_is_imported_and_importing_it_again_changes_nothing() {
    let (node, _data) = node();
    let trace = root().join("crates/commands/data/submitqueue.ndjson");
    let counts = |run: &Run| {
        let sum = run.json();
        ["accepted", "repeated", "refused"].map(|name| sum[name].as_u64().unwrap())
    };
    assert_eq!(counts(&run(&node.url, &["artifacts", "import", text(&trace)])), [848, 0, 0]);
    let before = run(&node.url, &["list", "--all"]).answers;
    assert_eq!(counts(&run(&node.url, &["artifacts", "import", text(&trace)])), [0, 848, 0]);
    assert_eq!(run(&node.url, &["list", "--all"]).answers, before);
}

#[test]
fn an_import_that_is_killed_goes_on_where_it_stopped() {
    let (node, _data) = node();
    let files = Files::new(&many());
    let mut import = files.begin(&node);
    import.signal("KILL");
    import.wait();
    let run = files.import(&node);
    assert_eq!((run.code, &sum(&run)["lines"]), (0, &json!(LINES)));
    let (accepted, repeated) = (sum(&run)["accepted"].as_u64().unwrap(), sum(&run)["repeated"].as_u64().unwrap());
    assert_eq!(accepted + repeated, LINES);
    assert!(repeated <= 2_000, "at most a request is posted again, not {repeated} lines");
    check_order(&node);
}

#[test]
fn an_import_survives_a_kill_and_restart_of_its_node() {
    let (node, data) = node();
    let files = Files::new(&many());
    let mut import = files.begin(&node);
    let address = node.url.strip_prefix("http://").unwrap().to_owned();
    node.kill();
    let node = Start::on(data.path()).at(&address).start().unwrap();
    let answer = import.line().expect("it ends with its sum");
    assert_eq!(import.wait().code(), Some(0));
    assert_eq!(serde_json::from_str::<Value>(&answer).unwrap()["lines"], LINES);
    check_order(&node);
}

/// The node finds out that it lacks the ref, in the midst of a request.
#[test]
fn refused_lines_that_are_imported_again_never_bring_an_old_status_back() {
    let (node, _data) = node();
    let lines = [
        transition("a", "t-1", "opened", &[resolved("later", 1)]),
        transition("a", "t-2", "merged", &[]),
        transition("b", "t-3", "opened", &[]),
    ];
    let files = Files::new(&lines.iter().map(|line| format!("{line}\n")).collect::<String>());
    let run = files.import(&node);
    assert_eq!([&sum(&run)["accepted"], &sum(&run)["refused"], &sum(&run)["held_back"]], [1, 2, 1]);
    assert_eq!(node.get("/projections/a").status, 404);
    node.post(&transition("a", "t-4", "opened", &[pending("later")]));
    let corrected = Files::new(&fs::read_to_string(files.refused()).unwrap());
    assert_eq!(sum(&corrected.import(&node))["accepted"], 2);
    assert_eq!(node.get("/projections/a").json()["status"], "merged");
}
