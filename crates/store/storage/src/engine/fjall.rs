//! The engine over fjall 3.1: a log-structured tree (a *keyspace*) for each [`Table`], one journal for all.
//!
//! It rests on the journal: a batch over several keyspaces is one checksummed record of it, written by
//! [`Engine::commit`] without a sync, and [`Engine::sync`] is `fdatasync` of the journal. That suffices: the journal is
//! made at its full 64 MiB with `fsync` of file and directory before the first record, `fdatasync` covers the extents
//! and any growth after that, and a change to the next journal syncs the old one first. Tables are synced with their
//! directory before the journal that held their rows is removed.
//!
//! Traps of this version, each met in its source:
//!
//! - `Keyspace::get` and `range`, and a snapshot that is taken while a batch is applied, can see half of it. All reads here go
//!   through the snapshot that was taken after the last commit.
//! - Keys of no bytes, and of more than 65535, make it panic: [`Batch`] takes none of the first, commits here refuse the
//!   second.
//! - The write-buffer limit of the database is accepted and ignored. The limit of a keyspace holds: memory for writes is
//!   three memtables of up to 5 MiB for each of six keyspaces, one more that waits to be freed, those that an open scan keeps,
//!   and one batch; three keyspaces are written by most transitions. Small ones are also faster than the default of 64 MiB.
//! - A commit that meets four waiting memtables, or thirty tables in level zero, sleeps until there are fewer, and does
//!   not see that the worker which should bring that about has died, of a full disk say. So a commit here waits before
//!   it gets that far, and looks for the failure while it does.
//! - When the worker or a sync fails the database is *poisoned*: writes are refused until it is opened again, without
//!   the cause. Whether the cause was a full disk is asked of the file system.
//! - Recovery cuts the newest journal at the first byte that is no record, since a torn write looks like that. A flipped
//!   bit there is either found by the batch's checksum, or it *silently drops the synced batches after it*. The loss is
//!   always a suffix of the commits, as of a crash; it cannot be told from one. Damaged tables are told.
//! - It cuts older journals in the same way, which would leave a gap: see `engine/fjall/sealed_journals.rs`.
//! - A batch of which pages are missing after a power cut is taken for damage, unless it ends the journal: see `engine/fjall/torn_writes.rs`.
//! - Recovery deletes a keyspace whose manifest is missing, all keyspaces if the index of keyspaces is, and begins an
//!   empty journal where there is none. So the layout is looked over before fjall may touch it.
//! - A creation that is cut short leaves a directory that cannot be opened. So a database is made under another name,
//!   closed, renamed and opened again.
//! - Making a keyspace does not sync the directory it is made in; it is synced before the rename.
//! - A journal is removed once each keyspace that it wrote to has a table with as late a change. Where a merge drops the last removals of
//!   a keyspace, and nothing more is written there, no table has one: that journal and all after it would stay. So commits look at their
//!   number, see `engine/fjall/journal_cleanup.rs`.
//! - A memtable that is done with is freed under a lock that all reads and writes of the keyspace take: see
//!   `engine/fjall/memtables.rs`.
//! - A table is synced all at once, and an obsolete file is deleted by the thread that releases it last. Both would stall writes: see
//!   `engine/fjall/writeback.rs` and `engine/fjall/reclaimer.rs`.
//! - A removed row stays in journals and tables until later writes happen to push it out: see `engine/fjall/full_compaction.rs`.
//!
//! It owns one thread, which flushes and compacts. Those of this module merge tables, sync them early, and free memory and disk space.

mod compaction;
mod errors;
mod full_compaction;
mod interruptible;
mod journal_cleanup;
mod journal_sync;
mod memtables;
mod open_files;
mod reclaimer;
mod sealed_journals;
#[cfg(test)]
mod tests;
mod torn_writes;
mod worker;
mod writeback;

use std::collections::hash_map::RandomState;
use std::fs;
use std::hash::BuildHasher as _;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};

use ::fjall::compaction::Leveled;
use ::fjall::config::PartitioningPolicy;
use ::fjall::{
    AbstractTree as _, Database, Keyspace, KeyspaceCreateOptions, OwnedWriteBatch, PersistMode, Readable, Snapshot,
};

