//! File permissions: only the node's user can read its data, whatever the inherited umask.
//!
//! Access of a group is not provided for: fjall makes some files that their owner alone can read, whatever is set.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rustix::fs::Mode;
use rustix::process::umask;

/// Has all files that the process makes from now on be for its user, and closes a data directory that is open to everyone. One that is open
/// to a group alone was set up so on purpose.
pub(crate) fn keep(data_dir: &Path) {
    umask(Mode::RWXG | Mode::RWXO);
    let mode = fs::metadata(data_dir).map_or(0, |found| found.permissions().mode());
    if mode & 0o007 == 0 {
        return;
    }
    match fs::set_permissions(data_dir, Permissions::from_mode(0o700)) {
        Ok(()) => {
            tracing::info!(data_dir = %data_dir.display(), "closed the data directory to other users of the machine");
        }
        Err(error) => {
            tracing::warn!(%error, data_dir = %data_dir.display(), "other users of the machine can read the data directory");
        }
    }
}
