//! Says why a text matches nothing.

use plimsoll_ledger_domain::whereabouts::{CommitRef, PullRequestName, RepositoryName, TagRef, pasted_url};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::RepositoryState;
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;

use super::lookup::Lookup;
use crate::repositories::followed::Followed;

const HOW_TO_FOLLOW: &str = "Add it to `[[repositories]]`, or start the node with `--repository`";

/// To be called after the search, which notes the repositories that it has looked in.
pub(super) async fn explain(lookup: &Lookup<'_>, text: &str) -> Result<ApiError, LedgerError> {
    let lacking = lookup.lacking.lock().clone();
    let name =
        |repository: &Followed| repository.name.as_ref().map_or("the repository".to_owned(), ToString::to_string);
    if let Some(reading) = lacking.iter().find(|one| one.status().state == RepositoryState::Reading) {
        let detail = format!("this node is still reading the history of {}", name(reading));
        return Ok(ApiError::not_ready(detail));
    }
    let url = pasted_url(text);
    let pull_request = PullRequestName::typed(text);
    let of_commit = CommitRef::parse(text).map(|commit| commit.repository);
    let repository = (pull_request.as_ref().map(|name| name.repository.clone()))
        .or_else(|| of_commit.clone().unwrap_or_else(|| TagRef::parse(text).map(|tag| tag.repository)))
        .filter(|name| !name.as_str().is_empty());
    let failing = lacking.iter().find_map(|one| Some((one, one.status().error?)));
    let cause = match (failing, &lacking[..]) {
        (Some((failing, error)), _) => format!("The history of {} cannot be read: {error}", name(failing)),
        (None, [first, ..]) if pull_request.is_none() && of_commit.is_none() => {
            format!("The history of {} has no such tag or branch", name(first))
        }
        (None, [first, ..]) if lookup.view(first).await?.history.is_shallow() => {
            format!("The clone of {} is shallow, so it may be older: run `git fetch --unshallow` there", name(first))
        }
        (None, [_, ..]) if pull_request.is_some() => {
            "The history has no such merge. A rebase leaves no trace in git: connect the \
             forge, or report the merge commit with `plimsoll directives report`"
                .to_owned()
        }
        (None, [_, ..]) => "No branch and no tag has such a commit".to_owned(),
        (None, []) => {
            without_a_miss(lookup, repository.as_ref(), pull_request.is_some() || of_commit.is_some(), url.is_some())
        }
    };
    Ok(ApiError::new(Kind::NotFound, format!("nothing at this node matches it. {cause}")))
}

fn without_a_miss(lookup: &Lookup<'_>, repository: Option<&RepositoryName>, is_of_git: bool, is_url: bool) -> String {
    match repository {
        Some(name) if lookup.named(name).is_none() => format!("The repository {name} is not followed. {HOW_TO_FOLLOW}"),
        _ if is_of_git && lookup.followed().is_empty() => format!("Its repository is not followed. {HOW_TO_FOLLOW}"),
        _ if is_of_git && lookup.followed().iter().all(|one| one.name.is_none()) => {
            "Only commits are found in a repository without a name: set `repository` in its queue".to_owned()
        }
        _ if is_of_git => "It is on none of the branches that are shown, and in no release".to_owned(),
        _ if is_url => "At this forge, a pull request is found by a directive, an artifact, or a report of its state".to_owned(),
        _ => "Give a pull request as its URL or owner/repo#7, 7 or more digits of a commit, a tag, a branch, a whole digest, or an id with its letter case"
            .to_owned(),
    }
}
