//! Whether a compaction is needed, and when it is due. [`super::compaction`] runs it.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_wire::record::v1;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::engine::Engine;
use crate::error::ReadError;
use crate::options::{FreeBytes, Options};
use crate::projection::layout;

/// An erasure or a purge has many steps. A compaction waits until there was none for this long.
const QUIET: Duration = Duration::from_secs(5);

/// The longest wait before a compaction. A change just after one has begun is gone within an hour, if each takes 20 minutes at most.
pub(super) const DELAY_MAX: Duration = Duration::from_secs(20 * 60);

/// Whether a compaction may fill the disk so far that posts are refused until it ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reserve {
    Keep,
    Use,
}

/// What the writer, the task and the readers of the state share.
pub(crate) struct Compactions {
    pub(super) status: watch::Sender<Status>,
    pub(super) reserve_bytes: u64,
    pub(super) free_bytes: FreeBytes,
}

#[derive(Debug, Default)]
pub(super) struct Status {
    pub(super) needed: u64,
    pub(super) done: u64,
    /// Set if the next compaction begins without a pause.
    pub(super) at_once: Option<Reserve>,
    pub(super) is_running: bool,
    pub(super) failure: Option<String>,
    pub(super) completed: u64,
    pub(super) failed: u64,
}

impl Compactions {
    pub(crate) fn open(engine: &dyn Engine, options: &Options) -> Result<Self, ReadError> {
        let needed = layout::read_meta(engine, layout::COMPACTION_NEEDED, v1::decode_number)?;
        let done = layout::read_meta(engine, layout::COMPACTION_DONE, v1::decode_number)?;
        // Otherwise a node that restarts often would never compact.
        let at_once = (needed > done).then_some(Reserve::Keep);
        Ok(Self {
            status: watch::Sender::new(Status { needed, done, at_once, ..Status::default() }),
            reserve_bytes: options.reserve_bytes,
            free_bytes: Arc::clone(&options.free_bytes),
        })
    }

    /// The count in the row `compaction/needed`.
    pub(crate) fn needed(&self) -> u64 {
        self.status.borrow().needed
    }

    /// The writer calls this after each commit.
    pub(crate) fn set_needed(&self, needed: u64) {
        self.status.send_if_modified(|status| std::mem::replace(&mut status.needed, needed) != needed);
    }

    /// Waits until a compaction is needed, `earliest` has come, and the changes have stopped. A request ends the wait at once.
    pub(super) async fn until_due(&self, earliest: Instant) {
        let mut status = self.status.subscribe();
        // `self` holds the sender, so the channel cannot close.
        drop(status.wait_for(|status| status.needed > status.done || status.at_once.is_some()).await);
        let latest = Instant::now() + DELAY_MAX;
        while status.borrow_and_update().at_once.is_none() && Instant::now() < latest {
            let due = earliest.max(Instant::now() + QUIET).min(latest);
            if timeout_at(due, status.changed()).await.is_err() {
                return;
            }
        }
    }

    /// Returns the count that the compaction covers.
    pub(super) fn begin(&self) -> (u64, Reserve) {
        let mut begun = (0, Reserve::Keep);
        self.status.send_modify(|status| {
            status.is_running = true;
            begun = (status.needed, status.at_once.take().unwrap_or(Reserve::Keep));
        });
        begun
    }

    pub(super) fn end(&self, covered: u64, failure: Option<String>) {
        self.status.send_modify(|status| {
            status.is_running = false;
            status.failure = failure;
            if status.failure.is_none() {
                status.done = covered;
                status.completed += 1;
            } else {
                status.failed += 1;
            }
        });
    }
}
