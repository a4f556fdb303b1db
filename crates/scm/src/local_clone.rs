//! Finds the repository that a folder belongs to.

use std::path::{Path, PathBuf};

use plimsoll_ledger_domain::validation::CommitId;

use crate::command::GitCommand;
use crate::location::{Transport, without_secrets};

/// A repository on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalClone {
    /// The top of the work tree, or the bare directory. It is absolute.
    pub root: PathBuf,
    /// The location of the remote `origin`, without credentials.
    pub origin: Option<String>,
    /// The same for `upstream`, which in the clone of a fork is the repository that has the pull requests.
    pub upstream: Option<String>,
}

/// The repository at or above `path`. `None` for a URL, and for what is in no repository.
pub async fn clone_at(path: &str) -> Option<LocalClone> {
    if Transport::of(path) != Ok(Transport::Path) {
        return None;
    }
    let root = match ask(path, "rev-parse", &["--show-toplevel"]).await {
        Some(top) => top,
        None => ask(path, "rev-parse", &["--absolute-git-dir"]).await?,
    };
    let remote = async |key| ask(path, "config", &["--local", "--get", key]).await.as_deref().map(without_secrets);
    let (origin, upstream) = (remote("remote.origin.url").await, remote("remote.upstream.url").await);
    Some(LocalClone { root: root.into(), origin, upstream })
}

/// The commit that a revision such as `HEAD` or `HEAD~2` names in the repository at or above `path`.
pub async fn commit_at(path: &str, revision: &str) -> Option<CommitId> {
    CommitId::parse(&ask(path, "rev-parse", &["--verify", "--end-of-options", revision]).await?).ok()
}

/// The absolute path of the objects of the repository at `path`. `None` for a URL.
pub(crate) async fn objects_at(path: &str) -> Option<String> {
    if Transport::of(path) != Ok(Transport::Path) {
        return None;
    }
    ask(path, "rev-parse", &["--path-format=absolute", "--git-path", "objects"]).await
}

async fn ask(folder: &str, subcommand: &'static str, arguments: &[&str]) -> Option<String> {
    // These calls run nothing that the repository names, so it may belong to another user.
    let command = GitCommand::new(subcommand).setting("safe.directory=*").around(Path::new(folder));
    let answer = command.args(arguments).run().await.ok()?;
    answer.lines().next().filter(|line| !line.is_empty()).map(str::to_owned)
}
