//! What a forge can report about a repository, in the same terms for all forges.

use std::collections::BTreeSet;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{MergeDescription, PullRequestState, PullRequestUrl, RepositoryId};
use plimsoll_ledger_domain::environments::ReportId;
use plimsoll_ledger_domain::validation::{CheckResult, CommitId, Label};

use crate::forge_api::poll_error::PollError;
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
    /// Whether `merge_commit` is only the head before a fast-forward. GitLab may have put a rebased copy on the branch.
    pub(super) may_be_rebased: bool,
    pub(super) description: Option<MergeDescription>,
    /// GitHub's id of the repository, if `url` may belong to another repository.
    pub(super) repository: Option<RepositoryId>,
}

/// A check that has passed or failed. Adapters drop pending and cancelled runs, and those of forks and pull requests.
pub(crate) struct Check {
    pub(super) commit: CommitId,
    /// The branch whose push has started the check; `None` for a commit status and for the check run of an app, which belong to the commit.
    pub(super) branch: Option<String>,
    pub(super) result: CheckResult,
    /// Whether a delivery cannot tell if the result is a verdict, so that only a listing can.
    pub(super) needs_listing: bool,
}

/// What a forge lists for one commit.
#[derive(Default)]
pub(crate) struct CommitChecks {
    pub(super) finished: Vec<Check>,
    /// The workflows that were triggered for the commit, with any outcome.
    pub(super) started: BTreeSet<Label>,
    /// Whether the forge lists any run of the push. GitHub's list comes from an index, which can lag.
    pub(super) has_runs: bool,
    /// A list that the token may not read. That matters only if a required check is in no other list.
    pub(super) denied: Option<PollError>,
}

/// A forge's record of a deployment that has ended. Adapters drop those to transient environments.
#[derive(Clone)]
pub(crate) struct Deployment {
    pub(super) id: ReportId,
    pub(super) at: UnixNanos,
    pub(super) outcome: Outcome,
    /// The forge's name for the environment.
    pub(super) environment: String,
    pub(super) commit: CommitId,
    /// The URL of the environment.
    pub(super) url: Option<String>,
    /// `deploy`, unless a program has chosen another task at GitHub, such as `deploy:migrations`.
    pub(super) task: String,
    /// The branch or tag that the record names.
    pub(super) reference: Option<String>,
    pub(super) maker: Maker,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Succeeded,
    Failed,
    /// It had succeeded, and was turned off.
    Inactive,
}

/// The task of every record that a job makes.
pub(super) const USUAL_TASK: &str = "deploy";

/// What has made the record of a deployment.
#[derive(Clone)]
pub(crate) enum Maker {
    /// A program has called the forge's API, and has named the commit itself.
    Program,
    /// A job has named the environment. The record has the commit of the job's run, even if the job checks out another commit.
    Job(Job),
    /// The same, but the forge does not say what has started the job.
    UnknownJob,
}

impl Maker {
    pub(super) fn job_name(&self) -> Option<&str> {
        match self {
            Self::Job(job) => job.name.as_deref(),
            Self::Program | Self::UnknownJob => None,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Job {
    /// The file of its workflow at GitHub, such as `deploy.yml`. At GitLab, the name of the job.
    pub(super) name: Option<String>,
    /// What has started its run, in the forge's words: `push`, `schedule`, `merge_request_event`.
    pub(super) event: String,
}

/// What a forge says of a merged pull request, as it was sent.
pub(super) struct MergeFields<'a> {
    pub(super) title: Option<&'a str>,
    pub(super) base: Option<&'a str>,
    /// `None` for the branch of a fork, as is `head_commit`.
    pub(super) head: Option<&'a str>,
    pub(super) head_commit: Option<&'a str>,
}

/// The description of a merged pull request; `None` if it would tell nothing.
pub(super) fn description(
    url: &PullRequestUrl,
    merged_at: UnixNanos,
    MergeFields { title, base, head, head_commit }: MergeFields<'_>,
) -> Option<MergeDescription> {
    let label = |text: Option<&str>| text.map(Label::new).filter(|label| !label.as_str().is_empty());
    let head_commit = head_commit.and_then(|id| CommitId::parse(id).ok());
    let (title, base, head) = (label(title), label(base), label(head));
    (title.is_some() || base.is_some()).then(|| MergeDescription {
        url: url.clone(),
        merged_at,
        title,
        base,
        head,
        head_commit,
    })
}

/// The link to a run, if it is a web address that a label can hold in full.
pub(super) fn link(url: Option<&str>) -> Option<Label> {
    let url = web_link("link", url?).ok()?;
    Some(Label::new(url)).filter(|label| label.as_str() == url)
}
