//! A Plimsoll node, which programs can embed: store, cluster and HTTP API.
//!
//! - [`config`]: the settings of a node, from a file, variables and flags.
//! - [`environment`]: its clock, randomness, disks and network.
//! - [`export`]: exports a data directory as files to import.
//! - [`github`]: keeps the state of pull requests up to date.
//! - [`https`]: TLS for clients.
//! - [`migration`]: brings a data directory to the current format.
//! - [`node`]: starts and stops a node.
//! - [`restore`]: fills a data directory from a backup.
//! - [`tls`]: mutual TLS between nodes.
//! - [`validation`]: validates the heads of branches.
//!
//! There is no global state, so any number of nodes run in one process. The node does not know how the process logs,
//! which signals it takes, or what its runtime is: that is its owner's.

pub mod access;
mod artifact_index;
pub mod config;
mod deprecated;
pub mod environment;
mod error;
pub mod export;
mod file_quota;
pub mod github;
mod grpc;
mod http;
pub mod https;
mod last_backup;
pub mod members_file;
mod metrics;
pub mod migration;
pub mod node;
mod node_options;
mod own_program;
pub mod packages;
mod rate_limits;
mod remote_server;
pub mod restore;
mod running_node;
pub mod shared_storage;
mod tasks;
pub mod validation;
mod whereabouts;

#[expect(deprecated, reason = "the module stays for programs that use it")]
pub use deprecated::afresh;
pub use http::{check_transition, openapi};
pub use plimsoll_cluster::net::tls;
pub use plimsoll_store::directory::EngineKind;
pub use plimsoll_store::format::{Migration, Run};
pub use rate_limits::Rate;
