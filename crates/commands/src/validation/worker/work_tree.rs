//! Gives each running worker a folder of its own.
//!
//! The folders of a queue are numbered, and a worker locks the first free one. So a worker that restarts finds the objects that it has
//! fetched, and there are never more folders than workers have run at once.

use std::env;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::failure::Failure;

/// More workers of one queue than a machine can run.
const WORK_TREES_MAX: u32 = 1_000;

/// How much of a queue's name is in the name of its folders. Builds fail on long paths, such as those of sockets.
const NAME_CHARACTERS_MAX: usize = 32;

/// A folder that no other worker uses. The checkout creates it.
pub(super) struct WorkTree {
    /// Its absolute path.
    pub(super) path: PathBuf,
    /// Its number among the folders of the queue, from 1.
    pub(super) number: u32,
    _lock: File,
}

impl WorkTree {
    /// Claims a folder in `parent`, or else in the user's cache.
    pub(super) fn claim(parent: Option<&Path>, queue: &str) -> Result<Self, Failure> {
        let Some(parent) = parent.map(Path::to_owned).or_else(default_parent) else {
            return Err(Failure::Config {
                detail: "--dir must be given, as this user has no home directory".to_owned(),
            });
        };
        Self::lock_first_free(&parent, &folder_name(queue)).map_err(|error| Failure::Config {
            detail: format!("cannot create a work tree in {}: {error}; choose another --dir", parent.display()),
        })
    }

    /// The file for the results of a build. It is beside the checkout, where no commit can bring one, and `git status` does not show it.
    pub(super) fn results_file(&self) -> PathBuf {
        self.path.with_extension("results.json")
    }

    /// Removes what an earlier build has left there. Docker makes a folder of a mounted file that does not exist.
    pub(super) fn remove_results(&self) -> io::Result<()> {
        let path = self.results_file();
        match fs::symlink_metadata(&path) {
            Ok(found) if found.is_dir() => fs::remove_dir_all(path),
            Ok(_) => fs::remove_file(path),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn lock_first_free(parent: &Path, name: &str) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
        let parent = parent.canonicalize()?;
        for number in 1..=WORK_TREES_MAX {
            let path = parent.join(format!("{name}-{number}"));
            let lock = File::options().create(true).append(true).open(path.with_extension("lock"))?;
            match lock.try_lock() {
                Ok(()) => return Ok(Self { path, number, _lock: lock }),
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
        Err(io::Error::other(format!("all {WORK_TREES_MAX} are in use")))
    }
}

fn default_parent() -> Option<PathBuf> {
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|cache| cache.is_absolute());
    Some(cache.or_else(|| Some(env::home_dir()?.join(".cache")))?.join("plimsoll/worker"))
}

/// A readable name, with a digest that keeps similar queues apart.
fn folder_name(queue: &str) -> String {
    let plain = |character: char| if character.is_ascii_alphanumeric() { character } else { '_' };
    let readable: String = queue.chars().take(NAME_CHARACTERS_MAX).map(plain).collect();
    format!("{readable}-{}", &blake3::hash(queue.as_bytes()).to_hex()[..8])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_workers_have_different_folders_and_a_free_one_is_reused() {
        let parent = tempfile::tempdir().unwrap();
        let claim = || WorkTree::claim(Some(parent.path()), "../web/v1.2").unwrap();
        let (first, second) = (claim(), claim());
        let path = first.path.clone();
        assert_ne!(path, second.path);
        assert_eq!(path.parent().unwrap(), parent.path().canonicalize().unwrap());
        drop(first);
        assert_eq!(claim().path, path);
    }
}
