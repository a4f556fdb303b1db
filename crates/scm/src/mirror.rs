//! A real repository, read through a bare mirror that has whole histories of commits, but neither trees nor files.
//!
//! The queues of a repository and the task that follows it share the mirror and its lock, so each commit is fetched once. This file
//! follows all branches and tags; [`branch`] serves the queues, and [`diffs`] fetches the diffs of reverts.

mod branch;
mod diffs;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use plimsoll_conventions::history::{Commits, Refs};
use plimsoll_ledger_domain::validation::CommitId;
use tokio::sync::watch;

use crate::commit_stream;
use crate::listing::{Heads, Listing, has_branch};
use crate::local::{GitDir, LocalRepository};
use crate::local_clone::objects_at;
use crate::location::Transport;
use crate::remote::{Host, Remote, Wanted};
use crate::repository::ScmError;
use crate::room::{Room, SpareBytes};
use crate::upstream::{DiffSource, Upstream};

const REFSPECS: [&str; 2] = ["refs/heads/*:refs/heads/*", "refs/tags/*:refs/tags/*"];

/// The mirror's ref prefix for the branches of a clone's remote, also if that remote is not named `origin`.
const OF_ORIGIN: &str = "refs/remotes/origin/";

const OF_UPSTREAM: &str = "refs/remotes/upstream/";

/// A file in the mirror with the name of the default branch.
const DEFAULT_BRANCH_FILE: &str = "plimsoll-default-branch";

const FILTER: &str = "--filter=tree:0";

/// How many refs that are neither branches nor tags a listing may cost on average: 300 kB.
const OTHER_REFS_PER_LISTING: usize = 5_000;

/// A git repository at a path, or at an ssh or https URL.
#[derive(Debug)]
pub struct Git {
    remote: Remote,
    mirror: GitDir,
    /// Holds trees and files while their diffs are computed.
    scratch: GitDir,
    room: Room,
    /// For a path, which may be an ordinary clone: the prefix of the branches of its remote.
    remote_branches: &'static str,
    last: Mutex<Option<Mirrored>>,
    /// How many of the next listings of a server have only its branches and tags.
    short_listings: AtomicUsize,
    /// The latest listing of the remote, for the pollers of queues.
    listed: watch::Sender<Listing>,
}

/// The refs of the mirror after a fetch. Unlike `refs`, `listing` has the tags of blobs and trees, as the remote's listing has.
#[derive(Debug)]
struct Mirrored {
    listing: Listing,
    refs: Refs,
}

impl Git {
    /// Touches neither the network nor the disk. The folder `mirror` belongs to this value alone, which may empty it at any time.
    /// So does the folder with `.diffs` after that name.
    /// `token_file` contains `token` or `user:token` for an https URL, and is read at each call.
    pub fn new(location: &str, mirror: PathBuf, token_file: Option<PathBuf>) -> Self {
        Self {
            remote: Remote::new(location, token_file),
            scratch: GitDir::new(mirror.with_added_extension("diffs")),
            mirror: GitDir::new(mirror),
            room: Room::default(),
            remote_branches: OF_ORIGIN,
            last: Mutex::default(),
            short_listings: AtomicUsize::new(0),
            listed: watch::Sender::default(),
        }
    }

    /// Shares the connections to a server with other repositories, and the disk with other data.
    #[must_use]
    pub fn sharing(mut self, host: Host, spare_bytes: SpareBytes) -> Self {
        self.remote.host = host;
        Self { room: Room::new(spare_bytes), ..self }
    }

    /// For the clone of a fork: follows the branches of the remote `upstream` instead of those of `origin`.
    #[must_use]
    pub fn of_upstream(self) -> Self {
        Self { remote_branches: OF_UPSTREAM, ..self }
    }

