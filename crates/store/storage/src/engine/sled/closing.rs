//! Keeps the closing of a failed database from waiting forever.
//!
//! If sled cannot write a blob, it neither releases the blob's reservation in the log nor stores the error. The log can never be written
//! past that gap, and every later `flush` waits for good, also the one that closes the database. Nothing outside sled can close the gap,
//! or release the lock on its files: only a restart helps.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use ::sled::{BatchManifest, Db, LogKind, PageId};

/// How long the log may take to be written before the operator is told.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The page id with which sled marks the head of a batch.
pub(super) const BATCH_MANIFEST_PID: PageId = PageId::MAX - 666;

/// Waits until the log is written to its end, or has failed. If that takes too long, a thread keeps the database open until then, so the
/// caller can drop its own handle without waiting.
pub(super) fn wait_for_log(database: &Db) {
    let (database, (waiting, ended)) = (database.clone(), mpsc::channel::<()>());
    let wait = move || {
        // Unlike `flush`, this waits without sled's process-wide lock.
        let log = &database.context.pagecache.log;
        let empty = log.reserve(LogKind::Skip, BATCH_MANIFEST_PID, &BatchManifest::default(), &::sled::pin());
        let _ = empty.and_then(|empty| empty.abort()).and_then(|(end, _)| log.make_stable(end));
        drop(database);
        drop(waiting);
    };
    if let Err(error) = thread::Builder::new().name("plimsoll-closer".to_owned()).spawn(wait) {
        tracing::warn!(%error, "cannot start a thread: closing sled may hang");
    } else if ended.recv_timeout(WAIT_MAX) == Err(RecvTimeoutError::Timeout) {
        tracing::error!("sled cannot close its files: restart the node once the disk works");
    }
}
