//! `plimsoll artifacts log`, `undo`, `redo` and `erase`, and `--as-of`.

mod by_filter;
mod decisions;
mod deletions;
mod erase;
mod log;
mod manual;
mod past;
mod purges;
mod undo;

use std::process::Command;

use plimsoll_tests::cli::{Run, finish, run};
use plimsoll_tests::node::{Node, Start, TOKEN, binary};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A node whose usual token is that of `ops`, an administrator. The tokens of `ann` and `ci` are their names after `secret-of-`.
struct Store {
    node: Node,
    folder: TempDir,
}

impl Store {
    fn start(arguments: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let tokens = format!(
            "acme:{TOKEN}:read+write+admin:ops,acme:secret-of-ann:read+write:ann,acme:secret-of-ci:read+write:ci"
        );
        let start = Start::on(&folder.path().join("data")).variable("PLIMSOLL_TOKENS", &tokens).arguments(arguments);
        Self { node: start.log_to(&folder.path().join("node.log")).start().unwrap(), folder }
    }

    /// Runs a command with JSON output. Its words are separated by spaces.
    fn run(&self, line: &str) -> Run {
        run(&self.node.url, &Vec::from_iter(line.split(' ')))
    }

    /// The same with the output for people.
    fn in_words(&self, line: &str) -> Run {
        self.shell(&format!("plimsoll {line}"), "")
    }

    fn shell_command(&self, line: &str) -> Command {
        let path = format!("{}:{}", binary().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(&self.folder).env("PATH", path);
        shell.env("PLIMSOLL_URL", &self.node.url).env("PLIMSOLL_TOKEN", TOKEN);
        shell
    }

    fn shell(&self, line: &str, input: &str) -> Run {
        finish(self.shell_command(line), input)
    }

    /// Posts a transition with these fields, and returns what the command has told a person.
    fn post(&self, author: &str, artifact: &str, id: &str, mut fields: Value) -> Run {
        fields["artifact_id"] = artifact.into();
        fields["transition_id"] = id.into();
        let posted = self.shell(&format!("plimsoll artifacts post - --token secret-of-{author}"), &fields.to_string());
        assert_eq!(posted.code, 0, "{posted:?}");
        posted
    }

    fn get(&self, artifact: &str) -> Value {
        let mut projection = self.run(&format!("get {artifact}")).json();
        projection.as_object_mut().unwrap().retain(|field, _| field != "committed_version" && field != "updated_at");
        projection
    }

    /// The transition ids in the log, and `deleted` for a deletion.
    fn logged(&self, options: &str) -> Vec<String> {
        let log = self.run(format!("artifacts log {options}").trim_end());
        assert_eq!(log.code, 0, "{log:?}");
        log.lines().iter().map(|write| write["transition_id"].as_str().unwrap_or("deleted").to_owned()).collect()
    }

    /// Runs the command at the end of the last line that names one.
    #[track_caller]
    fn follow_advice(&self, text: &str) {
        let (_, command) = text.rsplit_once("run: ").unwrap_or_else(|| panic!("no command in: {text}"));
        let done = self.shell(&format!("{} --yes", command.lines().next().unwrap()), "");
        assert_eq!(done.code, 0, "{done:?}");
    }
}

fn status(status: &str) -> Value {
    json!({"status": status})
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}
