//! The queue of the ledger's writer, with group commit: one sync covers all waiting jobs.
//!
//! Entries of the log are written *ahead* of their sync, so that a leader sends them while its own disk is at work. Nothing is applied
//! before all that was written ahead is synced.
//!
//! After a failure nothing more is written: the state of the disk is unknown until the copy is reopened, and an acknowledged vote or
//! entry must never be in doubt.

use std::fmt;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_storage::engine::block_on;
use plimsoll_storage::options::FreeBytes;
use plimsoll_storage::stopwatch::{BUSY_MAX, Stopwatch};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::sleep;

use super::{Ledger, LedgerError, LedgerWriter};

/// Room that is left: an engine needs some for its own files. Other data of a node is refused before, at `reserve_mib`.
const RESERVE_BYTES: u64 = 16 << 20;

/// How often it is looked whether there is room again.
const ROOM_POLL: Duration = Duration::from_secs(1);

/// The most jobs in one sync, and in the queue. On a full disk the writer stalls, and each attempt to catch up would add more pages of
/// events.
const WORK_AT_ONCE: usize = 256;

type Work = Box<dyn FnOnce(&mut LedgerWriter) -> Result<(), LedgerError> + Send>;

type Done = oneshot::Sender<Result<(), LedgerError>>;

struct Job {
    work: Work,
    durability: Durability,
    done: Done,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Durability {
    /// It may be lost in a crash. What was written ahead is synced before.
    Visible,
    /// Entries of the log from an index on: they can be read at once, and are synced soon.
    Ahead(u64),
    Synced,
}

/// The handle that sends jobs to the writer. Cheap to clone.
#[derive(Clone)]
pub struct LedgerDisk {
    jobs: mpsc::Sender<Job>,
    /// The first entry of the log that was written ahead, and is not synced.
    ahead: watch::Receiver<Option<u64>>,
    ledger: Ledger,
    log_kept: u64,
    free_bytes: FreeBytes,
    busy: Arc<Stopwatch>,
}

impl fmt::Debug for LedgerDisk {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LedgerDisk").finish_non_exhaustive()
    }
}

impl LedgerDisk {
    /// How many applied entries the log keeps. A node that is further behind fetches events.
    pub const LOG_KEPT: u64 = 2_000;

    /// Returns the handle, and the worker to run on its own thread or as a task.
    pub fn new(writer: LedgerWriter) -> (Self, LedgerWork) {
        Self::with_room(writer, Arc::new(|| None))
    }

    /// The same, with a source of the disk's free space.
    pub fn with_room(writer: LedgerWriter, free_bytes: FreeBytes) -> (Self, LedgerWork) {
        let (jobs, queue) = mpsc::channel(WORK_AT_ONCE);
        let ledger = writer.ledger().clone();
        let (noted, ahead) = watch::channel(None);
        let open = Open { writer, ahead: noted };
        let busy = Arc::default();
        let work = LedgerWork {
            open: Some(open),
            queue,
            unanswered: Vec::new(),
            free_bytes: Arc::clone(&free_bytes),
            busy: Arc::clone(&busy),
        };
        (Self { jobs, ahead, ledger, log_kept: Self::LOG_KEPT, free_bytes, busy }, work)
    }

    #[must_use]
    pub const fn keeping(mut self, log_kept: u64) -> Self {
        self.log_kept = log_kept;
        self
    }

    /// Whether there is room to write more. A full disk would end the writer's work for good, so that waits before it comes to that.
    pub fn has_room(&self) -> bool {
        has_room(&self.free_bytes)
    }

    /// The same for a disk whose ledger may not be open.
    pub fn has_room_on(free_bytes: &FreeBytes) -> bool {
        has_room(free_bytes)
    }

    /// Whether one job or one sync is taking too long. Jobs wait all the same: Raft must know the outcome of each.
    pub fn hangs(&self) -> bool {
        self.busy.elapsed() >= BUSY_MAX
    }

    /// Waits until the disk [hangs](LedgerDisk::hangs).
    pub async fn hung(&self) {
        while !self.hangs() {
            sleep(BUSY_MAX.saturating_sub(self.busy.elapsed())).await;
        }
    }

