//! The history of a validation queue: what really happened outside the cluster, and what the nodes answered.

use std::collections::BTreeMap;
use std::iter;
use std::time::Duration;

use plimsoll_ledger_domain::validation::AttemptOutcome;
use plimsoll_ledger_wire::http::v1::{ValidationCommit, ValidationQueue, ValidationRequest};

use super::projects::RealResults;

/// Commits are object ids, and times count from the start of the run.
#[derive(Debug, Clone, Default)]
pub(crate) struct QueueHistory {
    pub(crate) name: &'static str,
    pub(crate) slots: usize,
    /// The first parent of each commit that has one.
    pub(crate) parents: BTreeMap<String, String>,
    /// The values of the branch, oldest first.
    pub(crate) heads: Vec<RefUpdate>,
    /// The values of the promoted ref, oldest first.
    pub(crate) promotions: Vec<RefUpdate>,
    pub(crate) builds: Vec<RealBuild>,
    pub(crate) ingests: Vec<AcknowledgedIngest>,
    /// How many ingests were sent with `force_full`, whatever their outcome.
    pub(crate) forced_ingests: usize,
    pub(crate) reads: Vec<QueueRead>,
    /// The reports of its deploy job, oldest first.
    pub(crate) reports: Vec<AcceptedReport>,
    /// What the nodes show at the end.
    pub(crate) copies: Vec<QueueCopy>,
}

impl QueueHistory {
    pub(crate) fn head(&self) -> Option<&str> {
        self.heads.last().map(|head| head.commit.as_str())
    }

    /// The first-parent line from a commit on, newest first.
    pub(crate) fn line<'a>(&'a self, head: Option<&'a str>) -> impl Iterator<Item = &'a str> {
        iter::successors(head, |commit| self.parents.get(*commit).map(String::as_str))
    }

    /// Records the start of a build, and returns its index.
    pub(crate) fn start_build(&mut self, mark: String, commit: String, started_at: Duration) -> usize {
        tracing::info!(queue = self.name, mark, commit, "a build starts");
        let results = RealResults::of(&mark, self.parents.get(&commit));
        self.builds.push(RealBuild { results, mark, commit, started_at, ..RealBuild::default() });
        self.builds.len() - 1
    }

    /// Records the first report of a build's outcome.
    pub(crate) fn report_build(&mut self, index: usize, outcome: AttemptOutcome, at: Duration) {
        let build = &mut self.builds[index];
        tracing::info!(queue = self.name, mark = build.mark, outcome = outcome.name(), "a build reports");
        build.report.get_or_insert((outcome, at));
    }
}

#[derive(Debug, Clone)]
pub(crate) struct RefUpdate {
    pub(crate) commit: String,
    pub(crate) at: Duration,
}

/// A build as the CI system or the worker knows it.
#[derive(Debug, Clone, Default)]
pub(crate) struct RealBuild {
    pub(crate) mark: String,
    pub(crate) commit: String,
    pub(crate) started_at: Duration,
    /// Its outcome, and when that was first sent to a node.
    pub(crate) report: Option<(AttemptOutcome, Duration)>,
    /// Whether a node has acknowledged the report of its worker.
    pub(crate) is_acknowledged: bool,
    /// Whether it was still running at its deadline.
    pub(crate) is_overdue: bool,
    pub(crate) results: RealResults,
    /// When a node has acknowledged the results of its worker.
    pub(crate) results_acknowledged_at: Option<Duration>,
}

impl RealBuild {
    pub(crate) fn outcome(&self) -> Option<AttemptOutcome> {
        self.report.map(|(outcome, _)| outcome)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct AcknowledgedIngest {
    pub(crate) asked_at: Duration,
    pub(crate) answered_at: Duration,
    pub(crate) request: u64,
    pub(crate) commit: String,
}

/// A read of the queue during the run. It may be stale.
#[derive(Debug, Clone)]
pub(crate) struct QueueRead {
    pub(crate) node: u8,
    pub(crate) answered_at: Duration,
    pub(crate) queue: ValidationQueue,
}

/// Everything that a node shows of a queue.
#[derive(Debug, Clone)]
pub(crate) struct QueueCopy {
    pub(crate) node: u8,
    /// It has all that was acknowledged before this time.
    pub(crate) read_at: Duration,
    pub(crate) queue: ValidationQueue,
    /// By number.
    pub(crate) requests: BTreeMap<u64, ValidationRequest>,
    /// Newest first.
    pub(crate) commits: Vec<ValidationCommit>,
    /// For each project, its last green commit and the line with its degrees.
    pub(crate) projects: BTreeMap<&'static str, (Option<String>, Vec<ValidationCommit>)>,
}

impl QueueCopy {
    /// The requests for a commit, oldest first.
    pub(crate) fn requests_for(&self, commit: &str) -> impl DoubleEndedIterator<Item = &ValidationRequest> {
        self.requests.values().filter(move |request| request.commit == commit)
    }
}

/// The report of a deployment that a node has accepted.
#[derive(Debug, Clone, Default)]
pub(crate) struct AcceptedReport {
    pub(crate) commit: String,
    /// The node that has put it into its backlog, if there was no quorum.
    pub(crate) kept_by: Option<u8>,
    pub(crate) asked_at: Duration,
    pub(crate) answered_at: Duration,
}
