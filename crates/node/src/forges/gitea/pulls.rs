//! Gitea's pull requests.

use plimsoll_domain::ledger::directives::{PullRequestState, PullRequestUrl};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::timestamp::UnixNanos;
use serde::Deserialize;

use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::PullRequest;

/// Gitea has no entity tags, so it builds the first page anew for each poll. That is why pages are small.
const CHANGES: &str = "/pulls?state=all&sort=recentupdate&page=1&limit=20";

pub(crate) async fn list(listing: &mut Listing, since: UnixNanos) -> Result<Vec<PullRequest>, PollError> {
    // A pull request that Gitea cannot load is listed as `null`.
    let report = |pull: &Option<Pull>| pull.as_ref()?.report();
    listing.recent(CHANGES, report, |pull_request| pull_request.updated_at < since).await
}

#[derive(Deserialize)]
pub(super) struct PullRequestEvent {
    pub(super) pull_request: Pull,
}

#[derive(Clone, Deserialize)]
pub(super) struct Pull {
    html_url: String,
    state: String,
    merged: bool,
    merge_commit_sha: Option<String>,
    updated_at: String,
}

impl Pull {
    pub(super) fn report(&self) -> Option<PullRequest> {
        let state = match self.state.as_str() {
            _ if self.merged => PullRequestState::Merged,
            "open" => PullRequestState::Open,
            _ => PullRequestState::Closed,
        };
        Some(PullRequest {
            url: PullRequestUrl::parse(&self.html_url).ok()?,
            state,
            updated_at: UnixNanos::from_rfc3339(&self.updated_at)?,
            merge_commit: self
                .merge_commit_sha
                .as_deref()
                .filter(|_| self.merged)
                .and_then(|id| CommitId::parse(id).ok()),
            repository: None,
        })
    }
}
