//! Computes diffs in a scratch repository, which is deleted after each call. So the mirror holds trees and files only if the server
//! ignores filters.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use async_trait::async_trait;
use plimsoll_conventions::history::{Blob, Edit, FileChange, Lines};
use plimsoll_ledger_domain::validation::CommitId;
use tokio::task::spawn_blocking;

use super::Git;
use crate::files;
use crate::local::LocalRepository;
use crate::repository::ScmError;
use crate::upstream::DiffSource;

/// Bounds the size of the patch that is in memory at a time.
const EDITS_PER_PATCH: usize = 250;

/// Git treats larger files as binary, and does not load them.
const LARGE_FILES: &str = "core.bigFileThreshold=4m";

#[async_trait]
impl DiffSource for Git {
    async fn changed_files(&self, commits: &[(CommitId, CommitId)]) -> Result<Vec<Vec<FileChange>>, ScmError> {
        let Some((any_commit, _)) = commits.first() else { return Ok(Vec::new()) };
        let trees = self.trees_of(commits.iter().flat_map(|(commit, parent)| [commit, parent]).collect()).await?;
        let tree_of =
            |commit: &CommitId| trees.get(commit.as_str()).ok_or_else(|| ScmError::CommitNotFound(commit.clone()));
        let mut pairs = Vec::new();
        for (commit, parent) in commits {
            pairs.push(format!("{} {}", tree_of(parent)?, tree_of(commit)?));
        }
        let scratch = self.scratch.lock().await;
        let listing = async {
            self.fill(&scratch, any_commit, &trees.values().cloned().collect()).await?;
            let list =
                scratch.git("diff-tree").args(["--stdin", "-r", "--raw", "--no-renames", "--ignore-submodules=none"]);
            list.input(&pairs).run().await
        };
        let listing = listing.await;
        scratch.with_files(files::remove).await?;
        let changes = parse_apart(listing?, parse_listing).await?;
        // Git skips a pair whose tree it cannot read, and still succeeds.
        if changes.len() != commits.len() {
            return Err(ScmError::failed("the repository lacks the trees of some commits, as a partial clone does"));
        }
        Ok(changes)
    }

    async fn changed_lines(&self, edits: &[Edit]) -> Result<Vec<Lines>, ScmError> {
        let blobs: BTreeSet<Blob> = edits.iter().flat_map(|edit| [edit.old, edit.new]).flatten().collect();
        let Some(any_id) = blobs.first().and_then(|blob| CommitId::parse(&blob.id()).ok()) else {
            return Ok(Vec::new());
        };
        let ids = blobs.iter().filter(|blob| !blob.is_submodule()).map(Blob::id).collect();
        let scratch = self.scratch.lock().await;
        let lines = async {
            self.fill(&scratch, &any_id, &ids).await?;
            let mut lines = Vec::new();
            for chunk in edits.chunks(EDITS_PER_PATCH) {
                let mut by_index = parse_apart(patch(&scratch, chunk).await?, parse_patch).await?;
                lines.extend((0..chunk.len()).map(|index| by_index.remove(&index).unwrap_or_default()));
            }
            Ok(lines)
        };
        let lines = lines.await;
        scratch.with_files(files::remove).await?;
        lines
    }
}

impl Git {
    /// The id of each commit's tree, by the id of the commit.
    async fn trees_of(&self, commits: BTreeSet<&CommitId>) -> Result<BTreeMap<String, String>, ScmError> {
        let mirror = self.mirror.lock().await;
        let list = mirror.git("rev-list").args(["--no-walk=unsorted", "--format=%H=%T", "--stdin"]);
        let listing = list.input(commits).run().await?;
        let pairs = listing.lines().filter_map(|line| line.split_once('='));
        Ok(pairs.map(|(commit, tree)| (commit.to_owned(), tree.to_owned())).collect())
    }

    /// Makes a new repository with these objects. `any_id` shows the hash function. A repository on this machine is read in place.
    async fn fill(&self, scratch: &LocalRepository, any_id: &CommitId, ids: &BTreeSet<String>) -> Result<(), ScmError> {
        scratch.with_files(files::remove).await?;
        self.prepare(scratch, any_id).await?;
        if ids.is_empty() || self.borrow_objects(scratch).await? || self.borrow_from_mirror(scratch, ids).await? {
            return Ok(());
        }
        self.room.watch(scratch, self.remote.fetch_objects(scratch, ids)).await
    }

