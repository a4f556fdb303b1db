//! GitLab's merge requests.

use plimsoll_domain::ledger::directives::{PullRequestState, PullRequestUrl};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::timestamp::UnixNanos;
use serde::Deserialize;

use super::time;
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::PullRequest;

pub(crate) async fn list(listing: &mut Listing, since: UnixNanos) -> Result<Vec<PullRequest>, PollError> {
    let path = "/merge_requests?state=all&order_by=updated_at&sort=desc&per_page=100";
    listing.recent(path, MergeRequest::report, |pull_request| pull_request.updated_at < since).await
}

#[derive(Clone, Deserialize)]
pub(super) struct MergeRequest {
    /// The name in listings.
    web_url: Option<String>,
    /// The name in webhooks.
    url: Option<String>,
    state: String,
    updated_at: String,
    merge_commit_sha: Option<String>,
    squash_commit_sha: Option<String>,
    /// The head, which a fast-forward puts on the branch. A webhook's `last_commit` is no substitute: that may omit the squash commit.
    sha: Option<String>,
}

impl MergeRequest {
    pub(super) fn report(&self) -> Option<PullRequest> {
        let state = match self.state.as_str() {
            "opened" => PullRequestState::Open,
            "closed" => PullRequestState::Closed,
            "merged" => PullRequestState::Merged,
            _ => return None,
        };
        let mut commits = [&self.merge_commit_sha, &self.squash_commit_sha, &self.sha].into_iter().flatten();
        Some(PullRequest {
            url: PullRequestUrl::parse(self.web_url.as_ref().or(self.url.as_ref())?).ok()?,
            state,
            updated_at: time::parse(&self.updated_at)?,
            merge_commit: commits.find_map(|id| CommitId::parse(id).ok()).filter(|_| state == PullRequestState::Merged),
            repository: None,
        })
    }
}
