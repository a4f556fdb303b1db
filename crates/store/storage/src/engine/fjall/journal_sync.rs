//! The journals on disk, on descriptors of our own.
//!
//! fjall's worker syncs the active journal too. The kernel reports a failed write once to each descriptor: with only fjall's, the
//! worker could get the error, and the sync that a client waits for would succeed.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::reclaimer::Reclaimer;
use crate::engine::EngineError;

/// The newest journal. fjall numbers them, and syncs one before it makes the next.
pub(super) struct Journal {
    folder: PathBuf,
    number: u64,
    file: File,
}

impl Journal {
    pub(super) fn open(folder: &Path) -> Result<Self, EngineError> {
        let (path, number) = newest(folder)?;
        Ok(Self { folder: folder.to_path_buf(), number, file: open(&path)? })
    }

    /// Makes all durable that is in the journals by now, and hands full ones to `reclaimer`.
    pub(super) fn sync(&mut self, reclaimer: &Reclaimer) -> Result<(), EngineError> {
        self.file.sync_data()?;
        while journal(&self.folder, self.number + 1).try_exists()? {
            let next = open(&journal(&self.folder, self.number + 1))?;
            reclaimer.hold(journal(&self.folder, self.number), std::mem::replace(&mut self.file, next));
            self.number += 1;
            self.file.sync_data()?;
        }
        Ok(())
    }
}

/// Where the newest journal of a folder is, and its number.
pub(super) fn newest(folder: &Path) -> Result<(PathBuf, u64), EngineError> {
    let mut newest = 0;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "jnl") {
            let number = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
            newest = newest.max(number.unwrap_or_default());
        }
    }
    Ok((journal(folder, newest), newest))
}

/// Only the reclaimer uses the write access, after the journal is deleted.
fn open(journal: &Path) -> io::Result<File> {
    File::options().write(true).open(journal)
}

pub(super) fn journal(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number}.jnl"))
}
