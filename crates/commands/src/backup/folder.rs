//! Backups in a folder. Only their owner can read them.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use tempfile::{NamedTempFile, TempPath};

use super::listed::Listed;

/// The file that a running backup has locked.
const LOCK: &str = "lock";

/// The name of a file that is being written begins with this.
const PARTIAL: &str = ".tmp";

pub(super) struct Folder {
    path: PathBuf,
    _lock: Option<File>,
}

impl Folder {
    /// Fails with `WouldBlock` if another backup has the folder.
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        create_durably(path)?;
        let lock = File::options().create(true).append(true).open(path.join(LOCK))?;
        lock.try_lock()?;
        Ok(Self { path: path.to_path_buf(), _lock: Some(lock) })
    }

    pub(super) fn open(path: &Path) -> io::Result<Self> {
        fs::read_dir(path).map(|_| Self { path: path.to_path_buf(), _lock: None })
    }

    pub(super) fn list(&self, folder: &str) -> io::Result<Vec<Listed>> {
        let entries = match fs::read_dir(self.path.join(folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut files = Vec::new();
        for entry in entries {
            let entry = entry?;
            let metadata = match entry.metadata() {
                // A backup may be running while the folder is read.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            let name = entry.file_name().to_string_lossy().into_owned();
            files.push(Listed { name, bytes: metadata.len(), written_at: metadata.mtime() });
        }
        Ok(files)
    }

    pub(super) fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.path.join(name))
    }

    pub(super) fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let path = self.path.join(name);
        let folder = parent_of(&path);
        create_durably(folder)?;
        let mut file = NamedTempFile::with_prefix_in(PARTIAL, folder)?;
        file.write_all(bytes)?;
        let (file, temporary) = file.into_parts();
        persist(&file, temporary, &path)
    }

    pub(super) fn delete(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }
}

/// Whether a file is one that a killed backup was writing.
pub(super) fn is_partial(name: &str) -> bool {
    name.starts_with(PARTIAL)
}

fn create_durably(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    File::open(parent_of(folder))?.sync_all()
}

pub(super) fn parent_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Gives a file its name, so that both survive a power cut.
pub(super) fn persist(file: &File, temporary: TempPath, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    temporary.persist(path)?;
    File::open(parent_of(path))?.sync_all()
}
