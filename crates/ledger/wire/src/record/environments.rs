//! The forms of environments, their deployments and the announcements of those, for rows and for the payloads of events.
//!
//! **The names and the order of the fields below are the format.**

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::Actor;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::announcements::{Advance, Baseline, Consumer, Cursor};
use plimsoll_ledger_domain::environments::{
    Deletion, DeployedPackage, Deployment, Environment, EnvironmentName, EnvironmentUrl, Objection, Objections,
    ReportId, Reported, Source, Timeline, Timing,
};
use plimsoll_ledger_domain::packages::{PackageId, PackageName, Subject};
use plimsoll_ledger_domain::validation::{CommitId, Label};
use plimsoll_wire::record::RecordError;
use serde::{Deserialize, Serialize};

use super::form::{Form, Recorded, read, structs};

structs! {
    Environment as EnvironmentV2 { name: EnvironmentName, created_by: Sequence, current: Deployment, retained: Vec<PackageId> }
    Deployment as DeploymentV2 {
        sequence: Sequence,
        package: Option<DeployedPackage>,
        subject: Subject,
        url: Option<EnvironmentUrl>,
        deployed_by: Actor,
        deployed_at: UnixNanos,
        report: Option<ReportId>
    }
    DeployedPackage as DeployedPackageV1 { id: PackageId, name: PackageName, manifest_digest: Digest }
    ReportId as ReportIdV1 { source: Source, number: u64 }
    Timing as TimingV1 { report: ReportId, at: UnixNanos, claimed: Option<UnixNanos> }
    Reported as ReportedV1 { name: EnvironmentName, deployment: Deployment, environment: Option<Environment> }
    Timeline as TimelineV1 { name: EnvironmentName, deletion: Option<Deletion>, reports: Vec<Deployment> }
    Deletion as DeletionV1 { sequence: Sequence, at: UnixNanos }
    Objections as ObjectionsV1 { name: EnvironmentName, withdrawn: Option<Objection>, unclear: Option<Objection> }
    Objection as ObjectionV1 { at: UnixNanos, commit: CommitId, reason: Label }
    Advance as AdvanceV1 { cursor: Cursor, baseline: Option<Baseline> }
    Cursor as CursorV1 { consumer: Consumer, since: UnixNanos, up_to: Sequence }
    Baseline as BaselineV1 { environment: EnvironmentName, subject: Subject }
}

/// The row of a deployment that was reported without a time. Payloads need no such form, as they leave `report` out.
#[derive(Serialize, Deserialize)]
pub(super) struct DeploymentV1 {
    sequence: u64,
    package: Option<DeployedPackageV1>,
    subject: String,
    url: Option<String>,
    deployed_by: String,
    deployed_at: String,
}

/// The row of an environment in which such a deployment runs.
#[derive(Serialize, Deserialize)]
pub(super) struct EnvironmentV1 {
    name: String,
    created_by: u64,
    current: DeploymentV1,
    retained: Vec<String>,
}

impl From<DeploymentV2> for DeploymentV1 {
    fn from(DeploymentV2 { sequence, package, subject, url, deployed_by, deployed_at, .. }: DeploymentV2) -> Self {
        Self { sequence, package, subject, url, deployed_by, deployed_at }
    }
}

impl From<DeploymentV1> for DeploymentV2 {
    fn from(DeploymentV1 { sequence, package, subject, url, deployed_by, deployed_at }: DeploymentV1) -> Self {
        Self { sequence, package, subject, url, deployed_by, deployed_at, report: None }
    }
}

impl From<EnvironmentV2> for EnvironmentV1 {
    fn from(EnvironmentV2 { name, created_by, current, retained }: EnvironmentV2) -> Self {
        Self { name, created_by, current: current.into(), retained }
    }
}

impl From<EnvironmentV1> for EnvironmentV2 {
    fn from(EnvironmentV1 { name, created_by, current, retained }: EnvironmentV1) -> Self {
        Self { name, created_by, current: current.into(), retained }
    }
}
