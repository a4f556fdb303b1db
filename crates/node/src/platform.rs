//! All sources of non-determinism of a node.
//!
//! Time, randomness, disk and network enter a node here and nowhere else, so a simulation starts the same node as `plimsoll serve`, over a
//! [`Platform`] of its own making. The runtime's timers are not here: a simulated runtime simulates them.

pub(crate) mod entropy;

use std::fmt;
use std::sync::Arc;

/// A storage that all members share.
pub use object_store::ObjectStore;
pub use plimsoll_cluster::net::Security;
pub use plimsoll_cluster::net::{Connecting, Connector, Listener, Network, Stream, Tcp};
use plimsoll_ledger_storage::LedgerDisk;
pub use plimsoll_ledger_storage::blobs::Blobs;
/// The file system of package files, which a simulation replaces.
pub use plimsoll_ledger_storage::blobs::disk::BlobDisk;
use plimsoll_server::http::https::Https;
pub use plimsoll_server::http::server::DateHeader;
pub use plimsoll_server::system_clock::system_time;
pub use plimsoll_server::tasks::writer::{SimulatedSync, Writing};
use plimsoll_storage::directory::Directory;
/// A disk in memory that forgets what was not synced when it crashes: for simulations.
pub use plimsoll_storage::engine::memory::Memory;
/// redb over pages of the simulation's own.
pub use plimsoll_storage::engine::redb::{BackendError, Redb, StorageBackend};
pub use plimsoll_storage::engine::{Engine, EngineError, EngineOptions, Plane};
use plimsoll_storage::options::{FreeBytes, WallClock};

use self::entropy::Entropy;

/// The disk of the ledger.
#[derive(Clone)]
pub struct LedgerStorage {
    /// Its engine, which nothing else uses.
    pub engine: Arc<dyn Engine>,
    /// How many entries of the log stay on it when all nodes have applied them.
    pub log_kept: u64,
}

impl fmt::Debug for LedgerStorage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LedgerStorage").field("log_kept", &self.log_kept).finish_non_exhaustive()
    }
}

impl LedgerStorage {
    /// One that keeps as much as a cluster needs.
    #[must_use]
    pub fn over(engine: Arc<dyn Engine>) -> Self {
        Self { engine, log_kept: LedgerDisk::LOG_KEPT }
    }
}

/// The clock, randomness, disks and network of a node.
pub struct Platform {
    /// The wall clock.
    pub wall_clock: WallClock,
    /// Seeds the node's id and incarnation, if its store is new, and the ids of requests. It must differ at each start.
    pub seed: u64,
    /// Where the secrets of managed API tokens come from.
    pub entropy: Entropy,
    /// The disk.
    pub engine: Arc<dyn Engine>,
    /// The disk of the ledger; `None` for a node without one.
    pub ledger: Option<LedgerStorage>,
    /// Whether both disks were put back from a snapshot.
    pub is_restored: bool,
    /// Where the bytes of files are; `None` for a node that keeps none.
    pub blobs: Option<Blobs>,
    /// The storage that all members share for them; `None` for disks alone.
    pub bucket: Option<Arc<dyn ObjectStore>>,
    /// The room on the data disk.
    pub free_bytes: FreeBytes,
    /// Whether the writers run as threads or as tasks.
    pub writing: Writing,
    /// Where clients connect.
    pub listener: Box<dyn Listener>,
    /// Where clients of the gRPC API connect, without TLS; `None` turns that API off.
    pub grpc_listener: Option<Box<dyn Listener>>,
    /// Whether answers carry a `date`.
    pub date_header: DateHeader,
    /// The number of log lines that were dropped because their reader was too slow.
    pub log_lines_lost: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// The certificate for clients; `None` where they speak plain HTTP.
    pub https: Option<Arc<Https>>,
    /// The network for peers; `None` for a single node.
    pub peers: Option<Network>,
    /// Connects to forges, issuers and URLs that show a version; with `None`, as in a drill, none of them is contacted.
    pub outbound: Option<Arc<dyn Connector>>,
    /// The directory of the engine, kept locked as long as the node runs; `None` for an engine without one.
    pub directory: Option<Directory>,
}

impl fmt::Debug for Platform {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Platform")
            .field("date_header", &self.date_header)
            .field("directory", &self.directory)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
pub(crate) mod fixture {
    use plimsoll_server::fixture::Handed;

    use super::*;

    /// A single node without disks or sockets.
    pub(crate) fn in_memory(handed: Handed, wall_clock: WallClock) -> Platform {
        Platform {
            wall_clock,
            seed: 1,
            entropy: Entropy::default(),
            engine: Arc::new(Memory::new()),
            ledger: Some(LedgerStorage::over(Arc::new(Memory::new()))),
            is_restored: false,
            blobs: None,
            free_bytes: Arc::new(|| None),
            listener: Box::new(handed),
            grpc_listener: None,
            https: None,
            log_lines_lost: Arc::new(|| 0),
            date_header: DateHeader::Absent,
            writing: Writing::Threads,
            peers: None,
            outbound: None,
            bucket: None,
            directory: None,
        }
    }
}
