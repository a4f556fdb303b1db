//! The engine over sled 0.34.7: one tree, a table's number before each key.
//!
//! It rests on `apply_batch`, which is atomic within one tree only, hence the one tree. Every read takes sled's
//! process-wide lock in shared mode and `apply_batch` takes it alone, so a point read sees whole batches; an iterator
//! takes it again for each row and may see a batch that arrives on its way.
//!
//! Traps of this version, each met in its source:
//!
//! - `flush` ends in `sync_file_range`, which covers neither the size of the file nor its extents nor the disk's cache:
//!   [`Engine::sync`] follows it with `fdatasync` of `db`, the one file that holds the log. Nothing calls `flush_async`.
//! - A *page* of more than an eighth of a mebibyte (a quarter of a segment) leaves the log for a file of its own in
//!   `blobs`, which sled never syncs, and a page holds up to 17 rows: rows of 8 KiB suffice. Recovery steps over a
//!   missing blob as if its write had never been, which would tear a batch. So each commit syncs new blobs before it
//!   returns, while the end of its batch is not written yet, and each sync does before the log, since readers split pages
//!   too.
//! - `conf` is written once, without a sync; `snap.*` only while opening, with one, but its rename has none. Opening
//!   ends with a sync of all of them and of both directories.
//! - A snapshot is written as `snap.*.generating`. If that fails, as on a full disk, the file stays, and the next opening takes it for
//!   the newest snapshot, and calls it corrupt. So such files are removed first.
//! - A segment returns to use when all its pages were rewritten. Those mostly stale are cleaned by the periodic flusher
//!   and by nothing else; it is off, as every group is flushed, and was measured to change nothing: a mix of few
//!   changing and many resting rows occupies 12 to 14 times its size with it and without, even writes 4 times.
//! - A failed write of the log may wake no thread that waits for it, and closing panics if its sync fails: see `watchdog`.
//! - Reads write too, as they split and merge pages. After a failed write of the log, any read may fail, also one that a commit would
//!   depend on. So no commit need ever meet the failure, and [`Engine::check`] looks for it.
//! - A failed write of a blob leaves a gap in the log, and no flush ends after it: see `closing`.
//! - Freed segments keep their bytes, so a compaction copies the database: see `rewriting` and `replacing`. sled's buffers are not zeroed,
//!   but it fills every byte that it writes, so the copy gets nothing from freed memory.
//! - A damaged directory makes it panic, in `open` and in reads. Both are contained here and told as damage.
//! - The lock is `flock` on `db`, and a failure to get it is told as text. Dropped handles may hold it for a moment
//!   through sled's thread pool, so opening tries for a while.
//!
//! Memory: the page cache of [`EngineOptions::cache_bytes`], an index of every page, and a few segments of 512 KiB. In
//! practice that is about the size of the data after opening.

mod closing;
mod replacing;
mod scan;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
mod watchdog;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use self::scan::Scan;
use self::watchdog::Watchdog;
use super::compact::{Compact, CompactionError, Limits};
use super::reopening::Reopenable;
use super::rewriting::{Rewriter, of_copy};
use super::{
    Batch, Direction, Engine, EngineError, EngineOptions, KeyRange, Rows, Table, catch_panic, create_directory,
    directory_bytes, drop_page_cache, sync_directory,
};

/// How often, and how far apart, opening tries for the lock: half a second in all.
const LOCK_ATTEMPTS: u32 = 10;
const LOCK_PAUSE: Duration = Duration::from_millis(50);

/// A copy is written in the order of its keys, so it needs few pages at a time.
const COPY_OPTIONS: EngineOptions = EngineOptions { cache_bytes: 4 << 20 };

/// A sled database in a directory of its own.
pub struct Sled {
    files: Reopenable<Files>,
    directory: PathBuf,
    options: EngineOptions,
    rewriter: Rewriter,
}

