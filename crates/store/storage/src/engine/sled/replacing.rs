//! Replaces sled's files with those of a compacted copy, in a way that survives a crash at any point.
//!
//! A database is several files, and sled opens and removes blobs by their paths. So both databases are closed, and their files are moved one
//! at a time. The first move takes the old log to `compaction/old`. Before it, the old database is whole, and the copy is garbage. After
//! it, the copy counts, and each opening first does the moves that are left. The last one takes the new log out of `compaction/new`.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use crate::engine::rewriting::{self, FOLDER};
use crate::engine::{EngineError, create_directories, sync_directory};

const LOG: &str = "db";
const SETTINGS: &str = "conf";

/// How long sled's thread pool may keep a database open after its last handle is dropped.
const CLOSING_WAIT_MAX: Duration = Duration::from_secs(5);
const CLOSING_POLL: Duration = Duration::from_millis(1);

/// Where the copy is made.
pub(super) fn new_folder(directory: &Path) -> PathBuf {
    directory.join(FOLDER).join("new")
}

fn old_folder(directory: &Path) -> PathBuf {
    directory.join(FOLDER).join("old")
}

pub(super) fn create_folders(directory: &Path) -> Result<(), EngineError> {
    create_directories(&new_folder(directory))?;
    create_directories(&old_folder(directory))
}

/// Waits until sled has released its lock, and so has no job left that could touch a file in this folder.
pub(super) fn wait_until_closed(folder: &Path) -> Result<(), EngineError> {
    let (log, begun) = (File::open(folder.join(LOG))?, Instant::now());
    loop {
        match log.try_lock() {
            Ok(()) => return Ok(log.unlock()?),
            Err(TryLockError::WouldBlock) if begun.elapsed() > CLOSING_WAIT_MAX => return Err(EngineError::InUse),
            Err(TryLockError::WouldBlock) => thread::sleep(CLOSING_POLL),
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }
    }
}

/// Makes the copy count. It must be complete and durable, and both databases closed.
pub(super) fn begin(directory: &Path) -> Result<(), EngineError> {
    move_durably(LOG.as_ref(), directory, &old_folder(directory))
}

/// Does the moves that are left, if a replacement has begun.
pub(super) fn complete(directory: &Path) -> Result<(), EngineError> {
    while move_next(directory)? {}
    Ok(())
}

/// Removes an unfinished copy, or the files that a finished one has replaced.
pub(super) fn tidy(directory: &Path) -> Result<(), EngineError> {
    complete(directory)?;
    rewriting::remove_folder(directory)
}

/// Returns whether there was a file to move.
pub(super) fn move_next(directory: &Path) -> Result<bool, EngineError> {
    let (new, old) = (new_folder(directory), old_folder(directory));
    if !old.join(LOG).try_exists()? || !new.join(LOG).try_exists()? {
        return Ok(false);
    }
    // The settings are the first of the new files to move. Until then, all files in the engine's folder are old ones.
    if !new.join(SETTINGS).try_exists()? {
        move_durably(&other_than_log(&new)?.unwrap_or_else(|| LOG.into()), &new, directory)?;
    } else if let Some(name) = other_than_log(directory)? {
        move_durably(&name, directory, &old)?;
    } else {
        move_durably(SETTINGS.as_ref(), &new, directory)?;
    }
    Ok(true)
}

/// The name of one of sled's files in a folder. A mount point has other entries too.
fn other_than_log(folder: &Path) -> Result<Option<OsString>, EngineError> {
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        if name == SETTINGS || name == "blobs" || name.as_encoded_bytes().starts_with(b"snap.") {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

fn move_durably(name: &OsStr, from: &Path, to: &Path) -> Result<(), EngineError> {
    fs::rename(from.join(name), to.join(name))?;
    sync_directory(to)?;
    sync_directory(from)
}