    /// A server that ignores filters has sent all objects already, and may refuse to send single ones: git does so over ssh, unless sshd
    /// accepts `GIT_PROTOCOL`. Returns whether the mirror has these objects.
    async fn borrow_from_mirror(&self, scratch: &LocalRepository, ids: &BTreeSet<String>) -> Result<bool, ScmError> {
        let mirror = self.mirror.lock().await;
        let types = mirror.git("cat-file").args(["--batch-check=%(objecttype)", "--buffer"]).input(ids).run().await;
        // For an object that a filter has left out, some versions of git fail instead of saying that it is missing.
        if types.ok().is_none_or(|types| types.contains("missing")) {
            return Ok(false);
        }
        let objects = mirror.with_files(|path| std::path::absolute(path.join("objects"))).await?;
        let line = [objects.as_os_str().as_encoded_bytes(), b"\n"].concat();
        scratch.with_files(move |path| fs::write(path.join("objects/info/alternates"), line)).await?;
        Ok(true)
    }
}

/// One call of git compares any pairs of blobs if they are put into two trees. Each file there is named by its index.
async fn patch(scratch: &LocalRepository, edits: &[Edit]) -> Result<String, ScmError> {
    let entry = |(index, blob): (usize, Option<Blob>)| {
        let blob = blob?;
        let kind = if blob.is_submodule() { "commit" } else { "blob" };
        Some(format!("{:o} {kind} {}\t{index}", blob.mode, blob.id()))
    };
    let old = edits.iter().map(|edit| edit.old).enumerate().filter_map(entry);
    let new = edits.iter().map(|edit| edit.new).enumerate().filter_map(entry);
    // An empty line ends a tree.
    let make_trees = scratch.git("mktree").args(["--batch"]).input(old).input([""]).input(new).input([""]);
    let trees = make_trees.run().await?;
    let compare = scratch.git("diff-tree").setting(LARGE_FILES);
    compare.args(["--patch", "--unified=0", "--no-renames", "--ignore-submodules=none"]).args(trees.lines()).run().await
}

/// The output can have many megabytes, so it is parsed on a blocking thread.
async fn parse_apart<Parsed: Send + 'static>(output: String, parse: fn(&str) -> Parsed) -> Result<Parsed, ScmError> {
    spawn_blocking(move || parse(&output))
        .await
        .map_err(|error| ScmError::failed(format!("cannot read a diff: {error}")))
}

/// Each pair of trees has a heading, and then a line `:MODE MODE ID ID STATUS<tab>PATH` for each file. Unusual paths stay quoted.
fn parse_listing(listing: &str) -> Vec<Vec<FileChange>> {
    let mut commits: Vec<Vec<FileChange>> = Vec::new();
    for line in listing.lines() {
        let Some((fields, path)) = line.strip_prefix(':').and_then(|line| line.split_once('\t')) else {
            commits.push(Vec::new());
            continue;
        };
        if let [old_mode, new_mode, old_id, new_id, _] = fields.split(' ').collect::<Vec<_>>()[..]
            && let Some(changes) = commits.last_mut()
        {
            let edit = Edit { old: Blob::parse(old_mode, old_id), new: Blob::parse(new_mode, new_id) };
            changes.push(FileChange { path: path.to_owned(), edit });
        }
    }
    commits
}

/// Returns the lines of each file of a [`patch`], by its index.
fn parse_patch(patch: &str) -> BTreeMap<usize, Lines> {
    let mut files = BTreeMap::<usize, Lines>::new();
    for section in patch.split("\ndiff --git ") {
        let heading = section.lines().next().unwrap_or_default();
        let Some(index) = heading.rsplit('/').next().and_then(|name| name.parse().ok()) else { continue };
        let lines = files.entry(index).or_default();
        for line in section.lines().skip_while(|line| !line.starts_with("@@")) {
            match line.split_at_checked(1) {
                Some(("+", text)) => lines.add(text),
                Some(("-", text)) => lines.remove(text),
                _ => {}
            }
        }
    }
    files
}