    fn last(&self) -> MutexGuard<'_, Option<Mirrored>> {
        self.last.lock()
    }

    fn is_path(&self) -> bool {
        self.remote.check_location() == Ok(Transport::Path)
    }

    async fn list(&self) -> Result<(Listing, Option<Heads>), ScmError> {
        if !self.is_path() {
            return self.list_at_server().await;
        }
        let mut listed = self.remote.list(Wanted::All).await?;
        if self.remote_branches != OF_ORIGIN {
            let lines = listed.split_inclusive('\n').filter(|line| !line.contains(OF_ORIGIN));
            listed = lines.map(|line| line.replace(self.remote_branches, OF_ORIGIN)).collect();
        }
        let path = Path::new(self.remote.location());
        let has_work_tree = path.ends_with(".git") || tokio::fs::metadata(path.join(".git")).await.is_ok();
        Ok((Listing::parse(&listed), Some(Heads::parse(&listed, has_work_tree))))
    }

    /// A server names its default branch only together with all of its refs, also those of each pull request. If it has many of those,
    /// the next listings leave out both.
    async fn list_at_server(&self) -> Result<(Listing, Option<Heads>), ScmError> {
        if self.short_listings.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok() {
            return Ok((Listing::parse(&self.remote.list(Wanted::BranchesAndTags).await?), None));
        }
        let all = self.remote.list(Wanted::All).await?;
        let is_needed =
            |line: &&str| ["\tHEAD\n", "\trefs/heads/", "\trefs/tags/"].iter().any(|name| line.contains(name));
        let listed: String = all.split_inclusive('\n').filter(is_needed).collect();
        self.short_listings.store((all.lines().count() - listed.lines().count()) / OTHER_REFS_PER_LISTING, Relaxed);
        Ok((Listing::parse(&listed), Some(Heads::parse(&listed, false))))
    }

    async fn default_branch(
        &self,
        refs: &Refs,
        known: &Refs,
        heads: Option<Heads>,
    ) -> Result<Option<String>, ScmError> {
        match (heads, &known.default_branch) {
            (Some(heads), _) => Ok(heads.default_branch(refs)),
            // The first fetch of a process asks, because what it knows is from an old mirror.
            (None, Some(name)) if has_branch(refs, name) && self.last().is_some() => Ok(Some(name.clone())),
            (None, _) => {
                let listed = self.remote.list_head().await?;
                Ok(Heads::parse(&listed, false).default_branch(refs))
            }
        }
    }

    fn is_as_known(&self, listing: &Listing, heads: Option<&Heads>, known: &Refs) -> bool {
        // No ref moves when a shallow source is deepened, so only a fetch can tell.
        known.shallow.is_empty()
            && heads.is_none_or(|heads| heads.default_branch(known) == known.default_branch)
            && self.last().as_ref().is_some_and(|last| last.listing == *listing && last.refs == *known)
    }

    async fn prepare(&self, mirror: &LocalRepository, commit: &CommitId) -> Result<(), ScmError> {
        mirror.prepare(mirror.git("init").args(["--bare"]), self.remote.location(), commit).await
    }

    async fn fetch_into(&self, mirror: &LocalRepository, options: &[&str], refspecs: &[&str]) -> Result<(), ScmError> {
        self.room.watch(mirror, self.remote.fetch(mirror, options, refspecs)).await
    }

    /// Fetches refs with their whole history, as far as the source has it.
    async fn fetch_refs(&self, mirror: &LocalRepository, refspecs: &[&str]) -> Result<(), ScmError> {
        let mut options = vec![FILTER, "--prune", "--update-shallow", "--no-write-fetch-head"];
        if !mirror.shallow_commits().await.is_empty() {
            // From a source that is still shallow, it takes all that there is.
            options.push("--unshallow");
        }
        match self.fetch_into(mirror, &options, refspecs).await {
            Err(error) if error.to_string().contains("bad tree object") && self.borrow_objects(mirror).await? => {
                self.fetch_into(mirror, &options, refspecs).await
            }
            fetched => fetched,
        }
    }

    async fn fetch_all(&self, mirror: &LocalRepository, listing: &Listing) -> Result<(), ScmError> {
        if let Some(id) = listing.ids().next() {
            self.prepare(mirror, id).await?;
        }
        let of_remote = format!("{}*:{OF_ORIGIN}*", self.remote_branches);
        let refspecs = &Vec::from_iter(REFSPECS.into_iter().chain(self.is_path().then_some(of_remote.as_str())));
        let Err(error) = self.fetch_refs(mirror, refspecs).await else { return Ok(()) };
        if !error.to_string().contains("did not send all necessary objects") {
            return Err(error);
        }
        // Git filters out a tagged tree if it sends a commit with that tree too. By itself, it is sent.
        let types = object_types(mirror, listing.unpeeled_ids()).await?;
        let missing: Vec<&str> = of_type(&types, "missing").collect();
        if missing.is_empty() {
            return Err(error);
        }
        self.fetch_into(mirror, &[FILTER], &missing).await?;
        self.fetch_refs(mirror, refspecs).await
    }

    /// A clone that was made with `--filter=tree:0` cannot send a commit whose tree it lacks. So the mirror reads its objects in place,
    /// and a fetch only copies the refs. Returns `false` for a URL.
    async fn borrow_objects(&self, mirror: &LocalRepository) -> Result<bool, ScmError> {
        let Some(objects) = objects_at(self.remote.location()).await else { return Ok(false) };
        mirror.with_files(move |path| fs::write(path.join("objects/info/alternates"), objects + "\n")).await?;
        Ok(true)
    }

    /// Fetches, and reads what is new.
    async fn update(
        &self,
        mirror: &LocalRepository,
        listing: &Listing,
        known: &Refs,
        commits: &Commits,
    ) -> Result<(Mirrored, Commits), ScmError> {
        self.fetch_all(mirror, listing).await?;
        let mirrored = read_refs(mirror).await?;
        // Commits that had no parents may have some now.
        let commits = if mirrored.refs.shallow == known.shallow { commits.clone() } else { commits.emptied() };
        let commits = commit_stream::read_new(mirror, &mirrored.refs, known, commits).await?;
        Ok((mirrored, commits))
    }
}