use self::compaction::{Compactor, largest_merge};
use self::errors::translate;
use self::journal_sync::Journal;
use self::memtables::{Memtable, Memtables};
use self::reclaimer::Reclaimer;
use self::worker::{Work, Worker};
use super::compact::Compact;
use super::reopening::Reopenable;
use super::{
    Batch, Direction, Engine, EngineError, EngineOptions, KeyRange, Plane, Rows, Table, catch_panic, create_directory,
    directory_bytes, drop_page_cache, sync_directory,
};

/// The database's directory within the engine's, and its name until it is whole.
const DATABASE: &str = "database";
const UNFINISHED_DATABASE: &str = "database.new";

/// Bytes of writes a keyspace gathers in memory before they become a table, at most. Above this fjall asks its worker to put
/// the table aside, with each commit again; so the writer does it first.
const MEMTABLE_BYTES_MAX: u64 = 5 * 1024 * 1024;

/// Each keyspace draws a size of its own from here up. The nodes of a cluster take the same facts: with tables of one size all
/// of them would be full, and be written out, at the same moments, on disks and processors they may share.
const MEMTABLE_BYTES_MIN: u64 = 7 * 512 * 1024;

/// The initial size of a journal.
const JOURNAL_BYTES: u64 = 64 * 1024 * 1024;

/// Bytes of journals that are full but still needed, above which fjall flushes the keyspaces that need them. Opening
/// reads all of them.
const JOURNAL_BYTES_MAX: u64 = 128 * 1024 * 1024;

/// Filters and indexes of tables are read in pieces of 4 KiB, but for those of level zero, which are small and stay in memory. By
/// fjall's own policy they are whole up to level two: a megabyte for each table of 64 MiB, which no cache of a few keeps. Each
/// lookup of an unknown key then read whole filters from the file: with 1.6 million transitions a post took 370 µs of the writer.
const PARTITIONED_FROM_LEVEL_ONE: [bool; 2] = [false, true];

/// The number of tables in level zero at which fjall's worker compacts; our own thread does so earlier. It is below the number at which
/// commits wait, for versions without that thread.
const WORKER_MERGES_FROM: u8 = 12;

/// Waiting memtables and tables of level zero at which a commit waits. fjall's own limits, at which it would wait
/// without end, are 4 and 30; one commit adds at most one memtable to a keyspace.
const SEALED_MEMTABLES_MAX: usize = 3;
const LEVEL_ZERO_TABLES_MAX: usize = 16;
const ROOM_PAUSE: Duration = Duration::from_millis(1);

/// A fjall database in a directory of its own.
pub struct Fjall {
    files: Reopenable<Files>,
    directory: PathBuf,
    options: EngineOptions,
    plane: Plane,
}

/// An open database. Fields are dropped in their order.
struct Files {
    /// The snapshot for readers: the state after the latest commit.
    latest: RwLock<Arc<Snapshot>>,
    /// In the order of [`Plane::tables`].
    keyspaces: Vec<Keyspace>,
    /// The memtable size limit of each keyspace.
    memtable_bytes_max: Vec<u64>,
    memtables: Memtables,
    /// Held while a batch is applied: a snapshot taken meanwhile may show half of it.
    committing: Mutex<()>,
    worker: Mutex<Worker>,
    compactor: Compactor,
    journal: Mutex<Journal>,
    reclaimer: Reclaimer,
    /// Whether a sync failed; nothing is written after.
    failed: Arc<AtomicBool>,
    database: Database,
    directory: PathBuf,
}

impl Fjall {
    /// Keys up to this length are taken. A commit with a longer one is refused before anything is written.
    pub const KEY_BYTES_MAX: usize = u16::MAX as usize;

    /// Opens the database in `directory`, which is created if its parent exists. Takes about a third of a second to
    /// find that another process holds it.
    ///
    /// # Errors
    /// [`EngineError::InUse`]; [`EngineError::Damaged`], before anything was changed where parts are missing;
    /// [`EngineError::DiskFull`].
    pub fn open(directory: &Path, options: EngineOptions) -> Result<Self, EngineError> {
        Self::open_for(Plane::Projection, directory, options)
    }

