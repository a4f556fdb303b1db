//! Blocking operations on folders that a killed process may have left in any state. None follows a symbolic link inside the folder.

use std::fs::{self, DirEntry, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The entries of a folder. A missing folder has none.
pub(crate) fn entries(folder: &Path) -> io::Result<Vec<DirEntry>> {
    match fs::read_dir(folder) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(Vec::new()),
        entries => entries?.collect(),
    }
}

/// Removes a file or a folder, if it exists.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => clear(path, &[]).and_then(|()| fs::remove_dir(path)),
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Removes all entries of a folder but those in `keep`, also from read-only folders such as Go's module cache. After an error it still
/// removes the others.
pub(crate) fn clear(folder: &Path, keep: &[&str]) -> io::Result<()> {
    let mode = fs::metadata(folder)?.permissions().mode();
    if mode & 0o700 != 0o700 {
        fs::set_permissions(folder, Permissions::from_mode(mode | 0o700))?;
    }
    let is_unwanted = |entry: &DirEntry| keep.iter().all(|name| entry.file_name() != *name);
    let results: Vec<_> = entries(folder)?.into_iter().filter(is_unwanted).map(|entry| remove(&entry.path())).collect();
    results.into_iter().collect()
}

/// Removes the locks and the partial packs of a killed git. Returns their size in bytes.
pub(crate) fn remove_leftovers(git_dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in entries(git_dir)? {
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type()?.is_dir() {
            bytes += remove_leftovers(&entry.path())?;
        } else if name.ends_with(".lock") || name.starts_with("tmp_") {
            bytes += entry.metadata().map_or(0, |metadata| metadata.len());
            remove(&entry.path())?;
        }
    }
    Ok(bytes)
}
