//! What a forge has recorded since a deployment, and what makes it uncertain that the deployment still runs.
//!
//! An objection changes no environment. Answers show it as a doubt for as long as [`Objections::in_force`] says.

use plimsoll_domain::timestamp::UnixNanos;

use super::environment::EnvironmentName;
use super::timeline::Timeline;
use crate::validation::{CommitId, Label};
use crate::whereabouts::CommitRef;

/// The newest objection of each kind. So they do not depend on the order of arrival.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Objections {
    pub name: EnvironmentName,
    /// A deployment has failed, or become inactive, after its success. Or a job may have replaced it with any commit.
    pub withdrawn: Option<Objection>,
    /// A record that may or may not be a deployment, such as a job that only needs the secrets of the environment.
    pub unclear: Option<Objection>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Objection {
    /// The forge's time of the record.
    pub at: UnixNanos,
    /// The commit of the record.
    pub commit: CommitId,
    /// What has happened, for people.
    pub reason: Label,
}

/// Git's id for no commit. The stored format of an objection needs an id.
const NULL_COMMIT: &str = "0000000000000000000000000000000000000000";

impl Objection {
    /// An objection to whichever commit runs.
    pub fn to_any_commit(at: UnixNanos, reason: Label) -> Self {
        Self { at, commit: CommitId::parse(NULL_COMMIT).expect("it has 40 hex digits"), reason }
    }

    pub fn is_to_any_commit(&self) -> bool {
        self.commit.as_str() == NULL_COMMIT
    }
}

impl Objections {
    pub const fn none(name: EnvironmentName) -> Self {
        Self { name, withdrawn: None, unclear: None }
    }

    #[must_use]
    pub(super) fn with(self, other: Self) -> Self {
        Self { withdrawn: self.withdrawn.max(other.withdrawn), unclear: self.unclear.max(other.unclear), ..self }
    }

    /// The objections that concern what runs now. A job knows better than its forge, so there are none to a job's report.
    #[must_use]
    pub fn in_force(mut self, timeline: &Timeline) -> Self {
        let Some(newest) = timeline.reports.last().filter(|newest| newest.source().is_forge()) else {
            return Self::none(self.name);
        };
        let running = CommitRef::at_end_of(newest.subject.as_str());
        let is_of_running = |one: &Objection| running.as_ref().is_some_and(|own| own.digits() == one.commit.as_str());
        self.withdrawn.take_if(|one| one.at <= newest.deployed_at || !(one.is_to_any_commit() || is_of_running(one)));
        self.unclear.take_if(|one| one.at <= newest.deployed_at || is_of_running(one));
        self
    }
}
