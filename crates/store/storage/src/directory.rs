//! The data directory: one lock, one engine, a ballast.
//!
//! ```text
//! <data-dir>/LOCK       held while a process has the directory open
//! <data-dir>/BALLAST    bytes to give back when a node starts on a full disk
//! <data-dir>/HOLDS      how far the store had come, as the sequence of a change
//! <data-dir>/DAMAGED    what the engine has found, if its files are damaged
//! <data-dir>/fjall/     the engine's own files; or redb/, or sled/
//! <data-dir>/ledger/    the ledger, with a HOLDS, a DAMAGED and an engine of its own: fjall/, or redb/
//! ```
//!
//! A directory belongs to the engine it was first opened with. An engine cannot distinguish a truncated log from a short one, nor an
//! emptied folder from a new one. So the durable sequence is written to `HOLDS` every few seconds, and a store or a ledger that is
//! behind this mark is not opened.

mod counting_engine;
mod damage;
mod disk_space;
mod durable_mark;
mod holds_file;

use std::fmt;
use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use thiserror::Error;

use self::counting_engine::CountingEngine;
use self::damage::{Damage, WatchedEngine};
use self::disk_space::SpaceAwareEngine;
pub use self::disk_space::{Ballast, free_bytes};
use self::durable_mark::{DurableMark, Renewer};
use self::holds_file::{End, Mark};
use crate::projection::commit::disk::reached;

use crate::engine::fjall::Fjall;
use crate::engine::redb::Redb;
use crate::engine::sled::Sled;
use crate::engine::{Engine, EngineError, EngineOptions, Plane, create_directories, drop_page_cache};

const LEDGER: &str = "ledger";

/// Bytes of memory for rows of the ledger that may be read again.
const LEDGER_CACHE_BYTES: u64 = 16 << 20;

/// An engine on a disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum EngineKind {
    /// fjall: a log-structured merge tree. The default: the fastest at durable writes, within a stated budget.
    #[default]
    Fjall,
    /// redb: a copy-on-write B-tree in one file. Least memory, fewest moving parts, slowest writes.
    Redb,
    /// sled: a lock-free tree over a log. Needs about four times the disk.
    Sled,
}

impl EngineKind {
    pub const ALL: [Self; 3] = [Self::Fjall, Self::Redb, Self::Sled];

    /// Its name: in the configuration, and of its folder.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Fjall => "fjall",
            Self::Redb => "redb",
            Self::Sled => "sled",
        }
    }

    fn open(self, directory: &Path, options: EngineOptions) -> Result<Arc<dyn Engine>, EngineError> {
        Ok(match self {
            Self::Fjall => Arc::new(Fjall::open(directory, options)?),
            Self::Redb => Arc::new(Redb::open(directory, options)?),
            Self::Sled => Arc::new(Sled::open(directory, options)?),
        })
    }
}

impl fmt::Display for EngineKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be fjall, redb or sled")]
pub struct NoSuchEngine;

impl FromStr for EngineKind {
    type Err = NoSuchEngine;

    fn from_str(text: &str) -> Result<Self, NoSuchEngine> {
        Self::ALL.into_iter().find(|kind| kind.name() == text).ok_or(NoSuchEngine)
    }
}

/// A data directory that cannot be opened. Nothing in it was changed, unless a variant says so.
#[derive(Debug, Error)]
pub enum DirectoryError {
    #[error("{} is in use by another process: stop that one, or give this one a data directory of its own", path.display())]
    InUse { path: PathBuf },
    /// It was made with another engine.
    #[error("{} holds a {found} store: start with --engine {found}, or give another data directory", path.display())]
    OtherEngine {
        path: PathBuf,
        /// The engine it was made with.
        found: EngineKind,
    },
    /// It held more than the engine finds: files were removed, cut short, or replaced by older ones.
    #[error("{} is damaged: its store had {} changes, and {}. In a cluster, start without this folder. Otherwise restore \
             a backup, or accept the loss: remove the file HOLDS from this folder, and start once with --restored",
        path.display(), marked.unwrap_or_default(), found(*reached))]
    Lost {
        path: PathBuf,
        /// How far the store had come when its mark was last written.
        marked: Option<u64>,
        /// How far it comes now; `None` where it is empty.
        reached: Option<u64>,
    },
    #[error("cannot use {} as a data directory: {source}", path.display())]
    Io {
        /// The directory, or the file in it.
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("cannot open the {kind} store in {}: {source}", path.display())]
    Engine {
        path: PathBuf,
        kind: EngineKind,
        #[source]
        source: EngineError,
    },
}

