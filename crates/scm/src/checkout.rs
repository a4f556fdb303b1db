//! The work tree in which a worker builds.
//!
//! It has the complete snapshots of head and base, and no history. So a build can compare the two without network or token. A build may
//! change anything, so each update writes all files anew, as a fresh clone does. It keeps only objects, which their hashes name.
//!
//! Starting git is most of the time of a small update, so calls that do not depend on each other run together.

use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Path, PathBuf};
use std::{env, fs, io};

use plimsoll_ledger_domain::validation::{CommitId, LINE_COMMITS_MAX};

use crate::command::GitCommand;
use crate::files;
use crate::local::{GitDir, LocalRepository, MARKER};
use crate::location::check_ref;
use crate::remote::Remote;
use crate::repository::ScmError;

/// What an update keeps of `.git`. Settings, hooks and the state of an unfinished merge or rebase are removed.
const KEPT: [&str; 5] = [MARKER, "objects", "shallow", "refs", LFS];

const LFS: &str = "lfs";

/// A folder that cannot be emptied gets this extension, and a number.
const PUT_ASIDE: &str = "aside-";

/// The folder below `refs` whose refs tell the server which files it need not send again.
const OWN_REFS: &str = "plimsoll";

/// Errors that are not the commit's, even if its base does not get them: a new submodule may be at a server that is down.
const FAULTS_OF_THE_MACHINE: [&str; 12] = [
    "no space left",
    "quota exceeded",
    "dubious ownership",
    "permission denied",
    "authentication",
    "host key verification",
    "could not resolve",
    "unable to access",
    "connection",
    "timed out",
    "dial tcp",
    "git-lfs: not found",
];

