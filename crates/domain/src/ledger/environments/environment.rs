//! An environment and its deployments.

use crate::id::check_plain;
use crate::ledger::command::Actor;
use crate::ledger::numbers::{Epochs, Sequence, Version};
use crate::ledger::packages::{PackageId, PackageName, Subject};
use crate::ledger::text::Digest;
use crate::newtype::text_newtype;
use crate::timestamp::UnixNanos;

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
    /// The event that recorded it.
    pub sequence: Sequence,
    /// The package, unless only a commit was reported.
    pub package: Option<DeployedPackage>,
    /// The subject of the package, or the commit as it was reported.
    pub subject: Subject,
    pub url: Option<EnvironmentUrl>,
    pub deployed_by: Actor,
    pub deployed_at: UnixNanos,
}

/// The names of a package, which outlive it in the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeployedPackage {
    pub id: PackageId,
    pub name: PackageName,
    pub manifest_digest: Digest,
}

impl Deployment {
    /// The version of the environment while this runs. It is the number of the event, above the floor of its epoch. So an environment
    /// that is deleted and created again never repeats a version.
    pub fn version_in(&self, epochs: &Epochs) -> Version {
        Version::new(epochs.floor_at(self.sequence) + self.sequence.number())
    }

    /// The version in a ledger that was never restored or recovered.
    #[deprecated(note = "use `version_in`, which is also right after a restore")]
    pub const fn version(&self) -> Version {
        Version::new(self.sequence.number())
    }
}