    pub fn open_for(plane: Plane, directory: &Path, options: EngineOptions) -> Result<Self, EngineError> {
        let files = Reopenable::new(Files::open(directory, options, plane)?);
        Ok(Self { files, directory: directory.to_path_buf(), options, plane })
    }

    /// What a commit does with its record of the journal. The store of projections shows readers nothing before its sync, which writes the
    /// journal out. The ledger shows what it has applied before that, so the system gets each record at once: it outlives the process.
    const fn handed_over(&self) -> Option<PersistMode> {
        match self.plane {
            Plane::Projection => None,
            Plane::Ledger => Some(PersistMode::Buffer),
        }
    }
}

impl Files {
    fn open(directory: &Path, options: EngineOptions, plane: Plane) -> Result<Self, EngineError> {
        create_directory(directory)?;
        let path = directory.join(DATABASE);
        if path.try_exists()? {
            check_layout(&path, plane)?;
            sealed_journals::verify(&path)?;
        } else {
            catch_panic(|| create(directory, options, plane))?;
        }
        let opened = catch_panic(|| open_database(&path, options, plane));
        let (database, keyspaces) = match opened {
            Err(EngineError::Damaged { .. }) if torn_writes::cut(&path)? => {
                catch_panic(|| open_database(&path, options, plane))?
            }
            opened => opened?,
        };
        let memtables = catch_panic(|| Ok(Memtables::begin(active_memtables(&keyspaces))?))?;
        let failed = Arc::default();
        let reclaimer = Reclaimer::begin(open_files::obsolete_max(), Arc::clone(&failed))?;
        let compactor = catch_panic(|| {
            Ok(Compactor::begin(database.clone(), keyspaces.clone(), reclaimer.clone(), Arc::clone(&failed))?)
        })?;
        Ok(Self {
            latest: RwLock::new(Arc::new(database.snapshot())),
            memtable_bytes_max: keyspaces.iter().map(|_| memtable_bytes(RandomState::new().hash_one(()))).collect(),
            keyspaces,
            memtables,
            committing: Mutex::default(),
            worker: Mutex::new(Worker::default()),
            compactor,
            journal: Mutex::new(Journal::open(&path)?),
            reclaimer,
            failed,
            database,
            directory: directory.to_path_buf(),
        })
    }

    fn keyspace(&self, table: Table) -> &Keyspace {
        &self.keyspaces[table.place()]
    }

    fn latest(&self) -> Arc<Snapshot> {
        Arc::clone(&self.latest.read())
    }

    /// Gives readers a new snapshot. Must not run while a batch is applied.
    fn show(&self) {
        let snapshot = Arc::new(self.database.snapshot());
        let before = std::mem::replace(&mut *self.latest.write(), snapshot);
        drop(before);
    }

    /// Fails if a sync has failed, on any thread.
    fn check_syncs(&self) -> Result<(), EngineError> {
        if self.failed.load(Ordering::Acquire) { Err(EngineError::failed_before()) } else { Ok(()) }
    }

    fn commit(&self, writes: OwnedWriteBatch) -> Result<(), EngineError> {
        let _committing = self.committing.lock();
        self.check_syncs()?;
        self.make_room()?;
        self.memtables.note(active_memtables(&self.keyspaces));
        writes.commit().map_err(translate)?;
        self.show();
        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.check_syncs()?;
        let write_out = || self.database.persist(PersistMode::Buffer).map_err(translate);
        write_out()?;
        // A full compaction syncs too, and only one thread gets an error. So the lock is held until the failure is noted.
        let mut journal = self.journal.lock();
        let synced = journal.sync(&self.reclaimer);
        // The worker or another thread may have met a failure meanwhile.
        synced.and_then(|()| write_out()).inspect_err(|_| self.failed.store(true, Ordering::Release))?;
        self.check_syncs()
    }

    /// Puts full memtables aside to be written out, and returns once no keyspace is so far behind that fjall would
    /// hold a commit up, or with the failure that keeps it there.
    fn make_room(&self) -> Result<(), EngineError> {
        for (keyspace, bytes_max) in self.keyspaces.iter().zip(&self.memtable_bytes_max) {
            if keyspace.tree.active_memtable().size() > *bytes_max {
                keyspace.rotate_memtable().map_err(translate)?;
                self.compactor.wake();
                journal_cleanup::release(&self.database, &self.keyspaces)?;
            }
        }
        while self.keyspaces.iter().any(is_behind) {
            self.check_worker()?;
            thread::sleep(ROOM_PAUSE);
        }
        Ok(())
    }

