//! A git directory that only caches objects of a remote: the node's mirror, or `.git` in a worker's checkout.
//!
//! It is never repaired or repacked. If it is damaged or has too many packs, it is emptied and filled again. `git gc` would not bound its
//! size, because it keeps every object of a partial clone.

use std::path::{self, Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use plimsoll_ledger_domain::validation::CommitId;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::task::spawn_blocking;

use crate::command::GitCommand;
use crate::files;
use crate::repository::ScmError;

/// The file that marks a git directory as ours. It names the object format and the remote.
pub(crate) const MARKER: &str = "plimsoll";

/// Each fetch adds a pack, and each pack slows every command down a little.
const PACKS_MAX: usize = 500;

/// The path of a git directory, and its lock.
#[derive(Debug)]
pub(crate) struct GitDir(Arc<Mutex<PathBuf>>);

impl GitDir {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self(Arc::new(Mutex::new(path::absolute(&path).unwrap_or(path))))
    }

    pub(crate) async fn lock(&self) -> LocalRepository {
        LocalRepository { path: Arc::new(Arc::clone(&self.0).lock_owned().await) }
    }
}

/// Exclusive access to a git directory. So every lock file in it is stale.
pub(crate) struct LocalRepository {
    path: Arc<OwnedMutexGuard<PathBuf>>,
}

impl LocalRepository {
    pub(crate) fn git(&self, subcommand: &'static str) -> GitCommand {
        GitCommand::new(subcommand).git_dir(&self.path)
    }

    /// Works on the files in a thread. The thread holds the lock until it is done, even if the call is dropped.
    pub(crate) async fn with_files<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ScmError> {
        let path = Arc::clone(&self.path);
        let result = spawn_blocking(move || work(&path)).await.unwrap_or_else(|error| Err(error.into()));
        result.map_err(|error| ScmError::failed(format!("cannot update {}: {error}", self.path.display())))
    }

    /// Makes the directory ready to fetch `commit` from `location`. It runs `init` if there is no configuration.
    pub(crate) async fn prepare(&self, init: GitCommand, location: &str, commit: &CommitId) -> Result<(), ScmError> {
        let format = if commit.as_str().len() == 64 { "sha256" } else { "sha1" };
        let marker = format!("{format} {location}\n");
        let is_initialized = self.with_files(move |path| {
            fs::create_dir_all(path)?;
            let is_same_remote = fs::read_to_string(path.join(MARKER)).is_ok_and(|found| found == marker);
            if !is_same_remote || pack_indexes(path)?.len() >= PACKS_MAX {
                files::clear(path, &[MARKER])?;
                fs::write(path.join(MARKER), marker)?;
            }
            files::remove_leftovers(path)?;
            Ok(path.join("config").exists())
        });
        if !is_initialized.await? {
            init.args(["--quiet", "--template=", "--object-format", format]).run().await?;
        }
        Ok(())
    }

    /// Whether it was prepared for this remote.
    pub(crate) async fn is_copy_of(&self, location: &str) -> bool {
        let marker = tokio::fs::read_to_string(self.path.join(MARKER)).await.unwrap_or_default();
        marker.split_once(' ').is_some_and(|(_, found)| found.strip_suffix('\n') == Some(location))
    }

    /// Empties the directory if git cannot read it, and returns whether it did. After a failure of the network it stays as it is.
    pub(crate) async fn discard_if_damaged(&self) -> Result<bool, ScmError> {
        // `git fsck` would also fail for a malformed commit that the server has accepted.
        let mut damage = self.git("rev-list").args(["--all", "--quiet"]).output().await?.error;
        if damage.is_none() {
            // With an empty `config`, git takes the directory for the `.git` of a work tree, and refuses to fetch into its branch.
            damage = self.git("config").args(["--local", "--get", "core.bare"]).output().await?.error;
        }
        let indexes = self.with_files(pack_indexes).await?;
        if damage.is_none() && !indexes.is_empty() {
            damage = self.git("verify-pack").args(indexes).output().await?.error;
        }
        let Some(error) = damage else { return Ok(false) };
        tracing::warn!(path = %self.path.display(), %error, "the local copy of a repository is damaged and is rebuilt");
        self.with_files(|path| fs::create_dir_all(path).and_then(|()| files::clear(path, &[MARKER]))).await?;
        Ok(true)
    }

    /// The commits whose parents were left out by a fetch, sorted.
    pub(crate) async fn shallow_commits(&self) -> Vec<CommitId> {
        let ids = tokio::fs::read_to_string(self.path.join("shallow")).await.unwrap_or_default();
        let mut commits: Vec<CommitId> = ids.lines().filter_map(|id| CommitId::parse(id).ok()).collect();
        commits.sort_unstable();
        commits
    }
}

fn pack_indexes(git_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = files::entries(&git_dir.join("objects/pack"))?.into_iter().map(|entry| entry.path());
    Ok(paths.filter(|path| path.extension().is_some_and(|extension| extension == "idx")).collect())
}
