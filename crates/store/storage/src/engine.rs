//! The whole seam to a disk: point reads, ordered scans, atomic batches, and a sync.
//!
//! The one idea: *committed* and *durable* are two events. [`Engine::commit`] makes a batch visible to every reader,
//! whole or not at all; [`Engine::sync`] makes everything committed before it survive a power cut. Between the two a
//! crash may take back any suffix of the committed batches, never a part of one and never an earlier one alone.
//!
//! An engine knows nothing of transitions, tenants or versions: keys and values are bytes, grouped in [`Table`]s whose
//! meaning is the layout module's. Every engine passes the same conformance suite, in `engine/conformance.rs`.

mod batch;
pub mod compact;
pub mod fjall;
pub mod memory;
pub mod redb;
mod reopening;
pub mod sled;

#[cfg(test)]
mod conformance;

use std::any::Any;
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Bound;
use std::os::unix::fs::MetadataExt;
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use thiserror::Error;

pub use self::batch::Batch;
pub(crate) use self::batch::overlay;
use self::compact::Compact;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EngineOptions {
    /// Bytes of memory for keys and values that were read and may be read again. Write buffers come on top: each
    /// engine's module says how much. Raise it until the working set fits or memory is wanted elsewhere.
    pub cache_bytes: u64,
}

/// A named, ordered space of keys. The numbers are on disk: they are never reused or changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Table {
    /// The store's own facts about itself: format, identity, clock, usage.
    Meta = 1,
    /// Facts in the order this node committed them: the change feed.
    Log = 2,
    /// Where in the log the fact of a transition id, or an artifact's tombstone, stands.
    Identity = 3,
    /// The projection of each artifact, with its newest history and its refs while they are few.
    Head = 4,
    /// Where in the log the older facts of an artifact stand, by stamp.
    History = 5,
    /// The produced refs of the artifacts that have many.
    Ref = 6,
    /// Of the ledger: its facts about itself, as the vote and how far it has come.
    LedgerMeta = 7,
    /// Of the ledger: the entries of its log, by index.
    LedgerLog = 8,
    /// Of the ledger: the events of each tenant, by sequence.
    LedgerEvent = 9,
    /// Of the ledger: the state that is folded from the events.
    LedgerState = 10,
    /// Of the ledger: texts that are too long for an event, in parts.
    LedgerText = 11,
}

/// Each plane has an engine of its own, with tables of its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Plane {
    #[default]
    Projection,
    Ledger,
}

impl Plane {
    /// Its tables, in the order of their numbers.
    pub const fn tables(self) -> &'static [Table] {
        let (projection, ledger) = Table::EVERY.split_at(Table::ALL.len());
        match self {
            Self::Projection => projection,
            Self::Ledger => ledger,
        }
    }
}

impl Table {
    /// Every table of the projections, in the order of their numbers.
    pub const ALL: [Self; 6] = [Self::Meta, Self::Log, Self::Identity, Self::Head, Self::History, Self::Ref];

    /// The tables of both planes.
    const EVERY: [Self; 11] = [
        Self::Meta,
        Self::Log,
        Self::Identity,
        Self::Head,
        Self::History,
        Self::Ref,
        Self::LedgerMeta,
        Self::LedgerLog,
        Self::LedgerEvent,
        Self::LedgerState,
        Self::LedgerText,
    ];

    /// The table's name, where an engine has names for tables: on disk too.
    const fn name(self) -> &'static str {
        match self {
            Self::Meta => "meta",
            Self::Log => "log",
            Self::Identity => "identity",
            Self::Head => "head",
            Self::History => "history",
            Self::Ref => "ref",
            Self::LedgerMeta => "ledger_meta",
            Self::LedgerLog => "ledger_log",
            Self::LedgerEvent => "ledger_event",
            Self::LedgerState => "ledger_state",
            Self::LedgerText => "ledger_text",
        }
    }

    /// The table's number, as it is on disk.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Its place among the tables of both planes.
    const fn index(self) -> usize {
        self as usize - 1
    }

    /// Its place among the tables of its plane.
    const fn place(self) -> usize {
        self.index() % Self::ALL.len()
    }
}

/// A key and its value, as a scan yields them.
pub type Row = (Vec<u8>, Vec<u8>);

/// Rows in order, read as they are taken.
pub type Rows<'a> = Box<dyn Iterator<Item = Result<Row, EngineError>> + Send + 'a>;

/// The keys of a scan within one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRange {
    pub start: Bound<Vec<u8>>,
    pub end: Bound<Vec<u8>>,
}

impl KeyRange {
    /// Every key that begins with `prefix`.
    pub fn prefix(prefix: &[u8]) -> Self {
        Self { start: Bound::Included(prefix.to_vec()), end: after_prefix(prefix) }
    }