struct Files {
    database: ::sled::Db,
    /// Dropped after `database`, which flushes when it is dropped.
    _watchdog: Watchdog,
    /// sled's log, on a descriptor of our own that has been open since before the first write, so that a sync of it
    /// reports every write the kernel failed at.
    log: File,
    directory: PathBuf,
    /// The names in `blobs` that are durable.
    synced_blobs: Mutex<BTreeSet<OsString>>,
    /// Whether a commit or a sync failed; nothing is written after.
    failed: AtomicBool,
    /// Held to apply a batch and to flush, so that no flush begins after a batch has failed. sled runs only one of them at a time anyway.
    writing: Mutex<()>,
}

impl Sled {
    /// Opens the database in `directory`, which is created if its parent exists. Takes up to half a second to find that
    /// another process holds it.
    ///
    /// # Errors
    /// [`EngineError::InUse`]; [`EngineError::Damaged`], after which nothing more can be read; [`EngineError::DiskFull`], also where
    /// the data is whole, since sled writes while it opens.
    pub fn open(directory: &Path, options: EngineOptions) -> Result<Self, EngineError> {
        let files = Reopenable::new(Files::open(directory, options)?);
        replacing::tidy(directory)?;
        Ok(Self { files, directory: directory.to_path_buf(), options, rewriter: Rewriter::default() })
    }

    fn close(self) -> Result<(), EngineError> {
        drop(self.files);
        replacing::wait_until_closed(&self.directory)
    }
}

impl Files {
    fn open(directory: &Path, options: EngineOptions) -> Result<Self, EngineError> {
        create_directory(directory)?;
        replacing::complete(directory)?;
        let database = open_patiently(directory, options)?;
        let log = OpenOptions::new().read(true).write(true).open(directory.join("db"))?;
        let files = Self {
            _watchdog: Watchdog::start(&database)?,
            database,
            log,
            directory: directory.to_path_buf(),
            synced_blobs: Mutex::default(),
            failed: AtomicBool::new(false),
            writing: Mutex::default(),
        };
        files.sync_layout()?;
        Ok(files)
    }

    /// Makes durable what sled wrote while it opened.
    fn sync_layout(&self) -> Result<(), EngineError> {
        self.sync_new_blobs()?;
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                File::open(entry.path())?.sync_all()?;
            }
        }
        sync_directory(&self.directory.join("blobs"))?;
        sync_directory(&self.directory)
    }

    fn sync_new_blobs(&self) -> Result<(), EngineError> {
        let blobs = self.directory.join("blobs");
        let mut synced = self.synced_blobs.lock();
        let mut present = BTreeSet::new();
        let mut any_new = false;
        for entry in fs::read_dir(&blobs)? {
            let name = entry?.file_name();
            if !synced.contains(&name) {
                match File::open(blobs.join(&name)) {
                    Ok(blob) => blob.sync_all()?,
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue, // replaced meanwhile
                    Err(error) => return Err(error.into()),
                }
                any_new = true;
            }
            present.insert(name);
        }
        if any_new {
            sync_directory(&blobs)?;
        }
        *synced = present;
        Ok(())
    }

    /// Runs a write unless an earlier one failed, and remembers if this one does.
    fn fenced(&self, write: impl FnOnce() -> Result<(), EngineError>) -> Result<(), EngineError> {
        if self.failed.load(Ordering::Acquire) {
            return Err(EngineError::failed_before());
        }
        catch_panic(write).inspect_err(|_| self.failed.store(true, Ordering::Release))
    }

    /// As [`Files::fenced`], for a write of sled's own.
    fn write<T>(&self, write: impl FnOnce(&::sled::Db) -> ::sled::Result<T>) -> Result<(), EngineError> {
        let _writing = self.writing.lock();
        self.fenced(|| write(&self.database).map(drop).map_err(translate))
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        if *self.failed.get_mut() {
            closing::wait_for_log(&self.database);
        }
    }
}

impl std::fmt::Debug for Sled {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Sled").field("directory", &self.directory).finish_non_exhaustive()
    }
}

