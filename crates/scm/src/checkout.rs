//! The work tree in which a worker builds.
//!
//! It has the complete snapshots of head and base, and no history. So a build can compare the two without network or token. A build may
//! change anything, so each update keeps only what is expensive to get again: objects, the index and unchanged files.
//!
//! Starting git is most of the time of a small update, so calls that do not depend on each other run together.

use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Path, PathBuf};
use std::{fs, io};

use plimsoll_domain::ledger::validation::{CommitId, LINE_COMMITS_MAX};

use crate::command::GitCommand;
use crate::files;
use crate::local::{GitDir, LocalRepository, MARKER};
use crate::location::check_ref;
use crate::remote::Remote;
use crate::repository::ScmError;

/// What an update keeps of `.git`. Settings, hooks and the state of an unfinished merge or rebase are removed.
const KEPT: [&str; 7] = [MARKER, "objects", "shallow", "refs", "index", "modules", "lfs"];

/// The folder below `refs` whose refs tell the server which files it need not send again.
const OWN_REFS: &str = "plimsoll";

/// A folder that is checked out again for each build.
#[derive(Debug)]
pub struct Checkout {
    remote: Remote,
    folder: PathBuf,
    git_dir: GitDir,
}

impl Checkout {
    /// Touches neither the network nor the disk. Only one checkout at a time may use `folder`. `token_file` contains `token` or
    /// `user:token` for an https URL, and is read at each update.
    #[must_use]
    pub fn new(location: &str, folder: PathBuf, token_file: Option<PathBuf>) -> Self {
        let folder = path::absolute(&folder).unwrap_or(folder);
        Self { remote: Remote::new(location, token_file), git_dir: GitDir::new(folder.join(".git")), folder }
    }

    /// Makes the folder a clean, detached work tree of `head` with its submodules, in which `git diff BASE HEAD` works. Both commits are
    /// on the ref `branch_ref`. The call may be cancelled by dropping it.
    ///
    /// # Errors
    /// [`ScmError::CommitNotFound`] if the server no longer has a commit. [`ScmError::Failed`] if git fails, or if the folder is neither
    /// empty nor an earlier checkout; such a folder stays untouched.
    pub async fn update(&self, branch_ref: &str, head: &CommitId, base: Option<&CommitId>) -> Result<(), ScmError> {
        self.remote.check_location()?;
        check_ref(branch_ref)?;
        let (local, folder) = (self.git_dir.lock().await, self.folder.clone());
        if !local.with_files(move |git_dir| claim(&folder, git_dir)).await? {
            let folder = self.folder.display();
            return Err(ScmError::failed(format!(
                "{folder} is not empty, and is not a checkout of plimsoll: use an empty folder"
            )));
        }
        let attempt = || Box::pin(self.try_update(&local, branch_ref, head, base));
        match attempt().await {
            Err(_) if local.discard_if_damaged().await? => attempt().await,
            updated => updated,
        }
    }

    async fn try_update(
        &self,
        local: &LocalRepository,
        branch: &str,
        head: &CommitId,
        base: Option<&CommitId>,
    ) -> Result<(), ScmError> {
        local.with_files(reset_git_dir).await?;
        local.prepare(self.git(local, "init"), self.remote.location(), head).await?;
        let is_missing = async |commit: Option<&CommitId>| match commit {
            Some(commit) => has_snapshot(local, commit).await.map(|has_it| !has_it),
            None => Ok(false),
        };
        // Relative URLs of submodules are resolved against it.
        let set_origin = local.git("config").args(["remote.origin.url", self.remote.location()]).run();
        let (origin, lacks_head, lacks_base) = tokio::join!(set_origin, is_missing(Some(head)), is_missing(base));
        origin?;
        for (name, commit, is_missing) in [("head", Some(head), lacks_head?), ("base", base, lacks_base?)] {
            if let (Some(commit), true) = (commit, is_missing) {
                self.fetch(local, branch, commit, name).await?;
            }
        }
        let mut refs = vec![format!("update HEAD {head}"), format!("update refs/{OWN_REFS}/head {head}")];
        refs.extend(base.map(|base| format!("update refs/{OWN_REFS}/base {base}")));
        local.git("update-ref").args(["--no-deref", "--stdin"]).input(refs).run().await?;
        let Err(error) = self.check_out(local, head).await else { return Ok(()) };
        tracing::debug!(folder = %self.folder.display(), %error, "the work tree is written from scratch");
        let folder = self.folder.clone();
        local.with_files(move |git_dir| remove_work_tree(&folder, git_dir)).await?;
        self.check_out(local, head).await
    }

