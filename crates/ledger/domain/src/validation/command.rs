//! The commands of a queue.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::digester::Digester;

use super::attempt::{AttemptEnd, Run};
use super::checks::{CHECKS_MAX, CheckResult};
use super::commit::{Colour, Commit};
use super::names::{CommitId, Label, LinePosition, Mark, ProjectName, QueueName, RequestNumber};
use super::projects::{NewResults, ProjectTurns};
use super::queue::Promotion;
use crate::numbers::Sequence;

/// The usual size of a queue with two requests in an event.
const EVENT_BYTES_USUAL: usize = 2 << 10;

/// The size of a project's number and degree in an event.
const DEGREE_BYTES_MAX: usize = 12;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    pub queue: QueueName,
    pub action: Action,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Creates the queue, or changes its number of slots.
    Configure {
        /// `max_concurrent` of the configuration.
        slots: u32,
    },
    /// Pauses or resumes the admission of requests.
    Pause(bool),
    /// Follows the branch.
    UpdateLine {
        /// The line's latest event from before the branch was read. If there is a later one, the update is refused: a slow reader would
        /// look like a force push to an older commit.
        expected: Option<Sequence>,
        update: LineUpdate,
    },
    /// Makes sure that the head has a request.
    Ingest {
        /// The head, which the line must have already.
        head: CommitId,
        /// Whether a full build is asked for.
        force_full: bool,
    },
    /// Grants the lease on the next attempt of a request.
    Take {
        attempt: AttemptId,
        /// The name of the worker or CI system.
        runner: Label,
        /// The digest of a worker's secret. A secret holds one lease at a time, so a retry gets the same attempt.
        lease: Option<Digest>,
    },
    /// Records where an attempt is built, or that it has started.
    Progress {
        attempt: AttemptId,
        run: Option<Run>,
        /// Whether the build runs.
        has_started: bool,
    },
    /// Ends an attempt.
    Finish { attempt: AttemptId, end: AttemptEnd },
    /// Records a result of the team's own CI. If the commit is not on the line yet, its verdict counts once it is.
    Report {
        commit: CommitId,
        result: CheckResult,
        /// `checks` of the configuration.
        required: Vec<Label>,
    },
    /// Requires a check of a commit that has become green without it. The commit has no verdict until the check has a result.
    Require { commit: CommitId, check: Label },
    /// Gives numbers to those of the projects that have none.
    AddProjects(Vec<ProjectName>),
    /// Records what a build has reported about projects. It counts while that build gives its commit a red verdict.
    RecordResults(NewResults),
    /// Tells webhooks that projects have turned red or green.
    AnnounceProjects(ProjectTurns),
    /// Cancels all requests that wait or build, as the queue takes reports now.
    CancelBuilds,
    /// Records why the branch cannot be read, or that it can be read again.
    ReportSource(Option<Label>),
    /// Records the result of moving the promoted ref.
    ReportPromotion(Promotion),
    /// Records that a webhook is done with the queue's events up to one.
    AdvanceWebhook { webhook: Label, up_to: Sequence },
}

/// Names an attempt within its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AttemptId {
    pub request: RequestNumber,
    pub mark: Mark,
}

/// A change of the first-parent line: a push, a force push, or a part of a long one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineUpdate {
    /// The newest commit that stays; `None` replaces the whole line.
    pub keep: Option<LinePosition>,
    /// The commits after it, oldest first.
    pub commits: Vec<Commit>,
}

impl Command {
    /// A digest of the part that a client chooses. Only ingests, pauses and reports have idempotency keys; all others have random ids.
    pub(crate) fn digest(&self) -> u128 {
        let (name, flag) = match &self.action {
            // Without the head: a retry gets the first answer, also if the branch has moved.
            Action::Ingest { force_full, .. } => ("ingest", *force_full),
            Action::Pause(is_paused) => ("pause", *is_paused),
            Action::Report { commit, result, .. } => (commit.as_str(), result.colour == Colour::Green),
            _ => ("internal", false),
        };
        let mut digester = Digester::new("plimsoll validation command 1");
        digester.text(self.queue.as_str());
        digester.text(name);
        digester.number(flag.into());
        digester.finish_128()
    }

    pub(crate) fn event_bytes(&self) -> usize {
        let further_bytes = match &self.action {
            Action::UpdateLine { update, .. } => update.commits.iter().map(Commit::event_bytes).sum(),
            Action::Report { required, .. } => required.len() * 2 * Label::BYTES_MAX,
            Action::Require { .. } => CHECKS_MAX * 2 * Label::BYTES_MAX,
            Action::AddProjects(names) => names.iter().map(|name| name.as_str().len() + 2).sum(),
            Action::RecordResults(results) => results.degrees.len() * DEGREE_BYTES_MAX,
            _ => 0,
        };
        EVENT_BYTES_USUAL + further_bytes
    }
}
