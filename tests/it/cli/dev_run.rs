//! `plimsoll dev run`, and its cluster as a fixture for the tests of other commands.

mod faults;
mod process;
mod production;
mod without_proc;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use plimsoll_tests::cli::{Background, Run, command, finish};
use plimsoll_tests::node::{Answer, Client, binary};
use plimsoll_tests::{machine, root};
use serde_json::Value;

pub(super) const DEV_TOKEN: &str = "dev-token";

/// The three regions of a `dev run` whose command only waits.
pub(super) struct Regions {
    process: Background,
    name: String,
    /// Those of eu, us and ap.
    pub(super) urls: [String; 3],
}

impl Regions {
    pub(super) fn start() -> Self {
        let script = "printenv PLIMSOLL_DEV_RUN PLIMSOLL_URL_EU PLIMSOLL_URL_US PLIMSOLL_URL_AP; exec sleep 600";
        let mut process = Background::start(dev_run(&std::env::temp_dir(), &["sh", "-c", script]));
        let [name, urls @ ..] = [(); 4].map(|()| process.line().expect("the nodes start").trim().to_owned());
        Self { process, name, urls }
    }

    /// Runs a command against one node, as from inside the run.
    pub(super) fn run(&self, url: &str, arguments: &[&str]) -> Run {
        self.finish(command(url, arguments))
    }

    /// The same with the output for people.
    pub(super) fn in_words(&self, url: &str, arguments: &[&str]) -> Run {
        let mut command = Command::new(binary());
        command.args(arguments).env("PLIMSOLL_URL", url);
        self.finish(command)
    }

    fn finish(&self, mut command: Command) -> Run {
        command.env("PLIMSOLL_TOKEN", DEV_TOKEN).env("PLIMSOLL_DEV_RUN", &self.name);
        finish(command, "")
    }

    /// Runs an order such as `cut ap`, which must succeed.
    pub(super) fn order(&self, order: &str) -> Value {
        let arguments: Vec<&str> = ["dev"].into_iter().chain(order.split(' ')).collect();
        self.run(&self.urls[0], &arguments).json()
    }

    /// Sends a request such as `POST /retirements` once.
    #[expect(clippy::unused_self, reason = "it needs the nodes to run")]
    pub(super) fn send(&self, url: &str, request: &str, body: &str) -> Answer {
        let (method, path) = request.split_once(' ').unwrap();
        let media_type = if path.ends_with("/batch") { "application/x-ndjson" } else { "application/json" };
        let headers = [("authorization", &*format!("Bearer {DEV_TOKEN}")), ("content-type", media_type)];
        Client::new(url, Duration::from_mins(1)).send(method, path, &headers, body.as_bytes()).unwrap()
    }

    pub(super) fn status(&self, url: &str) -> Value {
        self.run(url, &["status"]).json()
    }
}

impl Drop for Regions {
    fn drop(&mut self) {
        self.process.signal("TERM");
        self.process.wait();
    }
}

/// A run with its data below `temporary`. It has no terminal, also if the tests have one.
///
/// It reacts to SIGHUP even when the tests run under `nohup`, whose setting it would otherwise inherit.
fn dev_run(temporary: &Path, line: &[&str]) -> Command {
    let mut command = Command::new("env");
    command.args(["--default-signal=HUP", "setsid"]);
    command.arg(binary()).args(["dev", "run", "--"]).args(line).env("TMPDIR", temporary);
    command
}

#[test]
fn the_test_in_the_guide_passes_and_fails_without_its_failover() {
    if let Err(why) = machine::command("python3", &["--version"]) {
        return machine::not_run("the partition test of the guide", &why);
    }
    let guide = fs::read_to_string(root().join("docs/guides/simulation.md")).unwrap();
    let (test, rest) = guide.split_once("```python\n").unwrap().1.split_once("```").unwrap();
    let line = rest.lines().find_map(|line| line.strip_prefix("$ plimsoll dev run -- ")).unwrap();
    let line: Vec<&str> = line.split(' ').collect();
    let folder = tempfile::tempdir().unwrap();
    let run = |test: &str| {
        fs::write(folder.path().join(line[1]), test).unwrap();
        let mut command = dev_run(folder.path(), &line);
        command.current_dir(&folder).env("http_proxy", super::NOWHERE).env_remove("no_proxy").env_remove("NO_PROXY");
        finish(command, "")
    };
    let passed = run(test);
    assert_eq!(passed.code, 0, "{passed:?}");
    let failed = run(&test.replace("{EU},{US}", "{EU}"));
    assert!(failed.code == 1 && failed.remarks.contains("cannot set"), "{failed:?}");
}
