//! A kernel without disks or sockets, for the tests of this crate and of those above it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::managed_tokens::TokenStore;
use plimsoll_cluster::net::{Connecting, Listener, Stream};
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::options::{FreeBytes, Options};
use plimsoll_storage::projection::{Projections, Writer};
use tokio::io::DuplexStream;
use tokio::sync::{mpsc, watch};

use crate::http::access::{Access, BearerToken};
use crate::http::app::{App, Inner, RequestState};
use crate::http::rate_limits::RateLimits;
use crate::metrics::Metrics;

impl App {
    /// What the handlers would share, to change some of it.
    pub fn into_inner(self) -> Inner {
        Arc::into_inner(self.inner).expect("the test has not cloned it")
    }

    /// Over an empty store in memory, with the token `secret` of tenant `default`. Writes are answered once the
    /// writer runs.
    pub fn in_memory() -> (Self, Writer) {
        let free_bytes: FreeBytes = Arc::new(|| Some(1 << 40));
        let options = Options {
            free_bytes: Arc::clone(&free_bytes),
            ..Options::unlimited(Arc::new(|| UnixNanos::new(1_776_000_000_000_000_000)))
        };
        let identity = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
        let (projections, writer) =
            Projections::open(Arc::new(Memory::new()), identity, &options).expect("the engine is empty");
        let token: BearerToken = "default:secret".parse().expect("the token is valid");
        let managed_tokens = TokenStore::open(projections.clone()).expect("the engine is empty");
        let app = Self::new(Inner {
            projections,
            region: Region::parse("default").expect("the region is valid"),
            clock: NodeClock::start(Arc::clone(&options.wall_clock)),
            cluster: None,
            ledger: None,
            lacks_peer_port: false,
            is_drill: false,
            access: Access::new(vec![token], None).with_managed_tokens(managed_tokens.watch()),
            managed_tokens,
            own_settings: Arc::default(),
            https: None,
            rate_limits: RateLimits::new(None),
            health: Arc::default(),
            runs_only_projections: false,
            metrics: Metrics::new([]),
            draining: AtomicBool::default(),
            log_lines_lost: Arc::new(|| 0),
            // Leaked, so that the receivers do not take its end for the node's.
            stopping: Box::leak(Box::new(watch::Sender::new(false))).subscribe(),
            free_bytes,
            reserve_bytes: 0,
            requests: RequestState::default(),
        });
        (app, writer)
    }
}

/// Connections a test hands over.
pub struct Handed(mpsc::Receiver<DuplexStream>);

impl Handed {
    pub fn new() -> (mpsc::Sender<DuplexStream>, Self) {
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
