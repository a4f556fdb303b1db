//! The forms of environments and their deployments, for rows and for the payloads of events.
//!
//! **The names and the order of the fields below are the format.**

use plimsoll_domain::ledger::environments::{
    DeployedPackage, Deployment, Environment, EnvironmentName, EnvironmentUrl,
};
use plimsoll_domain::ledger::packages::{PackageId, PackageName, Subject};
use plimsoll_domain::ledger::{Actor, Digest, Sequence};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::form::{Form, Recorded, read, structs};
use crate::record::RecordError;

structs! {
    Environment as EnvironmentV1 { name: EnvironmentName, created_by: Sequence, current: Deployment, retained: Vec<PackageId> }
    Deployment as DeploymentV1 {
        sequence: Sequence,
        package: Option<DeployedPackage>,
        subject: Subject,
        url: Option<EnvironmentUrl>,
        deployed_by: Actor,
        deployed_at: UnixNanos
    }
    DeployedPackage as DeployedPackageV1 { id: PackageId, name: PackageName, manifest_digest: Digest }
}
