//! The engine over redb 5.0: one file, one table of it for each [`Table`].
//!
//! It rests on copy-on-write: a commit builds new pages beside the old and swaps the root, so a reader keeps a whole
//! state for as long as it likes. [`Engine::commit`] swaps it in memory only (`Durability::None`), [`Engine::sync`]
//! commits an empty transaction with `Durability::Immediate`, which writes the pages and the root with their checksums
//! and calls `fdatasync`. After a crash the root of the last sync is found; the commits since are gone, all of them.
//!
//! Opening a transaction and a table costs more than a point read in it. So the tables of the latest commit stay open
//! and are replaced by each commit; a scan keeps those it began with.
//!
//! Facts of this version that matter here:
//!
//! - Pages freed by commits without durability return to use at the next durable one; as every group ends in a sync,
//!   the file does not grow for it. A scan that is held open keeps its state's pages.
//! - Checksums are verified only when the file is opened, which takes time in proportion to its size. A read would serve a flipped
//!   bit as it is, so `checked_file` verifies each page that comes from the disk afterwards.
//! - An empty file counts as a new database. So a database is made under another name and renamed when it is whole,
//!   and an empty file under the final name is damage.
//! - After an I/O error every write, and every read that is not answered from the cache, is refused (`PreviousIo`) until
//!   the file is opened again.
//! - Freed pages keep their bytes, and redb's own `compact` only moves pages and shortens the file. So a compaction copies the database:
//!   see `rewriting`. redb never uses the path of an open file, so the copy takes over with one rename, and scans finish in the old file.
//! - Locks are of open file descriptions: a second opening in the same process is refused as well.
//!
//! It owns no threads. Memory: [`EngineOptions::cache_bytes`], which includes the pages not yet written.

mod checked_file;

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

pub use ::redb::{BackendError, StorageBackend};
use ::redb::{
    Builder, Database, DatabaseError, Durability, Error, OwnedAccessGuard, OwnedRange, ReadOnlyTable, ReadableDatabase,
    ReadableTable as _, StorageError, TableDefinition,
};

use parking_lot::RwLock;

use self::checked_file::CheckedFile;
use super::compact::{Compact, CompactionError, Limits};
use super::reopening::{Reopenable, wait_for_readers};
use super::rewriting::{self, Rewriter, of_copy};
use super::{
    Batch, Direction, Engine, EngineError, EngineOptions, KeyRange, Plane, Row, Rows, Table, catch_panic,
    create_directory, directory_bytes, drop_page_cache, sync_directory,
};

/// The database's file, and its name until it is whole.
const FILE: &str = "store.redb";
const UNFINISHED_FILE: &str = "store.redb.new";

type Bytes = &'static [u8];

/// A redb database in a directory of its own.
pub struct Redb {
    files: Reopenable<Files>,
    backing: Backing,
    options: EngineOptions,
    plane: Plane,
    rewriter: Rewriter,
}

struct Files {
    plane: Plane,
    /// The state after the latest commit. Declared before the database, to be dropped before it.
    view: RwLock<Arc<View>>,
    database: Database,
    /// Whether a commit or a sync has failed. redb then refuses each read that needs the disk.
    failed: AtomicBool,
}

/// Where a database is.
enum Backing {
    Directory(PathBuf),
    Pages(Box<dyn Pages>),
}

/// Pages that are in no file.
trait Pages: StorageBackend {
    /// A database over another handle to them.
    fn database(&self, builder: &Builder) -> Result<Database, DatabaseError>;
}

impl<Backend: StorageBackend + Clone> Pages for Backend {
    fn database(&self, builder: &Builder) -> Result<Database, DatabaseError> {
        builder.create_with_backend(self.clone())
    }
}

/// Every table at one commit, in the order of [`Plane::tables`].
struct View {
    tables: Vec<ReadOnlyTable<Bytes, Bytes>>,
}

impl Redb {
    /// Opens the database in `directory`, which is created if its parent exists. It reads the whole file
    /// once before it returns.
    ///
    /// # Errors
    /// [`EngineError::InUse`]; [`EngineError::Damaged`], after which nothing more can be read; [`EngineError::DiskFull`], where the
    /// database is new.
    pub fn open(directory: &Path, options: EngineOptions) -> Result<Self, EngineError> {
        Self::open_for(Plane::Projection, directory, options)
    }

    pub fn open_for(plane: Plane, directory: &Path, options: EngineOptions) -> Result<Self, EngineError> {
        create_directory(directory)?;
        let engine = Self::at(Backing::Directory(directory.to_path_buf()), options, plane)?;
        rewriting::remove_folder(directory)?;
        Ok(engine)
    }

