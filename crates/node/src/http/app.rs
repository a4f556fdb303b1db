//! The state that all handlers share.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::FromRequestParts;
use http::HeaderMap;
use http::request::Parts;
use plimsoll_cluster::blobs::BlobStore;
use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::consensus::Consensus;
use plimsoll_domain::id::{Author, Region, TenantId};
use plimsoll_domain::ledger::Actor;
use plimsoll_store::ledger::LedgerError;
use plimsoll_store::options::FreeBytes;
use plimsoll_store::projection::Projections;
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;

use crate::cluster::own_program::OwnProgram;
use crate::directives::comparison_cache::ComparisonCache;
use crate::environments::settings::ConfiguredEnvironments;
use crate::environments::view::Environments;
use crate::forges::github::GithubOptions;
use crate::forges::options::WebhookSecrets;
use crate::http::access::{Access, Caller, Scope};
use crate::http::body_memory::BodyMemory;
use crate::http::concurrency_limits::ConcurrencyLimits;
use crate::http::error::ApiError;
use crate::http::rate_limits::RateLimits;
use crate::http::response_memory::ResponseMemory;
use crate::http::turns::AllTurns;
use crate::metrics::Metrics;
use crate::packages::PackageOptions;
use crate::packages::file_quota::FileQuota;
use crate::packages::upload_joins::UploadJoins;
use crate::packages::upload_leases::UploadLeases;
use crate::reports::backlog::Backlog;
use crate::reports::sources::Sources;
use crate::repositories::all::Repositories;
use crate::validation::queues::Queues;
use crate::whereabouts::lookup::Indexes;
use crate::whereabouts::merge_times::MergeTimes;

/// A handle to the parts of a node. Cheap to clone.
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
    /// Its part in the ledger; `None` where the copy cannot be opened.
    pub(crate) ledger: Option<Consensus>,
    /// Where it keeps the bytes of files; `None` where it keeps none.
    pub(crate) blobs: Option<BlobStore>,
    /// Whether the data directory belongs to a cluster, but the node was started without `peer_listen`.
    pub(crate) lacks_peer_port: bool,
    /// For such a node: whether a member had an earlier release when it last heard of them.
    pub(crate) had_earlier_release: bool,
    /// How long a write waits for other members' disks.
    pub(crate) ack_timeout: Duration,
    /// Whether an admin may cut the node off from its peers, for a test.
    pub(crate) has_test_controls: bool,
    /// Whether the data directory was restored for a drill.
    pub(crate) is_drill: bool,
    pub(crate) access: Access,
    pub(crate) rate_limits: RateLimits,
    pub(crate) github: GithubOptions,
    pub(crate) forge_secrets: WebhookSecrets,
    pub(crate) packages: PackageOptions,
    pub(crate) queues: Queues,
    pub(crate) repositories: Repositories,
    pub(crate) configured_environments: ConfiguredEnvironments,
    pub(crate) backlog: Arc<Backlog>,
    pub(crate) sources: Sources,
    pub(crate) indexes: Indexes,
    pub(crate) metrics: Metrics,
    /// Becomes true when the node stops: long answers (waits, event streams, batches) end then.
    pub(crate) stopping: watch::Receiver<bool>,
    /// Whether the node is about to stop: it serves all, and says that it is not ready.
    pub(crate) draining: Arc<AtomicBool>,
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
    pub(crate) comparison_cache: ComparisonCache,
    pub(crate) merge_times: MergeTimes,
    pub(crate) upload_leases: UploadLeases,
    pub(crate) upload_joins: UploadJoins,
    pub(crate) file_quota: Arc<FileQuota>,
    /// Set by the owner of the node, if its program is the command line.
    pub(crate) program: Arc<OnceLock<Arc<OwnProgram>>>,
    /// Set by the owner of the node, if requests must name a loopback host.
    pub(crate) is_loopback_only: Arc<AtomicBool>,
}

impl FromRequestParts<Self> for App {
    type Rejection = Infallible;

    async fn from_request_parts(_: &mut Parts, app: &Self) -> Result<Self, Infallible> {
        Ok(app.clone())
    }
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

    /// A tenant's environments as this node shows them now.
    pub(crate) fn environments<'a>(
        &'a self,
        ledger: &'a Consensus,
        tenant: &'a TenantId,
    ) -> Result<Environments<'a>, LedgerError> {
        Environments::new(ledger, tenant, &self.configured_environments, &self.repositories, &self.backlog.of(tenant))
    }

    /// Whether balancers are being told that the node stops.
    pub(crate) fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Authorizes a request for `scope` on all data of its tenant, and applies the rate limit.
    pub(crate) fn authorize(&self, headers: &HeaderMap, scope: Scope) -> Result<Caller, ApiError> {
        self.admit(|access| access.authorize(headers, scope))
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

    /// Like [`App::authorize`], for a write to the ledger: returns the tenant and the actor.
    pub(crate) fn identify(&self, headers: &HeaderMap, scope: Scope) -> Result<(TenantId, Actor), ApiError> {
        let (tenant, actor) = self.access.identify(headers, scope)?;
        self.rate_limits.check(&Caller::with_token(&tenant))?;
        Ok((tenant, actor))
    }

    /// Like [`App::identify`], for a write of projections. A new node rejects writes until it has reached the members, or continues alone:
    /// they would not ask it for a ref that was opened here, and would refuse to resolve it for good.
    pub(crate) fn authorize_write(&self, headers: &HeaderMap) -> Result<(TenantId, Author), ApiError> {
        let (tenant, actor) = self.identify(headers, Scope::Write)?;
        if self.cluster.as_ref().is_some_and(|cluster| cluster.awaits_seeds()) {
            let detail = "the node is new, and has not reached the members of its cluster yet";
            return Err(ApiError::new(Kind::NotReady, detail).retry_after(Duration::from_secs(1)));
        }
        Ok((tenant, actor.into()))
    }

    /// Call this before a write of projections: see [`Cluster::clock_checked`].
    pub(crate) async fn clock_checked(&self) {
        if let Some(cluster) = &self.cluster {
            cluster.clock_checked().await;
        }
    }

    /// The author to store with a write: none while a member has an earlier release, which could not read it.
    pub(crate) fn storable(&self, author: &Author) -> Option<Author> {
        let has_earlier_release = self.cluster.as_ref().map_or(self.had_earlier_release, Cluster::has_earlier_release);
        (!has_earlier_release).then(|| author.clone())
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
                configured_environments: ConfiguredEnvironments::default(),
                backlog: Backlog::open(&projections).unwrap(),
                sources: Sources::default(),
                projections,
                region: Region::parse("default").unwrap(),
                clock: NodeClock::start(Arc::clone(&options.wall_clock)),
                cluster: None,
                ledger: None,
                blobs: None,
                lacks_peer_port: false,
                had_earlier_release: false,
                ack_timeout: Duration::from_secs(1),
                has_test_controls: false,
                is_drill: false,
                access: Access::new(vec![token], None),
                rate_limits: RateLimits::new(None),
                github: GithubOptions::default(),
                forge_secrets: WebhookSecrets::default(),
                packages: PackageOptions::default(),
                queues: Queues::default(),
                repositories: Repositories::default(),
                indexes: Indexes::default(),
                metrics: Metrics::new(identity.node, []),
                // Leaked, so that the receivers do not take its end for the node's.
                draining: Arc::default(),
                log_lines_lost: Arc::new(|| 0),
                stopping: Box::leak(Box::new(watch::Sender::new(false))).subscribe(),
                free_bytes,
                reserve_bytes: 0,
                requests: RequestState::default(),
            });
            (app, writer)
        }
    }
}
