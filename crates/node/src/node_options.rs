//! The options with which a program starts a node.

use std::time::Duration;

use plimsoll_cluster::cluster::ClusterOptions;
use plimsoll_domain::id::{Region, TenantId};
use plimsoll_node_kernel::http::access::BearerToken;
use plimsoll_node_kernel::http::cors::CorsOrigins;
use plimsoll_node_kernel::http::rate_limits::Rate;
use plimsoll_wire::peer::v1::RosterEntry;

use crate::forges::github::GithubOptions;
use crate::packages::PackageOptions;

/// The options of a node. [`crate::config::Config`] makes them and documents each setting.
#[derive(Debug, Clone)]
pub struct NodeOptions {
    /// Its region.
    pub region: Region,
    /// The options of its cluster; `None` for a single node.
    pub cluster: Option<ClusterOptions>,
    /// How long a write waits for other members' disks.
    pub ack_timeout: Duration,
    /// Whether an admin may cut the node off from its peers, for a test.
    pub has_test_controls: bool,
    /// How far ahead of this node's clock a token may lie.
    pub drift_max: Duration,
    /// Bytes of memory for cursors.
    pub cursor_cache_bytes: u64,
    /// Bytes of memory for what the next write of an artifact must know.
    pub head_cache_bytes: u64,
    /// Transitions and tombstones one tenant may keep.
    pub tenant_transitions_max: u64,
    /// Bytes of them one tenant may keep.
    pub tenant_bytes_max: u64,
    /// Below this many free bytes on the data disk no write is taken.
    pub reserve_bytes: u64,
    /// How long retired artifacts are kept.
    pub retention: Duration,
    /// Members to contact, from the [members file](crate::cluster::members_file) of an earlier release.
    pub legacy: Vec<RosterEntry>,
    /// The tokens the node knows, at most [`plimsoll_node_kernel::http::access::TOKENS_MAX`].
    pub tokens: Vec<BearerToken>,
    /// The tenant that reads without a token see, with all it has.
    pub anonymous: Option<TenantId>,
    /// The tenant whose projections they see, if `anonymous` is `None`.
    pub anonymous_projections: Option<TenantId>,
    /// The rate limit of each tenant; `None` for no limit.
    pub rate: Option<Rate>,
    /// Which origins' pages may call the API.
    pub cors_origins: CorsOrigins,
    /// Polling and webhooks of GitHub.
    pub github: GithubOptions,
    /// Retention, quota and storage of packages.
    pub packages: PackageOptions,
    /// Connections that are served at once.
    pub connections_max: usize,
    /// How long requests may take to finish once the node stops.
    pub shutdown_grace: Duration,
}