    /// Opens the database over pages that are in no file, or makes one where there are none: for simulations, which lose and
    /// tear them. Clones of `pages` are handles to the same ones. The making must not be interrupted.
    pub fn over(pages: impl StorageBackend + Clone, options: EngineOptions) -> Result<Self, EngineError> {
        Self::over_for(Plane::Projection, pages, options)
    }

    pub fn over_for(
        plane: Plane,
        pages: impl StorageBackend + Clone,
        options: EngineOptions,
    ) -> Result<Self, EngineError> {
        Self::at(Backing::Pages(Box::new(pages)), options, plane)
    }

    fn at(backing: Backing, options: EngineOptions, plane: Plane) -> Result<Self, EngineError> {
        let files = Reopenable::new(Files::open(&backing, options, plane)?);
        Ok(Self { files, backing, options, plane, rewriter: Rewriter::default() })
    }
}

impl Files {
    fn open(backing: &Backing, options: EngineOptions, plane: Plane) -> Result<Self, EngineError> {
        let mut builder = Builder::new();
        builder.set_cache_size(usize::try_from(options.cache_bytes).unwrap_or(usize::MAX));
        let database = catch_panic(|| match backing {
            Backing::Directory(directory) => open_database(directory, &mut builder, plane),
            Backing::Pages(pages) => over_pages(&**pages, &builder, plane),
        })?;
        let view = catch_panic(|| View::latest(&database, plane))?;
        Ok(Self { plane, view: RwLock::new(Arc::new(view)), database, failed: AtomicBool::new(false) })
    }

    fn view(&self) -> Arc<View> {
        Arc::clone(&self.view.read())
    }

    fn noting_failure(&self, write: impl FnOnce() -> Result<(), EngineError>) -> Result<(), EngineError> {
        catch_panic(write).inspect_err(|_| self.failed.store(true, Ordering::Release))
    }

    fn write(&self, batch: &Batch) -> Result<(), EngineError> {
        let mut transaction = self.database.begin_write().map_err(translate)?;
        transaction.set_durability(Durability::None).map_err(|error| EngineError::Io(io::Error::other(error)))?;
        let mut writes = batch.writes().peekable();
        while let Some(table) = writes.peek().map(|(table, _, _)| *table) {
            let mut rows = transaction.open_table(definition(table)).map_err(translate)?;
            while let Some((_, key, value)) = writes.next_if(|(next, _, _)| *next == table) {
                match value {
                    Some(value) => rows.insert(key.as_ref(), value.as_ref()).map_err(translate)?,
                    None => rows.remove(key.as_ref()).map_err(translate)?,
                };
            }
        }
        transaction.commit().map_err(translate)?;
        let view = Arc::new(View::latest(&self.database, self.plane)?);
        *self.view.write() = view;
        Ok(())
    }
}

impl fmt::Debug for Redb {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let directory = match &self.backing {
            Backing::Directory(directory) => Some(directory),
            Backing::Pages(_) => None,
        };
        formatter.debug_struct("Redb").field("directory", &directory).finish_non_exhaustive()
    }
}

impl Engine for Redb {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let files = self.files.files()?;
        let view = files.view();
        catch_panic(|| Ok(view.table(table).get(key).map_err(translate)?.map(|value| value.value().to_vec())))
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        self.files.scan(range, direction, |files, range| Ok(files.view().range(table, &range)?.map(row)))
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        self.rewriter.record(batch, |batch| {
            let files = self.files.files()?;
            files.noting_failure(|| files.write(batch))
        })
    }

    fn sync(&self) -> Result<(), EngineError> {
        let files = self.files.files()?;
        files.noting_failure(|| {
            let transaction = files.database.begin_write().map_err(translate)?;
            transaction.commit().map_err(translate)
        })
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        match &self.backing {
            Backing::Directory(directory) => directory_bytes(directory),
            Backing::Pages(pages) => pages.len().map_err(translate),
        }
    }

    fn reopen(&self) -> Result<(), EngineError> {
        let _no_compaction = self.rewriter.exclude();
        self.files.renew(|| {
            if let Backing::Directory(directory) = &self.backing {
                drop_page_cache(directory)?;
            }
            Files::open(&self.backing, self.options, self.plane)
        })
    }

    fn is_readable(&self) -> bool {
        self.files.files().is_ok_and(|files| !files.failed.load(Ordering::Acquire))
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        matches!(self.backing, Backing::Directory(_)).then_some(self)
    }
}

