//! Tells without git that the refs of a repository on this machine have not changed.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use blake3::{Hash, Hasher};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

/// The files and folders of a git directory that decide what git lists.
const NAMES: [&str; 5] = ["HEAD", "config", "packed-refs", "refs", "reftable"];

/// Some file systems keep times in whole seconds, so a younger file could change again and keep its time.
const AGE_MIN: Duration = Duration::from_secs(2);

/// A network file system that hangs keeps each thread that touches it.
static THREADS: Semaphore = Semaphore::const_new(16);

/// A value that changes whenever a ref does. `None` if only git can tell.
pub(super) async fn stamp(repository: PathBuf) -> Option<Hash> {
    let permit = THREADS.try_acquire().ok()?;
    let stamping = spawn_blocking(move || {
        let _permit = permit;
        stamp_of(&repository)
    });
    stamping.await.ok()?
}

fn stamp_of(repository: &Path) -> Option<Hash> {
    let inner = repository.join(".git");
    let git_dir = if inner.try_exists().ok()? { &inner } else { repository };
    // A linked work tree has most of its refs elsewhere.
    if !git_dir.join("HEAD").is_file() || git_dir.join("commondir").exists() {
        return None;
    }
    let mut hasher = Hasher::new();
    NAMES.iter().try_for_each(|name| add(&git_dir.join(name), &mut hasher))?;
    Some(hasher.finalize())
}

fn add(path: &Path, hasher: &mut Hasher) -> Option<()> {
    // NFS asks its server when a file is opened, and may answer `stat` from its cache.
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Some(()),
        file => file.ok()?.metadata().ok()?,
    };
    if file.modified().ok()?.elapsed().ok()? < AGE_MIN {
        return None;
    }
    hasher.update(path.as_os_str().as_encoded_bytes());
    hasher.update(&file.ino().to_le_bytes()).update(&file.size().to_le_bytes());
    hasher.update(&file.ctime().to_le_bytes()).update(&file.ctime_nsec().to_le_bytes());
    hasher.update(&file.mtime().to_le_bytes()).update(&file.mtime_nsec().to_le_bytes());
    if file.is_dir() {
        fs::read_dir(path).ok()?.try_for_each(|entry| add(&entry.ok()?.path(), hasher))?;
    }
    Some(())
}
