//! The latest reports of an environment, in the order of their times.
//!
//! The history has only changes, and the timeline also has repeats. Let A, B and A be deployed, and B be reported last. The second A has
//! looked like a repeat until then, and now turns out to be a rollback. So the history does not depend on the order of arrival.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;

use super::environment::{Deployment, EnvironmentName};
use crate::numbers::Sequence;
use crate::rows::{self, Rows};

/// With the longest URLs, this many reports still fit into one value of every engine. An older report goes into the history as it is.
const REPORTS_MAX: usize = 50;

/// An environment gets one with its first report that has a time. It outlives a deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timeline {
    pub name: EnvironmentName,
    /// The latest deletion.
    pub deletion: Option<Deletion>,
    /// The latest reports since then, oldest first. The first is no repeat.
    pub reports: Vec<Deployment>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deletion {
    pub sequence: Sequence,
    pub at: UnixNanos,
}

/// What a report does to its environment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Something else runs now.
    Replaced,
    /// It repeats what runs.
    Confirmed,
    /// Something else was deployed after it, or the environment was deleted.
    Late,
}

impl Timeline {
    /// The stored timeline, or else one of the reports without a time.
    pub fn of<State: Rows>(state: &State, name: &EnvironmentName) -> Result<Self, State::Error> {
        if let Some(stored) = rows::timeline(state, name)? {
            return Ok(stored);
        }
        let mut reports = Vec::new();
        if let Some(environment) = rows::environment(state, name)? {
            reports = state.untimed_deployments(name, REPORTS_MAX)?;
            reports.retain(|report| report.sequence >= environment.created_by);
            reports.reverse();
        }
        Ok(Self { name: name.clone(), deletion: None, reports })
    }

    /// The time for something that happens now. It is after all that is known, also if the clocks of the nodes differ.
    pub fn next_time(&self, now: UnixNanos) -> UnixNanos {
        let newest = self.reports.last().map(|last| last.deployed_at).or(self.deletion.map(|deletion| deletion.at));
        newest.map_or(now, |newest| now.max(newest.after(Duration::from_nanos(1))))
    }

    /// The reports that are no repeats, oldest first. The last one runs.
    pub(super) fn history(&self) -> impl DoubleEndedIterator<Item = &Deployment> {
        self.reports.chunk_by(|earlier, later| later.repeats(earlier)).map(|repeats| &repeats[0])
    }

    /// A report as an entry of the history, if it is too old for the timeline.
    pub(super) fn archived(&self, report: &Deployment) -> Option<Deployment> {
        match self.deletion {
            Some(Deletion { sequence, at }) if report.deployed_at <= at => {
                Some(Deployment { sequence, ..report.clone() })
            }
            _ => {
                (self.reports.len() >= REPORTS_MAX && report.place() < self.reports[0].place()).then(|| report.clone())
            }
        }
    }

    /// Puts a report in its place, unless it is too old.
    pub(super) fn insert(&mut self, mut report: Deployment) -> Effect {
        if self.archived(&report).is_some() {
            return Effect::Late;
        }
        if !report.source().is_forge() {
            // A forge records its deployment when the job ends, so a little later than the job, which knows better.
            self.reports.retain(|other| !other.source().is_forge() || other.place() < report.place());
        }
        let index = self.reports.partition_point(|other| other.place() < report.place());
        let (earlier, later) = self.reports.split_at(index);
        let repeated = later.first().into_iter().chain(earlier.last()).find(|other| report.repeats(other));
        let effect = match repeated {
            _ if later.iter().any(|other| !report.repeats(other)) => Effect::Late,
            Some(_) => Effect::Confirmed,
            None => Effect::Replaced,
        };
        report.sequence = repeated.map_or(report.sequence, |repeated| repeated.sequence);
        self.reports.insert(index, report);
        effect
    }

    /// Forgets the oldest report if there are too many. Its repeats go before it.
    pub(super) fn trim(&mut self) {
        if self.reports.len() > REPORTS_MAX {
            let has_repeat = self.reports[1].repeats(&self.reports[0]);
            self.reports.remove(usize::from(has_repeat));
        }
    }
}
