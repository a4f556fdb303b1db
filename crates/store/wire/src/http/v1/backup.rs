//! The JSON of the routes below `/backup`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How far a node's data has come at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupPoint {
    /// The moment, by the node's clock.
    #[schema(format = DateTime)]
    pub time: String,
    /// The id of the node.
    pub node_id: String,
    /// The id of its cluster; `null` for a single node.
    #[schema(required = true)]
    pub cluster_id: Option<String>,
    /// The position at the end of its change feed.
    pub position: String,
    /// The number of its writes: transitions and tombstones of all tenants.
    pub facts: u64,
    /// A hash of them.
    pub facts_digest: String,
    /// The id of its ledger. It is empty if the node runs only projections.
    pub ledger: String,
    /// The tenants that have events.
    pub tenants: Vec<BackupTenant>,
    /// The number of managed API tokens, including revoked ones.
    #[serde(default)]
    pub tokens: u64,
    /// Why the backup may lack some data of the cluster, if it may.
    #[schema(required = true)]
    pub warning: Option<String>,
}

impl BackupPoint {
    /// The id of the cluster, or that of a node that runs alone.
    #[must_use]
    pub fn origin(&self) -> &str {
        self.cluster_id.as_ref().unwrap_or(&self.node_id)
    }

    /// The number at the end of its `position`, which the cursor of the last page of facts reaches.
    #[must_use]
    pub fn sequence(&self) -> Option<u64> {
        self.position.rsplit_once('-')?.1.parse().ok()
    }

    /// The number of events of all tenants.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.tenants.iter().map(|tenant| tenant.events).sum()
    }
}

/// How far a tenant's events have come.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupTenant {
    /// The tenant.
    pub name: String,
    /// The number of its last event.
    pub events: u64,
    /// A hash of all its events.
    pub events_digest: String,
}

/// A page of the bytes that a tenant's files refer to, by digest. An empty page is the last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupFileList {
    /// The contents.
    pub items: Vec<BackupFile>,
}

/// The content of one or more files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupFile {
    /// `blake3:` and 64 hex digits.
    pub digest: String,
    /// Its size in bytes.
    pub size: u64,
}

/// The report of a verified backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupCompleted {
    /// The `time` of its point.
    #[schema(format = DateTime)]
    pub time: String,
}