    /// Checks that the worker is alive and makes progress.
    fn check_worker(&self) -> Result<(), EngineError> {
        let mut worker = self.worker.lock();
        if worker.is_looked_at() { Ok(()) } else { self.look_at(&mut worker) }
    }

    fn look_at(&self, worker: &mut Worker) -> Result<(), EngineError> {
        if let Some(failure) = self.compactor.failure() {
            return Err(failure);
        }
        // The one public way to ask whether the database is poisoned.
        self.database.persist(PersistMode::Buffer).map_err(translate)?;
        let sealed = self.keyspaces.iter().map(Keyspace::sealed_memtable_count).sum::<usize>();
        if sealed == 0 && !self.keyspaces.iter().any(is_behind) {
            worker.rests();
            return Ok(());
        }
        // A merge that takes long ends nothing, and writes all the time.
        let bytes = directory_bytes(&self.directory)?;
        let done = self.database.compactions_completed();
        worker.works(Work { sealed, done, bytes })
    }

    /// Deletes compacted files. Commits do so too, but on a full disk there are none.
    fn tidy(&self) {
        let Some(_committing) = self.committing.try_lock() else { return };
        self.show();
        let snapshot = self.latest();
        // Another reader has an older snapshot, which needs its files.
        if self.database.supervisor.snapshot_tracker.open_snapshots() > 1 {
            return;
        }
        for keyspace in self.keyspaces.iter().filter(|keyspace| keyspace.tree.version_free_list_len() > 0) {
            let tidied = keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), snapshot.seqno());
            if let Err(error) = tidied {
                tracing::warn!(%error, "cannot delete files that the storage engine has merged");
            }
        }
    }
}

impl std::fmt::Debug for Fjall {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Fjall").field("directory", &self.directory).finish_non_exhaustive()
    }
}

impl Engine for Fjall {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let files = self.files.files()?;
        let value = catch_panic(|| files.latest().get(files.keyspace(table), key).map_err(translate))?;
        Ok(value.map(|value| value.to_vec()))
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        let row = |guard: ::fjall::Guard| match guard.into_inner() {
            Ok((key, value)) => Ok((key.to_vec(), value.to_vec())),
            Err(error) => Err(translate(error)),
        };
        self.files.scan(range, direction, |files, range| {
            Ok(files.latest().range::<Vec<u8>, _>(files.keyspace(table), (range.start, range.end)).map(row))
        })
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        let files = self.files.files()?;
        // With the journal left to us (`manual_journal_persist`) a batch has no durability of its own.
        let mut writes = files.database.batch().durability(self.handed_over());
        for (table, key, value) in batch.writes() {
            if key.len() > Self::KEY_BYTES_MAX {
                return Err(too_long(key));
            }
            match value {
                Some(value) => writes.insert(files.keyspace(table), key.clone(), value.clone()),
                None => writes.remove(files.keyspace(table), key.clone()),
            }
        }
        catch_panic(|| files.commit(writes))
    }

    fn sync(&self) -> Result<(), EngineError> {
        let files = self.files.files()?;
        catch_panic(|| files.sync())
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        directory_bytes(&self.directory)
    }

    fn reopen(&self) -> Result<(), EngineError> {
        if let Ok(files) = self.files.files() {
            let mut worker = files.worker.lock();
            // A disk that hangs would hold up the closing, and with it all readers.
            if let Err(EngineError::Stuck) = catch_panic(|| files.look_at(&mut worker)) {
                return Err(EngineError::Stuck);
            }
        }
        self.files.renew(|| {
            drop_page_cache(&self.directory)?;
            Files::open(&self.directory, self.options, self.plane)
        })
    }

    fn check(&self) -> Result<(), EngineError> {
        let files = self.files.files()?;
        catch_panic(|| {
            files.check_syncs()?;
            files.tidy();
            files.check_worker()
        })
    }

    fn is_readable(&self) -> bool {
        self.files.files().is_ok()
    }

    /// The output of the largest compaction, which is written before its input is removed, and a journal.
    fn room_needed(&self) -> u64 {
        let Ok(files) = self.files.files() else { return 0 };
        JOURNAL_BYTES + files.keyspaces.iter().map(largest_merge).max().unwrap_or_default()
    }

    fn prefers_write_behind(&self) -> bool {
        true
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        Some(self)
    }
}

