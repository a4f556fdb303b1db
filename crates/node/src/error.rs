//! Errors of starting and stopping a node.

use std::io;
use std::net::SocketAddr;

use plimsoll_cluster::cluster::ClusterError;
use plimsoll_cluster::net::tls::TlsError;
use plimsoll_server::http::https::HttpsError;
use plimsoll_storage::directory::DirectoryError;
use plimsoll_storage::engine::EngineError;
use plimsoll_storage::format::FormatError;
use thiserror::Error;

use crate::cluster::members_file::UnreadableMembers;

/// A node did not start. Nothing of it is left running.
#[derive(Debug, Error)]
pub enum StartError {
    /// The data directory cannot be opened.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// What the data directory holds cannot be used.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// It cannot be part of its cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The members file cannot be read.
    #[error(transparent)]
    Members(#[from] UnreadableMembers),
    /// Its certificates cannot be used.
    #[error("the certificates of the peer port cannot be used: {0}")]
    Tls(#[from] TlsError),
    /// The certificate for clients cannot be used.
    #[error(transparent)]
    Https(#[from] HttpsError),
    /// The address cannot be listened on.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// What the operating system said.
        #[source]
        source: io::Error,
    },
    /// The listener does not know its address.
    #[error("cannot determine the address of the listener: {0}")]
    Address(#[source] io::Error),
    /// No thread could be started.
    #[error("cannot start the writer's thread: {0}")]
    Thread(#[source] io::Error),
    /// The shared storage of files cannot be used.
    #[error("bucket: {0}")]
    Bucket(String),
    /// A file with a token or a secret cannot be used. The error lacks the path, because the secret may have been put in its place.
    #[error("validation: {setting}: cannot use the file: {source}")]
    SecretFile {
        /// The queue or webhook, and its key that names the file.
        setting: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The operating system gives no random numbers.
    #[error("the operating system gives no random numbers")]
    Entropy,
}

impl StartError {
    /// Whether a later start may succeed with the same settings: the process before still has the store or the port, the address is not
    /// there yet, the disk is full.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        use io::ErrorKind::{AddrInUse, AddrNotAvailable, QuotaExceeded, StorageFull};
        match self {
            Self::Listen { source, .. } => matches!(source.kind(), AddrInUse | AddrNotAvailable),
            Self::Directory(DirectoryError::InUse { .. }) | Self::Thread(_) => true,
            Self::Directory(DirectoryError::Io { source, .. }) => matches!(source.kind(), StorageFull | QuotaExceeded),
            Self::Directory(DirectoryError::Engine { source, .. }) => {
                matches!(
                    source,
                    EngineError::InUse | EngineError::DiskFull | EngineError::NoInodes | EngineError::NoDescriptors
                )
            }
            _ => false,
        }
    }
}
