//! Files on a disk that loses power: they are those of a folder of this machine, and unsynced data is removed afterwards.
//!
//! Synced content is marked in the mode of its file, so that the mark survives a rename. Synced names are kept in a list.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::{Mutex, MutexGuard};
use plimsoll_node::platform::{BlobDisk, Blobs};
use tempfile::TempDir;

/// The mode of a file whose bytes were synced. None is made with it, whatever the machine takes away from new ones.
const SYNCED: u32 = 0o700;

/// The shortest name of a file that is called by the digest of its bytes: the folder may have the first two digits.
const DIGEST_NAME_BYTES: usize = 62;

/// The files of a simulated disk. Clones are handles to one disk.
#[derive(Debug, Clone)]
pub struct Files {
    folder: Arc<TempDir>,
    /// Names that were synced.
    named: Arc<Mutex<BTreeSet<PathBuf>>>,
    /// How many bits have flipped.
    flipped: Arc<AtomicUsize>,
}

impl Files {
    /// An empty disk.
    ///
    /// # Errors
    /// There is no room for a folder.
    pub fn new() -> io::Result<Self> {
        Ok(Self { folder: Arc::new(TempDir::new()?), named: Arc::default(), flipped: Arc::default() })
    }

    /// What a node keeps there.
    ///
    /// # Errors
    /// The folder cannot be made or read.
    pub fn blobs(&self) -> io::Result<Blobs> {
        Blobs::open_on(Arc::new(self.clone()), &self.folder.path().join("blobs"))
    }

    fn named(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.named.lock()
    }

    /// Takes away what was not synced.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn crash(&self) -> io::Result<()> {
        self.lose(self.folder.path())
    }

    fn lose(&self, folder: &Path) -> io::Result<()> {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let found = fs::metadata(&path)?;
            let is_named = self.named().contains(&path);
            match (is_named, found.is_dir()) {
                (true, true) => self.lose(&path)?,
                (false, true) => fs::remove_dir_all(&path)?,
                (false, false) => fs::remove_file(&path)?,
                (true, false) if found.permissions().mode() & 0o777 != SYNCED => drop(File::create(&path)?),
                (true, false) => {}
            }
        }
        Ok(())
    }

    /// The names of the stored files: the ends of the digests of their bytes.
    pub(crate) fn names(&self) -> io::Result<Vec<String>> {
        let mut stored = Vec::new();
        find_stored(self.folder.path(), &mut stored)?;
        Ok(stored.iter().filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned())).collect())
    }

    /// Changes a bit of one of the stored files, another one each time. Returns its name, the digest of its bytes; `None` without any file.
    ///
    /// # Errors
    /// The folder cannot be read, or the file not be written.
    pub fn flip_bit(&self) -> io::Result<Option<String>> {
        let mut stored = Vec::new();
        find_stored(self.folder.path(), &mut stored)?;
        stored.sort_unstable();
        let turn = self.flipped.fetch_add(1, Ordering::Relaxed);
        let Some(path) = (!stored.is_empty()).then(|| &stored[turn % stored.len()]) else { return Ok(None) };
        let mut bytes = fs::read(path)?;
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        // Written in place: the file keeps its mode, which says that it was synced.
        File::options().write(true).open(path)?.write_all(&bytes)?;
        Ok(path.file_name().map(|name| name.to_string_lossy().into_owned()))
    }

    /// Puts an empty disk in.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn wipe(&self) -> io::Result<()> {
        self.named().clear();
        self.crash()
    }
}

/// Finds the files that are named by their digest, and are not empty.
fn find_stored(folder: &Path, stored: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (name, found) = (entry.file_name(), entry.metadata()?);
        if found.is_dir() {
            find_stored(&entry.path(), stored)?;
        } else if name.len() >= DIGEST_NAME_BYTES && found.len() > 0 {
            stored.push(entry.path());
        }
    }
    Ok(())
}

impl BlobDisk for Files {
    fn sync_file(&self, file: &File) -> io::Result<()> {
        file.set_permissions(Permissions::from_mode(SYNCED))
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        let there = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<BTreeSet<_>>>()?;
        let mut named = self.named();
        named.retain(|path| path.parent() != Some(folder));
        named.extend(there);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_power_cut_loses_unsynced_data_and_file_names() {
        let disk = Files::new().unwrap();
        let here = |name: &str| disk.folder.path().join(name);
        let write = |name: &str| {
            let mut file = File::create_new(here(name)).unwrap();
            file.write_all(b"abc").unwrap();
            file
        };
        disk.sync_file(&write("whole")).unwrap();
        write("empty");
        disk.sync_folder(disk.folder.path()).unwrap();
        disk.sync_file(&write("nameless")).unwrap();
        disk.crash().unwrap();
        assert_eq!(fs::read(here("whole")).unwrap(), b"abc");
        assert_eq!(fs::read(here("empty")).unwrap(), b"");
        assert!(!here("nameless").exists());
        disk.wipe().unwrap();
        assert_eq!(fs::read_dir(disk.folder.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_bit_flips_in_one_stored_file_after_the_other() {
        let disk = Files::new().unwrap();
        let names = ["a".repeat(62), "b".repeat(62), "part".to_owned()];
        names.iter().for_each(|name| fs::write(disk.folder.path().join(name), "abc").unwrap());
        let read = || names.each_ref().map(|name| fs::read_to_string(disk.folder.path().join(name)).unwrap());
        assert_eq!(disk.flip_bit().unwrap().as_ref(), Some(&names[0]));
        assert_eq!(read(), ["acc", "abc", "abc"]);
        assert_eq!(disk.flip_bit().unwrap().as_ref(), Some(&names[1]));
        assert_eq!(read(), ["acc", "acc", "abc"]);
    }
}
