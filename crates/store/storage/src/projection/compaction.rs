//! Compacts the engine's files after erasures and purges, so that the removed bytes leave the disk.
//!
//! The writer counts each such change in the row `compaction/needed`, in the batch of the change itself. A compaction that has ended
//! stores the count with which it began in `compaction/done`. So the need survives a crash, and a change that comes during a compaction
//! gets another one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use plimsoll_wire::record::v1;
use thiserror::Error;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::engine::compact::{CompactionError, Limits};
use crate::engine::{BadRow, EngineError, Plane};
use crate::error::WriteError;
use crate::projection::commit::request::Work;
use crate::projection::compaction_schedule::{Compactions, DELAY_MAX, Reserve, Status};
use crate::projection::layout;
use crate::projection::projections::Projections;

/// The pause after a compaction is this many times its duration, so compactions take a twentieth of the time at most.
const PAUSE_FACTOR: u32 = 20;
const PAUSE_MIN: Duration = Duration::from_secs(60);
const PAUSE_AFTER_FAILURE_MIN: Duration = Duration::from_secs(300);

/// No compaction leaves less free space. The ledger and the engine's recovery need 16 MiB.
const FREE_BYTES_MIN: u64 = 32 << 20;

/// After a start, a checkpoint has to wait for a replay of the log, which usually takes a second.
const CHECKPOINT_POLL: Duration = Duration::from_millis(50);
const CHECKPOINT_WAIT_MAX: Duration = Duration::from_secs(600);

/// Where a store stands with compacting its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CompactionState {
    /// Nothing was erased or purged since the last compaction began.
    Done,
    /// A compaction will begin by itself.
    Scheduled,
    Running,
    /// The last one has failed for this reason, and will be retried.
    Failed(String),
    /// The engine cannot compact its files.
    Unsupported,
}

/// The numbers for metrics. The counts begin when the store is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompactionCounts {
    pub completed: u64,
    pub failed: u64,
    /// Whether the files may have bytes that were erased or purged.
    pub is_needed: bool,
}

#[derive(Debug, Error)]
enum Failure {
    #[error(transparent)]
    Compaction(#[from] CompactionError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("the compaction thread has panicked")]
    Panicked,
}

impl Projections {
    pub fn compaction_state(&self) -> CompactionState {
        let status = self.shared.compactions.status.borrow();
        if self.engine.compaction().is_none() {
            CompactionState::Unsupported
        } else if status.is_running || status.at_once.is_some() {
            CompactionState::Running
        } else if let Some(failure) = &status.failure {
            CompactionState::Failed(failure.clone())
        } else if status.needed > status.done {
            CompactionState::Scheduled
        } else {
            CompactionState::Done
        }
    }

    pub fn compaction_counts(&self) -> CompactionCounts {
        let Status { completed, failed, needed, done, .. } = *self.shared.compactions.status.borrow();
        CompactionCounts { completed, failed, is_needed: needed > done }
    }

    /// Asks for a compaction now, even if none is needed. The request survives a restart. The state is `Running` until a compaction has
    /// ended that began after this call.
    pub async fn request_compaction(&self) -> CompactionState {
        if self.engine.compaction().is_some() {
            if let Err(error) = self.write_durably(Work::NeedCompaction).await {
                return CompactionState::Failed(error.to_string());
            }
            self.shared.compactions.status.send_modify(|status| status.at_once = Some(Reserve::Use));
        }
        self.compaction_state()
    }

    /// Runs the compactions that become due. It never ends, and dropping it stops the one that runs.
    ///
    /// # Panics
    /// If the state is `Unsupported`.
    pub async fn compact_when_due(self) {
        assert!(self.engine.compaction().is_some(), "the engine can compact");
        let compactions = &self.shared.compactions;
        let mut earliest = Instant::now();
        loop {
            compactions.until_due(earliest).await;
            let (covered, reserve) = compactions.begin();
            let begun = Instant::now();
            let bytes_before = self.disk_bytes().ok();
            tracing::info!("compacting the store of statuses");
            let outcome = self.compact(covered, reserve).await;
            let took = begun.elapsed();
            let pause_min = if outcome.is_ok() { PAUSE_MIN } else { PAUSE_AFTER_FAILURE_MIN };
            let pause = (took * PAUSE_FACTOR).clamp(pause_min, DELAY_MAX);
            match &outcome {
                Ok(()) => tracing::info!(
                    seconds = took.as_secs(),
                    bytes_before,
                    bytes_after = self.disk_bytes().ok(),
                    "compacted the store of statuses"
                ),
                Err(error) => tracing::warn!(
                    %error,
                    retry_in_s = pause.as_secs(),
                    "cannot compact the store of statuses: erased and purged values stay in its files"
                ),
            }
            compactions.end(covered, outcome.err().map(|failure| failure.to_string()));
            earliest = Instant::now() + pause;
        }
    }

    async fn compact(&self, covered: u64, reserve: Reserve) -> Result<(), Failure> {
        let scrubbed = self.scrubbed_losing_contents().await.map_err(WriteError::from)?;
        self.write_durably(Work::Meta(scrubbed)).await?;
        self.replace_checkpoint().await?;
        let cancel = CancelOnDrop::default();
        let limits = self.limits(reserve, Arc::clone(&cancel.0));
        // The thread holds a handle, so the store is not closed before the thread has ended.
        let store = self.clone();
        let compact = move || store.engine.compaction().expect("the task has checked it").compact(&limits);
        let compacted = spawn_blocking(compact).await.map_err(|_| Failure::Panicked)?;
        if let Err(CompactionError::Engine(EngineError::Damaged { detail })) = &compacted {
            self.note_damage(&BadRow { plane: Plane::Projection, detail: detail.clone() });
        }
        compacted?;
        let done = (layout::COMPACTION_DONE.to_vec(), Some(v1::encode_number(covered)));
        Ok(self.write_durably(Work::Meta(vec![done])).await?)
    }

    /// The checkpoint of fingerprints has the hashes of removed facts, against which an erased password could be guessed.
    async fn replace_checkpoint(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + CHECKPOINT_WAIT_MAX;
        self.shared.fingerprints.demand_checkpoint();
        loop {
            let is_begun = !self.shared.fingerprints.is_checkpoint_demanded();
            // The writer writes checkpoints between its groups. So an empty group wakes it, and the next one finds the checkpoint written.
            self.write_durably(Work::Meta(Vec::new())).await?;
            if is_begun {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(CompactionError::TimedOut { waited_for: "a checkpoint of fingerprints" }.into());
            }
            sleep(CHECKPOINT_POLL).await;
        }
    }

    fn limits(&self, reserve: Reserve, is_dropped: Arc<AtomicBool>) -> Limits {
        let Compactions { reserve_bytes, free_bytes, .. } = &self.shared.compactions;
        let needed_for_posts = reserve_bytes.saturating_add(self.room_needed());
        // On a disk that refuses posts already, a compaction may be the way out.
        let accepts_posts = free_bytes().is_none_or(|free| free >= needed_for_posts);
        let kept_free = if reserve == Reserve::Keep && accepts_posts { needed_for_posts } else { FREE_BYTES_MIN };
        let free_bytes = Arc::clone(free_bytes);
        let shared = Arc::clone(&self.shared);
        Limits {
            spare_bytes: Arc::new(move || free_bytes().map_or(u64::MAX, |free| free.saturating_sub(kept_free))),
            // A failed engine can be reopened only after the compaction has let go of it.
            is_cancelled: Arc::new(move || is_dropped.load(Ordering::Relaxed) || shared.failure().is_some()),
        }
    }
}

#[derive(Default)]
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
