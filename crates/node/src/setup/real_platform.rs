//! Opens the data directory and the sockets of the configuration.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use plimsoll_cluster::cluster::ClusterError;
use plimsoll_cluster::net::cluster_key::ClusterKeys;
use plimsoll_cluster::net::tls::Tls;
use plimsoll_cluster::net::{Connector, Listener, Network, Security, Tcp};
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_server::http::https::{Https, HttpsListener, Protocol};
use plimsoll_storage::directory::{self, Ballast, Directory};
use plimsoll_storage::engine::EngineOptions;
use tokio::net::{TcpListener, TcpSocket};

use crate::backup::restore_marks;
use crate::config::Config;
use crate::error::StartError;
use crate::platform::entropy::Entropy;
use crate::platform::{DateHeader, LedgerStorage, Platform, Writing, system_time};

impl Platform {
    /// The machine's own: its clock, its entropy, the data directory and the addresses of the configuration.
    ///
    /// With `only = "projections"`, the ledger, the files of packages and the gRPC port stay closed.
    pub async fn real(config: &Config) -> Result<Self, StartError> {
        Self::open_all(config, Ballast::Reserved).await
    }

    /// Like [`Platform::real`], but reserves no space for a start on a full disk. For `plimsoll dev run`; not part of the API.
    #[doc(hidden)]
    pub async fn real_without_ballast(config: &Config) -> Result<Self, StartError> {
        Self::open_all(config, Ballast::Omitted).await
    }

    async fn open_all(config: &Config, ballast: Ballast) -> Result<Self, StartError> {
        let mut platform = Self::open_projections(config, ballast).await?;
        if config.runs_only_projections {
            return Ok(platform);
        }
        // The node accepts transitions even if its ledger or its files cannot be opened.
        let ledger = platform.directory.as_ref().expect("a real platform has a directory").open_ledger();
        let ledger = ledger.inspect_err(|error| tracing::error!(%error, "this node cannot take part in the ledger"));
        platform.ledger = ledger.ok().map(LedgerStorage::over);
        let blobs = Blobs::open(&config.data_dir.join("blobs"));
        platform.blobs =
            blobs.inspect_err(|error| tracing::error!(%error, "this node cannot store files of packages")).ok();
        let bucket = config.packages.bucket.open(Arc::new(Tcp)).map_err(StartError::Bucket)?;
        if !restore_marks::is_drill(&config.data_dir) {
            platform.bucket = bucket;
            if let Some(address) = config.grpc_listen {
                platform.grpc_listener = Some(listen(address).await?);
            }
        }
        Ok(platform)
    }

    async fn open_projections(config: &Config, ballast: Ballast) -> Result<Self, StartError> {
        let options = EngineOptions { cache_bytes: config.engine_cache_bytes() };
        restore_marks::refuse_unfinished(&config.data_dir)?;
        let (directory, engine) = Directory::open_with(&config.data_dir, config.engine, options, ballast)?;
        let listener = listen_for_clients(config.listen)?;
        let is_drill = restore_marks::is_drill(&config.data_dir);
        // A drill uses the settings of production, whose certificate does not name a loopback address.
        let https = if is_drill && config.listen.ip().is_loopback() { None } else { https(config)? };
        let listener: Box<dyn Listener> = match https.clone() {
            Some(https) => Box::new(HttpsListener { listener, https, protocol: Protocol::Http1 }),
            None => listener,
        };
        let seed = getrandom::u64().map_err(|_| StartError::Entropy)?;
        let path = directory.path().to_path_buf();
        if is_drill {
            tracing::warn!(
                "this is a drill: the node runs alone, and does not push, post webhooks, build or use a bucket"
            );
        }
        let peers = if is_drill { None } else { network(config).await? };
        Ok(Self {
            wall_clock: Arc::new(system_time),
            seed,
            entropy: Entropy::default(),
            engine,
            ledger: None,
            is_restored: false,
            blobs: None,
            bucket: None,
            free_bytes: Arc::new(move || directory::free_bytes(&path)),
            writing: Writing::Threads,
            listener,
            grpc_listener: None,
            https,
            date_header: DateHeader::OfTheSystem,
            log_lines_lost: Arc::new(|| 0),
            peers,
            outbound: (!is_drill).then(|| Arc::new(Tcp) as Arc<dyn Connector>),
            directory: Some(directory),
        })
    }
}

/// TCP, at the address of the configuration; `None` where it has none.
async fn network(config: &Config) -> Result<Option<Network>, StartError> {
    let Some(address) = config.peer_listen else { return Ok(None) };
    let security = security(config, address)?;
    Ok(Some(Network { listener: listen(address).await?, connector: Arc::new(Tcp), security }))
}

/// The protection of a peer port at this address. Certificates of the setting `tls` take precedence over a cluster key.
pub(super) fn security(config: &Config, address: SocketAddr) -> Result<Security, StartError> {
    let security = match (&config.tls, cluster_keys(config.cluster_key_file.as_deref())?) {
        (Some(folder), _) => Security::Tls(Tls::open(folder, Arc::new(system_time))?),
        (None, Some(keys)) => Security::Tls(Tls::of_keys(keys, Arc::new(system_time))?),
        (None, None) => Security::Plain,
    };
    security.check_port(address, config.advertise.as_deref())?;
    Ok(security)
}

pub(crate) fn cluster_keys(file: Option<&Path>) -> Result<Option<ClusterKeys>, ClusterError> {
    Ok(file.map(ClusterKeys::read).transpose()?)
}

pub(super) fn https(config: &Config) -> Result<Option<Arc<Https>>, StartError> {
    let (Some(certificate), Some(key)) = (&config.https_cert, &config.https_key) else { return Ok(None) };
    Ok(Some(Arc::new(Https::open(certificate.clone(), key.clone())?)))
}

fn listen_for_clients(address: SocketAddr) -> Result<Box<dyn Listener>, StartError> {
    /// The connections that wait to be accepted, as when all pages return after a restart. It is the default maximum of Linux.
    const BACKLOG: u32 = 4_096;

    let listen = || -> io::Result<TcpListener> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        #[cfg(target_os = "linux")]
        limit_unsent_bytes(&socket);
        socket.bind(address)?;
        socket.listen(BACKLOG)
    };
    Ok(Box::new(listen().map_err(|source| StartError::Listen { address, source })?))
}

/// Otherwise the kernel keeps up to 4 MiB for each client that has stopped reading. Accepted connections inherit the limit.
#[cfg(target_os = "linux")]
fn limit_unsent_bytes(socket: &TcpSocket) {
    const UNSENT_BYTES_MAX: u32 = 128 << 10;

    if let Err(error) = socket2::SockRef::from(socket).set_tcp_notsent_lowat(UNSENT_BYTES_MAX) {
        tracing::debug!(%error, "cannot limit the unsent bytes of connections");
    }
}

async fn listen(address: SocketAddr) -> Result<Box<dyn Listener>, StartError> {
    Ok(Box::new(TcpListener::bind(address).await.map_err(|source| StartError::Listen { address, source })?))
}
