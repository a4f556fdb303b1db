//! The state of the routes of projections, and the start of their tasks.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use plimsoll_storage::projection::{CompactionState, Projections};

use super::artifact_index::ArtifactIndex;
use super::feed::source::{Sizes, Source};
use super::metrics::{self, WriteCounters};
use super::purging;
use crate::http::access::{Caller, Scope};
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::prefix_access::{Poster, Repairer};
use crate::http::scopes::{Grant, Need};
use crate::tasks::health::Product;
use crate::tasks::supervisor::Supervisor;

/// The tasks that no post and no cursor waits for.
const HOUSEKEEPING: Product = "housekeeping";

pub struct ProjectionPlane {
    pub(super) app: App,
    pub index: Arc<ArtifactIndex>,
    pub(crate) feed: Arc<Source>,
    pub(super) writes: WriteCounters,
    pub(super) settings: ProjectionSettings,
}

#[derive(Default)]
pub struct ProjectionSettings {
    /// How long a write waits for other members' disks.
    pub ack_timeout: Duration,
    /// How long retired artifacts are kept.
    pub retention: Duration,
    /// For simulations: whether the change feed has tiny segments and blocks, and a tiny cache.
    pub has_small_batches: bool,
}

impl ProjectionPlane {
    pub fn start(app: &App, supervisor: &mut Supervisor, settings: ProjectionSettings) -> Arc<Self> {
        let feed_sizes = if settings.has_small_batches { Sizes::SMALL } else { Sizes::USUAL };
        let plane = Arc::new(Self {
            app: app.clone(),
            index: Arc::default(),
            feed: Arc::new(Source::new(app, feed_sizes)),
            writes: WriteCounters::default(),
            settings,
        });
        supervisor.spawn(HOUSEKEEPING, Arc::clone(&plane), |plane| {
            Arc::clone(&plane.index).follow(plane.app.projections.clone())
        });
        supervisor.spawn(HOUSEKEEPING, Arc::clone(&plane), |plane| Arc::clone(&plane.feed).run());
        supervisor.spawn(HOUSEKEEPING, app.projections.clone(), Projections::keep_indexes_current);
        if app.projections.compaction_state() != CompactionState::Unsupported {
            supervisor.spawn(HOUSEKEEPING, app.projections.clone(), Projections::compact_when_due);
        }
        supervisor.spawn(HOUSEKEEPING, app.projections.clone(), Projections::upgrade_when_due);
        // A member without its peer port is cut off: it cannot confirm a purge.
        if !app.lacks_peer_port {
            let retention = plane.settings.retention;
            supervisor.spawn(HOUSEKEEPING, app.clone(), move |app| {
                let wall_clock = app.clock.as_wall_clock();
                purging::run(app.projections.clone(), app.cluster.clone(), wall_clock, app.clock.ticker(), retention)
            });
        }
        plane
    }

    pub fn render_metrics(&self, text: &mut String) {
        metrics::render(&self.app, &self.writes, &self.index, text);
        self.feed.render_metrics(text);
    }

    pub(super) fn authorize_posts(&self, headers: &HeaderMap) -> Result<Poster, ApiError> {
        self.authorize_write(headers, Need::POST_TRANSITIONS).map(Poster::from)
    }

    pub(super) fn authorize_repair(&self, headers: &HeaderMap) -> Result<Repairer, ApiError> {
        self.authorize_write(headers, Need::REPAIR_PROJECTIONS).map(Repairer::from)
    }

    pub(super) fn authorize_undelete(&self, headers: &HeaderMap) -> Result<Grant, ApiError> {
        self.authorize_write(headers, Need::CHANGE_PROJECTIONS)
    }

    pub(super) fn authorize_erasure(&self, headers: &HeaderMap) -> Result<Repairer, ApiError> {
        self.authorize_write(headers, Scope::Admin.into()).map(|grant| Repairer::from(grant).for_erasure())
    }

    /// Like [`App::identify`], for a write of projections. A new node rejects writes until it has reached the members, or continues alone:
    /// they would not ask it for a ref that was opened here, and would refuse to resolve it for good.
    fn authorize_write(&self, headers: &HeaderMap, need: Need) -> Result<Grant, ApiError> {
        let grant = self.app.access.grant(headers, need)?;
        self.app.rate_limits.check(&Caller::with_token(&grant.tenant))?;
        self.require_members()?;
        Ok(grant)
    }

    fn require_members(&self) -> Result<(), ApiError> {
        self.app.require_cluster()?;
        if self.app.cluster.as_ref().is_some_and(|cluster| cluster.awaits_seeds()) {
            let detail = "the node is new, and has not reached the members of its cluster yet";
            return Err(ApiError::not_ready(detail));
        }
        Ok(())
    }

    /// Call this before a write of projections: see [`clock_checked`](plimsoll_cluster::cluster::Cluster::clock_checked).
    pub(super) async fn clock_checked(&self) {
        if let Some(cluster) = &self.app.cluster {
            cluster.clock_checked().await;
        }
    }
}