    /// `key`, and every greater one.
    pub fn from_key(key: Vec<u8>) -> Self {
        Self { start: Bound::Included(key), end: Bound::Unbounded }
    }

    /// Every key that begins with `prefix` and is greater than `key`, if one is given.
    pub fn prefix_after(prefix: &[u8], key: impl Into<Option<Vec<u8>>>) -> Self {
        let start = key.into().map_or_else(|| Bound::Included(prefix.to_vec()), Bound::Excluded);
        Self { start, end: after_prefix(prefix) }
    }

    /// Every key that begins with `prefix` and is less than `key`, if one is given.
    pub fn prefix_before(prefix: &[u8], key: impl Into<Option<Vec<u8>>>) -> Self {
        let end = key.into().map_or_else(|| after_prefix(prefix), Bound::Excluded);
        Self { start: Bound::Included(prefix.to_vec()), end }
    }

    /// Every key that begins with `prefix` and is not greater than `key`.
    pub fn prefix_to(prefix: &[u8], key: Vec<u8>) -> Self {
        Self { start: Bound::Included(prefix.to_vec()), end: Bound::Included(key) }
    }

    /// Whether no key can lie within: the ends have met or crossed. Ordered maps panic on such a range.
    fn is_void(&self) -> bool {
        match (&self.start, &self.end) {
            (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
            (Bound::Included(start), Bound::Included(end)) => start > end,
            (Bound::Included(start) | Bound::Excluded(start), Bound::Included(end) | Bound::Excluded(end)) => {
                start >= end
            }
        }
    }
}

/// The first key after all that begin with `prefix`; unbounded where the prefix is all `0xff`.
fn after_prefix(prefix: &[u8]) -> Bound<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            return Bound::Excluded(end);
        }
    }
    Bound::Unbounded
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Forward,
    Backward,
}

/// A disk, or something that behaves like one.
///
/// One thread commits at a time, and one syncs, perhaps while another commits. Any number of threads read meanwhile.
pub trait Engine: Send + Sync + 'static {
    /// The value of one key, as of the latest commit.
    ///
    /// # Errors
    /// [`EngineError`]: the value could not be read; other keys may still be.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;

    /// The rows of a range, in order. The iterator sees each batch committed before the call; whether it sees later
    /// ones is the engine's choice. The caller bounds how much it takes.
    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a>;

    /// Makes a batch visible, whole or not at all. It is durable only after the next [`Engine::sync`].
    ///
    /// # Errors
    /// After an error the caller must treat the engine as failed: whether the batch will be seen after a restart is
    /// unknown, and no further commit or sync may be tried on this handle.
    fn commit(&self, batch: Batch) -> Result<(), EngineError>;

    /// Returns once every batch committed before the call would survive a power cut.
    ///
    /// # Errors
    /// As for [`Engine::commit`]: a failed sync is final, since the kernel may have dropped the pages it could not
    /// write (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020).
    fn sync(&self) -> Result<(), EngineError>;

    /// Roughly how many bytes the engine occupies on its disk.
    fn disk_bytes(&self) -> Result<u64, EngineError>;

    /// Reopens the files in the state that a power cut would leave, which makes a failed handle usable again. Every synced batch is
    /// there; the caller commits all later ones again, in order. Reads return [`EngineError::Reopening`] meanwhile.
    ///
    /// # Errors
    /// [`EngineError`]; then it may be tried again, and reads may fail until it succeeds.
    fn reopen(&self) -> Result<(), EngineError> {
        Err(EngineError::failed_before())
    }

    /// Checks that background work, such as flushing, makes progress. One thread calls it about once a second.
    ///
    /// # Errors
    /// As for [`Engine::commit`]: it has to be reopened.
    fn check(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Whether the store should leave [`Engine::commit`] to the thread that syncs, so that its writer can decide the next group meanwhile.
    fn prefers_write_behind(&self) -> bool {
        false
    }

    /// Whether reads can be relied on. They cannot while the files are reopened, nor in sled and redb after a failed write.
    fn is_readable(&self) -> bool {
        true
    }

    /// Free bytes that background work may need at once, in addition to commits.
    fn room_needed(&self) -> u64 {
        0
    }

    /// Its full compaction. Without one, removed rows may stay in the files.
    fn compaction(&self) -> Option<&dyn Compact> {
        None
    }

    /// What the operator has to do, if damage was found in either plane of the engine's data directory.
    fn damage(&self) -> Option<&'static str> {
        None
    }

    /// Records damage that a reader has found in either plane, and that the engine has not noticed.
    fn note_damage(&self, _: &BadRow) {}
}

