//! The index of artifacts: by pull request, by the time of their changes, and by their conflicts.
//!
//! It follows this node's change feed from its beginning, so a post does no work for it. It is in memory, and only names candidates, which
//! the caller checks against the projections. So retirements and collisions of hashes need no handling here.
//!
//! Most of its lists are bounded, so writes that are undone later may have pushed others out of them. The index is therefore built again after an
//! undo, while the old one goes on answering. It holds no field that can be erased.

mod generations;
mod resolutions;
mod tenant_index;

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_storage::error::ReadError;
use plimsoll_storage::projection::{Position, Projections};
use plimsoll_wire::record::v1::{StoredFact, decode_fact};
use tokio::sync::{Mutex, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use self::tenant_index::TenantIndex;
use crate::http::error::ApiError;

/// How long a request for an overview waits for the index. People look at those, so an early message is better than a late answer.
pub const LIST_WAIT_MAX: Duration = Duration::from_secs(1);

/// The feed is read in batches at least this far apart. A request reads the rest itself.
const INTERVAL: Duration = Duration::from_millis(100);

/// The pause after the feed could not be read.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// About half a millisecond of work, after which other tasks run.
const PAGE_BYTES: usize = 64 << 10;

/// An undo has ended when no undone write has arrived for this long.
const UNDO_ENDED_AFTER: Duration = Duration::from_secs(1);

/// The pause after a rebuild is this many times as long as the rebuild, so that frequent undos take at most a tenth of a core.
const REBUILD_PAUSE_FACTOR: u32 = 9;

#[derive(Default)]
pub struct ArtifactIndex {
    tenants: Mutex<BTreeMap<TenantId, TenantIndex>>,
    /// The sequence up to which the feed is indexed. It is written with `tenants` locked.
    up_to: AtomicU64,
    /// The sequence of the latest undone fact that it has met.
    last_undone: watch::Sender<u64>,
}

impl ArtifactIndex {
    /// Follows the feed until it is dropped.
    pub(crate) async fn follow(self: Arc<Self>, projections: Projections) {
        // The order does not matter: only the first one ends.
        tokio::select! {
            biased;
            () = self.keep_up(&projections) => {}
            () = self.rebuild_after_undos(&projections) => {}
        }
    }

    async fn keep_up(&self, projections: &Projections) {
        let mut was_readable = true;
        let mut progress = projections.watch_progress();
        loop {
            progress.mark_unchanged();
            let caught_up = self.catch_up(projections).await;
            if was_readable && let Err(error) = &caught_up {
                tracing::warn!(%error, "cannot index the artifacts");
            }
            was_readable = caught_up.is_ok();
            sleep(if was_readable { INTERVAL } else { RETRY_PAUSE }).await;
            if was_readable && progress.changed().await.is_err() {
                return;
            }
        }
    }

    async fn rebuild_after_undos(&self, projections: &Projections) {
        let mut last_undone = self.last_undone.subscribe();
        // A write that was undone before a build began has left its old place in the feed, so that build has not met it there.
        let mut build_began_at = projections.position().sequence;
        while last_undone.wait_for(|sequence| *sequence > build_began_at).await.is_ok() {
            while timeout(UNDO_ENDED_AFTER, last_undone.changed()).await.is_ok() {}
            let end = projections.position().sequence;
            let begun = Instant::now();
            match self.rebuild(projections).await {
                Ok(()) => build_began_at = end,
                Err(error) => {
                    tracing::warn!(%error, "cannot index the artifacts again after an undo");
                    sleep(RETRY_PAUSE).await;
                }
            }
            sleep(begun.elapsed() * REBUILD_PAUSE_FACTOR).await;
        }
    }

    async fn rebuild(&self, projections: &Projections) -> Result<(), ReadError> {
        let mut fresh = Self::default();
        fresh.catch_up(projections).await?;
        let mut tenants = self.tenants.lock().await;
        // A request may have brought the old index further by now, and relies on that.
        fresh.catch_up(projections).await?;
        mem::swap(&mut *tenants, fresh.tenants.get_mut());
        self.up_to.store(fresh.up_to.load(Ordering::Relaxed), Ordering::Relaxed);
        self.last_undone.send_replace(*fresh.last_undone.borrow());
        Ok(())
    }

    /// How many facts of the feed are not indexed yet.
    pub(crate) fn lag(&self, projections: &Projections) -> u64 {
        projections.position().sequence.saturating_sub(self.up_to.load(Ordering::Relaxed))
    }

    /// Reads a tenant's index once it has all facts that were durable at the call. After a start, that can take longer than `wait_max`.
    pub async fn read<Answer>(
        &self,
        projections: &Projections,
        tenant: &TenantId,
        wait_max: Duration,
        read: impl FnOnce(&TenantIndex) -> Answer,
    ) -> Result<Answer, ApiError> {
        let rebuilding = |_| ApiError::not_ready("this node is still indexing its artifacts");
        timeout(wait_max, self.catch_up(projections)).await.map_err(rebuilding)??;
        Ok(read(self.tenants.lock().await.entry(tenant.clone()).or_default()))
    }

    /// Indexes all facts that were durable at the call. Cancel-safe.
    async fn catch_up(&self, projections: &Projections) -> Result<(), ReadError> {
        let end = projections.position();
        while self.up_to.load(Ordering::Relaxed) < end.sequence {
            self.index_page(projections, end).await?;
            yield_now().await;
        }
        Ok(())
    }

    async fn index_page(&self, projections: &Projections, feed: Position) -> Result<(), ReadError> {
        let mut tenants = self.tenants.lock().await;
        let after = Position { sequence: self.up_to.load(Ordering::Relaxed), ..feed };
        let page = projections.facts(after, PAGE_BYTES, |_| true).await?.expect("the position is of this feed");
        for (sequence, bytes) in &page.facts {
            let StoredFact { tenant, fact } = decode_fact(bytes)?;
            if fact.is_undone() {
                self.last_undone.send_replace(*sequence);
            }
            tenants.entry(tenant).or_default().insert(&fact);
        }
        self.up_to.store(page.up_to, Ordering::Relaxed);
        Ok(())
    }
}
