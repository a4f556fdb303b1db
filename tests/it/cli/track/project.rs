//! A repository with documents, and a node that tracks them.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use plimsoll_tests::cli::{Run, command, finish, run, text};
use plimsoll_tests::node::Node;
use serde_json::Value;
use tempfile::TempDir;

/// 2020-01-01T00:00:00Z.
pub(super) const START_S: u64 = 1_577_836_800;

pub(super) struct Project {
    pub(super) node: Node,
    pub(super) folder: TempDir,
    commits: Cell<u64>,
    _data: TempDir,
}

impl Project {
    pub(super) fn new() -> Self {
        Self::with_arguments(&[])
    }

    /// Starts its node with these arguments.
    pub(super) fn with_arguments(arguments: &[&str]) -> Self {
        let data = tempfile::tempdir().expect("there is room");
        let node = plimsoll_tests::node::Start::on(data.path()).arguments(arguments).start().expect("it starts");
        let project =
            Self { node, folder: tempfile::tempdir().expect("there is room"), commits: Cell::new(0), _data: data };
        fs::create_dir(project.root()).expect("there is room");
        project.git(&["init", "--initial-branch=main"]);
        project
    }

    pub(super) fn root(&self) -> PathBuf {
        self.folder.path().join("origin")
    }

    pub(super) fn git(&self, arguments: &[&str]) {
        self.git_at(START_S + 60 * self.commits.get(), arguments);
    }

    pub(super) fn git_in(&self, folder: &Path, line: &str) {
        self.git(&Vec::from_iter(["-C", text(folder)].into_iter().chain(line.split(' '))));
    }

    fn git_at(&self, time_s: u64, arguments: &[&str]) {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(arguments);
        git.env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_COMMITTER_DATE", format!("@{time_s} +0000"));
        git.current_dir(self.root());
        let done = finish(git, "");
        assert_eq!(done.code, 0, "{done:?}");
    }

    pub(super) fn write(&self, path: impl AsRef<Path>, content: &str) {
        let path = self.root().join(path);
        fs::create_dir_all(path.parent().expect("it is below the root")).expect("there is room");
        fs::write(path, content).expect("there is room");
    }

    /// Commits all changes and these statuses, a minute after the commit before.
    pub(super) fn commit(&self, statuses: &[(&str, &str)]) {
        self.commit_at(START_S + 60 * self.commits.get(), statuses);
    }

    pub(super) fn commit_at(&self, time_s: u64, statuses: &[(&str, &str)]) {
        let number = self.commits.replace(self.commits.get() + 1);
        for (path, status) in statuses {
            self.write(path, &format!("# Version {number}\n\nStatus: {status}\n"));
        }
        self.git(&["add", "--all"]);
        self.git_at(time_s, &["commit", "--allow-empty", "--message", &format!("Change {number}")]);
    }

    /// Returns the folder of a new clone.
    pub(super) fn clone_with(&self, option: &str) -> PathBuf {
        let clone = tempfile::tempdir_in(self.folder.path()).expect("there is room").keep();
        self.git(&["clone", option, &format!("file://{}", text(&self.root())), text(&clone)]);
        clone
    }

    pub(super) fn command(&self, folder: &Path, arguments: &[&str]) -> Command {
        let mut command = command(&self.node.url, &[&["track"], arguments].concat());
        command.current_dir(folder).env("GIT_CEILING_DIRECTORIES", self.folder.path());
        // Remotes with the names of real forges must not be asked.
        command.env("GIT_ALLOW_PROTOCOL", "file");
        command
    }

    pub(super) fn track(&self, arguments: &[&str]) -> Run {
        self.track_in(&self.root(), arguments)
    }

    /// Runs it, and expects that nothing is skipped.
    pub(super) fn track_all(&self, arguments: &[&str]) {
        let done = self.track(arguments);
        assert_eq!(done.code, 0, "{done:?}");
    }

    pub(super) fn track_in(&self, folder: &Path, arguments: &[&str]) -> Run {
        finish(self.command(folder, arguments), "")
    }

    /// Each artifact of the store as `id=status`.
    pub(super) fn statuses(&self) -> Vec<String> {
        let items = run(&self.node.url, &["list", "--all"]).lines();
        items.iter().map(|item| format!("{}={}", string(&item["artifact_id"]), string(&item["status"]))).collect()
    }

    /// A field of each transition with a status, oldest first.
    pub(super) fn history(&self, artifact: &str, field: &str) -> Vec<String> {
        let items = run(&self.node.url, &["history", artifact, "--all"]).lines();
        items.iter().rev().filter(|item| item["callback"] != true).map(|item| string(&item[field])).collect()
    }
}

/// A field of each remark of this kind.
pub(super) fn remarks(run: &Run, kind: &str, field: &str) -> Vec<String> {
    let remarks = run.remarks.lines().map(|line| serde_json::from_str::<Value>(line).expect("each line is JSON"));
    remarks.filter(|remark| remark["kind"] == kind).map(|remark| string(&remark[field])).collect()
}

fn string(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
