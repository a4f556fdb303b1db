//! Advice for a text that matches nothing.

use plimsoll_domain::ledger::directives::PullRequestUrl;
use plimsoll_domain::whereabouts::{CommitRef, PullRequestName};

/// How to name a change so that it is found.
pub(crate) fn hint(text: &str) -> &'static str {
    if PullRequestUrl::parse(text).is_ok()
        || PullRequestName::parse(text).is_some_and(|name| name.repository.as_str().contains('/'))
    {
        "A pull request is found by a directive, an artifact, a report of its state, or its number in a title on a queue with its `repository`"
    } else if CommitRef::parse(text).is_some() {
        "A commit is found on the branch of a queue, as a reported merge commit, or in the subject of a package"
    } else {
        "Give a pull request as its URL or owner/repo#7, 7 or more digits of a commit, a whole digest, or an id with its letter case"
    }
}
