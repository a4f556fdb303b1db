//! The settings that the released `Config` has no field for.

use std::net::SocketAddr;
use std::path::PathBuf;

use plimsoll_cluster::cluster::Bootstrap;
use plimsoll_cluster::consensus::VoterReplacement;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_node_kernel::http::issuers::options::IssuerOptions;

use super::compared::ComparedSettings;
use crate::environments::settings::ConfiguredEnvironments;
use crate::forges::options::WebhookSecrets;
use crate::repositories::options::RepositoryOptions;
use crate::repositories::settings::Locations;
use crate::validation::leader::webhooks::WebhookOptions;
use crate::validation::options::QueueOptions;

/// The settings of post-merge validation, and those that came after it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ValidationOptions {
    /// The address of the gRPC API; `None` turns it off.
    pub grpc_listen: Option<SocketAddr>,
    pub(crate) queues: Vec<QueueOptions>,
    pub(crate) webhooks: Vec<WebhookOptions>,
    pub(crate) forge_secrets: WebhookSecrets,
    pub(crate) repository_locations: Locations,
    /// `[[repositories]]`, then an entry for each of `repository_locations`.
    pub(crate) repositories: Vec<RepositoryOptions>,
    pub(crate) environments: ConfiguredEnvironments,
    pub(crate) issuers: Vec<IssuerOptions>,
    /// The artifacts that `anon_projections` opens.
    pub(crate) anonymous_prefixes: Prefixes,
    pub(crate) are_anonymous_prefixes_literal: bool,
    pub(crate) bootstrap: Bootstrap,
    /// Whether `bootstrap` was set. Otherwise it depends on the cluster key.
    pub(crate) is_bootstrap_set: bool,
    pub(crate) voter_replacement: VoterReplacement,
    /// Whether the node is to leave its cluster when it is stopped.
    pub(crate) leaves_on_stop: bool,
    pub(crate) cluster_key_file: Option<PathBuf>,
    pub(crate) default_tenant: Option<TenantId>,
    /// Whether the node is to run the projection store and nothing else.
    pub runs_only_projections: bool,
    pub(crate) compared: ComparedSettings,
}