/// Errors that a commit gets on any machine. They count also if there is no base to compare with.
const FAULTS_OF_THE_COMMIT: [&str; 6] = [
    "not our ref",
    "did not contain",
    "no url found for submodule",
    "bad config line",
    "invalid path",
    "file name too long",
];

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
    pub fn new(location: &str, folder: PathBuf, token_file: Option<PathBuf>) -> Self {
        let folder = path::absolute(&folder).unwrap_or(folder);
        Self { remote: Remote::new(location, token_file), git_dir: GitDir::new(folder.join(".git")), folder }
    }

    /// Removes the files of the last build. If some belong to another user, as a container leaves them, their folder is put aside, and its
    /// new path is returned.
    ///
    /// # Errors
    /// The folder is neither empty nor an earlier checkout; such a folder stays untouched.
    pub async fn clean(&self) -> Result<Option<PathBuf>, ScmError> {
        self.clean_locked(&self.git_dir.lock().await).await
    }

    /// Makes the folder a clean, detached work tree of `head` with its submodules, in which `git diff BASE HEAD` works. Both commits are
    /// on the ref `branch_ref`. The call may be cancelled by dropping it.
    ///
    /// # Errors
    /// [`ScmError::CommitNotFound`] if the server no longer has a commit. [`ScmError::BrokenCommit`] if no machine could check
    /// `head` out. [`ScmError::Failed`] if git fails otherwise, or as [`Checkout::clean`] does.
    pub async fn update(&self, branch_ref: &str, head: &CommitId, base: Option<&CommitId>) -> Result<(), ScmError> {
        self.remote.check_location()?;
        check_ref(branch_ref)?;
        let local = self.git_dir.lock().await;
        self.clean_locked(&local).await?;
        let attempt = || Box::pin(self.try_update(&local, branch_ref, head, base));
        match attempt().await {
            Err(_) if local.discard_if_damaged().await? => {
                self.clean_locked(&local).await?;
                attempt().await
            }
            updated => updated,
        }
    }

    /// Whether the head of the last update is why its file at `path` cannot be run: it has changed or removed that file, or the file is
    /// one that no machine runs.
    pub async fn has_broken(&self, path: &Path, head: &CommitId, base: Option<&CommitId>) -> bool {
        let local = self.git_dir.lock().await;
        let entry = async |commit: &CommitId| {
            self.git(&local, "ls-tree").args([commit.as_str(), "--"]).args([path]).run().await
        };
        let Ok(of_head) = entry(head).await else { return false };
        let has_changed = match base {
            Some(base) => entry(base).await.is_ok_and(|of_base| of_base != of_head),
            None => false,
        };
        let script = tokio::fs::read(self.folder.join(path)).await.unwrap_or_default();
        let has_windows_line_ends = script.starts_with(b"#!")
            && script.split(|byte| *byte == b'\n').next().is_some_and(|line| line.ends_with(b"\r"));
        has_changed || of_head.starts_with("100644 ") || has_windows_line_ends
    }

    async fn clean_locked(&self, local: &LocalRepository) -> Result<Option<PathBuf>, ScmError> {
        let folder = self.folder.clone();
        if !local.with_files(move |git_dir| claim(&folder, git_dir)).await? {
            let folder = self.folder.display();
            return Err(ScmError::failed(format!(
                "{folder} is not empty, and is not a checkout of plimsoll: use an empty folder"
            )));
        }
        let folder = self.folder.clone();
        local.with_files(move |git_dir| empty(&folder, git_dir)).await
    }

    async fn try_update(
        &self,
        local: &LocalRepository,
        branch: &str,
        head: &CommitId,
        base: Option<&CommitId>,
    ) -> Result<(), ScmError> {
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
        let mut refs = vec![format!("update refs/{OWN_REFS}/head {head}")];
        refs.extend(base.map(|base| format!("update refs/{OWN_REFS}/base {base}")));
        local.git("update-ref").args(["--no-deref", "--stdin"]).input(refs).run().await?;
        let Err(error) = self.check_out(local, head).await else { return Ok(()) };
        let message = error.to_string();
        let is_among = |causes: &[&str]| causes.iter().any(|cause| message.to_lowercase().contains(cause));
        let is_broken = match base {
            _ if is_among(&FAULTS_OF_THE_MACHINE) => false,
            Some(base) => self.is_fault_of_head(local, head, base).await,
            None => is_among(&FAULTS_OF_THE_COMMIT),
        };
        Err(if is_broken { ScmError::BrokenCommit { message } } else { error })
    }

    /// Whether the base can be checked out, and the head still cannot.
    async fn is_fault_of_head(&self, local: &LocalRepository, head: &CommitId, base: &CommitId) -> bool {
        let works = async |commit| {
            let folder = self.folder.clone();
            let emptied = local.with_files(move |git_dir| {
                files::clear(&folder, &[".git"])?;
                ["index", "modules", LFS].iter().try_for_each(|name| files::remove(&git_dir.join(name)))
            });
            emptied.await.is_ok() && self.check_out(local, commit).await.is_ok()
        };
        works(base).await && !works(head).await
    }

    /// Gets the snapshot of a commit, and points one of our refs to it.
    async fn fetch(
        &self,
        local: &LocalRepository,
        branch: &str,
        commit: &CommitId,
        name: &str,
    ) -> Result<(), ScmError> {
        let Err(error) = self.remote.fetch(local, &["--depth=1"], &[&format!("{commit}:refs/{OWN_REFS}/{name}")]).await
        else {
            return Ok(());
        };
        let cause = error.to_string();
        if cause.contains("unadvertised object") {
            // A server without version 2 of the protocol serves only refs.
            if self.remote.get_ref(branch).await?.is_some() {
                self.remote.fetch(local, &[&format!("--depth={LINE_COMMITS_MAX}")], &[branch]).await?;
            }
        } else if !cause.contains("not our ref") {
            return Err(error);
        }
        if has_snapshot(local, commit).await? { Ok(()) } else { Err(ScmError::CommitNotFound(commit.clone())) }
    }

    /// Writes the files of a commit into the empty folder.
    async fn check_out(&self, local: &LocalRepository, commit: &CommitId) -> Result<(), ScmError> {
        local.git("update-ref").args(["--no-deref", "HEAD", commit.as_str()]).run().await?;
        // Unlike `git checkout`, a reset fails if it cannot write a file.
        self.remote
            .run_with_lfs(self.git(local, "reset").args(["--quiet", "--hard", "--no-recurse-submodules"]))
            .await?;
        if tokio::fs::metadata(self.folder.join(".gitmodules")).await.is_err() {
            return Ok(());
        }
        let mut update =
            self.git(local, "submodule").args(["--quiet", "update", "--init", "--force", "--recursive", "--depth=1"]);
        if self.remote.is_on_this_machine() {
            // Like the repository, a submodule beside it may belong to another user.
            let trusting = local.with_files(write_trusting_config).await?;
            update = update.setting("protocol.file.allow=always").global_config(&trusting);
        }
        self.remote.run(update).await.map(drop)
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

/// Writes a file with the user's settings that trusts repositories of any owner. Git drops the settings of its command line when it
/// turns to another repository on this machine.
fn write_trusting_config(git_dir: &Path) -> io::Result<PathBuf> {
    let home = env::home_dir();
    let of_xdg = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).or_else(|| Some(home.as_ref()?.join(".config")));
    let files = match env::var_os("GIT_CONFIG_GLOBAL") {
        Some(file) => [Some(file.into()), None],
        None => [of_xdg.map(|folder| folder.join("git/config")), home.map(|home| home.join(".gitconfig"))],
    };
    let quoted = |file: &PathBuf| file.display().to_string().replace('\\', "\\\\").replace('"', "\\\"");
    let readable = files.iter().flatten().filter(|file| fs::File::open(file).is_ok());
    let includes: Vec<String> = readable.map(|file| format!("[include]\npath = \"{}\"\n", quoted(file))).collect();
    let path = git_dir.join("trusting-config");
    fs::write(&path, includes.concat() + "[safe]\ndirectory = *\n")?;
    Ok(path)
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

/// Removes all but the objects from a folder that is ours. Returns where the folder was put if that has failed.
fn empty(folder: &Path, git_dir: &Path) -> io::Result<Option<PathBuf>> {
    let aside = |number: u32| folder.with_added_extension(format!("{PUT_ASIDE}{number}"));
    let is_git_dir_reset = reset_git_dir(git_dir).is_ok();
    if files::clear(folder, &[".git"]).is_ok() && is_git_dir_reset {
        return Ok(None);
    }
    let aside = (1..u32::MAX).map(aside).find(|path| !path.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
    fs::rename(folder, &aside)?;
    claim(folder, git_dir)?;
    if is_git_dir_reset && aside.join(".git").is_dir() {
        fs::rename(aside.join(".git"), git_dir)?;
    }
    // Only the files of the other user stay.
    let _ = files::remove(&aside);
    Ok(Some(aside))
}
