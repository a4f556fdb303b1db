//! What the handlers of all products share: the two planes, access, and the limits of requests.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use http::HeaderMap;
use parking_lot::Mutex;
use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::managed_tokens::TokenStore;
use plimsoll_cluster::members::own_settings::OwnSettings;
use plimsoll_domain::id::{Actor, Region, TenantId};
use plimsoll_storage::options::FreeBytes;
use plimsoll_storage::projection::Projections;
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;

use super::access::{Access, Caller};
use super::body_memory::BodyMemory;
use super::concurrency_limits::ConcurrencyLimits;
use super::error::{ApiError, STORE_RETRY};
use super::https::Https;
use super::ledger::Ledger;
use super::prefix_access::Reader;
use super::rate_limits::RateLimits;
use super::response_memory::ResponseMemory;
use super::scopes::Need;
use super::trial::Trial;
use super::turns::Turns;
use crate::metrics::Metrics;
use crate::tasks::health::{Health, Product};

/// A handle to the kernel of a node. Cheap to clone.
#[derive(Clone)]
pub struct App {
    pub(crate) inner: Arc<Inner>,
    /// In the handle with which the console reads the API: the access of its sessions.
    sessions: Option<Arc<Access>>,
}

pub struct Inner {
    pub projections: Projections,
    pub region: Region,
    pub clock: NodeClock,
    /// Its cluster; `None` for a node alone.
    pub cluster: Option<Cluster>,
    /// `None` in tests of the store.
    pub ledger: Option<Arc<dyn Ledger>>,
    /// Whether the data directory belongs to a cluster, but the node was started without `peer_listen`.
    pub lacks_peer_port: bool,
    /// Whether the data directory was restored for a drill.
    pub is_drill: bool,
    pub access: Access,
    pub managed_tokens: TokenStore,
    pub own_settings: Arc<OwnSettings>,
    /// The certificate for clients, if they use TLS.
    pub https: Option<Arc<Https>>,
    pub rate_limits: RateLimits,
    pub metrics: Metrics,
    pub health: Arc<Health>,
    /// Whether the node was started with `--only projections`.
    pub runs_only_projections: bool,
    /// Becomes true when the node stops: long answers (waits, event streams, batches) end then.
    pub stopping: watch::Receiver<bool>,
    /// Whether the node is about to stop: it serves all, and says that it is not ready.
    pub draining: AtomicBool,
    /// The number of log lines that were dropped because their reader was too slow.
    pub log_lines_lost: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// The room on the data disk.
    pub free_bytes: FreeBytes,
    /// Below this many free bytes the store takes no write.
    pub reserve_bytes: u64,
    pub requests: RequestState,
}

/// State that only the handlers of requests use. It is empty at the start.
#[derive(Default)]
pub struct RequestState {
    pub limits: ConcurrencyLimits,
    pub body_memory: BodyMemory,
    pub response_memory: ResponseMemory,
    /// For the reads of projections.
    pub(crate) turns: Turns,
    /// Set by the owner of the node, if requests must name a loopback host.
    pub is_loopback_only: AtomicBool,
    /// Set by the owner of the node, if visitors of the console may try a partition.
    pub trial: OnceLock<Arc<dyn Trial>>,
    /// Set by the owner of the node, for a test: says whether the node is to answer as if it were not ready.
    pub is_unready: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    /// Whether the startup probe has passed.
    pub(crate) has_started: AtomicBool,
    /// Why it has failed, as logged last.
    pub(crate) startup_obstacle: Mutex<Option<String>>,
}

impl RequestState {
    pub fn new(connections_max: usize) -> Self {
        Self { limits: ConcurrencyLimits::new(connections_max), ..Self::default() }
    }
}

impl std::ops::Deref for App {
    type Target = Inner;

    fn deref(&self) -> &Inner {
        &self.inner
    }
}

impl App {
    pub fn new(inner: Inner) -> Self {
        Self { inner: Arc::new(inner), sessions: None }
    }

    /// The handle with which the console reads the API. Its reads pass the rate limit, which the console applies once for each page.
    pub fn for_console(&self, sessions: Arc<Access>) -> Self {
        Self { inner: Arc::clone(&self.inner), sessions: Some(sessions) }
    }

    /// Refuses a request for products beside the projection store, unless all of them run.
    pub fn require(&self, products: &[Product]) -> Result<(), ApiError> {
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
    pub fn require_cluster(&self) -> Result<(), ApiError> {
        if self.is_unready_for_test() {
            return Err(ApiError::stopping());
        }
        self.cluster.as_ref().and_then(Cluster::awaited_cluster).map_or(Ok(()), |wait| Err(ApiError::not_ready(wait)))
    }

    pub(crate) fn is_unready_for_test(&self) -> bool {
        self.requests.is_unready.get().is_some_and(|is_unready| is_unready())
    }

    /// Whether balancers are being told that the node stops.
    pub(crate) fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Authorizes a request on the data of its tenant, and applies the rate limit.
    pub fn authorize(&self, headers: &HeaderMap, need: impl Into<Need>) -> Result<Caller, ApiError> {
        let caller = self.access_of_request().authorize(headers, need)?;
        self.apply_rate_limit(&caller)?;
        Ok(caller)
    }

    /// The same for a request that reads projections, which may be open where nothing else is.
    pub fn authorize_projections(&self, headers: &HeaderMap) -> Result<Reader, ApiError> {
        let reader = self.access_of_request().authorize_projections(headers)?;
        self.apply_rate_limit(&reader.caller)?;
        Ok(reader)
    }

    fn access_of_request(&self) -> &Access {
        self.sessions.as_deref().unwrap_or(&self.access)
    }

    fn apply_rate_limit(&self, caller: &Caller) -> Result<(), ApiError> {
        if self.sessions.is_some() { Ok(()) } else { self.rate_limits.check(caller) }
    }

    /// Like [`App::authorize`], for a request that needs a token: returns the tenant and the actor.
    pub fn identify(&self, headers: &HeaderMap, need: impl Into<Need>) -> Result<(TenantId, Actor), ApiError> {
        let (tenant, actor) = self.access.identify(headers, need)?;
        self.rate_limits.check(&Caller::with_token(&tenant))?;
        Ok((tenant, actor))
    }
}

/// Returns when the node stops. A dropped sender does not count as stopping.
pub async fn stopped(stopping: &mut watch::Receiver<bool>) {
    if stopping.wait_for(|stopping| *stopping).await.is_err() {
        std::future::pending::<()>().await;
    }
}
