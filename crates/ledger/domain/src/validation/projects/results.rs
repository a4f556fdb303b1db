//! What a build has reported about projects.

use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;

use super::degree::Degree;
use super::set::{ProjectNumber, ProjectSet};
use crate::Sequence;
use crate::validation::checks::CheckResult;
use crate::validation::commit::{Colour, Verdict};
use crate::validation::names::{CommitId, Label, Mark, ProjectName, RequestNumber};

/// The most projects in one results file. If all their degrees change, the event has 90 kB.
pub const LISTED_PROJECTS_MAX: usize = 10_000;

/// The content of a results file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResultsFile {
    pub projects: BTreeMap<ProjectName, Degree>,
    pub are_others_unaffected: bool,
    pub base: Option<CommitId>,
}

/// Identifies the build of an attempt, or that of a report. It is known before the build's outcome is recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BuildId(pub Digest);

impl BuildId {
    pub fn of_attempt(mark: Mark) -> Self {
        Self(Digest::of(mark.to_string().as_bytes()))
    }

    pub fn of_report(commit: &CommitId, report: &CheckResult) -> Self {
        Self(Digest::of(format!("{commit} {} {} {}", report.colour.name(), report.at.get(), report.id).as_bytes()))
    }
}

/// The results of a build in a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewResults {
    pub build: BuildId,
    pub commit: CommitId,
    pub degrees: Vec<(ProjectNumber, Degree)>,
    /// The commit whose verdicts the other projects keep.
    pub base: Option<CommitId>,
    /// Why the file cannot be read. Then there are no degrees, and there is no base.
    pub error: Option<Label>,
}

/// The results of a build as they are stored. The degree of a listed project is that of its log as of `recorded_by`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Results {
    pub build: BuildId,
    pub commit: CommitId,
    pub recorded_by: Sequence,
    pub recorded_at: UnixNanos,
    pub listed: ProjectSet,
    /// How many of the listed projects are broken.
    pub broken: u32,
    pub base: Option<CommitId>,
    pub error: Option<Label>,
}

impl Verdict {
    /// Whether a project is green here if neither these results nor their base give it a degree. A file that cannot be read may have
    /// listed it as broken.
    pub(super) fn vouches_for_others(self, results: Option<&Results>) -> bool {
        self.colour == Colour::Green && results.is_none_or(|results| results.error.is_none())
    }

    /// How broken the repository is: if it is red, the share of the listed projects that are broken, and 1 if none is.
    pub fn degree(self, results: Option<&Results>) -> f64 {
        match results.filter(|results| self.colour == Colour::Red && results.broken > 0) {
            Some(results) => f64::from(results.broken) / f64::from(results.listed.count()),
            None => self.colour.degree(),
        }
    }
}

/// Projects whose colour on the trunk is no longer the one that webhooks know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProjectTurns {
    /// The request of the newest commit with a verdict.
    pub request: RequestNumber,
    pub red: ProjectSet,
    pub green: ProjectSet,
}

impl ProjectTurns {
    /// The projects that are red afterwards.
    pub(super) fn applied_to(&self, red: &ProjectSet) -> ProjectSet {
        red.iter().filter(|project| !self.green.contains(*project)).chain(self.red.iter()).collect()
    }
}
