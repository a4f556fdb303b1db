//! A team with the repository `acme/web`, whose branches `main` and `release` are validated by the fake runner.

use plimsoll_tests::cli::{Run, run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::{Value, json};

pub(super) struct Team {
    pub(super) trunk: Trunk,
}

impl Team {
    pub(super) fn start(nodes: usize) -> Self {
        Self::start_with(nodes, "")
    }

    pub(super) fn start_with(nodes: usize, settings: &str) -> Self {
        let mut trunk = Trunk::empty();
        let queues = ["main", "release"]
            .map(|branch| trunk.queue_table(branch, "runner = 'fake'\npoll_s = 0\nrepository = 'acme/web'"));
        trunk.serve(nodes, &format!("github_secrets = 'acme:hush'\n{settings}\n{}", queues.concat()));
        Self { trunk }
    }

    /// Commits to `main`, and ingests it.
    pub(super) fn push(&self, title: &str) -> String {
        let commit = self.trunk.commit(title);
        self.trunk.ingest();
        commit
    }

    pub(super) fn run(&self, arguments: &[&str]) -> Run {
        run(&self.trunk.node().url, arguments)
    }

    #[track_caller]
    pub(super) fn succeeds(&self, arguments: &[&str]) -> Run {
        let run = self.run(arguments);
        assert_eq!(run.code, 0, "{arguments:?}: {run:?}");
        run
    }

    /// The answer for people.
    pub(super) fn show(&self, name: &str) -> String {
        self.succeeds(&["where", name, "--output", "text"]).answers
    }

    #[track_caller]
    pub(super) fn find(&self, name: &str) -> Value {
        self.succeeds(&["where", name, "--latest"]).json()
    }

    pub(super) fn put(&self, path: &str, body: &Value) {
        let answer = send(self.trunk.node(), "PUT", path, body);
        assert!(answer.status < 300, "{}", answer.text);
    }

    /// Gives an artifact a resolved ref to a pull request.
    pub(super) fn track(&self, artifact: &str, number: u64, url: &str) {
        let pending = json!({"kind": "pending", "target_repo": "acme/web", "idempotency_key": format!("k{number}")});
        let mut resolved =
            json!({"kind": "resolved", "number": number, "url": url, "created_at": "2026-04-22T18:04:11Z"});
        for field in ["target_repo", "idempotency_key"] {
            resolved[field] = pending[field].clone();
        }
        for (status, produced) in [("in_review", pending), ("approved", resolved)] {
            let id = format!("{artifact}-{status}-{number}");
            let transition =
                json!({"artifact_id": artifact, "transition_id": id, "status": status, "produced_refs": [produced]});
            until("the node takes a post", || self.trunk.node().post(&transition).status < 300);
        }
    }

    /// Pushes a package that was built from a commit.
    pub(super) fn package(&self, name: &str, commit: &str) -> Value {
        self.package_with(name, commit, &[])
    }

    pub(super) fn package_with(&self, name: &str, commit: &str, options: &[&str]) -> Value {
        self.trunk.write("dist/index.html", commit);
        let (folder, subject) = (self.trunk.path("dist"), format!("acme/web@{commit}"));
        let push = ["packages", "push", text(&folder), "--name", name, "--subject", &subject, "--producer", "ci"];
        self.succeeds(&[&push, options].concat()).json()
    }
}

/// The kind, state and name of each step.
pub(super) fn steps(answer: &Value) -> Vec<String> {
    let words = |step: &Value| ["kind", "state", "name"].map(|field| step[field].as_str().unwrap_or("-")).join(" ");
    answer["steps"].as_array().unwrap().iter().map(words).collect()
}
