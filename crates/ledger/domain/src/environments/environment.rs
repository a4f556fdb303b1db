//! An environment and its deployments.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, check_plain};
use plimsoll_domain::text_newtype;
use plimsoll_domain::timestamp::UnixNanos;

use super::timing::{ReportId, Source};
use crate::numbers::{Epochs, Sequence, Version};
use crate::packages::{PackageId, PackageName, Subject};

text_newtype! {
    /// The name of an environment, such as `eu-production`: 1 to 128 bytes, no control characters.
    EnvironmentName, 128, check_plain
}

text_newtype! {
    /// Where people find an environment: 1 to 2,048 bytes, no control characters.
    EnvironmentUrl, 2_048, check_plain
}

/// A place where software runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Environment {
    pub name: EnvironmentName,
    /// Its first deployment since it was last deleted.
    pub created_by: Sequence,
    /// What runs there.
    pub current: Deployment,
    /// The packages that it keeps from expiring, newest first.
    pub retained: Vec<PackageId>,
}

/// One report of what runs in an environment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deployment {
    /// The event that recorded it. A repeat has that of the deployment that it repeats, and a late report from before a deletion has
    /// that of the deletion.
    pub sequence: Sequence,
    /// The package, unless only a commit was reported.
    pub package: Option<DeployedPackage>,
    /// The subject of the package, or the commit as it was reported.
    pub subject: Subject,
    pub url: Option<EnvironmentUrl>,
    pub deployed_by: Actor,
    pub deployed_at: UnixNanos,
    /// `None` if it was reported without a time.
    pub report: Option<ReportId>,
}

/// The position of a deployment in a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub at: UnixNanos,
    pub tie_break: TieBreak,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TieBreak {
    Timed(ReportId),
    Untimed(Sequence),
}

/// The names of a package, which outlive it in the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeployedPackage {
    pub id: PackageId,
    pub name: PackageName,
    pub manifest_digest: Digest,
}

impl Deployment {
    pub fn source(&self) -> Source {
        self.report.map_or(Source::Job, |report| report.source)
    }

    pub fn place(&self) -> Place {
        Place { at: self.deployed_at, tie_break: self.report.map_or(TieBreak::Untimed(self.sequence), TieBreak::Timed) }
    }

    /// Whether both say that the same thing runs. A job's report never equals a forge's, as it has to replace that.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.package, &self.subject, &self.url) == (&other.package, &other.subject, &other.url)
            && self.source().is_forge() == other.source().is_forge()
    }

    /// A report without a time was a change when it was recorded, and stays one.
    pub(super) fn repeats(&self, other: &Self) -> bool {
        self.report.is_some() && self.is_same(other)
    }

    /// The version of the environment while this runs. It is the number of the event, above the floor of its epoch. So an environment
    /// that is deleted and created again never repeats a version.
    pub fn version_in(&self, epochs: &Epochs) -> Version {
        Version::new(epochs.floor_at(self.sequence) + self.sequence.number())
    }
}
