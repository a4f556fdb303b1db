//! The rows that one queue has in the state of its tenant.

use super::checks::Checks;
use super::commit::{Commit, CommitRequests, LineVerdict, Location};
use super::names::{CommitId, Label, LinePosition, ProjectName, RequestNumber};
use super::projects::{BuildId, DegreeLog, DegreePage, ProjectNumber, ProjectSet, Results};
use super::queue::Queue;
use super::request::Request;
use crate::numbers::Sequence;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueKey {
    Queue,
    Request(RequestNumber),
    Commit(LinePosition),
    /// The index of the line by commit id, merged commits included.
    Location(CommitId),
    /// The index of requests by commit id.
    CommitRequests(CommitId),
    /// The index of the commits on the line that have a verdict.
    Verdict(LinePosition),
    /// The last event that a webhook is done with.
    Webhook(Label),
    /// The results that were reported for a commit.
    Checks(CommitId),
    /// The number of a project.
    Project(ProjectName),
    ProjectCount,
    Degrees(DegreePage),
    Results(BuildId),
    /// The projects that webhooks know to be red.
    AnnouncedRed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QueueRow {
    Queue(Queue),
    Request(Request),
    Commit(LinePosition, Commit),
    Location(CommitId, Location),
    CommitRequests(CommitId, CommitRequests),
    Verdict(LineVerdict),
    Webhook(Label, Sequence),
    Checks(CommitId, Checks),
    Project(ProjectName, ProjectNumber),
    ProjectCount(u32),
    Degrees(DegreePage, DegreeLog),
    Results(Results),
    AnnouncedRed(ProjectSet),
}

impl QueueRow {
    pub fn key(&self) -> QueueKey {
        match self {
            Self::Queue(_) => QueueKey::Queue,
            Self::Request(request) => QueueKey::Request(request.number),
            Self::Commit(position, _) => QueueKey::Commit(*position),
            Self::Location(commit, _) => QueueKey::Location(commit.clone()),
            Self::CommitRequests(commit, _) => QueueKey::CommitRequests(commit.clone()),
            Self::Verdict(verdict) => QueueKey::Verdict(verdict.position),
            Self::Webhook(name, _) => QueueKey::Webhook(name.clone()),
            Self::Checks(commit, _) => QueueKey::Checks(commit.clone()),
            Self::Project(name, _) => QueueKey::Project(name.clone()),
            Self::ProjectCount(_) => QueueKey::ProjectCount,
            Self::Degrees(page, _) => QueueKey::Degrees(*page),
            Self::Results(results) => QueueKey::Results(results.build),
            Self::AnnouncedRed(_) => QueueKey::AnnouncedRed,
        }
    }
}
