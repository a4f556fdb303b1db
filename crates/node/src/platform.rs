//! All sources of non-determinism of a node.
//!
//! Time, randomness, disk and network enter a node here and nowhere else, so a simulation starts the same node as `plimsoll serve`, over a
//! [`Platform`] of its own making. The runtime's timers are not here: a simulated runtime simulates them.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// A storage that all members share.
pub use object_store::ObjectStore;
use plimsoll_cluster::cluster::ClusterError;
pub use plimsoll_cluster::net::Security;
use plimsoll_cluster::net::tls::Tls;
pub use plimsoll_cluster::net::{Connecting, Connector, Listener, Network, Stream, Tcp};
use plimsoll_domain::timestamp::UnixNanos;
pub use plimsoll_store::blobs::Blobs;
/// The file system of package files, which a simulation replaces.
pub use plimsoll_store::blobs::disk::BlobDisk;
use plimsoll_store::directory::{self, Directory};
/// A disk in memory that forgets what was not synced when it crashes: for simulations.
pub use plimsoll_store::engine::memory::Memory;
/// redb over pages of the simulation's own.
pub use plimsoll_store::engine::redb::{Redb, StorageBackend};
pub use plimsoll_store::engine::{Engine, EngineError, EngineOptions, Plane};
use plimsoll_store::ledger::LedgerDisk;
use plimsoll_store::options::{FreeBytes, WallClock};
use tokio::net::TcpListener;

use crate::backup::restore_marks;
use crate::config::Config;
use crate::error::StartError;
use crate::http::https::{Https, HttpsListener, Protocol};
pub use crate::tasks::writer::{SimulatedSync, Writing};

/// Whether answers carry a `date`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateHeader {
    /// They do; the HTTP library reads it from the operating system's clock itself.
    OfTheSystem,
    /// They do not: what simulated time needs.
    Absent,
}

/// The disk of the ledger.
#[derive(Clone)]
pub struct LedgerStorage {
    /// Its engine, which nothing else uses.
    pub engine: Arc<dyn Engine>,
    /// How many entries of the log stay on it when all nodes have applied them.
    pub log_kept: u64,
    /// Whether it was put back from a snapshot, and the projections with it.
    pub is_restored: bool,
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
        Self { engine, log_kept: LedgerDisk::LOG_KEPT, is_restored: false }
    }
}

/// Configured `sendfile`, which sent files without checking them.
#[deprecated(note = "a node reads and checks files before it sends them: there is nothing to set")]
#[derive(Debug)]
pub enum FileSending {}

