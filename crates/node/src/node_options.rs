//! The options with which a program starts a node.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::cluster::ClusterOptions;
use plimsoll_domain::id::{Region, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_ledger_server::environments::settings::ConfiguredEnvironments;
use plimsoll_ledger_server::forge_api::account::Sessions;
use plimsoll_ledger_server::forges::github::GithubOptions;
use plimsoll_ledger_server::forges::options::WebhookSecrets;
use plimsoll_ledger_server::packages::PackageOptions;
use plimsoll_ledger_server::repositories::RepositorySetup;
use plimsoll_ledger_server::repositories::real_setup::MirrorRoom;
use plimsoll_ledger_server::validation::QueueSetup;
use plimsoll_ledger_server::validation::leader::webhooks::Webhook;
use plimsoll_server::http::access::BearerToken;
use plimsoll_server::http::cors::CorsOrigins;
use plimsoll_server::http::issuers::options::IssuerOptions;
use plimsoll_server::http::rate_limits::Rate;

use crate::compared_settings::ComparedSettings;

/// The options of a node. [`NodeOptions::real`] makes them from a `Config`, which documents each setting.
#[derive(Debug)]
pub struct NodeOptions {
    /// Its region.
    pub region: Region,
    /// The commit that the program was built from, if it is known. The list of members shows it.
    pub commit: Option<&'static str>,
    /// Whether the node runs the projection store and nothing else. It then ignores `products`, whose routes answer 503, and the
    /// platform's ledger and files.
    pub runs_only_projections: bool,
    /// Whether an admin may cut the node off from its peers, for a test.
    pub has_test_controls: bool,
    pub(crate) compared: ComparedSettings,
    /// The options of its cluster; `None` for a single node.
    pub cluster: Option<ClusterOptions>,
    /// The limits of its HTTP server.
    pub http: HttpOptions,
    /// API tokens, issuers and anonymous reads.
    pub access: AccessOptions,
    /// The projection store.
    pub projections: ProjectionOptions,
    /// The products of the ledger.
    pub products: ProductOptions,
}

/// The limits of the HTTP server.
#[derive(Debug)]
pub struct HttpOptions {
    /// The rate limit of each tenant; `None` for no limit.
    pub rate: Option<Rate>,
    /// Which origins' pages may call the API.
    pub cors_origins: CorsOrigins,
    /// Connections that are served at once.
    pub connections_max: usize,
    /// How long requests may take to finish once the node stops.
    pub shutdown_grace: Duration,
}

/// API tokens, issuers and anonymous reads.
#[derive(Debug)]
pub struct AccessOptions {
    /// The tokens the node knows, at most [`plimsoll_server::http::access::TOKENS_MAX`].
    pub tokens: Vec<BearerToken>,
    /// The issuers whose signed tokens it accepts.
    pub issuers: Vec<IssuerOptions>,
    /// The file of the cluster key. It is read again when it changes.
    pub cluster_key_file: Option<PathBuf>,
    /// The tenant that reads without a token see, with all it has.
    pub anonymous: Option<TenantId>,
    /// The tenant whose projections they see, if `anonymous` is `None`.
    pub anonymous_projections: Option<TenantId>,
    /// The artifacts that `anonymous_projections` opens.
    pub anonymous_prefixes: Prefixes,
}

/// The options of the projection store.
#[derive(Debug)]
pub struct ProjectionOptions {
    /// How long a write waits for other members' disks.
    pub ack_timeout: Duration,
    /// How far ahead of this node's clock a token may lie.
    pub drift_max: Duration,
    /// How long retired artifacts are kept.
    pub retention: Duration,
    /// Bytes of memory for cursors.
    pub cursor_cache_bytes: u64,
    /// Bytes of memory for what the next write of an artifact must know.
    pub head_cache_bytes: u64,
    /// Bytes of memory for the indexes of lists.
    pub index_bytes: u64,
    /// Transitions that one tenant may keep, without undone ones.
    pub tenant_transitions_max: u64,
    /// Bytes of them one tenant may keep.
    pub tenant_bytes_max: u64,
    /// Below this many free bytes on the data disk no write is taken.
    pub reserve_bytes: u64,
    /// For simulations: makes the writer's groups and the change feed's segments, blocks and cache so small that a few writes fill them.
    pub has_small_batches: bool,
}

/// The options of the products of the ledger.
#[derive(Default)]
pub struct ProductOptions {
    /// Retention, quota and storage of packages.
    pub packages: PackageOptions,
    /// The validation queues. All nodes of a cluster need the same.
    pub queues: Vec<QueueSetup>,
    pub(crate) webhooks: Vec<Arc<Webhook>>,
    /// The repositories to follow. A queue that belongs to none of them has only its own line as history.
    pub repositories: Vec<RepositorySetup>,
    pub(crate) mirror_room: MirrorRoom,
    pub(crate) environments: ConfiguredEnvironments,
    /// Polling and webhooks of GitHub.
    pub github: GithubOptions,
    pub(crate) forge_secrets: WebhookSecrets,
    /// The rate limits of tokens, shared with the runners of the queues.
    pub(crate) forge_sessions: Sessions,
}

impl fmt::Debug for ProductOptions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ProductOptions")
            .field("packages", &self.packages)
            .field("queues", &self.queues)
            .field("webhooks", &self.webhooks)
            .field("repositories", &self.repositories)
            .field("github", &self.github)
            .finish_non_exhaustive()
    }
}
