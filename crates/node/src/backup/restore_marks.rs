//! The files by which a starting node learns that its data directory is half restored, or was restored for a drill.

use std::io;
use std::path::Path;

use plimsoll_storage::directory::{Directory, DirectoryError};

/// The folder of a restore that is not complete.
pub(super) const UNFINISHED: &str = "restoring";

/// A file in a data directory that was restored for a drill.
pub(super) const DRILL: &str = "restored-for-a-drill";

/// Whether a directory was restored for a drill. A node on it has no effect outside.
pub(crate) fn is_drill(path: &Path) -> bool {
    path.join(DRILL).is_file()
}

/// Refuses a directory whose restore is not complete: a node would start there without data.
pub(crate) fn refuse_unfinished(path: &Path) -> Result<(), DirectoryError> {
    if has_store(path) || !path.join(UNFINISHED).exists() {
        return Ok(());
    }
    let source = io::Error::other("`plimsoll restore` has not finished there. Repeat it, or empty the directory");
    Err(DirectoryError::Io { path: path.to_path_buf(), source })
}

/// Whether a node has been started on a directory, or a restore into it was completed.
#[must_use]
pub fn has_store(path: &Path) -> bool {
    Directory::kind_of(path).is_some()
}

/// Whether a node has ever opened a ledger in a directory. One that has always run with `--only projections` has not.
#[must_use]
pub fn has_ledger(path: &Path) -> bool {
    Directory::has_ledger(path)
}