fn found(reached: Option<u64>) -> String {
    match reached {
        Some(reached) => format!("has {reached} now"),
        None => "is empty now".to_owned(),
    }
}

/// A data directory, open and locked. Keep it as long as the engine is in use.
pub struct Directory {
    path: PathBuf,
    kind: EngineKind,
    /// Kept to note how far it has come at the end; `None` once that is done.
    engine: Option<Arc<dyn Engine>>,
    ledger_mark: Arc<DurableMark>,
    damage: Arc<Damage>,
    renewer: Option<Renewer>,
    _lock: File,
}

impl fmt::Debug for Directory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Directory").field("path", &self.path).field("kind", &self.kind).finish_non_exhaustive()
    }
}

/// Writes the final mark. The engine is closed before the lock is released.
impl Drop for Directory {
    fn drop(&mut self) {
        self.renewer = None;
        self.mark(End::Closed);
        self.engine = None;
    }
}

impl Directory {
    /// Opens a data directory, making it where it is not there. `kind` is the engine for a new one; an existing one
    /// must be of that kind, where one is given.
    pub fn open(
        path: &Path,
        kind: Option<EngineKind>,
        options: EngineOptions,
    ) -> Result<(Self, Arc<dyn Engine>), DirectoryError> {
        Self::open_with(path, kind, options, Ballast::Reserved)
    }

    /// Like [`Directory::open`], with the choice whether to reserve disk space.
    pub fn open_with(
        path: &Path,
        kind: Option<EngineKind>,
        options: EngineOptions,
        ballast: Ballast,
    ) -> Result<(Self, Arc<dyn Engine>), DirectoryError> {
        create_directories(path).map_err(|error| {
            let source = match error {
                EngineError::Io(source) => source,
                other => io::Error::other(other),
            };
            DirectoryError::Io { path: path.to_path_buf(), source }
        })?;
        let lock = lock(path)?;
        let mark = Mark::read(path);
        let lost = |reached| {
            let marked = mark.map(|mark| mark.sequence);
            DirectoryError::Lost { path: path.to_path_buf(), marked, reached }
        };
        let kind = match (Self::kind_of(path), kind) {
            (None, _) if mark.is_some() => return Err(lost(None)),
            (Some(found), Some(wanted)) if found != wanted => {
                return Err(DirectoryError::OtherEngine { path: path.to_path_buf(), found });
            }
            (found, wanted) => found.or(wanted).unwrap_or_default(),
        };
        let of_engine = |source| DirectoryError::Engine { path: path.to_path_buf(), kind, source };
        let folder = path.join(kind.name());
        if folder.is_dir() && mark.is_none_or(|mark| mark.end != End::Closed) {
            // The process may have ended because a sync had failed.
            drop_page_cache(&folder).map_err(of_engine)?;
        }
        let store_mark = DurableMark::new(path);
        let engine = SpaceAwareEngine::open(path, ballast, Arc::clone(&store_mark), || kind.open(&folder, options))
            .map_err(of_engine)?;
        let reached = reached(&*engine).map_err(of_engine)?;
        if let Some(mark) = mark {
            if mark.exceeds(reached) {
                return Err(lost(reached));
            }
            if reached < Some(mark.sequence) {
                tracing::warn!(
                    noted = mark.sequence,
                    reached,
                    "the latest changes, which an earlier version had counted, are missing: they were never written, \
                     as the disk was full or failed"
                );
            }
        }
        let ledger_mark = DurableMark::new(&path.join(LEDGER));
        let renewer = Renewer::start([store_mark, Arc::clone(&ledger_mark)])
            .map_err(|source| DirectoryError::Io { path: path.to_path_buf(), source })?;
        let damage = Damage::load(path, &path.join(LEDGER));
        let engine = WatchedEngine::over(engine, Plane::Projection, &damage);
        let directory = Self {
            path: path.to_path_buf(),
            kind,
            engine: Some(Arc::clone(&engine)),
            ledger_mark,
            damage,
            renewer: Some(renewer),
            _lock: lock,
        };
        directory.mark(End::Open);
        Ok((directory, engine))
    }

