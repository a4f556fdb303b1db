//! A Plimsoll node, which programs can embed: store, cluster and HTTP API.
//!
//! - [`cluster_key`]: the secret that the members of a cluster share.
//! - [`config`]: the settings of a node, from a file, variables and flags.
//! - [`export`]: exports a data directory as files to import.
//! - [`github`]: keeps the state of pull requests up to date.
//! - [`https`]: TLS for clients.
//! - [`node`]: starts and stops a node.
//! - [`platform`]: its clock, randomness, disks and network.
//! - [`repositories`]: follows the history of git repositories.
//! - [`restore`]: fills a data directory from a backup.
//! - [`tls`]: mutual TLS between nodes.
//! - [`trial`]: lets visitors of the console try a partition.
//! - [`validation`]: validates the heads of branches.
//!
//! There is no global state, so any number of nodes run in one process. The node does not know how the process logs,
//! which signals it takes, or what its runtime is: that is its owner's.

#![deny(missing_docs)]

mod backup;
mod cluster;
mod compared_settings;
pub mod config;
mod error;
mod metrics_page;
pub mod node;
mod node_options;
mod observer;
pub mod platform;
mod products;
mod reloading;
mod routes;
mod running_node;
mod setup;
mod tokens;
pub mod typo;

pub use backup::restore;
pub use cluster::members_file;
#[doc(hidden)]
pub use observer::{LogPart, Observation, Observer};
pub use plimsoll_cluster::net::{cluster_key, tls};
pub use plimsoll_server::http::rate_limits::Rate;
#[doc(hidden)]
pub use plimsoll_server::http::secret_forms;
pub use plimsoll_server::http::trial;
pub use plimsoll_server::projections::{check_transition, export};
pub use plimsoll_storage::directory::EngineKind;

/// API tokens and their scopes.
pub mod access {
    pub use plimsoll_server::http::access::{BearerToken, SECRET_BYTES_MAX, Scope, Scopes, TOKENS_MAX, TokenRule};

    pub use crate::platform::entropy::Entropy;
}

/// TLS for clients.
pub mod https {
    pub use plimsoll_server::http::https::{Https, HttpsError};
}

/// The description of the HTTP API.
pub mod openapi {
    pub use crate::routes::openapi_json;
}

/// An S3-compatible bucket, which stores the files of packages for all members, or backups.
pub mod shared_storage {
    pub use plimsoll_ledger_server::packages::bucket::{
        BucketAddress, BucketOptions, open_bucket, open_bucket_with_checksums,
    };
}

/// Keeps the state of pull requests up to date.
pub mod github {
    pub use plimsoll_ledger_server::forges::github::{ApiAddress, GithubOptions, ListedRepositories, NotAnApi, Secret};
}

/// The options of packages.
pub mod packages {
    pub use plimsoll_ledger_server::packages::{PackageOptions, RetentionClasses};
}

/// Follows the history of git repositories.
pub mod repositories {
    pub use plimsoll_ledger_server::repositories::{RepositorySettings, RepositorySetup};
}

/// Validates the heads of branches.
pub mod validation {
    pub use plimsoll_ledger_server::validation::{
        Build, FakeRunner, QueueSettings, QueueSetup, RunStatus, Runner, RunnerError,
    };
}