#[async_trait]
impl Upstream for Git {
    fn location(&self) -> &str {
        self.remote.location()
    }

    async fn fetch(&self, known: &Refs, commits: &Commits) -> Result<Option<(Refs, Commits)>, ScmError> {
        let (listing, heads) = self.list().await?;
        self.listed.send_replace(listing.clone());
        if self.is_as_known(&listing, heads.as_ref(), known) {
            return Ok(None);
        }
        if listing.ids().next().is_none() {
            return Ok((*known != Refs::default()).then(|| (Refs::default(), commits.emptied())));
        }
        let mirror = self.mirror.lock().await;
        let (mut mirrored, commits) = match self.update(&mirror, &listing, known, commits).await {
            Err(_) if mirror.discard_if_damaged().await? => self.update(&mirror, &listing, known, commits).await?,
            updated => updated?,
        };
        mirrored.refs.default_branch = self.default_branch(&mirrored.refs, known, heads).await?;
        let default_branch = mirrored.refs.default_branch.clone().unwrap_or_default();
        mirror.with_files(move |path| fs::write(path.join(DEFAULT_BRANCH_FILE), default_branch)).await?;
        let changed = (mirrored.refs != *known).then(|| (mirrored.refs.clone(), commits));
        *self.last() = Some(mirrored);
        Ok(changed)
    }

    async fn read_mirror(&self, commits: &Commits) -> Result<Option<(Refs, Commits)>, ScmError> {
        let mirror = self.mirror.lock().await;
        if !mirror.is_copy_of(self.remote.location()).await {
            return Ok(None);
        }
        let Mirrored { mut refs, .. } = read_refs(&mirror).await?;
        // The mirrors of earlier releases lack the file.
        let stored = mirror.with_files(|path| fs::read_to_string(path.join(DEFAULT_BRANCH_FILE))).await.ok();
        let stored = stored.filter(|name| has_branch(&refs, name));
        refs.default_branch = stored.or_else(|| Heads::parse("", false).default_branch(&refs));
        let commits = commit_stream::read_new(&mirror, &refs, &Refs::default(), commits.clone()).await?;
        Ok(Some((refs, commits)))
    }

    async fn tag(&self, name: &str) -> Result<Option<CommitId>, ScmError> {
        let listing = Listing::parse(&self.remote.list(Wanted::Tags).await?);
        let target = listing.tagged(name);
        // The remote does not tell that a tag is of a blob or a tree, but a fetch has.
        let is_no_commit = |last: &Mirrored| last.listing.tagged(name) == target && !last.refs.tags.contains_key(name);
        Ok(target.filter(|_| !self.last().as_ref().is_some_and(is_no_commit)).cloned())
    }

    fn diffs(&self) -> Option<&dyn DiffSource> {
        Some(self)
    }
}

/// The remote may have changed since it was listed, so the mirror is asked.
async fn read_refs(mirror: &LocalRepository) -> Result<Mirrored, ScmError> {
    // This fails if a ref's own object is missing. The tree behind an annotated tag may be filtered out.
    let listing = Listing::parse(&mirror.git("show-ref").args(["--dereference"]).run().await?);
    let types = object_types(mirror, listing.ids()).await?;
    let refs = listing.to_refs(&of_type(&types, "commit").collect());
    Ok(Mirrored { listing, refs: Refs { shallow: mirror.shallow_commits().await, ..refs } })
}

/// A line for each object, with its id and its type or `missing`.
async fn object_types(mirror: &LocalRepository, ids: impl Iterator<Item = &CommitId>) -> Result<String, ScmError> {
    let check = mirror.git("cat-file").args(["--batch-check=%(objectname) %(objecttype)", "--buffer"]);
    check.input(ids.collect::<BTreeSet<_>>()).run().await
}

fn of_type<'a>(types: &'a str, wanted: &'a str) -> impl Iterator<Item = &'a str> {
    types.lines().filter_map(move |line| line.strip_suffix(wanted)?.strip_suffix(' '))
}