impl Compact for Redb {
    fn compact(&self, limits: &Limits) -> Result<(), CompactionError> {
        let Backing::Directory(directory) = &self.backing else { unreachable!("pages offer no compaction") };
        let folder = directory.join(rewriting::FOLDER);
        let install = || {
            fs::rename(folder.join(FILE), directory.join(FILE))?;
            sync_directory(directory)
        };
        self.rewriter.run(
            self,
            limits,
            || rewriting::remove_folder(directory),
            |rewrite| {
                let copy = Self::open_for(self.plane, &folder, self.options).map_err(of_copy)?;
                rewrite.copy_rows(self.plane.tables(), &copy)?;
                let old = rewrite.finish(copy, |copy| self.files.replace(copy.files, install))?;
                // Closing the old file frees its blocks, which takes too long for a reader's thread.
                drop(old.map(wait_for_readers));
                Ok(())
            },
        )
    }
}

impl View {
    fn latest(database: &Database, plane: Plane) -> Result<Self, EngineError> {
        let transaction = database.begin_read().map_err(translate)?;
        let open = |table: &Table| transaction.open_table(definition(*table)).map_err(translate);
        Ok(Self { tables: plane.tables().iter().map(open).collect::<Result<_, _>>()? })
    }

    fn table(&self, table: Table) -> &ReadOnlyTable<Bytes, Bytes> {
        &self.tables[table.place()]
    }

    fn range(&self, table: Table, range: &KeyRange) -> Result<OwnedRange<Bytes, Bytes>, EngineError> {
        let bounds: (Bound<&[u8]>, Bound<&[u8]>) =
            (range.start.as_ref().map(Vec::as_slice), range.end.as_ref().map(Vec::as_slice));
        self.table(table).range_owned(bounds).map_err(translate)
    }
}

fn open_database(directory: &Path, builder: &mut Builder, plane: Plane) -> Result<Database, EngineError> {
    let path = directory.join(FILE);
    if path.try_exists()? {
        if fs::metadata(&path)?.len() == 0 {
            return Err(EngineError::Damaged { detail: format!("{FILE} is empty") });
        }
        // A compaction may have ended between its rename and the sync of it.
        sync_directory(directory)?;
        return open_file(builder.set_check_integrity_on_open(true), &path);
    }
    let unfinished = directory.join(UNFINISHED_FILE);
    let database = open_file(builder, &unfinished)?;
    make_tables(&database, plane)?;
    fs::rename(&unfinished, &path)?;
    sync_directory(directory)?;
    Ok(database)
}

fn open_file(builder: &Builder, path: &Path) -> Result<Database, EngineError> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
    builder.create_with_backend(CheckedFile::new(file)).map_err(translate)
}

fn over_pages(pages: &dyn Pages, builder: &Builder, plane: Plane) -> Result<Database, EngineError> {
    let is_new = pages.len().map_err(translate)? == 0;
    let database = pages.database(builder).map_err(translate)?;
    if is_new {
        make_tables(&database, plane)?;
    }
    Ok(database)
}

fn make_tables(database: &Database, plane: Plane) -> Result<(), EngineError> {
    let transaction = database.begin_write().map_err(translate)?;
    for table in plane.tables() {
        transaction.open_table(definition(*table)).map_err(translate)?;
    }
    transaction.commit().map_err(translate)
}

fn definition(table: Table) -> TableDefinition<'static, Bytes, Bytes> {
    TableDefinition::new(table.name())
}

type Guards = (OwnedAccessGuard<Bytes>, OwnedAccessGuard<Bytes>);

fn row(row: Result<Guards, StorageError>) -> Result<Row, EngineError> {
    let (key, value) = row.map_err(translate)?;
    Ok((key.value().to_vec(), value.value().to_vec()))
}

fn translate(error: impl Into<Error>) -> EngineError {
    match error.into() {
        Error::Io(error) => error.into(),
        Error::DatabaseAlreadyOpen => EngineError::InUse,
        Error::PreviousIo => EngineError::failed_before(),
        Error::Corrupted(detail) => EngineError::Damaged { detail },
        // The file cannot be opened, or its tables are not ours.
        error @ (Error::LockProtocolMismatch
        | Error::RepairAborted
        | Error::UpgradeRequired(_)
        | Error::TransactionInProgress
        | Error::TableTypeMismatch { .. }
        | Error::TypeDefinitionChanged { .. }
        | Error::TableIsMultimap(_)
        | Error::TableIsNotMultimap(_)
        | Error::TableDoesNotExist(_)
        | Error::TableExists(_)
        | Error::TableAlreadyOpen(..)) => EngineError::Damaged { detail: error.to_string() },
        error => EngineError::Io(io::Error::other(error)),
    }
}
