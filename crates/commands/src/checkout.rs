//! The commit that a job reports if it names none, and the names that only a clone knows.

use plimsoll_client::{CommitRef, RepositoryName};
use plimsoll_scm::{clone_at, commit_at};

use crate::failure::Failure;

/// What was named, or else the commit of the working directory, with the repository of the remote `upstream`, or else of `origin`.
/// A node names a clone in the same way.
pub(crate) async fn named_or_checked_out(named: Option<&str>) -> Result<String, Failure> {
    if let Some(named) = named.filter(|named| *named != "HEAD") {
        return Ok(named.trim().to_owned());
    }
    let detail = "name the commit, as git finds no checkout here".to_owned();
    let commit = commit_at(".", "HEAD").await.ok_or(Failure::Config { detail })?;
    let remotes = clone_at(".").await.into_iter().flat_map(|clone| [clone.upstream, clone.origin]);
    let url = remotes.flatten().find(|url| url.contains(':') && !url.starts_with("file:"));
    Ok(CommitRef::new(url.as_deref().map(RepositoryName::new), &commit).to_string())
}

/// The id of the commit for `HEAD`, `HEAD~2` or `origin/main`, which no node can know. Any other name stays as it is.
pub(crate) async fn resolved(name: &str) -> Result<String, Failure> {
    let name = name.trim();
    let is_head = name.strip_prefix("HEAD").is_some_and(|rest| rest.is_empty() || rest.starts_with(['~', '^']));
    if !is_head && !name.starts_with("origin/") && !name.starts_with("upstream/") {
        return Ok(name.to_owned());
    }
    match commit_at(".", name).await {
        Some(commit) => Ok(commit.to_string()),
        None if is_head => Err(Failure::Config { detail: format!("git finds no {name} here: name the commit") }),
        // `upstream/web#7` is a pull request.
        None => Ok(name.to_owned()),
    }
}
