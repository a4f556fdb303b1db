//! What a forge can report about a repository, in the same terms for all forges.

use plimsoll_domain::ledger::directives::{PullRequestState, PullRequestUrl, RepositoryId};
use plimsoll_domain::ledger::environments::ReportId;
use plimsoll_domain::ledger::validation::{CheckResult, CommitId, Label};
use plimsoll_domain::timestamp::UnixNanos;

use crate::reports::fields::web_link;

pub(super) enum Report {
    /// Heads are read from git, so the order of pushes does not matter.
    Push {
        /// The full name of the ref; `None` if it was deleted.
        moved: Option<String>,
    },
    PullRequest(PullRequest),
    Check(Check),
    Deployment(Deployment),
}

pub(crate) struct PullRequest {
    pub(super) url: PullRequestUrl,
    pub(super) state: PullRequestState,
    pub(super) updated_at: UnixNanos,
    /// Only a merged pull request has a merge commit.
    pub(super) merge_commit: Option<CommitId>,
    /// GitHub's id of the repository, if `url` may belong to another repository.
    pub(super) repository: Option<RepositoryId>,
}

/// A check that has passed or failed. Adapters drop pending and cancelled runs, and those of forks and pull requests.
pub(crate) struct Check {
    pub(super) commit: CommitId,
    /// The branch whose push has started the check; `None` for a commit status, which does not tell.
    pub(super) branch: Option<String>,
    pub(super) result: CheckResult,
}

/// A deployment that has succeeded. Adapters drop those to transient environments.
pub(crate) struct Deployment {
    pub(super) id: ReportId,
    pub(super) at: UnixNanos,
    /// The forge's name for the environment.
    pub(super) environment: String,
    pub(super) commit: CommitId,
    /// The URL of the environment.
    pub(super) url: Option<String>,
}

/// The link to a run, if it is a web address that a label can hold in full.
pub(super) fn link(url: Option<&str>) -> Option<Label> {
    let url = web_link("link", url?).ok()?;
    Some(Label::new(url)).filter(|label| label.as_str() == url)
}
