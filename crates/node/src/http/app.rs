//! What the handlers of all products share: the two planes, access, and the limits of requests.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use http::HeaderMap;
use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::consensus::Consensus;
use plimsoll_domain::id::{Region, TenantId};
use plimsoll_domain::ledger::Actor;
use plimsoll_store::options::FreeBytes;
use plimsoll_store::projection::Projections;
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;

use super::access::{Access, Caller};
use super::behind_mark::BehindMark;
use super::body_memory::BodyMemory;
use super::concurrency_limits::ConcurrencyLimits;
use super::error::{ApiError, STORE_RETRY};
use super::rate_limits::RateLimits;
use super::response_memory::ResponseMemory;
use super::scopes::Need;
use super::trial::Trial;
use super::turns::AllTurns;
use crate::metrics::Metrics;
use crate::tasks::health::{Health, Product};

/// A handle to the kernel of a node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct App {
    inner: Arc<Inner>,
    /// In the handle with which the console reads the API: the access of its sessions.
    sessions: Option<Arc<Access>>,
}

pub(crate) struct Inner {
    pub(crate) projections: Projections,
    pub(crate) region: Region,
    pub(crate) clock: NodeClock,
    /// Its cluster; `None` for a node alone.
    pub(crate) cluster: Option<Cluster>,
    /// Its part in the ledger; `None` if the copy is not open.
    pub(crate) ledger: Option<Consensus>,
    /// Whether the data directory belongs to a cluster, but the node was started without `peer_listen`.
    pub(crate) lacks_peer_port: bool,
    /// Whether the ledger in its data directory could not be opened or started.
    pub(crate) has_lost_ledger: bool,
    pub(crate) behind_mark: BehindMark,
    /// Whether the data directory was restored for a drill.
    pub(crate) is_drill: bool,
    pub(crate) access: Access,
    pub(crate) rate_limits: RateLimits,
    pub(crate) metrics: Metrics,
    pub(crate) health: Arc<Health>,
    /// Whether the node was started with `--only projections`.
    pub(crate) runs_only_projections: bool,
    /// Becomes true when the node stops: long answers (waits, event streams, batches) end then.
    pub(crate) stopping: watch::Receiver<bool>,
    /// Whether the node is about to stop: it serves all, and says that it is not ready.
    pub(crate) draining: AtomicBool,
    /// The number of log lines that were dropped because their reader was too slow.
    pub(crate) log_lines_lost: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// The room on the data disk.
    pub(crate) free_bytes: FreeBytes,
    /// Below this many free bytes the store takes no write.
    pub(crate) reserve_bytes: u64,
    pub(crate) requests: RequestState,
}

/// State that only the handlers of requests use. It is empty at the start.
#[derive(Default)]
pub(crate) struct RequestState {
    pub(crate) limits: ConcurrencyLimits,
    pub(crate) body_memory: BodyMemory,
    pub(crate) response_memory: ResponseMemory,
    pub(crate) turns: AllTurns,
    /// Set by the owner of the node, if requests must name a loopback host.
    pub(crate) is_loopback_only: AtomicBool,
    /// Set by the owner of the node, if visitors of the console may try a partition.
    pub(crate) trial: OnceLock<Arc<dyn Trial>>,
    /// Whether the startup probe has passed.
    pub(crate) has_started: AtomicBool,
}

impl std::ops::Deref for App {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.inner
    }
}

impl App {
    pub(crate) fn new(inner: Inner) -> Self {
        Self { inner: Arc::new(inner), sessions: None }
    }

    /// The handle with which the console reads the API. Its reads pass the rate limit, which the console applies once for each page.
    pub(crate) fn for_console(&self, sessions: Arc<Access>) -> Self {
        Self { inner: Arc::clone(&self.inner), sessions: Some(sessions) }
    }

