//! Keeps the file `HOLDS` of an open engine close behind its syncs, so that a loss is noticed after a crash too.
//!
//! The mark is only ever set to what a sync has covered, so a power cut cannot leave it ahead of the engine. A thread of its own writes
//! it, and no commit waits for that.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::Mutex;

use super::holds_file::{End, Mark};
use crate::engine::{Engine, EngineError};

/// Damage to the writes of this last stretch before a crash goes unnoticed.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(3);

/// How far one engine has come since it was opened.
pub(super) struct DurableMark {
    folder: PathBuf,
    committed: AtomicU64,
    synced: AtomicU64,
    written: Mutex<Written>,
}

#[derive(Default)]
struct Written {
    sequence: u64,
    has_failed: bool,
}

impl DurableMark {
    pub(super) fn new(folder: &Path) -> Arc<Self> {
        Arc::new(Self {
            folder: folder.to_path_buf(),
            committed: AtomicU64::new(0),
            synced: AtomicU64::new(0),
            written: Mutex::default(),
        })
    }

    pub(super) fn note_commit(&self, sequence: u64) {
        self.committed.fetch_max(sequence, Ordering::Release);
    }

    pub(super) fn sync(&self, engine: &dyn Engine) -> Result<(), EngineError> {
        let committed = self.committed.load(Ordering::Acquire);
        engine.sync()?;
        self.synced.fetch_max(committed, Ordering::Relaxed);
        Ok(())
    }

    /// Writes the file, if more was synced since the last time.
    pub(super) fn renew(&self) {
        let mut written = self.written.lock();
        let sequence = self.synced.load(Ordering::Relaxed);
        if sequence <= written.sequence {
            return;
        }
        let mark = Mark { sequence, end: End::Open };
        match mark.try_write(&self.folder) {
            Ok(()) => *written = Written { sequence, has_failed: false },
            Err(_) if written.has_failed => {}
            Err(error) => {
                tracing::warn!(%error, "cannot store the position of the latest change; trying again");
                written.has_failed = true;
            }
        }
    }
}

/// The thread that renews marks. It does so once more when this is dropped.
pub(super) struct Renewer {
    stop: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Renewer {
    pub(super) fn start(marks: [Arc<DurableMark>; 2]) -> io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        let run = move || {
            let mut is_running = true;
            while is_running {
                is_running = stopped.recv_timeout(RENEWAL_INTERVAL) == Err(RecvTimeoutError::Timeout);
                for mark in &marks {
                    mark.renew();
                }
            }
        };
        let thread = thread::Builder::new().name("plimsoll-marks".to_owned()).spawn(run)?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for Renewer {
    fn drop(&mut self) {
        // Either fails only if the thread has panicked, which is logged already.
        let _sent = self.stop.send(());
        let _joined = self.thread.take().map(JoinHandle::join);
    }
}
