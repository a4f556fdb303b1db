//! Everything that a node needs for validation, and what else the released `NodeOptions` has no field for.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use plimsoll_cluster::cluster::Bootstrap;
use plimsoll_cluster::consensus::VoterReplacement;
use plimsoll_cluster::net::Listener;
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_node_kernel::http::issuers::options::IssuerOptions;

use crate::config::compared::ComparedSettings;
use crate::environments::settings::ConfiguredEnvironments;
use crate::forge_api::account::Sessions;
use crate::forges::options::WebhookSecrets;
use crate::repositories::RepositorySetup;
use crate::repositories::real_setup::MirrorRoom;
use crate::tokens::entropy::Entropy;
use crate::validation::QueueSetup;
use crate::validation::leader::webhooks::Webhook;

/// Post-merge validation at one node. All nodes of a cluster need the same queues.
#[derive(Default)]
#[non_exhaustive]
pub struct ValidationSetup {
    /// The queues.
    pub queues: Vec<QueueSetup>,
    /// The repositories to follow. A queue that belongs to none of them has only its own line as history.
    pub repositories: Vec<RepositorySetup>,
    pub(crate) mirror_room: MirrorRoom,
    pub(crate) environments: ConfiguredEnvironments,
    pub(crate) webhooks: Vec<Arc<Webhook>>,
    pub(crate) forge_secrets: WebhookSecrets,
    /// The rate limits of tokens, shared with the runners of the queues.
    pub(crate) forge_sessions: Sessions,
    /// The listener of the gRPC API, without TLS.
    pub(crate) grpc: Option<Box<dyn Listener>>,
    pub(crate) issuers: Vec<IssuerOptions>,
    /// The artifacts that `anon_projections` opens.
    pub(crate) anonymous_prefixes: Prefixes,
    pub(crate) bootstrap: Bootstrap,
    pub(crate) voter_replacement: VoterReplacement,
    pub(crate) cluster_key_file: Option<PathBuf>,
    pub(crate) compared: ComparedSettings,
    /// Where the secrets of managed API tokens come from. The default is the operating system.
    pub entropy: Entropy,
    /// The commit that the program was built from, if it is known. The list of members shows it.
    pub commit: Option<&'static str>,
    /// For simulations: makes the writer's groups and the change feed's segments, blocks and cache so small that a few writes fill them.
    pub has_small_batches: bool,
    /// For simulations: a lower limit for the list of members, which includes those that are gone.
    pub members_max: Option<usize>,
    /// Whether the node takes back the members that it has removed, as with `serve --reunite`.
    pub reunites: bool,
}

impl fmt::Debug for ValidationSetup {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ValidationSetup")
            .field("queues", &self.queues)
            .field("repositories", &self.repositories)
            .field("webhooks", &self.webhooks)
            .finish_non_exhaustive()
    }
}
