//! Follows files back through their moves, as `git log --follow` does for one file.
//!
//! Git finds a move only if it sees both paths. So each commit that adds a file is compared with its parent as a whole. A source that the
//! pathspecs do not match gets a log of its own, which may lead to further moves.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use plimsoll_conventions::tracking::FileCommit;

use super::{AS_IN_A_PARTIAL_CLONE, FileLog, read_all};
use crate::repository::ScmError;

/// Git compares each file with each pathspec. For more paths than these, their folders are logged.
const PATHSPECS_MAX: usize = 32;

/// `-l` bounds the files of a commit that are compared by their content. Files that are moved unchanged are always found.
const DIFF_OPTIONS: [&str; 8] =
    ["--stdin", "-r", "-z", "--name-status", "--find-renames", "-l5000", "--diff-filter=R", "--no-relative"];

const DOCUMENTS_ONLY: [&str; 9] = [
    "--",
    ":(top)*.md",
    ":(top)*.mdx",
    ":(top)*.rst",
    ":(top)*.txt",
    ":(top)*.adoc",
    ":(top)*.yaml",
    ":(top)*.toml",
    ":(top)*.xml",
];

type Path = Vec<u8>;

/// By commit: where each path was moved from.
type Moves = BTreeMap<String, BTreeMap<Path, Path>>;

impl FileLog {
    pub(super) async fn with_moves(
        &self,
        matching: Vec<FileCommit>,
        line: &[String],
    ) -> Result<Vec<FileCommit>, ScmError> {
        let positions: BTreeMap<&str, usize> = line.iter().map(String::as_str).zip(0..).collect();
        let position = |commit: &FileCommit| positions.get(commit.id.as_str()).copied();
        let mut commits: BTreeMap<_, _> = matching.into_iter().map(|commit| (position(&commit), commit)).collect();
        let (mut moves, mut followed) = (Moves::new(), BTreeSet::new());
        loop {
            self.find_moves(commits.values(), &mut moves).await?;
            let mut sources: BTreeSet<Path> =
                commits.values_mut().flat_map(|commit| note_moves(commit, &moves)).collect();
            sources.retain(|path| followed.insert(path.clone()));
            if sources.is_empty() {
                return Ok(commits.into_values().collect());
            }
            for mut commit in self.log(&self.head, &pathspecs_for(&sources)).await? {
                let mut changes = std::mem::take(&mut commit.changes);
                changes.retain(|change| sources.contains(&change.path));
                changes.iter_mut().for_each(|change| change.is_matched = false);
                if !changes.is_empty() {
                    commits.entry(position(&commit)).or_insert(commit).changes.append(&mut changes);
                }
            }
        }
    }

    /// Adds the moves of those commits that add a file, and that `moves` does not have yet.
    async fn find_moves(&self, commits: impl Iterator<Item = &FileCommit>, moves: &mut Moves) -> Result<(), ScmError> {
        let mut pairs = Vec::new();
        for commit in commits.filter(|commit| commit.changes.iter().any(|change| change.is_added)) {
            if let Some(parent) = commit.parent.as_ref().filter(|_| !moves.contains_key(&commit.id)) {
                pairs.push(format!("{} {parent}", commit.id));
                moves.insert(commit.id.clone(), BTreeMap::new());
            }
        }
        if pairs.is_empty() {
            return Ok(());
        }
        let mut output = read_all(self.git("diff-tree").args(DIFF_OPTIONS).input(pairs.clone())).await;
        if output.is_err() {
            // A clone with `--filter=blob:limit=1m` has all documents, but lacks a large program that the same commit deletes.
            output = read_all(self.git("diff-tree").args(DIFF_OPTIONS).args(DOCUMENTS_ONLY).input(pairs)).await;
        }
        let output = output
            .map_err(|error| ScmError::failed(format!("{error}. Files may be missing, {AS_IN_A_PARTIAL_CLONE}")))?;
        parse(&output, moves).ok_or_else(|| ScmError::failed("git diff-tree: its output has an unknown form"))
    }
}

/// NUL ends each field: a commit, or `R` with a score and then two paths.
fn parse(output: &[u8], moves: &mut Moves) -> Option<()> {
    let mut fields = output.split(|byte| *byte == 0).filter(|field| !field.is_empty());
    let mut commit = "";
    while let Some(field) = fields.next() {
        if field.starts_with(b"R") {
            let (from, to) = (fields.next()?, fields.next()?);
            moves.get_mut(commit)?.insert(to.to_vec(), from.to_vec());
        } else {
            commit = str::from_utf8(field).ok()?.trim();
        }
    }
    Some(())
}

/// Sets `moved_from`. Returns the sources that the commit has no change for yet.
fn note_moves(commit: &mut FileCommit, moves: &Moves) -> Vec<Path> {
    let Some(moves) = moves.get(&commit.id).filter(|moves| !moves.is_empty()) else { return Vec::new() };
    for change in &mut commit.changes {
        change.moved_from = moves.get(&change.path).cloned();
    }
    let known: BTreeSet<&Path> = commit.changes.iter().map(|change| &change.path).collect();
    commit.changes.iter().filter_map(|change| change.moved_from.clone()).filter(|path| !known.contains(path)).collect()
}

fn pathspecs_for(paths: &BTreeSet<Path>) -> Vec<OsString> {
    let mut paths: BTreeSet<&[u8]> = paths.iter().map(Vec::as_slice).collect();
    while paths.len() > PATHSPECS_MAX {
        paths = paths.iter().map(|path| &path[..path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)]).collect();
    }
    paths.into_iter().map(|path| OsString::from_vec([b":(top,literal)", path].concat())).collect()
}