    /// Gets the snapshot of a commit, and points one of our refs to it.
    async fn fetch(
        &self,
        local: &LocalRepository,
        branch: &str,
        commit: &CommitId,
        name: &str,
    ) -> Result<(), ScmError> {
        let Err(error) = self.remote.fetch(local, &["--depth=1"], &format!("{commit}:refs/{OWN_REFS}/{name}")).await
        else {
            return Ok(());
        };
        let cause = error.to_string();
        if cause.contains("unadvertised object") {
            // A server without version 2 of the protocol serves only refs.
            if self.remote.get_ref(branch).await?.is_some() {
                self.remote.fetch(local, &[&format!("--depth={LINE_COMMITS_MAX}")], branch).await?;
            }
        } else if !cause.contains("not our ref") {
            return Err(error);
        }
        if has_snapshot(local, commit).await? { Ok(()) } else { Err(ScmError::CommitNotFound(commit.clone())) }
    }

    async fn check_out(&self, local: &LocalRepository, head: &CommitId) -> Result<(), ScmError> {
        // A reset does not rewrite unchanged files, so they would keep their old line ends and filters.
        let attributes = ["--cached", "--name-only", head.as_str(), "--", ":(glob)**/.gitattributes"];
        if !self.git(local, "diff-index").args(attributes).run().await?.is_empty() {
            let folder = self.folder.clone();
            local.with_files(move |git_dir| remove_work_tree(&folder, git_dir)).await?;
        }
        // Unlike `git checkout`, a reset fails if it cannot write a file. It gets the token for Git LFS.
        self.remote.run(self.git(local, "reset").args(["--quiet", "--hard", "--no-recurse-submodules"])).await?;
        if tokio::fs::metadata(self.folder.join(".gitmodules")).await.is_ok() {
            self.check_out_submodules(local).await?;
        }
        let clean = self.git(local, "clean").args(["-ffdxq"]).run();
        let (cleaned, index) =
            tokio::join!(clean, self.git(local, "ls-files").args(["-v", "--recurse-submodules"]).run());
        let index = cleaned.and(index)?;
        if index.lines().any(|entry| !entry.starts_with("H ")) {
            return Err(ScmError::failed("files of the checkout are marked as skip-worktree or assume-unchanged"));
        }
        Ok(())
    }

    async fn check_out_submodules(&self, local: &LocalRepository) -> Result<(), ScmError> {
        let submodule = || self.git(local, "submodule").args(["--quiet"]);
        let mut update = submodule().args(["update", "--init", "--force", "--recursive", "--depth=1"]);
        if self.remote.is_on_this_machine() {
            update = update.setting("protocol.file.allow=always");
        }
        self.remote.run(update).await?;
        submodule()
            .args(["foreach", "--recursive", "git reset --hard --quiet && git clean -ffdxq"])
            .run()
            .await
            .map(drop)
    }

    fn git(&self, local: &LocalRepository, subcommand: &'static str) -> GitCommand {
        local.git(subcommand).work_tree(&self.folder)
    }
}

/// Whether a commit is there with all its files. One whose fetch was killed may lack its entry in `shallow`, and so its parents.
async fn has_snapshot(local: &LocalRepository, commit: &CommitId) -> Result<bool, ScmError> {
    let check = local.git("rev-list").args(["--quiet", "--objects", "--max-count=1", commit.as_str(), "--"]);
    Ok(check.output().await?.error.is_none())
}

/// Takes the folder over if it is ours. A file beside it remembers that, because a build may delete or replace `.git`.
fn claim(folder: &Path, git_dir: &Path) -> io::Result<bool> {
    let claim = folder.with_added_extension(MARKER);
    fs::create_dir_all(folder)?;
    // Another folder may come to the same path, and even get the same inode.
    let metadata = fs::metadata(folder)?;
    let identity = format!("{} {:?}", metadata.ino(), metadata.created().ok());
    if fs::read_to_string(&claim).is_ok_and(|claimed| claimed == identity) {
        return Ok(true);
    }
    let is_ours = is_ours(folder, git_dir)?;
    if is_ours {
        fs::write(&claim, identity)?;
    }
    Ok(is_ours)
}

/// Whether the folder is an earlier checkout, or empty. A first update that was killed may have left an empty `.git`.
fn is_ours(folder: &Path, git_dir: &Path) -> io::Result<bool> {
    if git_dir.is_symlink() || git_dir.is_file() {
        return Ok(false);
    }
    let has_no_files = files::entries(folder)?.iter().all(|entry| entry.path() == git_dir);
    Ok(git_dir.join(MARKER).is_file() || (has_no_files && files::entries(git_dir)?.is_empty()))
}

fn reset_git_dir(git_dir: &Path) -> io::Result<()> {
    for (folder, kept) in [(git_dir, &KEPT[..]), (&git_dir.join("refs"), &[OWN_REFS])] {
        if folder.is_dir() && !folder.is_symlink() { files::clear(folder, kept)? } else { files::remove(folder)? }
    }
    Ok(())
}

fn remove_work_tree(folder: &Path, git_dir: &Path) -> io::Result<()> {
    files::clear(folder, &[".git"])?;
    files::remove(&git_dir.join("index"))?;
    files::remove(&git_dir.join("modules"))
}
