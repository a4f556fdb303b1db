//! A watchdog for fjall's worker, which flushes and compacts.

use std::time::{Duration, Instant};

use crate::engine::EngineError;

/// How often it is looked: the look walks through the engine's files.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A worker with pending flushes is stuck after this long without finishing a job or writing a byte.
const STANDSTILL_MAX: Duration = Duration::from_secs(7);

/// The numbers that change while the worker makes progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Work {
    /// Memory tables that wait to be written out.
    pub(super) sealed: usize,
    /// Merges that have ended.
    pub(super) done: usize,
    /// Bytes of all files.
    pub(super) bytes: u64,
}

/// The worker's progress, as last observed.
#[derive(Debug, Default)]
pub(super) struct Worker {
    looked: Option<Instant>,
    /// The work as it was last, and since when; `None` where there was none.
    standing: Option<(Work, Instant)>,
}

impl Worker {
    /// Whether it was looked at a moment ago. If not, it counts as looked at now.
    pub(super) fn is_looked_at(&mut self) -> bool {
        let now = Instant::now();
        let is_looked_at = self.looked.is_some_and(|looked| now.duration_since(looked) < LOOK_EVERY);
        if !is_looked_at {
            self.looked = Some(now);
        }
        is_looked_at
    }

    /// There is nothing to write out.
    pub(super) const fn rests(&mut self) {
        self.standing = None;
    }

    /// There is something to write out.
    pub(super) fn works(&mut self, work: Work) -> Result<(), EngineError> {
        self.works_at(work, Instant::now())
    }

    fn works_at(&mut self, work: Work, now: Instant) -> Result<(), EngineError> {
        match self.standing {
            Some((before, since)) if before == work => {
                if now.duration_since(since) > STANDSTILL_MAX {
                    return Err(EngineError::Stuck);
                }
            }
            _ => self.standing = Some((work, now)),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_with_pending_work_and_no_progress_is_reported_as_stuck() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let work = Work { sealed: 1, done: 0, bytes: 10 };
        let mut worker = Worker::default();
        assert!(worker.works_at(work, at(0)).is_ok());
        assert!(worker.works_at(work, at(7)).is_ok());
        assert!(worker.works_at(Work { bytes: 11, ..work }, at(8)).is_ok(), "a long merge writes");
        assert!(worker.works_at(Work { bytes: 11, ..work }, at(15)).is_ok());
        worker.rests();
        assert!(worker.works_at(Work { bytes: 11, ..work }, at(16)).is_ok(), "in between there was nothing to do");
        assert!(worker.works_at(Work { bytes: 11, ..work }, at(23)).is_ok());
        assert!(matches!(worker.works_at(Work { bytes: 11, ..work }, at(24)), Err(EngineError::Stuck)));
    }
}
