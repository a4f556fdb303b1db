//! Why a node cannot be part of a cluster.

use std::io;
use std::net::SocketAddr;

use plimsoll_domain::id::ClusterName;
use plimsoll_store::error::{ReadError, WriteError};
use plimsoll_wire::peer::FrameError;
use thiserror::Error;

/// A node cannot be part of a cluster.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// Without certificates anybody who reaches the port could read and write everything.
    #[error(
        "the peer port listens on {address}, which other machines can reach, and has no certificates: give --tls DIR \
         (see `plimsoll cluster tls`), or a loopback address"
    )]
    Unprotected { address: SocketAddr },
    /// The node has no address to advertise.
    #[error("the peer port listens on all addresses: give --advertise HOST:PORT, the address at which peers reach it")]
    Nowhere,
    #[error("cannot determine the address of the peer port: {0}")]
    Address(#[source] io::Error),
    /// The data directory belongs to another cluster.
    #[error("the data directory belongs to the cluster {kept:?}, and the setting `cluster` is {told:?}")]
    OtherCluster {
        /// The name in the data directory.
        kept: ClusterName,
        /// The name in the settings.
        told: ClusterName,
    },
    #[error("cannot read the data about the cluster in the data directory: {0}")]
    Kept(#[from] FrameError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Write(#[from] WriteError),
}