impl Engine for Sled {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let files = self.files.files()?;
        catch_panic(|| Ok(files.database.get(prefixed(table, key)).map_err(translate)?.map(|value| value.to_vec())))
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        Box::new(Scan::new(&self.files, table, range, direction))
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        let mut writes = ::sled::Batch::default();
        for (table, key, value) in batch.writes() {
            let key = prefixed(table, key);
            match value {
                Some(value) => writes.insert(key, value.as_ref()),
                None => writes.remove(key),
            }
        }
        self.rewriter.record(batch, |_| {
            let files = self.files.files()?;
            files.write(|database| database.apply_batch(writes))?;
            files.fenced(|| files.sync_new_blobs())
        })
    }

    fn sync(&self) -> Result<(), EngineError> {
        let files = self.files.files()?;
        files.write(|database| database.flush())?;
        files.fenced(|| {
            files.sync_new_blobs()?;
            Ok(files.log.sync_data()?)
        })
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        directory_bytes(&self.directory)
    }

    fn reopen(&self) -> Result<(), EngineError> {
        let _no_compaction = self.rewriter.exclude();
        self.files.renew(|| {
            drop_page_cache(&self.directory)?;
            Files::open(&self.directory, self.options)
        })
    }

    fn check(&self) -> Result<(), EngineError> {
        let files = self.files.files()?;
        files.fenced(|| files.database.context.global_error().map_err(translate))
    }

    fn is_readable(&self) -> bool {
        let Ok(files) = self.files.files() else { return false };
        !files.failed.load(Ordering::Acquire) && files.database.context.global_error().is_ok()
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        Some(self)
    }
}

impl Compact for Sled {
    fn compact(&self, limits: &Limits) -> Result<(), CompactionError> {
        let directory = &self.directory;
        let open_copy = || Self::open(&replacing::new_folder(directory), COPY_OPTIONS).map_err(of_copy);
        self.rewriter.run(
            self,
            limits,
            || replacing::tidy(directory),
            |rewrite| {
                replacing::create_folders(directory)?;
                let copy = open_copy()?;
                rewrite.copy_rows(&Table::ALL, &copy)?;
                // An opening reads the log since the last snapshot, and writes a new one. This one spares readers the wait for the whole log.
                copy.close()?;
                rewrite.finish(open_copy()?, |copy| {
                    copy.close()?;
                    self.files.renew_while_readers_wait(|| {
                        replacing::wait_until_closed(directory)?;
                        replacing::begin(directory)?;
                        Files::open(directory, self.options)
                    })
                })
            },
        )
    }
}

fn open_patiently(directory: &Path, options: EngineOptions) -> Result<::sled::Db, EngineError> {
    for _ in 1..LOCK_ATTEMPTS {
        match open_once(directory, options) {
            Err(EngineError::InUse) => thread::sleep(LOCK_PAUSE),
            outcome => return outcome,
        }
    }
    open_once(directory, options)
}

fn open_once(directory: &Path, options: EngineOptions) -> Result<::sled::Db, EngineError> {
    remove_unfinished_snapshots(directory)?;
    let config = ::sled::Config::new().path(directory).cache_capacity(options.cache_bytes).flush_every_ms(None);
    catch_panic(|| config.open().map_err(translate))
}

/// sled removes the previous snapshot only after the new one is complete, so nothing is lost.
fn remove_unfinished_snapshots(directory: &Path) -> Result<(), EngineError> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_none_or(|extension| extension != "generating") {
            continue;
        }
        // Another process may be writing it.
        let log = File::open(directory.join("db"))?;
        match log.try_lock() {
            Ok(()) => fs::remove_file(path)?,
            Err(TryLockError::WouldBlock) => return Err(EngineError::InUse),
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }
    }
    Ok(())
}

fn prefixed(table: Table, key: &[u8]) -> Vec<u8> {
    let mut prefixed = Vec::with_capacity(1 + key.len());
    prefixed.push(table.number());
    prefixed.extend_from_slice(key);
    prefixed
}

fn translate(error: ::sled::Error) -> EngineError {
    match error {
        // sled wraps the kernel's refusal of the lock in an error of kind `Other`; its text is all there is.
        ::sled::Error::Io(error) if error.to_string().contains("could not acquire lock") => EngineError::InUse,
        ::sled::Error::Io(error) => error.into(),
        error => EngineError::Damaged { detail: error.to_string() },
    }
}
