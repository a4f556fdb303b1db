//! Syncs tables while they are written, so that the journal never waits behind a whole one.
//!
//! lsm-tree syncs a table once, at its end. The disk then gets up to 16 MiB at once, and a sync of the journal queues behind all of it.
//! RocksDB has `bytes_per_sync` for this. lsm-tree has no such option, so another thread watches the files grow.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use ::fjall::{AbstractTree as _, Keyspace};

/// A compaction writes about a megabyte in this time.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A table is synced when it has grown by this much.
const BYTES_PER_SYNC: u64 = 512 << 10;

/// Runs `work`, and meanwhile syncs the tables that flushes and compactions write. An error sets `sync_failed`, as lsm-tree's own sync of
/// the table may not report it again.
pub(super) fn during<T>(keyspaces: &[Keyspace], sync_failed: &AtomicBool, work: impl FnOnce() -> T) -> T {
    sync_during(|| keyspaces.iter().flat_map(newest_tables).collect(), File::sync_data, sync_failed, work)
}

fn sync_during<T>(
    tables: impl Fn() -> Vec<PathBuf> + Send,
    sync: fn(&File) -> io::Result<()>,
    sync_failed: &AtomicBool,
    work: impl FnOnce() -> T,
) -> T {
    thread::scope(|scope| {
        // Dropping the sender ends the thread, also if `work` panics.
        let (_working, finished) = mpsc::channel();
        let writeback = move || {
            if let Err(error) = sync_until(&finished, tables, sync) {
                tracing::error!(%error, "cannot sync a table of the storage engine");
                sync_failed.store(true, Ordering::Release);
            }
        };
        if let Err(error) = thread::Builder::new().name("plimsoll-wback".to_owned()).spawn_scoped(scope, writeback) {
            tracing::warn!(%error, "cannot start the writeback thread: writes may pause during this compaction");
        }
        work()
    })
}

fn sync_until(
    finished: &Receiver<()>,
    tables: impl Fn() -> Vec<PathBuf>,
    sync: fn(&File) -> io::Result<()>,
) -> io::Result<()> {
    let mut growth = Growth::default();
    while finished.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let due = growth.due_for_sync(tables());
        // A table that cannot be opened is synced at its end, as usual.
        due.iter().filter_map(|table| File::open(table).ok()).try_for_each(|table| sync(&table))?;
    }
    Ok(())
}

/// The files of the two latest table ids, as a flush and a compaction may run at the same time. They may not exist.
fn newest_tables(keyspace: &Keyspace) -> impl Iterator<Item = PathBuf> {
    let next = keyspace.tree.next_table_id();
    (next.saturating_sub(2)..next).map(|id| keyspace.path().join("tables").join(id.to_string()))
}

/// The length of each file at its last sync, or when it was first seen.
#[derive(Default)]
struct Growth(BTreeMap<PathBuf, u64>);

impl Growth {
    /// Returns the files that have grown enough for a sync, and forgets all that are not among `files`.
    fn due_for_sync(&mut self, files: Vec<PathBuf>) -> Vec<PathBuf> {
        let (before, mut due) = (std::mem::take(&mut self.0), Vec::new());
        for file in files {
            let Ok(length) = fs::metadata(&file).map(|metadata| metadata.len()) else { continue };
            let mut synced = before.get(&file).copied().unwrap_or(length);
            if length.saturating_sub(synced) >= BYTES_PER_SYNC {
                due.push(file.clone());
                synced = length;
            }
            self.0.insert(file, synced);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::Table;
    use crate::engine::fjall::tests::{open, repeat_until, write};

    #[test]
    fn a_file_is_due_each_time_it_has_grown_enough() {
        let folder = tempfile::tempdir().unwrap();
        let (path, missing) = (folder.path().join("1"), folder.path().join("2"));
        let (file, mut growth) = (File::create(&path).unwrap(), Growth::default());
        let step = BYTES_PER_SYNC;
        for (length, is_due) in [(2 * step, false), (3 * step - 1, false), (3 * step, true), (3 * step + 1, false)] {
            file.set_len(length).unwrap();
            let due = growth.due_for_sync(vec![missing.clone(), path.clone()]);
            assert_eq!(due, Vec::from_iter(is_due.then(|| path.clone())), "at {length} bytes");
        }
    }

    #[test]
    fn a_growing_file_is_synced_during_the_work_and_a_failure_is_reported() {
        let (table, sync_failed) = (tempfile::NamedTempFile::new().unwrap(), AtomicBool::new(false));
        let grow = || {
            table.as_file().set_len(table.as_file().metadata().unwrap().len() + BYTES_PER_SYNC).unwrap();
            thread::sleep(POLL_INTERVAL);
        };
        let work = || repeat_until(|| sync_failed.load(Ordering::Acquire), grow);
        sync_during(|| vec![table.path().into()], |_| Err(io::ErrorKind::Other.into()), &sync_failed, work);
    }

    /// If an upgrade of lsm-tree names its files differently, nothing else would fail.
    #[test]
    fn the_table_of_the_latest_flush_is_among_the_newest() {
        let (_folder, engine) = open();
        write(&engine, Table::Log, b"value");
        let files = engine.files.files().unwrap();
        let keyspace = files.keyspace(Table::Log);
        keyspace.tree.flush_active_memtable(0).unwrap();
        let flushed = keyspace.tree.current_version().iter_tables().next().unwrap().path.to_path_buf();
        assert!(newest_tables(keyspace).any(|table| table == flushed), "{}", flushed.display());
    }
}
