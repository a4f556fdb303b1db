//! Wakes the threads that wait for sled's log after a write of it has failed.
//!
//! sled writes its log in a thread pool, while `flush`, closing and reads of evicted pages wait on a condition variable. The job that
//! writes the head of a batch stores its error without notifying them (`Log::exit_reservation`). A waiting `flush` then keeps sled's
//! process-wide lock for good, so commits hang too, and reads behind them.
//!
//! `Log::make_stable` notifies all waiters if an error is stored, and does not take that lock. sled hides it from its documentation; the
//! version is pinned.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The longest that a failed write goes unnoticed; far below the time after which a disk counts as hanging.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A thread that watches one open database. Drop it after the database: the files are closed when that drop returns.
pub(super) struct Watchdog {
    stop: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Watchdog {
    pub(super) fn start(database: &::sled::Db) -> io::Result<Self> {
        let context = database.context.clone();
        let (stop, stopped) = mpsc::channel();
        let watch = move || {
            while stopped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if context.global_error().is_err() {
                    let _ = context.pagecache.log.make_stable(::sled::Lsn::MAX);
                }
            }
        };
        let thread = thread::Builder::new().name("plimsoll-wakeup".to_owned()).spawn(watch)?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        // The thread drops the last handle to the log, which panics if its final sync fails. No acknowledged write depends on that sync.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
