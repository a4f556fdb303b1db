//! Post-merge validation: which commits of a branch were built, and with which verdict.
//!
//! A [`Queue`] follows the first-parent line of one branch. Ingesting its head makes a [`Request`], which waits for a slot and is then built
//! in one or more [`Attempt`]s. Only a build that ran gives a [`Verdict`].
//!
//! Each command has one event, with the queue and all requests that it changed. So the end of a build, its verdict, the last green commit and
//! the admission of the next request are atomic, and a slot cannot leak.
//!
//! No timeout is decided here. The leader measures leases and deadlines on its monotonic clock, and reports them as an [`AttemptOutcome`].

mod attempt;
mod checks;
mod command;
mod commit;
mod event;
mod external;
mod fold;
mod invariants;
mod judge;
mod line;
mod names;
mod projects;
mod queue;
mod queue_state;
mod request;
mod retries;
mod row;
mod scheduling;
mod why;

pub use attempt::{Attempt, AttemptEnd, AttemptOutcome, Run};
pub use checks::{CHECKS_MAX, CheckResult, Checks};
pub use command::{Action, AttemptId, Command, LineUpdate};
pub use commit::{Colour, Commit, CommitRequests, LineVerdict, Location, MERGED_COMMITS_MAX, Verdict};
pub use event::{Cause, Event, Notice};
pub(super) use fold::fold;
pub(super) use invariants::check;
pub(super) use judge::judge;
pub use judge::needs_ingest;
pub use line::through_merged_commits;
pub use names::{CommitId, Label, LinePosition, Mark, NotACommit, ProjectName, QueueName, RequestNumber};
pub use projects::{
    BuildId, Degree, DegreeLog, DegreePage, KNOWN_PROJECTS_MAX, LISTED_PROJECTS_MAX, Layers, NewResults, ProjectIndex,
    ProjectNumber, ProjectSet, ProjectTurns, ProjectVerdicts, Results, ResultsFile,
};
pub use queue::{LINE_COMMITS_MAX, Line, Promotion, Queue, SLOTS_MAX, WAITING_MAX};
pub use queue_state::QueueState;
pub use request::{Request, RequestState};
pub use row::{QueueKey, QueueRow};
pub use why::{Builder, Reason, Why, why};

#[cfg(test)]
mod tests;