/// A stored row that cannot be decoded. redb verifies no checksum when it reads, so this is how its damage shows.
#[derive(Debug, Clone)]
pub struct BadRow {
    pub plane: Plane,
    pub detail: String,
}

/// The disk, or the library that drives it, failed.
#[derive(Debug, Error)]
pub enum EngineError {
    #[error("no space left on the data disk")]
    DiskFull,
    /// The file system can hold no more files, however much room is left.
    #[error("no inodes left on the data disk")]
    NoInodes,
    /// The process, or the machine, has too many files and connections open.
    #[error("no file descriptors left")]
    NoDescriptors,
    /// The engine's background work has stopped.
    #[error("the storage engine's background work has stopped")]
    Stuck,
    #[error("the store is being reopened")]
    Reopening,
    /// Another process holds the files.
    #[error("the data directory is in use by another process")]
    InUse,
    /// Stored bytes are corrupt; other data may still be readable.
    #[error("damaged data: {detail}")]
    Damaged { detail: String },
    #[error("disk: {0}")]
    Io(#[source] io::Error),
}

impl From<io::Error> for EngineError {
    fn from(error: io::Error) -> Self {
        if matches!(Errno::from_io_error(&error), Some(Errno::MFILE | Errno::NFILE)) {
            return Self::NoDescriptors;
        }
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::DiskFull,
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => Self::Damaged { detail: error.to_string() },
            _ => Self::Io(error),
        }
    }
}

impl EngineError {
    /// The answer to a write after an earlier one failed.
    pub(crate) fn failed_before() -> Self {
        Self::Io(io::Error::other("an earlier write or sync failed; the engine must be opened again"))
    }
}

/// Runs code that may panic on bytes it did not write itself. The panic hook has printed by then; the caller gets an error.
fn catch_panic<T>(action: impl FnOnce() -> Result<T, EngineError>) -> Result<T, EngineError> {
    panic::catch_unwind(AssertUnwindSafe(action))
        .unwrap_or_else(|payload| Err(EngineError::Damaged { detail: panic_message(payload.as_ref()) }))
}

fn panic_message(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<&str>().copied().or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    format!("the storage library panicked: {}", text.unwrap_or("no message"))
}

/// Runs a writer's loop on this thread. The runtime has no other task, so the loop may block on the disk.
pub(crate) fn block_on(writing: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime without threads and I/O needs nothing of the system").block_on(writing);
}

/// Turns "not found" into `None`.
pub(crate) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Makes a directory, durably, unless it is there; its parent must be.
fn create_directory(directory: &Path) -> Result<(), EngineError> {
    match fs::create_dir(directory) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && directory.is_dir() => return Ok(()),
        Err(error) => return Err(error.into()),
    }
    match directory.parent() {
        Some(parent) if parent != Path::new("") => sync_directory(parent),
        _ => sync_directory(Path::new(".")),
    }
}

/// Makes a directory and those above it, durably, unless they are there.
pub(crate) fn create_directories(directory: &Path) -> Result<(), EngineError> {
    if directory.is_dir() {
        return Ok(());
    }
    if let Some(parent) = directory.parent().filter(|parent| *parent != Path::new("")) {
        create_directories(parent)?;
    }
    create_directory(directory)
}

/// Makes the names in a directory durable; an fsync of a file covers its bytes, not its name.
fn sync_directory(directory: &Path) -> Result<(), EngineError> {
    Ok(File::open(directory)?.sync_all()?)
}

/// Drops the files below a directory from the page cache. A page whose write failed is marked clean, and shows data that the disk does
/// not have (Rebello et al., as above).
pub(crate) fn drop_page_cache(directory: &Path) -> Result<(), EngineError> {
    for (path, _) in files_below(directory)? {
        let Some(file) = if_found(File::open(path))? else { continue };
        // If this fails, later reads show that the data is missing.
        let _ = file.sync_all();
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).map_err(io::Error::from)?;
    }
    Ok(())
}

/// The bytes that the files below a directory occupy; less than their lengths where they have holes.
fn directory_bytes(directory: &Path) -> Result<u64, EngineError> {
    /// The unit of `st_blocks`, whatever the file system's own block is.
    const BLOCK_BYTES: u64 = 512;
    Ok(files_below(directory)?.iter().map(|(_, metadata)| metadata.blocks() * BLOCK_BYTES).sum())
}

/// The files below a directory, but for those that are removed meanwhile.
fn files_below(directory: &Path) -> Result<Vec<(PathBuf, Metadata)>, EngineError> {
    let mut files = Vec::new();
    let mut pending = vec![directory.to_path_buf()];
    while let Some(next) = pending.pop() {
        for entry in fs::read_dir(next)? {
            let entry = entry?;
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => pending.push(entry.path()),
                Ok(metadata) => files.push((entry.path(), metadata)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(files)
}