    /// Opens the copy of the ledger, in a folder and an engine of its own.
    pub fn open_ledger(&self) -> Result<Arc<dyn Engine>, DirectoryError> {
        let engine = self.open_ledger_engine().inspect_err(|error| {
            if matches!(
                error,
                DirectoryError::Lost { .. } | DirectoryError::Engine { source: EngineError::Damaged { .. }, .. }
            ) {
                self.damage.note_unopened_ledger(&error.to_string());
            }
        })?;
        Ok(WatchedEngine::over(engine, Plane::Ledger, &self.damage))
    }

    fn open_ledger_engine(&self) -> Result<Arc<dyn Engine>, DirectoryError> {
        let path = self.path.join(LEDGER);
        let kind = Self::kind_of(&path).unwrap_or(match self.kind {
            EngineKind::Redb => EngineKind::Redb,
            EngineKind::Fjall | EngineKind::Sled => EngineKind::Fjall,
        });
        let of_engine = |source| DirectoryError::Engine { path: path.clone(), kind, source };
        create_directories(&path).map_err(of_engine)?;
        let folder = path.join(kind.name());
        if folder.is_dir() {
            // The process may have ended because a sync had failed.
            drop_page_cache(&folder).map_err(of_engine)?;
        }
        let options = EngineOptions { cache_bytes: LEDGER_CACHE_BYTES };
        let engine: Result<Arc<dyn Engine>, EngineError> = match kind {
            EngineKind::Redb => Redb::open_for(Plane::Ledger, &folder, options).map(|engine| Arc::new(engine) as _),
            EngineKind::Fjall | EngineKind::Sled => {
                Fjall::open_for(Plane::Ledger, &folder, options).map(|engine| Arc::new(engine) as _)
            }
        };
        let engine =
            CountingEngine::over(engine.map_err(of_engine)?, Arc::clone(&self.ledger_mark)).map_err(of_engine)?;
        let reached = Some(engine.commits());
        match Mark::read(&path) {
            Some(mark) if mark.exceeds(reached) => {
                Err(DirectoryError::Lost { path, marked: Some(mark.sequence), reached })
            }
            _ => Ok(Arc::new(engine)),
        }
    }

    /// Whether a ledger was ever opened in the directory at `path`.
    pub fn has_ledger(path: &Path) -> bool {
        Self::kind_of(&path.join(LEDGER)).is_some()
    }

    /// The engine a directory was made with; `None` for an empty one.
    pub fn kind_of(path: &Path) -> Option<EngineKind> {
        EngineKind::ALL.into_iter().find(|kind| path.join(kind.name()).is_dir())
    }

    /// The engine it was made with.
    pub const fn kind(&self) -> EngineKind {
        self.kind
    }

    /// Bytes the file system has left for an ordinary user; `None` if unknown.
    pub fn free_bytes(&self) -> Option<u64> {
        free_bytes(&self.path)
    }

    /// Notes how far the store has come, if it holds anything, and if that is on the disk. A store that cannot be read tells that
    /// elsewhere.
    fn mark(&self, end: End) {
        let Some(engine) = self.engine.as_ref().filter(|engine| engine.sync().is_ok()) else { return };
        if let Ok(Some(sequence)) = reached(&**engine) {
            // One that says more tells of a loss, which stays one.
            let is_lower = |mark: Mark| mark.end != End::Unknown && mark.sequence > sequence;
            if !Mark::read(&self.path).is_some_and(is_lower) {
                Mark { sequence, end }.write(&self.path);
            }
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// Keeps other processes out of a data directory, until the file is closed.
pub fn lock(path: &Path) -> Result<File, DirectoryError> {
    let path_of_lock = path.join("LOCK");
    let io_error = |source| DirectoryError::Io { path: path_of_lock.clone(), source };
    let lock = OpenOptions::new().create(true).truncate(false).write(true).open(&path_of_lock).map_err(io_error)?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(DirectoryError::InUse { path: path.to_path_buf() }),
        Err(TryLockError::Error(source)) => Err(io_error(source)),
    }
}
