//! Frees the disk space of obsolete tables and journals on a background thread, a few megabytes at a time.
//!
//! fjall deletes a file on whichever thread releases it last, often the writer, and under a lock that reads need too. Freeing its blocks
//! takes about a millisecond for each megabyte where the file system discards them, and syncs wait meanwhile. But blocks are freed only
//! when the last descriptor is closed. So this keeps a descriptor of each file that fjall is going to delete, and truncates the file in
//! steps once it has no name any more. Another process that still has it open sees it shrink.
//!
//! For a file that is not held here, fjall's deletion is only slower: journals from before the start, and tables that fjall's own worker
//! has merged.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

/// How often to check whether fjall has deleted a file, while any is held.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The bytes that are freed at once, and the pause after them in which the journal has the disk.
const STEP_BYTES: u64 = 2 << 20;
const STEP_PAUSE: Duration = Duration::from_millis(2);

type Held = Mutex<Vec<Obsolete>>;

/// Dropping the last clone closes the files that wait, and ends the thread.
#[derive(Clone)]
pub(super) struct Reclaimer {
    held: Arc<Held>,
    files_max: usize,
    wake: SyncSender<()>,
}

impl Reclaimer {
    /// Starts the thread, which sets `sync_failed` if it cannot sync a directory.
    pub(super) fn begin(files_max: usize, sync_failed: Arc<AtomicBool>) -> io::Result<Self> {
        let held = Arc::default();
        let watched = Arc::downgrade(&held);
        let (wake, woken) = mpsc::sync_channel(1);
        thread::Builder::new().name("plimsoll-trunc".to_owned()).spawn(move || run(&watched, &woken, &sync_failed))?;
        Ok(Self { held, files_max, wake })
    }

    /// Keeps a table open until it is deleted, unless too many files are held already.
    pub(super) fn hold_table(&self, path: &Path) {
        if self.held.lock().len() < self.files_max
            && let Ok(file) = File::options().write(true).open(path)
        {
            self.hold(path.to_path_buf(), file);
        }
    }

    /// Keeps `file`, which is open for writing, until `path` is deleted. There is no limit: journals are few, and the slowest to free.
    pub(super) fn hold(&self, path: PathBuf, file: File) {
        self.held.lock().push(Obsolete { path, file });
        // If the channel is full, the thread is going to wake anyway.
        let _ = self.wake.try_send(());
    }
}

fn run(held: &Weak<Held>, woken: &Receiver<()>, sync_failed: &AtomicBool) {
    while woken.recv().is_ok() {
        while holds_any(held) {
            let Some(deleted) = take_deleted(held) else {
                thread::sleep(POLL_INTERVAL);
                continue;
            };
            if let Err(error) = deleted.truncate(sync_failed) {
                tracing::warn!(%error, "cannot free a deleted file in steps: it is freed at once");
            }
        }
    }
}

fn holds_any(held: &Weak<Held>) -> bool {
    held.upgrade().is_some_and(|held| !held.lock().is_empty())
}

fn take_deleted(held: &Weak<Held>) -> Option<Obsolete> {
    let held = held.upgrade()?;
    let mut held = held.lock();
    let deleted = held.iter().position(|obsolete| !obsolete.path.exists())?;
    Some(held.remove(deleted))
}

/// A file that fjall is going to delete.
struct Obsolete {
    path: PathBuf,
    file: File,
}

