//! The state of the routes that show a node as a whole, and so read several products.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_server::reports::state::Reports;
use plimsoll_server::projections::artifact_index::ArtifactIndex;

use super::own_program::OwnProgram;

#[cfg_attr(test, derive(Default))]
pub(crate) struct OverviewSettings {
    /// The version of the program, with its commit if that is known.
    pub(crate) version: String,
    /// The tenants whose pull requests are polled at GitHub.
    pub(crate) github_tenants: Vec<String>,
    /// Whether an admin may cut the node off from its peers, for a test.
    pub(crate) has_test_controls: bool,
}

pub(crate) struct Overview {
    pub(crate) settings: OverviewSettings,
    pub(crate) index: Arc<ArtifactIndex>,
    /// A node hands its files over, and its backlog on, before it leaves.
    pub(crate) blobs: Option<BlobStore>,
    pub(crate) reports: Arc<Reports>,
    /// Set by the owner of the node, if its program is the command line.
    pub(crate) program: OnceLock<Arc<OwnProgram>>,
    /// Set by the owner of the node while the tour of the demo makes cuts of its own.
    pub(crate) is_in_tour: AtomicBool,
}
