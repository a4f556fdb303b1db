//! Backups in a folder. Only their owner can read them.
//!
//! Root gives the files and folders that it creates there to the owner of the folder, whose scheduled backups need them.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Mode, OFlags};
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
        let lock = open_lock(&path.join(LOCK))?;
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
        self.create_subfolder(folder)?;
        let mut file = NamedTempFile::with_prefix_in(PARTIAL, folder)?;
        inherit_owner(file.as_file(), file.path());
        file.write_all(bytes)?;
        let (file, temporary) = file.into_parts();
        persist(&file, temporary, &path)
    }

    pub(super) fn delete(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn create_subfolder(&self, folder: &Path) -> io::Result<()> {
        if folder == self.path.as_path() || folder.is_dir() {
            return Ok(());
        }
        self.create_subfolder(parent_of(folder))?;
        create_durably(folder)?;
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        inherit_owner(&File::from(rustix::fs::open(folder, flags, Mode::empty())?), folder);
        Ok(())
    }
}

fn open_lock(path: &Path) -> io::Result<File> {
    match File::options().create_new(true).append(true).open(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => File::options().append(true).open(path),
        created => created.inspect(|lock| inherit_owner(lock, path)),
    }
}

/// If root has just created a file or folder, gives it to the owner of its parent. Some file systems refuse, and the backup is still good.
fn inherit_owner(created: &File, path: &Path) {
    if rustix::process::geteuid().is_root()
        && let Err(error) = give_to_owner_of_parent(created, path)
    {
        tracing::debug!(%error, path = %path.display(), "cannot change the owner");
    }
}

/// The owner can replace any part of `path` by a symbolic link. So this checks that the open parent really contains the open file.
fn give_to_owner_of_parent(created: &File, path: &Path) -> io::Result<()> {
    let parent = File::open(parent_of(path))?;
    let owner = parent.metadata()?;
    let entry = rustix::fs::statat(&parent, path.file_name().unwrap_or_default(), AtFlags::SYMLINK_NOFOLLOW)?;
    let file = rustix::fs::fstat(created)?;
    if entry.st_dev == file.st_dev && entry.st_ino == file.st_ino && file.st_uid != owner.uid() {
        fchown(created, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(())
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
