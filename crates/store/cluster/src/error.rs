//! Why a node cannot be part of a cluster.

use std::io;
use std::net::SocketAddr;

use plimsoll_domain::id::ClusterName;
use plimsoll_storage::error::{ReadError, WriteError};
use plimsoll_wire::peer::FrameError;
use thiserror::Error;

use crate::net::cluster_key::KeyError;

/// A node cannot be part of a cluster.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// Without certificates anybody who reaches the port could read and write everything.
    #[error(
        "the peer port listens on {address}, which other machines can reach, and has no certificates: give \
         --cluster-key-file FILE (see `plimsoll cluster key`), --tls DIR, or a loopback address"
    )]
    Unprotected { address: SocketAddr },
    /// The node has no address to advertise.
    #[error("the peer port listens on all addresses: give --advertise HOST:PORT, the address at which peers reach it")]
    Nowhere,
    /// An empty node could neither join a cluster nor start one.
    #[error(
        "this node is empty and has no `seed`, so it cannot find its cluster: set `seed` to the addresses of the members. To start a \
         new cluster with this node alone, set `bootstrap = true`"
    )]
    NoSeed,
    #[error("cluster_key_file: {0}")]
    Key(#[from] KeyError),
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
