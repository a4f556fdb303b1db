//! Makes committed groups durable, answers their requests, and recovers a failed engine.
//!
//! See [`crate::projection::commit::writer`] for how it shares the work with the writer, and
//! [`crate::projection::commit::disk`] for recovery.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use plimsoll_domain::back_off::BackOff;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use crate::engine::{Engine as _, EngineError};
use crate::error::{StoreFailure, WriteError};
use crate::projection::commit::disk::Disk;
use crate::projection::commit::queue::Ticket;
use crate::projection::commit::request::Outcome;
use crate::projection::shared::{Changed, Shared};

/// How often the engine's health is checked.
const PROBE_EVERY: Duration = Duration::from_secs(1);

/// The back-off before a failed engine is reopened.
const BACK_OFF: BackOff = BackOff::new(PROBE_EVERY, Duration::from_secs(10));

/// The back-off is reset after this long without a failure.
const HEALTHY_AFTER: Duration = Duration::from_secs(120);

/// In simulated time, the pause before a failed engine is reopened, in durations of a sync.
const SIMULATED_BACK_OFF_SYNCS: u32 = 20;

/// A committed group on its way to the syncer.
pub(crate) struct Committed {
    pub(crate) sequence: u64,
    /// Whether it needs a sync even if the sequence has not advanced.
    pub(crate) needs_sync: bool,
    pub(crate) changed: Changed,
    pub(crate) decided: Vec<Decided>,
    /// Dropped when the syncer is done with the group.
    pub(crate) _in_flight: oneshot::Sender<()>,
}

/// A request whose work is decided, waiting for the sync.
pub(crate) struct Decided {
    pub(crate) reply: oneshot::Sender<Vec<Outcome>>,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) _ticket: Ticket,
}

impl Decided {
    /// The caller may be gone; its write is done all the same.
    pub(crate) fn answer(self) {
        let _ = self.reply.send(self.outcomes);
    }
}

/// Syncs committed groups, in order.
pub(crate) struct Syncer {
    disk: Arc<Disk>,
    shared: Arc<Shared>,
    /// See [`Writer::answer_on`](super::writer::Writer::answer_on).
    runtime: Option<Handle>,
    /// Groups to publish after recovery, each with its sequence.
    unpublished: Vec<(u64, Changed)>,
    /// The back-off when the cause of a failure is unknown.
    back_off: BackOff,
    tried: Option<Instant>,
    /// Why the last recovery has failed, so that each cause is logged once.
    logged_cause: Option<String>,
}

impl Syncer {
    pub(crate) const fn new(disk: Arc<Disk>, shared: Arc<Shared>, runtime: Option<Handle>) -> Self {
        Self { disk, shared, runtime, unpublished: Vec::new(), back_off: BACK_OFF, tried: None, logged_cause: None }
    }

