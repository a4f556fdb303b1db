//! The disk, as the bytes of files need it: they stay once they are synced.

use std::fmt;
use std::fs::File;
use std::io;
use std::path::Path;

/// Syncs files and folders. A simulation brings its own, to know which data a power cut would lose.
pub trait BlobDisk: fmt::Debug + Send + Sync {
    /// Returns once the bytes of a file would survive a power cut.
    fn sync_file(&self, file: &File) -> io::Result<()>;

    /// Returns once the names in a folder would survive a power cut.
    fn sync_folder(&self, folder: &Path) -> io::Result<()>;
}

#[derive(Debug, Clone, Copy)]
pub struct SystemDisk;

impl BlobDisk for SystemDisk {
    fn sync_file(&self, file: &File) -> io::Result<()> {
        file.sync_all()
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        File::open(folder)?.sync_all()
    }
}