    pub const fn log_kept(&self) -> u64 {
        self.log_kept
    }

    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Has something written. It can be read afterwards, and may be lost in a crash.
    pub async fn write<Made: Send + 'static>(
        &self,
        work: impl FnOnce(&mut LedgerWriter) -> Result<Made, LedgerError> + Send + 'static,
    ) -> Result<Made, LedgerError> {
        self.run(Durability::Visible, work).await
    }

    /// Has something written, and returns once it would survive a power cut.
    pub async fn write_durably<Made: Send + 'static>(
        &self,
        work: impl FnOnce(&mut LedgerWriter) -> Result<Made, LedgerError> + Send + 'static,
    ) -> Result<Made, LedgerError> {
        self.run(Durability::Synced, work).await
    }

    /// Writes entries from index `first` on. They can be read afterwards; [`LedgerDisk::synced`] tells when they would survive a power
    /// cut.
    pub async fn write_ahead<Made: Send + 'static>(
        &self,
        first: u64,
        work: impl FnOnce(&mut LedgerWriter) -> Result<Made, LedgerError> + Send + 'static,
    ) -> Result<Made, LedgerError> {
        self.run(Durability::Ahead(first), work).await
    }

    /// Waits until all entries up to one would survive a power cut, as far as they are written.
    ///
    /// # Errors
    /// [`LedgerError::Closed`]: it will never be known.
    pub async fn synced(&self, up_to: u64) -> Result<(), LedgerError> {
        let is_synced = |ahead: &Option<u64>| ahead.is_none_or(|first| first > up_to);
        self.ahead.clone().wait_for(is_synced).await.map(drop).map_err(|_| LedgerError::Closed)
    }

    async fn run<Made: Send + 'static>(
        &self,
        durability: Durability,
        work: impl FnOnce(&mut LedgerWriter) -> Result<Made, LedgerError> + Send + 'static,
    ) -> Result<Made, LedgerError> {
        let (give, mut made) = oneshot::channel();
        let (done, is_done) = oneshot::channel();
        let work: Work = Box::new(move |writer| {
            // The caller may be gone.
            let _ = give.send(work(writer)?);
            Ok(())
        });
        self.jobs.send(Job { work, durability, done }).await.map_err(|_| LedgerError::Closed)?;
        is_done.await.map_err(|_| LedgerError::Closed)??;
        made.try_recv().map_err(|_| LedgerError::Closed)
    }
}

fn has_room(free_bytes: &FreeBytes) -> bool {
    free_bytes().is_none_or(|free| free >= RESERVE_BYTES)
}

/// The state that is dropped when the disk fails.
struct Open {
    writer: LedgerWriter,
    ahead: watch::Sender<Option<u64>>,
}

/// Does the work until every way to it is gone.
pub struct LedgerWork {
    /// `None` after a failure.
    open: Option<Open>,
    queue: mpsc::Receiver<Job>,
    /// The requests that wait for the next sync.
    unanswered: Vec<Done>,
    free_bytes: FreeBytes,
    /// Never runs across an `await`, so a simulation does not see real time through it.
    busy: Arc<Stopwatch>,
}

impl fmt::Debug for LedgerWork {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LedgerWork").field("is_open", &self.open.is_some()).finish_non_exhaustive()
    }
}

impl LedgerWork {
    /// Works on this thread, which blocks on the disk.
    pub fn run(self) {
        block_on(self.run_as_task(|| ready(())));
    }

    /// Works on the runtime. Each sync takes as long as `disk` does before it.
    pub async fn run_as_task<Syncing: Future<Output = ()>>(mut self, disk: impl Fn() -> Syncing) {
        let mut next = None;
        while let Some(first) = if next.is_some() { next } else { self.queue.recv().await } {
            let mut is_logged = false;
            while !has_room(&self.free_bytes) && !self.queue.is_closed() {
                if !std::mem::replace(&mut is_logged, true) {
                    tracing::error!("the disk is full: this node does not take part in the ledger until there is room");
                }
                sleep(ROOM_POLL).await;
            }
            next = self.write(first);
            if self.needs_sync() {
                disk().await;
                self.sync();
            }
        }
    }

    /// Runs the waiting jobs. Returns the first one that must wait for a sync.
    fn write(&mut self, first: Job) -> Option<Job> {
        let mut next = Some(first);
        for _ in 0..WORK_AT_ONCE {
            let job = next.take().or_else(|| self.queue.try_recv().ok())?;
            if job.durability == Durability::Visible && self.is_ahead() {
                return Some(job);
            }
            let Job { work, durability, done } = job;
            let written = match &mut self.open {
                Some(open) => {
                    let _busy = self.busy.begin();
                    work(&mut open.writer)
                }
                None => Err(LedgerError::Closed),
            };
            if let Err(error @ LedgerError::Engine(_)) = &written {
                self.fail(error);
            }
            if let (Durability::Ahead(first), Ok(()), Some(open)) = (durability, &written, &self.open) {
                open.ahead.send_modify(|ahead| *ahead = Some(ahead.map_or(first, |ahead| ahead.min(first))));
            }
            match durability {
                Durability::Synced if written.is_ok() => self.unanswered.push(done),
                Durability::Synced | Durability::Ahead(_) | Durability::Visible => drop(done.send(written)),
            }
        }
        None
    }

    fn is_ahead(&self) -> bool {
        self.open.as_ref().is_some_and(|open| open.ahead.borrow().is_some())
    }

    fn needs_sync(&self) -> bool {
        !self.unanswered.is_empty() || self.is_ahead()
    }

    fn sync(&mut self) {
        let synced = match &self.open {
            Some(open) => {
                let _busy = self.busy.begin();
                open.writer.sync().inspect(|()| open.ahead.send_modify(|ahead| *ahead = None))
            }
            None => Err(LedgerError::Closed),
        };
        if let Err(error) = &synced {
            self.fail(error);
        }
        for done in self.unanswered.drain(..) {
            // The cause is logged once; callers only learn that the copy is closed.
            let _ = done.send(if synced.is_ok() { Ok(()) } else { Err(LedgerError::Closed) });
        }
    }

    fn fail(&mut self, error: &LedgerError) {
        if self.open.take().is_some() {
            tracing::error!(%error, "the disk failed: this node does not take part in the ledger until it is restarted");
        }
    }
}

#[cfg(test)]
mod tests;