/// Whether commits have to wait for a keyspace.
fn is_behind(keyspace: &Keyspace) -> bool {
    keyspace.sealed_memtable_count() >= SEALED_MEMTABLES_MAX || keyspace.l0_table_count() >= LEVEL_ZERO_TABLES_MAX
}

/// Makes a whole database under its final name, or none.
fn create(directory: &Path, options: EngineOptions, plane: Plane) -> Result<(), EngineError> {
    let unfinished = directory.join(UNFINISHED_DATABASE);
    if unfinished.try_exists()? {
        fs::remove_dir_all(&unfinished)?;
    }
    drop(open_database(&unfinished, options, plane)?);
    sync_directory(&unfinished.join("keyspaces"))?;
    sync_directory(&unfinished)?;
    check_layout(&unfinished, plane)?;
    fs::rename(&unfinished, directory.join(DATABASE))?;
    sync_directory(directory)
}

fn open_database(path: &Path, options: EngineOptions, plane: Plane) -> Result<(Database, Vec<Keyspace>), EngineError> {
    let database = Database::builder(path)
        .manual_journal_persist(true)
        .cache_size(options.cache_bytes)
        .worker_threads(1)
        .max_journaling_size(JOURNAL_BYTES_MAX)
        .max_cached_files(Some(open_files::cached_max()))
        .with_compaction_filter_factories(Arc::new(interruptible::filters))
        .open()
        .map_err(translate)?;
    let keyspace = |table: &Table| database.keyspace(table.name(), keyspace_options).map_err(translate);
    let keyspaces = plane.tables().iter().map(keyspace).collect::<Result<_, _>>()?;
    Ok((database, keyspaces))
}

/// The memtable that takes the writes, for each keyspace.
fn active_memtables(keyspaces: &[Keyspace]) -> impl Iterator<Item = Memtable> {
    keyspaces.iter().map(|keyspace| keyspace.tree.active_memtable() as Memtable)
}

/// A size for the memtables of a keyspace, by a random number.
const fn memtable_bytes(random: u64) -> u64 {
    MEMTABLE_BYTES_MIN + random % (MEMTABLE_BYTES_MAX - MEMTABLE_BYTES_MIN + 1)
}

/// A keyspace keeps the options it was made with.
fn keyspace_options() -> KeyspaceCreateOptions {
    KeyspaceCreateOptions::default()
        .manual_journal_persist(true)
        .max_memtable_size(2 * MEMTABLE_BYTES_MAX)
        .compaction_strategy(Arc::new(Leveled::default().with_l0_threshold(WORKER_MERGES_FROM)))
        .filter_block_partitioning_policy(PartitioningPolicy::new(PARTITIONED_FROM_LEVEL_ONE))
        .index_block_partitioning_policy(PartitioningPolicy::new(PARTITIONED_FROM_LEVEL_ONE))
}

/// Fails if a part is missing that fjall would replace by an empty one: the version, every journal, the index of keyspaces (which fjall
/// numbers 0) or a keyspace (numbered from 1 in the order they were made).
fn check_layout(path: &Path, plane: Plane) -> Result<(), EngineError> {
    let missing = |what: &str| Err(EngineError::Damaged { detail: format!("{DATABASE}/{what} is missing") });
    if !path.join("version").try_exists()? {
        return missing("version");
    }
    for number in 0..=plane.tables().len() {
        let manifest = format!("keyspaces/{number}/current");
        if !path.join(&manifest).try_exists()? {
            return missing(&manifest);
        }
    }
    for entry in fs::read_dir(path)? {
        if entry?.path().extension().is_some_and(|extension| extension == "jnl") {
            return Ok(());
        }
    }
    missing("*.jnl")
}

fn too_long(key: &[u8]) -> EngineError {
    let message = format!("a key of {} bytes is over the {} that fjall takes", key.len(), Fjall::KEY_BYTES_MAX);
    EngineError::Io(io::Error::new(io::ErrorKind::InvalidInput, message))
}
