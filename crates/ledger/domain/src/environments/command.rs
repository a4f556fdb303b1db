//! The commands of environments.

use plimsoll_domain::digester::Digester;
use plimsoll_domain::timestamp::UnixNanos;

use super::environment::{EnvironmentName, EnvironmentUrl};
use super::objections::Objections;
use super::timing::{ReportId, Source, Timing};
use crate::numbers::Expected;
use crate::packages::{PackageId, Subject};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Records what runs there, and creates the environment if it is new.
    Deploy {
        name: EnvironmentName,
        /// What runs.
        target: Target,
        url: Option<EnvironmentUrl>,
        expected: Expected,
        /// Without it, the report replaces what ran.
        timing: Option<Timing>,
    },
    Delete {
        name: EnvironmentName,
        expected: Expected,
        /// Whether the time of the deletion is kept for late reports. That needs all members to know such reports.
        keeps_time: bool,
    },
    /// Adds objections to those of the environment, which need not exist yet.
    Object(Box<Objections>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// A finalised package.
    Package(PackageId),
    /// A commit, such as `acme/web@4f1c2e9`, whose build is not in Plimsoll.
    Commit(Subject),
}

impl Command {
    /// Gives a deployment a time, and an id by its content. `claimed` is the sender's own time, from which `at` was derived.
    #[must_use]
    pub fn timed(mut self, source: Source, at: UnixNanos, claimed: Option<UnixNanos>) -> Self {
        let report = ReportId::of_content(source, self.digest(), claimed.unwrap_or(at));
        if let Self::Deploy { timing, .. } = &mut self {
            *timing = Some(Timing { report, at, claimed });
        }
        self
    }

    /// The environment, and the version that it must have.
    pub fn precondition(&self) -> (&EnvironmentName, &Expected) {
        match self {
            Self::Deploy { name, expected, .. } | Self::Delete { name, expected, .. } => (name, expected),
            Self::Object(objections) => (&objections.name, &Expected::Unsaid),
        }
    }

    /// Covers only what the sender has chosen, so a retry at another time or node has the same one.
    pub(crate) fn digest(&self) -> u128 {
        let mut digester = Digester::new("plimsoll environments command 1");
        let (name, expected) = self.precondition();
        digester.text(name.as_str());
        expected.add_to(&mut digester);
        if let Self::Deploy { target, url, .. } = self {
            let (kind, text) = match target {
                Target::Package(id) => ("package", id.to_string()),
                Target::Commit(commit) => ("commit", commit.to_string()),
            };
            [kind, &text, url.as_ref().map_or("", EnvironmentUrl::as_str)].iter().for_each(|text| digester.text(text));
        }
        if let Self::Deploy { timing: Some(Timing { claimed: Some(claimed), .. }), .. } = self {
            digester.number(claimed.get());
        }
        digester.finish_128()
    }

    pub(crate) fn event_bytes(&self) -> usize {
        match self {
            // A subject, the name of a package, and ids: of the report, and of what runs afterwards.
            Self::Deploy { url, .. } => 2 * (1_024 + url.as_ref().map_or(0, |url| url.as_str().len())),
            Self::Delete { .. } => 0,
            Self::Object(_) => 2 * 1_024,
        }
    }
}
