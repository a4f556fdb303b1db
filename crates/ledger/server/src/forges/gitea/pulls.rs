//! Gitea's pull requests.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{MergeDescription, PullRequestState, PullRequestUrl};
use plimsoll_ledger_domain::validation::CommitId;
use serde::Deserialize;

use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::{MergeFields, PullRequest, description};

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
    merged_at: Option<String>,
    title: Option<String>,
    base: Option<Branch>,
    head: Option<Branch>,
}

#[derive(Clone, Deserialize)]
struct Branch {
    /// Its name. Unlike `ref`, it stays when the branch is deleted.
    label: Option<String>,
    sha: Option<String>,
    repo_id: Option<i64>,
}

impl Pull {
    fn description(&self, url: &PullRequestUrl) -> Option<MergeDescription> {
        let merged_at = UnixNanos::from_rfc3339(self.merged_at.as_deref().filter(|_| self.merged)?)?;
        let base = self.base.as_ref();
        let head = self.head.as_ref().filter(|head| base.is_some_and(|base| base.repo_id == head.repo_id));
        let fields = MergeFields {
            title: self.title.as_deref(),
            base: base.and_then(|base| base.label.as_deref()),
            head: head.and_then(|head| head.label.as_deref()),
            head_commit: head.and_then(|head| head.sha.as_deref()),
        };
        description(url, merged_at, fields)
    }

    pub(super) fn report(&self) -> Option<PullRequest> {
        let state = match self.state.as_str() {
            _ if self.merged => PullRequestState::Merged,
            "open" => PullRequestState::Open,
            _ => PullRequestState::Closed,
        };
        let url = PullRequestUrl::parse(&self.html_url).ok()?;
        Some(PullRequest {
            description: self.description(&url),
            may_be_rebased: false,
            url,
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
