//! Pull requests as GitHub lists them.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{MergeDescription, PullRequestState, PullRequestUrl, RepositoryId};
use plimsoll_ledger_domain::validation::CommitId;
use serde::Deserialize;

use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::{MergeFields, PullRequest, description};

/// The list of all pull requests, the latest change first.
pub(super) const CHANGES: &str = "/pulls?state=all&sort=updated&direction=desc&per_page=100";

/// A pull request, as lists and single answers have it.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Listed {
    pub(super) number: u64,
    #[serde(default)]
    html_url: String,
    state: String,
    /// Before the merge, this is a test merge.
    #[serde(default)]
    merge_commit_sha: Option<String>,
    updated_at: String,
    #[serde(flatten)]
    details: Details,
}

/// What lists and deliveries say of a pull request beside its state.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Details {
    merged_at: Option<String>,
    title: Option<String>,
    base: Option<Branch>,
    head: Option<Branch>,
}

#[derive(Debug, Clone, Deserialize)]
struct Branch {
    r#ref: Option<String>,
    sha: Option<String>,
    /// `None` for a fork that was deleted.
    repo: Option<ListedRepository>,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
struct ListedRepository {
    id: u64,
}

impl Details {
    /// `None` unless it is merged.
    pub(super) fn description(&self, url: &PullRequestUrl) -> Option<MergeDescription> {
        let merged_at = UnixNanos::from_rfc3339(self.merged_at.as_deref()?)?;
        let base = self.base.as_ref();
        let head = self.head.as_ref().filter(|head| base.is_some_and(|base| base.repo == head.repo));
        let fields = MergeFields {
            title: self.title.as_deref(),
            base: base.and_then(|base| base.r#ref.as_deref()),
            head: head.and_then(|head| head.r#ref.as_deref()),
            head_commit: head.and_then(|head| head.sha.as_deref()),
        };
        description(url, merged_at, fields)
    }
}

impl Listed {
    pub(super) fn state(&self) -> PullRequestState {
        match (self.state.as_str(), &self.details.merged_at) {
            ("open", _) => PullRequestState::Open,
            (_, Some(_)) => PullRequestState::Merged,
            (_, None) => PullRequestState::Closed,
        }
    }

    fn repository(&self) -> Option<RepositoryId> {
        RepositoryId::parse(self.details.base.as_ref()?.repo.as_ref()?.id)
    }

    fn merge_commit(&self) -> Option<CommitId> {
        CommitId::parse(self.merge_commit_sha.as_deref()?).ok().filter(|_| self.state() == PullRequestState::Merged)
    }

    pub(super) fn updated_at(&self) -> Option<UnixNanos> {
        UnixNanos::from_rfc3339(&self.updated_at)
    }

    /// The report for the URL that directives use. It names the repository, which may have taken over that URL from another one.
    pub(super) fn report_as(&self, url: PullRequestUrl) -> Option<PullRequest> {
        Some(PullRequest {
            description: self.details.description(&url),
            may_be_rebased: false,
            url,
            state: self.state(),
            updated_at: self.updated_at()?,
            merge_commit: self.merge_commit(),
            repository: self.repository(),
        })
    }

    fn report(&self) -> Option<PullRequest> {
        Some(PullRequest { repository: None, ..self.report_as(PullRequestUrl::parse(&self.html_url).ok()?)? })
    }
}

pub(crate) async fn list(listing: &mut Listing, since: UnixNanos) -> Result<Vec<PullRequest>, PollError> {
    listing.recent(CHANGES, Listed::report, |pull_request| pull_request.updated_at < since).await
}
