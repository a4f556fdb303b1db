//! A repository, and a node that validates it.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use plimsoll_tests::cli::{Background, Run, command, finish, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start};
use serde_json::Value;
use tempfile::TempDir;

pub(super) const QUEUE: &str = "web/main";

pub(super) struct Project {
    node: Option<Node>,
    address: String,
    folder: TempDir,
}

impl Project {
    /// `settings` continue the table of the queue. `{git}` in them stands for the repository.
    pub(super) fn start(settings: &str) -> Self {
        let mut project = Self { node: None, address: "127.0.0.1:0".to_owned(), folder: TempDir::new().unwrap() };
        fs::create_dir_all(project.path("web/ci")).unwrap();
        project.git(&["init", "--initial-branch=main"]);
        let file = format!(
            "[[validation.queues]]\nname = '{QUEUE}'\ntenant = 'acme'\ngit = '{{git}}'\npoll_s = 0\n{settings}"
        );
        fs::write(project.path("plimsoll.toml"), file.replace("{git}", text(&project.path("web")))).unwrap();
        project.start_node();
        project
    }

    pub(super) fn start_node(&mut self) {
        let start =
            Start::on(&self.path("data")).at(&self.address).arguments(&["--config", text(&self.path("plimsoll.toml"))]);
        let node = self.node.insert(start.start().unwrap());
        self.address = node.url.replace("http://", "");
        until("the ledger is ready", || node.get("/validation/queues").status == 200);
    }

    pub(super) fn kill_node(&mut self) {
        self.node.take().unwrap().kill();
    }

    /// A path in the folder that builds know as `$SHARED`.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Commits a build script, and returns the commit.
    pub(super) fn commit(&self, title: &str, script: &str) -> String {
        let file = self.path("web/ci/test.sh");
        fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(file, Permissions::from_mode(0o755)).unwrap();
        self.git(&["add", "."]);
        self.git(&["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", title]);
        self.git(&["rev-parse", "HEAD"])
    }

    /// Commits and ingests.
    pub(super) fn push(&self, title: &str, script: &str) -> String {
        let commit = self.commit(title, script);
        assert_eq!(self.run(&["ingest"]).json()["commit"], commit);
        commit
    }

    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = command(&format!("http://{}", self.address), &[&["validation"], arguments].concat());
        command.env("XDG_CACHE_HOME", self.path("cache")).env("SHARED", self.folder.path());
        command
    }

    pub(super) fn run(&self, arguments: &[&str]) -> Run {
        finish(self.command(arguments), "input that no build may read")
    }

    /// The output for people of a command that succeeds.
    pub(super) fn text(&self, arguments: &[&str]) -> String {
        let run = self.run(&[&["--output", "text"], arguments].concat());
        assert_eq!(run.code, 0, "{run:?}");
        run.answers
    }

    /// Builds one attempt.
    pub(super) fn build(&self) -> Value {
        self.run(&["worker", QUEUE, "--once", "--", "./ci/test.sh"]).json()
    }

    pub(super) fn start_worker(&self) -> Background {
        Background::start(self.command(&["worker", QUEUE, "--", "./ci/test.sh"]))
    }

    /// The attempts of the newest request.
    pub(super) fn attempts(&self) -> Value {
        self.run(&["requests"]).json()["items"][0]["attempts"].take()
    }

    pub(super) fn git(&self, arguments: &[&str]) -> String {
        let mut git = Command::new("git");
        git.args(arguments).current_dir(self.path("web")).env("GIT_CONFIG_GLOBAL", "/dev/null");
        let run = finish(git, "");
        assert_eq!(run.code, 0, "{run:?}");
        run.answers.trim().to_owned()
    }
}
