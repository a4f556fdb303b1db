//! How long something has been going on that may hang.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A disk that has been at one write for longer hangs.
pub const BUSY_MAX: Duration = Duration::from_secs(8);

/// Times one operation at a time; any thread can read it.
#[derive(Debug)]
pub struct Stopwatch {
    made: Instant,
    /// Nanoseconds after that when it began, at least one; 0 while nothing goes on.
    begun: AtomicU64,
}

impl Default for Stopwatch {
    fn default() -> Self {
        Self { made: Instant::now(), begun: AtomicU64::new(0) }
    }
}

/// A guard that keeps the stopwatch running until it is dropped.
#[must_use]
pub struct Running<'a>(&'a Stopwatch);

impl Stopwatch {
    pub fn begin(&self) -> Running<'_> {
        self.restart();
        Running(self)
    }

    /// Times the rest of a running operation anew, because it has made progress.
    pub(crate) fn restart(&self) {
        self.begun.store(self.nanos().max(1), Ordering::Relaxed);
    }

    /// Since when it goes on; nothing while it does not.
    pub fn elapsed(&self) -> Duration {
        match self.begun.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            begun => Duration::from_nanos(self.nanos().saturating_sub(begun)),
        }
    }

    fn nanos(&self) -> u64 {
        u64::try_from(self.made.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.begun.store(0, Ordering::Relaxed);
    }
}
