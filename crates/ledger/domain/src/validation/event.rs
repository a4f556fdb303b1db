//! The events of a queue.

use super::checks::Checks;
use super::command::LineUpdate;
use super::names::{CommitId, Label, ProjectName, QueueName, RequestNumber};
use super::projects::{Degree, ProjectNumber, ProjectTurns, Results};
use super::queue::Queue;
use super::request::Request;
use crate::numbers::Sequence;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub name: QueueName,
    /// The queue's previous event, by which its history is read without the other events of its tenant. 0 for the first one.
    pub previous: Sequence,
    pub cause: Cause,
    /// The queue afterwards.
    pub queue: Queue,
    /// The requests that have changed, as they are afterwards, by number.
    pub requests: Vec<Request>,
    /// The changes that webhooks report.
    pub notices: Vec<Notice>,
}

/// The kind of an event. Each belongs to one [`Action`](super::command::Action).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// The queue was created, paused or resumed, or has another number of slots or another runner.
    Configured,
    /// The branch has moved.
    LineUpdated(LineUpdate),
    /// The head was ingested, and this is its request.
    Ingested(RequestNumber),
    AttemptTaken,
    /// A build was found at its CI system, or has started.
    AttemptProgressed,
    AttemptFinished,
    /// The team's own CI has reported on this commit, which has these results now.
    CheckReported(CommitId, Checks),
    /// These projects get the next numbers.
    ProjectsAdded(Vec<ProjectName>),
    /// A build has reported on projects, and lists these with another degree than they were last listed with.
    ResultsRecorded(Results, Vec<(ProjectNumber, Degree)>),
    /// Webhooks report this, as they do notices.
    ProjectsTurned(ProjectTurns),
    /// Reading the branch has failed, or works again.
    SourceReported,
    /// The promoted ref was moved, or that has failed.
    PromotionReported,
    /// This webhook is done with the queue's events up to this one.
    WebhookAdvanced(Label, Sequence),
}

/// A change of a request that webhooks report. The request is in [`Event::requests`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// It got a slot.
    Started(RequestNumber),
    /// It has a verdict.
    Recorded {
        request: RequestNumber,
        /// Whether the trunk has another colour than after the previous verdict. Its first verdict counts as a change.
        has_colour_changed: bool,
        /// The last green commit before this verdict.
        previous_green: Option<CommitId>,
    },
    /// It was cancelled or given up.
    Cancelled(RequestNumber),
}