    /// Refuses a request for products beside the projection store, unless all of them run.
    pub(crate) fn require(&self, products: &[Product]) -> Result<(), ApiError> {
        self.require_cluster()?;
        let trouble = if self.runs_only_projections {
            Some("this node was started with `--only projections`: ask a node that was started without it".to_owned())
        } else {
            self.health.trouble(|product| products.contains(&product))
        };
        // A retry is worth it soon in both cases: a load balancer may give it to another node.
        trouble.map_or(Ok(()), |detail| Err(ApiError::new(Kind::ProductUnavailable, detail).retry_after(STORE_RETRY)))
    }

    /// Refuses a request for data while the node waits for its cluster: it would answer 404 for what exists.
    pub(crate) fn require_cluster(&self) -> Result<(), ApiError> {
        self.cluster.as_ref().and_then(Cluster::awaited_cluster).map_or(Ok(()), |wait| Err(ApiError::not_ready(wait)))
    }

    /// Whether balancers are being told that the node stops.
    pub(crate) fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Authorizes a request on the data of its tenant, and applies the rate limit.
    pub(crate) fn authorize(&self, headers: &HeaderMap, need: impl Into<Need>) -> Result<Caller, ApiError> {
        self.admit(|access| access.authorize(headers, need))
    }

    /// The same for a request that reads projections, which may be open where nothing else is.
    pub(crate) fn authorize_projections(&self, headers: &HeaderMap) -> Result<Caller, ApiError> {
        self.admit(|access| access.authorize_projections(headers))
    }

    fn admit(&self, authorize: impl FnOnce(&Access) -> Result<Caller, ApiError>) -> Result<Caller, ApiError> {
        if let Some(sessions) = &self.sessions {
            return authorize(sessions);
        }
        let caller = authorize(&self.access)?;
        self.rate_limits.check(&caller)?;
        Ok(caller)
    }

    /// Like [`App::authorize`], for a request that needs a token: returns the tenant and the actor.
    pub(crate) fn identify(&self, headers: &HeaderMap, need: impl Into<Need>) -> Result<(TenantId, Actor), ApiError> {
        let (tenant, actor) = self.access.identify(headers, need)?;
        self.rate_limits.check(&Caller::with_token(&tenant))?;
        Ok((tenant, actor))
    }
}

/// Returns when the node stops. A dropped sender does not count as stopping.
pub(crate) async fn stopped(stopping: &mut watch::Receiver<bool>) {
    if stopping.wait_for(|stopping| *stopping).await.is_err() {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod fixture {
    use plimsoll_domain::id::NodeId;
    use plimsoll_domain::timestamp::UnixNanos;
    use plimsoll_store::StoredIdentity;
    use plimsoll_store::engine::memory::Memory;
    use plimsoll_store::options::Options;
    use plimsoll_store::projection::Writer;

    use super::*;

    impl App {
        /// What the handlers would share, to change some of it.
        pub(crate) fn into_inner(self) -> Inner {
            Arc::into_inner(self.inner).unwrap()
        }

        /// Over an empty store in memory, with the token `secret` of tenant `default`. Writes are answered once the
        /// writer runs.
        pub(crate) fn in_memory() -> (Self, Writer) {
            let free_bytes: FreeBytes = Arc::new(|| Some(1 << 40));
            let options = Options {
                free_bytes: Arc::clone(&free_bytes),
                ..Options::unlimited(Arc::new(|| UnixNanos::new(1_776_000_000_000_000_000)))
            };
            let identity = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
            let (projections, writer) = Projections::open(Arc::new(Memory::new()), identity, &options).unwrap();
            let token: crate::http::access::BearerToken = "default:secret".parse().unwrap();
            let app = Self::new(Inner {
                projections,
                region: Region::parse("default").unwrap(),
                clock: NodeClock::start(Arc::clone(&options.wall_clock)),
                cluster: None,
                ledger: None,
                lacks_peer_port: false,
                is_drill: false,
                access: Access::new(vec![token], None),
                rate_limits: RateLimits::new(None),
                health: Arc::default(),
                runs_only_projections: false,
                has_lost_ledger: false,
                behind_mark: BehindMark::default(),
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
}
