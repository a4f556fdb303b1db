//! GitLab's merge requests.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{MergeDescription, PullRequestState, PullRequestUrl};
use plimsoll_ledger_domain::validation::CommitId;
use serde::Deserialize;

use super::time;
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::{MergeFields, PullRequest, description};

pub(crate) async fn list(listing: &mut Listing, since: UnixNanos) -> Result<Vec<PullRequest>, PollError> {
    let path = "/merge_requests?state=all&order_by=updated_at&sort=desc&per_page=100";
    listing.recent(path, MergeRequest::report, |pull_request| pull_request.updated_at < since).await
}

/// What a rebase keeps of a commit.
#[derive(Clone)]
pub(crate) struct Authored {
    pub(crate) title: String,
    /// The author's address and date, as git has them.
    pub(crate) authorship: String,
}

/// `None` if GitLab no longer has the commit, or the token may not read it.
pub(crate) async fn commit(listing: &mut Listing, id: &CommitId) -> Result<Option<Authored>, PollError> {
    #[derive(Clone, Deserialize)]
    struct Commit {
        /// The field `title` is cut short.
        message: String,
        author_email: String,
        authored_date: String,
    }
    // A commit never changes.
    let (name, changed_at) = (format!("commit {id}"), UnixNanos::new(0));
    if let Some(known) = listing.recall(&name, changed_at) {
        return Ok(known);
    }
    let authored = match listing.one::<Commit>(&format!("/repository/commits/{id}?stats=false")).await {
        Ok(Commit { message, author_email, authored_date }) => time::parse(&authored_date).map(|at| Authored {
            title: message.trim_start().lines().next().unwrap_or_default().trim_end().to_owned(),
            authorship: format!("{author_email} {}", at.get() / time::SECOND_NANOS),
        }),
        Err(PollError::Absent(_)) => None,
        Err(error) => return Err(error),
    };
    listing.remember(name, changed_at, authored.clone());
    Ok(authored)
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
    /// Webhooks of older versions lack it, and describe no merge then.
    merged_at: Option<String>,
    title: Option<String>,
    target_branch: Option<String>,
    source_branch: Option<String>,
    target_project_id: Option<u64>,
    source_project_id: Option<u64>,
}

impl MergeRequest {
    fn description(&self, url: &PullRequestUrl) -> Option<MergeDescription> {
        let is_own_branch = self.source_project_id == self.target_project_id;
        let fields = MergeFields {
            title: self.title.as_deref(),
            base: self.target_branch.as_deref(),
            head: self.source_branch.as_deref().filter(|_| is_own_branch),
            head_commit: self.sha.as_deref().filter(|_| is_own_branch),
        };
        description(url, time::parse(self.merged_at.as_deref()?)?, fields)
    }

    pub(super) fn report(&self) -> Option<PullRequest> {
        let state = match self.state.as_str() {
            "opened" => PullRequestState::Open,
            "closed" => PullRequestState::Closed,
            "merged" => PullRequestState::Merged,
            _ => return None,
        };
        let mut commits = [&self.merge_commit_sha, &self.squash_commit_sha, &self.sha].into_iter().flatten();
        let url = PullRequestUrl::parse(self.web_url.as_ref().or(self.url.as_ref())?).ok()?;
        let is_merged = state == PullRequestState::Merged;
        Some(PullRequest {
            description: self.description(&url).filter(|_| is_merged),
            may_be_rebased: is_merged
                && self.merge_commit_sha.is_none()
                && self.squash_commit_sha.is_none()
                && self.sha.is_some(),
            url,
            state,
            updated_at: time::parse(&self.updated_at)?,
            merge_commit: commits.find_map(|id| CommitId::parse(id).ok()).filter(|_| is_merged),
            repository: None,
        })
    }
}
