//! Summaries of the ledger that the console shows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Who made a change of the ledger, and where.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventOrigin {
    /// The number of its event.
    pub sequence: u64,
    /// The name of the API token in the configuration.
    pub actor: String,
    /// The region of the node that accepted it. `null` for a single node, for the event that finalizes a package, and if none was
    /// recorded.
    #[schema(required = true)]
    pub region: Option<String>,
}

/// A page of one folder of directives, sorted by the bytes of the ids.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveFolder {
    /// The paths of the folders in it, each ending in `/`.
    pub folders: Vec<String>,
    /// The directives directly in it.
    pub directives: Vec<DirectiveLeaf>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// A directive in a folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveLeaf {
    /// Its whole id.
    pub id: String,
    /// Its title.
    #[schema(required = true)]
    pub title: Option<String>,
    /// How many revisions it has.
    pub revisions: u64,
}

/// The origin of a package, as its producer stated it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackageProvenance {
    /// Texts by name. There are none before the package is finalized.
    pub provenance: BTreeMap<String, String>,
}
