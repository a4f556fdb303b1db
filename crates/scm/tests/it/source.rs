//! The repository that developers push to.

use std::fmt::Debug;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_scm::{Checkout, Git, ScmError};
use tempfile::TempDir;

pub(crate) const MAIN: &str = "refs/heads/main";
pub(crate) const GREEN: &str = "refs/heads/green";

/// A bare repository, with the folders `mirror` and `work` beside it.
pub(crate) struct Source(TempDir);

impl Source {
    pub(crate) fn new() -> Self {
        Self::with_format("sha1")
    }

    pub(crate) fn with_format(format: &str) -> Self {
        let source = Self(tempfile::tempdir().unwrap());
        fs::create_dir(source.location()).unwrap();
        source.sh(&format!("git init --bare -b main --object-format={format}"));
        source
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn location(&self) -> String {
        self.path("source.git").display().to_string()
    }

    pub(crate) fn git(&self) -> Git {
        Git::new(&self.location(), self.path("mirror"), None)
    }

    pub(crate) fn checkout(&self) -> Checkout {
        Checkout::new(&self.location(), self.path("work"), None)
    }

    /// Runs a script in the repository.
    #[track_caller]
    pub(crate) fn sh(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        shell.env_clear().env("PATH", env::var_os("PATH").unwrap()).env("EMAIL", "developer@example.com");
        shell.env("GIT_AUTHOR_NAME", "Developer").env("GIT_COMMITTER_NAME", "Developer");
        let output = shell.current_dir(self.location()).args(["-ec", script]).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    pub(crate) fn id(&self, revision: &str) -> CommitId {
        CommitId::parse(&self.sh(&format!("git rev-parse {revision}"))).unwrap()
    }

    /// Adds a commit whose only file, `file`, contains the title.
    pub(crate) fn merge(&self, reference: &str, others: &[&CommitId], title: &str) -> CommitId {
        let others: Vec<String> = others.iter().map(|other| format!("-p {other}")).collect();
        self.sh(&format!(
            r"tree=$(printf '100644 blob %s\tfile' $(echo '{title}' | git hash-object -w --stdin) | git mktree)
            parent=$(git for-each-ref --format='-p %(objectname)' {reference})
            git update-ref {reference} $(git commit-tree $parent {} -m '{title}' $tree)",
            others.join(" ")
        ));
        self.id(reference)
    }

    pub(crate) fn commit(&self, title: &str) -> CommitId {
        self.merge(MAIN, &[], title)
    }

    pub(crate) fn hook(&self, script: &str) {
        fs::write(self.path("hook"), format!("#!/bin/sh\n{script}\n")).unwrap();
        self.sh("mkdir -p hooks; install ../hook hooks/pre-receive");
    }
}

#[track_caller]
pub(crate) fn assert_fails(result: Result<impl Debug, ScmError>, cause: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(cause), "{message}");
    assert!(!message.contains('\n'), "{message}");
}