/// The clock, randomness, disks and network of a node.
pub struct Platform {
    /// The wall clock.
    pub wall_clock: WallClock,
    /// Seeds the node's id and incarnation, if its store is new, and the ids of requests. It must differ at each start.
    pub seed: u64,
    /// The disk.
    pub engine: Arc<dyn Engine>,
    /// The disk of the ledger; `None` for a node without one.
    pub ledger: Option<LedgerStorage>,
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
    /// Without effect: see [`FileSending`].
    #[expect(deprecated, reason = "the field stays for programs that set it")]
    pub file_sending: Option<Arc<FileSending>>,
    /// Whether answers carry a `date`.
    pub date_header: DateHeader,
    /// The number of log lines that were dropped because their reader was too slow.
    pub log_lines_lost: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// The certificate for clients; `None` where they speak plain HTTP.
    pub https: Option<Arc<Https>>,
    /// The network for peers; `None` for a single node.
    pub peers: Option<Network>,
    /// Connects to forges, and to URLs that show a version; `None` turns polling off.
    pub github: Option<Arc<dyn Connector>>,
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

impl Platform {
    /// The machine's own: its clock, its entropy, the data directory and the address of the configuration.
    pub async fn real(config: &Config) -> Result<Self, StartError> {
        let options = EngineOptions { cache_bytes: config.engine_cache_bytes() };
        restore_marks::refuse_unfinished(&config.data_dir)?;
        let (directory, engine) = Directory::open(&config.data_dir, config.engine, options)?;
        let listener = listen(config.listen).await?;
        let https = match (&config.https_cert, &config.https_key) {
            (Some(certificate), Some(key)) => Some(Arc::new(Https::open(certificate.clone(), key.clone())?)),
            _ => None,
        };
        let listener: Box<dyn Listener> = match https.clone() {
            Some(https) => Box::new(HttpsListener { listener, https, protocol: Protocol::Http1 }),
            None => listener,
        };
        // The node accepts transitions even if its ledger cannot be opened.
        let ledger = directory
            .open_ledger()
            .inspect_err(|error| tracing::error!(%error, "this node cannot take part in the ledger"));
        let seed = getrandom::u64().map_err(|_| StartError::Entropy)?;
        let path = directory.path().to_path_buf();
        let blobs = Blobs::open(&path.join("blobs"))
            .inspect_err(|error| tracing::error!(%error, "this node cannot store files of packages"));
        let is_drill = restore_marks::is_drill(&config.data_dir);
        if is_drill {
            tracing::warn!(
                "this is a drill: the node runs alone, and does not push, post webhooks, build or use a bucket"
            );
        }
        let peers = if is_drill { None } else { network(config).await? };
        let bucket = config.packages.bucket.open(Arc::new(Tcp)).map_err(StartError::Bucket)?;
        Ok(Self {
            wall_clock: Arc::new(system_time),
            seed,
            engine,
            ledger: ledger.ok().map(LedgerStorage::over),
            blobs: blobs.ok(),
            bucket: bucket.filter(|_| !is_drill),
            free_bytes: Arc::new(move || directory::free_bytes(&path)),
            writing: Writing::Threads,
            listener,
            file_sending: None,
            https,
            date_header: DateHeader::OfTheSystem,
            log_lines_lost: Arc::new(|| 0),
            peers,
            github: (!is_drill).then(|| Arc::new(Tcp) as _),
            directory: Some(directory),
        })
    }
}

/// TCP, at the address of the configuration; `None` where it has none.
pub(crate) async fn network(config: &Config) -> Result<Option<Network>, StartError> {
    let Some(address) = config.peer_listen else { return Ok(None) };
    let security = match &config.tls {
        Some(folder) => Security::Tls(Tls::open(folder, Arc::new(system_time))?),
        None => Security::Plain,
    };
    if !security.allows(address) {
        return Err(ClusterError::Unprotected { address }.into());
    }
    Ok(Some(Network { listener: listen(address).await?, connector: Arc::new(Tcp), security }))
}

pub(crate) async fn listen(address: SocketAddr) -> Result<Box<dyn Listener>, StartError> {
    Ok(Box::new(TcpListener::bind(address).await.map_err(|source| StartError::Listen { address, source })?))
}

/// The system's clock, clamped to the years 1970 to 2554.
#[must_use]
pub fn system_time() -> UnixNanos {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixNanos::new(u64::try_from(since.as_nanos()).unwrap_or(u64::MAX))
}

#[cfg(test)]
pub(crate) mod fixture {
    use std::io;

    use plimsoll_cluster::net::Connecting;
    use tokio::io::DuplexStream;
    use tokio::sync::mpsc;

    use super::*;

    /// A single node without disks or sockets.
    pub(crate) fn in_memory(handed: Handed, wall_clock: WallClock) -> Platform {
        Platform {
            wall_clock,
            seed: 1,
            engine: Arc::new(Memory::new()),
            ledger: Some(LedgerStorage::over(Arc::new(Memory::new()))),
            blobs: None,
            free_bytes: Arc::new(|| None),
            listener: Box::new(handed),
            file_sending: None,
            https: None,
            log_lines_lost: Arc::new(|| 0),
            date_header: DateHeader::Absent,
            writing: Writing::Threads,
            peers: None,
            github: None,
            bucket: None,
            directory: None,
        }
    }

    /// Connections a test hands over.
    pub(crate) struct Handed(mpsc::Receiver<DuplexStream>);

    impl Handed {
        pub(crate) fn new() -> (mpsc::Sender<DuplexStream>, Self) {
            let (connect, handed) = mpsc::channel(8);
            (connect, Self(handed))
        }
    }

    impl Listener for Handed {
        fn local_addr(&self) -> io::Result<SocketAddr> {
            Ok(SocketAddr::from(([127, 0, 0, 1], 1)))
        }

        fn accept(&mut self) -> Connecting<'_> {
            Box::pin(async {
                match self.0.recv().await {
                    Some(stream) => Ok(Box::new(stream) as Box<dyn Stream>),
                    None => std::future::pending().await,
                }
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_time_is_after_2020() {
        assert!(system_time() > UnixNanos::new(1_600_000_000_000_000_000));
    }
}
