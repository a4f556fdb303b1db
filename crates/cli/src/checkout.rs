//! The commit that a job reports if it names none.

use plimsoll_client::{CommitRef, RepositoryName};
use plimsoll_scm::{checked_out_at, clone_at};

use crate::failure::Failure;

/// What was named, or else the commit of the working directory, with the repository that `origin` has at its forge.
pub(crate) async fn named_or_checked_out(named: Option<&str>) -> Result<String, Failure> {
    if let Some(named) = named.filter(|named| *named != "HEAD") {
        return Ok(named.trim().to_owned());
    }
    let detail = "name the commit, as git finds no checkout here".to_owned();
    let commit = checked_out_at(".").await.ok_or(Failure::Config { detail })?;
    let origin = clone_at(".").await.and_then(|clone| clone.origin);
    let url = origin.filter(|origin| origin.contains(':') && !origin.starts_with("file:"));
    Ok(CommitRef::new(url.as_deref().map(RepositoryName::new), &commit).to_string())
}