    pub(crate) fn run(mut self, committed: &Receiver<Committed>) {
        let mut probed = Instant::now();
        loop {
            match committed.recv_timeout(PROBE_EVERY.saturating_sub(probed.elapsed())) {
                Ok(first) => self.sync(std::iter::once(first).chain(committed.try_iter()).collect()),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if probed.elapsed() >= PROBE_EVERY {
                self.probe();
                probed = Instant::now();
            }
        }
    }

    /// As [`Syncer::run`] in simulated time, where `disk`, the duration of a sync, is the only timer: an idle engine is not probed.
    pub(crate) async fn run_as_task<Syncing: Future<Output = ()>>(
        mut self,
        mut committed: mpsc::Receiver<Committed>,
        disk: impl Fn() -> Syncing,
    ) {
        while let Some(first) = committed.recv().await {
            let groups = std::iter::once(first).chain(std::iter::from_fn(|| committed.try_recv().ok())).collect();
            // As on a real disk, the engine has the batches while the sync lasts, and a power cut can keep some of them.
            if self.shared.failure().is_none()
                && let Err(error) = self.disk.pass_on()
            {
                fail(&self.shared, &error);
            }
            disk().await;
            self.sync(groups);
            while self.shared.failure().is_some() && !committed.is_closed() {
                for _ in 0..SIMULATED_BACK_OFF_SYNCS {
                    disk().await;
                }
                self.sync(std::iter::from_fn(|| committed.try_recv().ok()).collect());
                self.recover();
            }
        }
    }

    /// Recovers a failed engine, or checks the health of a working one.
    fn probe(&mut self) {
        let shared = Arc::clone(&self.shared);
        let _syncing = shared.syncing.begin();
        let since = self.tried.map_or(Duration::MAX, |tried| tried.elapsed());
        if let Some(failure) = self.shared.failure() {
            // Reopening disturbs readers, so repeated failures back off exponentially.
            if failure == StoreFailure::Disk && since < self.back_off.next_pause() {
                return;
            }
            if since > HEALTHY_AFTER {
                self.back_off.reset();
            } else {
                self.back_off.failed();
            }
            self.recover();
            self.tried = Some(Instant::now());
        } else if let Err(error) = self.disk.check() {
            fail(&self.shared, &error);
        }
    }

    fn sync(&mut self, groups: Vec<Committed>) {
        let Some(newest) = groups.last().map(|group| group.sequence) else { return };
        let _syncing = self.shared.syncing.begin();
        let needs_sync = groups.iter().any(|group| group.needs_sync);
        let synced = match self.shared.failure() {
            Some(failure) => Err(failure),
            None if newest == self.shared.durable() && !needs_sync => Ok(Vec::new()),
            None => self.disk.sync_batches().map_err(|error| fail(&self.shared, &error)),
        };
        for Committed { sequence, changed, decided, .. } in groups {
            match &synced {
                Ok(_) => {
                    self.publish(sequence, changed);
                    self.answer(decided);
                }
                Err(failure) => {
                    self.unpublished.push((sequence, changed));
                    answer_failed(decided, *failure);
                }
            }
        }
    }

    fn answer(&self, decided: Vec<Decided>) {
        match self.runtime.as_ref().filter(|_| decided.len() > 1) {
            Some(runtime) => drop(runtime.spawn(async { decided.into_iter().for_each(Decided::answer) })),
            None => decided.into_iter().for_each(Decided::answer),
        }
    }

    fn publish(&self, sequence: u64, changed: Changed) {
        if cfg!(debug_assertions) {
            self.disk.check_sequences(sequence);
        }
        self.shared.publish(sequence, changed);
    }

    /// Tries to recover the engine. On success it publishes the groups decided before the failure, and the store accepts writes again.
    fn recover(&mut self) {
        let _write_lock = self.disk.write_lock();
        match self.shared.recoveries.attempt(|| self.disk.recover(self.shared.durable())) {
            Ok(()) => {
                for (sequence, changed) in std::mem::take(&mut self.unpublished) {
                    self.publish(sequence, changed);
                }
                self.shared.recover();
                self.logged_cause = None;
                tracing::info!("the store was reopened, and accepts writes again");
            }
            Err(error) => {
                let cause = Some(error.to_string());
                if self.logged_cause != cause {
                    tracing::error!(%error, "cannot reopen the store yet: writes are refused");
                    self.logged_cause = cause;
                }
                let failure = StoreFailure::of(&error);
                if self.shared.failure() != Some(failure) {
                    self.shared.fail(failure);
                }
            }
        }
    }
}

/// Reports a failed disk; the store refuses writes until it has recovered.
pub(crate) fn fail(shared: &Shared, error: &EngineError) -> StoreFailure {
    tracing::error!(%error, "the disk failed: writes are refused until the store can be reopened");
    let failure = StoreFailure::of(error);
    shared.fail(failure);
    failure
}

/// Answers that the outcome is unknown: the writes may or may not survive a restart.
pub(crate) fn answer_failed(decided: Vec<Decided>, failure: StoreFailure) {
    for Decided { reply, outcomes, _ticket } in decided {
        let failed = outcomes.iter().map(|_| Err(WriteError::Failed(failure))).collect();
        let _ = reply.send(failed);
    }
}