impl Obsolete {
    /// Truncates the file in steps, unless it still has a name, such as an operator's hard link.
    fn truncate(self, sync_failed: &AtomicBool) -> io::Result<()> {
        let metadata = self.file.metadata()?;
        if metadata.nlink() > 0 || metadata.len() <= STEP_BYTES {
            return Ok(());
        }
        // A power cut must not bring the name back for a part of the file. An error here fails the engine, as it may concern a new file
        // in the same directory, and fjall's own sync would not report it again.
        let directory = File::open(self.path.parent().unwrap_or(&self.path))?;
        if let Err(error) = directory.sync_all() {
            tracing::error!(%error, "cannot sync a directory of the storage engine");
            sync_failed.store(true, Ordering::Release);
            return Ok(());
        }
        for step in (0..metadata.len().div_ceil(STEP_BYTES)).rev() {
            self.file.set_len(step * STEP_BYTES)?;
            thread::sleep(STEP_PAUSE);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use ::fjall::AbstractTree as _;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::engine::fjall::tests::{flush, open, repeat_until, wait_until, write};
    use crate::engine::{Engine as _, Table};

    fn held(reclaimer: &Reclaimer) -> Vec<PathBuf> {
        reclaimer.held.lock().iter().map(|obsolete| obsolete.path.clone()).collect()
    }

    #[test]
    fn only_a_held_file_without_any_name_is_truncated() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["kept", "linked", "renamed", "deleted", "too many"].map(|name| folder.path().join(name));
        let files = paths.each_ref().map(|path| File::create(path).unwrap());
        let (reclaimer, bytes) = (Reclaimer::begin(4, Arc::default()).unwrap(), 2 * STEP_BYTES + 1);
        for (path, file) in paths.iter().zip(&files) {
            file.set_len(bytes).unwrap();
            reclaimer.hold_table(path);
        }
        assert_eq!(held(&reclaimer), paths[..4]);
        let [_, linked, renamed, deleted, _] = &paths;
        fs::hard_link(linked, folder.path().join("copy")).unwrap();
        fs::remove_file(linked).unwrap();
        fs::rename(renamed, folder.path().join("elsewhere")).unwrap();
        fs::remove_file(deleted).unwrap();
        let lengths = || files.each_ref().map(|file| file.metadata().unwrap().len());
        wait_until(|| lengths()[3] == 0 && held(&reclaimer) == paths[..1]);
        assert_eq!(lengths(), [bytes, bytes, bytes, 0, bytes]);
    }

    #[test]
    fn the_thread_wakes_for_each_file_and_ends_with_the_reclaimer() {
        let folder = tempfile::tempdir().unwrap();
        let sync_failed = Arc::<AtomicBool>::default();
        let reclaimer = Reclaimer::begin(1, Arc::clone(&sync_failed)).unwrap();
        for name in ["first", "second"] {
            let path = folder.path().join(name);
            let file = File::create(&path).unwrap();
            file.set_len(2 * STEP_BYTES).unwrap();
            reclaimer.hold_table(&path);
            fs::remove_file(path).unwrap();
            wait_until(|| file.metadata().unwrap().len() == 0);
        }
        drop(reclaimer);
        wait_until(|| Arc::strong_count(&sync_failed) == 1);
    }

    /// Linux refuses to sync a directory of `/proc`.
    #[test]
    #[cfg(target_os = "linux")]
    fn a_failed_sync_of_the_directory_is_reported_and_nothing_is_truncated() {
        File::open("/proc/self").unwrap().sync_all().expect_err("this test needs a directory that cannot be synced");
        let (file, sync_failed) = (tempfile::tempfile().unwrap(), Arc::<AtomicBool>::default());
        file.set_len(2 * STEP_BYTES).unwrap();
        let reclaimer = Reclaimer::begin(1, Arc::clone(&sync_failed)).unwrap();
        reclaimer.hold("/proc/self/deleted".into(), file.try_clone().unwrap());
        wait_until(|| sync_failed.load(Ordering::Acquire));
        assert_eq!(file.metadata().unwrap().len(), 2 * STEP_BYTES);
    }

    #[test]
    fn the_inputs_of_a_merge_are_held() {
        let (_folder, engine) = open();
        let files = engine.files.files().unwrap();
        let keyspace = files.keyspace(Table::Head);
        // They keep fjall from deleting the tables.
        let mut versions = Vec::new();
        let add_table = || {
            write(&engine, Table::Head, b"value");
            flush(keyspace);
            versions.push(keyspace.tree.current_version());
            files.compactor.wake();
        };
        repeat_until(|| !held(&files.reclaimer).is_empty(), add_table);
        let held = held(&files.reclaimer);
        assert!(keyspace.tree.current_version().iter_tables().all(|live| !held.contains(&live.path)), "{held:?}");
    }

    #[test]
    fn a_full_journal_is_held_and_truncated_after_its_deletion() {
        let (_folder, engine) = open();
        let files = engine.files.files().unwrap();
        // This row is not flushed, which keeps fjall from deleting the journal.
        write(&engine, Table::Meta, b"value");
        let incompressible: Vec<u8> =
            (0..1 << 18).flat_map(|at: u64| xxh3_64(&at.to_le_bytes()).to_le_bytes()).collect();
        let second = engine.directory.join("database/1.jnl");
        repeat_until(|| second.exists(), || write(&engine, Table::Log, &incompressible));
        engine.sync().unwrap();
        let first = engine.directory.join("database/0.jnl");
        assert!(held(&files.reclaimer).contains(&first));

        let first = File::open(first).unwrap();
        let flush_all = || {
            for table in [Table::Meta, Table::Log] {
                write(&engine, table, b"value");
                flush(files.keyspace(table));
            }
        };
        repeat_until(|| first.metadata().unwrap().nlink() == 0, flush_all);
        wait_until(|| first.metadata().unwrap().len() == 0);
    }
}
