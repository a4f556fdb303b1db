//! Finds the commit or the tag that the tag of an image stands for. The registry is never asked.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use futures_util::future::join_all;
use plimsoll_conventions::history::has_version;
use plimsoll_ledger_domain::whereabouts::{ImageRef, commit_digits_in, tags_for};
use plimsoll_server::http::error::ApiError;
use tokio::time::Instant;

use super::reported_commit::{in_repository, name_of, remote_tag};
use crate::repositories::all::only;
use crate::repositories::followed::{Followed, WAIT_MAX};

pub(super) enum Link {
    /// What could have been reported as `commit`.
    To(String),
    /// Why there is none, for people.
    Missing(String),
}

/// `candidates` are the repositories that the image can be built from. A commit is looked up in all of them, but a tag only in `own`, the
/// repository that the image is known to be of: `redis:1.4.2` is not the tag `v1.4.2`.
pub(super) async fn link(
    image: ImageRef<'_>,
    candidates: &[Arc<Followed>],
    own: Option<&Arc<Followed>>,
) -> Result<Link, ApiError> {
    let Some(tag) = image.tag else { return Ok(Link::Missing("the image has no tag".to_owned())) };
    let mut known = known_commits(tag, candidates);
    if known.is_empty() && commit_digits_in(tag).next().is_some() {
        let deadline = Instant::now() + WAIT_MAX;
        join_all(candidates.iter().map(|followed| followed.fetch_missing(deadline))).await;
        known = known_commits(tag, candidates);
    }
    if let Some(own) = own.filter(|_| known.len() > 1) {
        // Forks share their commits.
        known = known_commits(tag, slice::from_ref(own));
    }
    Ok(match (known.pop_first(), own) {
        (Some(commit), _) if known.is_empty() => Link::To(commit),
        (Some(_), _) => Link::Missing(format!("the image's tag {tag} names several commits")),
        (None, Some(own)) => link_in(tag, own).await?,
        (None, None) if candidates.is_empty() => Link::Missing("its repository is not followed".to_owned()),
        (None, None) => Link::Missing(
            "the image's name is not that of one followed repository: set `repository` in [[environments]]".to_owned(),
        ),
    })
}

fn known_commits(tag: &str, candidates: &[Arc<Followed>]) -> BTreeSet<String> {
    let mut commits = BTreeSet::new();
    for followed in candidates {
        let history = followed.history();
        let found = commit_digits_in(tag).filter_map(|digits| history.find(&digits));
        commits.extend(found.map(|commit| in_repository(followed, history.id(commit))));
    }
    commits
}

/// The only repository whose name ends like that of the image.
pub(super) fn namesake<'a>(image: ImageRef<'_>, candidates: &'a [Arc<Followed>]) -> Option<&'a Arc<Followed>> {
    only(candidates.iter().filter(|followed| is_same_name(name_of(followed), image.name)))
}

/// Compares the names of images or repositories by their last parts, because a registry has its own folders.
pub(super) fn is_same_name(one: &str, other: &str) -> bool {
    one.rsplit('/').next() == other.rsplit('/').next()
}

async fn link_in(tag: &str, followed: &Followed) -> Result<Link, ApiError> {
    let fetched = tags_for(tag).find(|name| followed.history().tagged(name).is_some());
    // A node that is cut off from git may get the commit later. Decimal digits are more likely a date or the number of a build.
    let unknown = || commit_digits_in(tag).find(|digits| !digits.bytes().all(|byte| byte.is_ascii_digit()));
    if let Some(found) = fetched.or_else(unknown) {
        return Ok(Link::To(in_repository(followed, found)));
    }
    for name in tags_for(tag).filter(|name| has_version(name)).collect::<Vec<_>>() {
        if remote_tag(followed, &name).await?.is_some() {
            return Ok(Link::To(in_repository(followed, name)));
        }
    }
    Ok(Link::Missing(format!("the image's tag {tag} is no tag of the repository, and has no commit in it")))
}
