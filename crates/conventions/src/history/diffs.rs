//! The diffs that a node has fetched to examine reverts. Of the content of files, only hashes of changed lines are kept.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use plimsoll_ledger_domain::validation::CommitId;

use super::object_id::ObjectId;

const SUBMODULE_MODE: u32 = 0o160_000;

/// One version of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Blob {
    pub mode: u32,
    id: ObjectId,
}

/// Two versions of a file. A new file lacks the first, and a deleted file the second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Edit {
    pub old: Option<Blob>,
    pub new: Option<Blob>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileChange {
    pub path: String,
    pub edit: Edit,
}

/// How many times an edit adds each line. The count is negative for a line that it removes, and never zero.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lines(BTreeMap<u64, isize>);

#[derive(Debug, Default)]
pub struct Diffs {
    pub(super) files: BTreeMap<ObjectId, Vec<FileChange>>,
    pub(super) lines: BTreeMap<Edit, Lines>,
    /// The edits of binary files, and those that only change the mode, the order or the indentation.
    pub(super) opaque: BTreeSet<Edit>,
}

impl Blob {
    /// Reads a mode and an id as git prints them. `None` for the mode 0, which stands for no file.
    pub fn parse(mode: &str, id: &str) -> Option<Self> {
        let mode = u32::from_str_radix(mode, 8).ok().filter(|mode| *mode != 0)?;
        Some(Self { mode, id: ObjectId::parse(id)? })
    }

    pub fn id(&self) -> String {
        self.id.to_string()
    }

    /// The id of a submodule is a commit of another repository.
    pub const fn is_submodule(&self) -> bool {
        self.mode == SUBMODULE_MODE
    }
}

impl Diffs {
    /// Takes the files that a commit has changed since its first parent.
    pub fn insert_files(&mut self, commit: &CommitId, files: Vec<FileChange>) {
        self.files.extend(ObjectId::parse(commit.as_str()).map(|id| (id, files)));
    }

    pub fn insert_lines(&mut self, edit: Edit, mut lines: Lines) {
        if lines.is_empty() {
            self.opaque.insert(edit);
            // Each version counts as one line.
            edit.old.iter().for_each(|old| lines.remove(&format!("{} {}", old.mode, old.id)));
            edit.new.iter().for_each(|new| lines.add(&format!("{} {}", new.mode, new.id)));
        }
        self.lines.insert(edit, lines);
    }

    /// Fails with those of the edits whose lines have not been fetched.
    pub(super) fn require_lines(&self, mut edits: Vec<Edit>) -> Result<(), Vec<Edit>> {
        edits.retain(|edit| !self.lines.contains_key(edit));
        if edits.is_empty() { Ok(()) } else { Err(edits) }
    }

    /// The number of changed files and lines in it.
    pub fn size(&self) -> usize {
        let files: usize = self.files.values().map(|files| files.len().max(1)).sum();
        let lines: usize = self.lines.values().map(|lines| lines.0.len()).sum();
        files + lines
    }
}

impl Lines {
    pub fn add(&mut self, text: &str) {
        self.count_text(text, 1);
    }

    pub fn remove(&mut self, text: &str) {
        self.count_text(text, -1);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn total(&self) -> usize {
        self.0.values().map(|count| count.unsigned_abs()).sum()
    }

    pub(super) fn added(&self) -> usize {
        self.0.values().filter(|count| **count > 0).map(|count| count.unsigned_abs()).sum()
    }

    pub(super) fn removed(&self) -> usize {
        self.total() - self.added()
    }

    /// Adds the lines that another edit adds.
    pub(super) fn include_additions(&mut self, other: &Self) {
        for (line, count) in other.0.iter().filter(|(_, count)| **count > 0) {
            self.count(*line, *count);
        }
    }

    /// How many lines one of the two edits adds and the other removes.
    pub(super) fn overlap(&self, other: &Self) -> usize {
        self.opposite_to(other).map(|(_, count)| count.unsigned_abs()).sum()
    }

    /// Takes those lines out of both edits, and returns their number.
    pub(super) fn cancel(&mut self, other: &mut Self) -> usize {
        let opposite: Vec<_> = self.opposite_to(other).collect();
        for &(line, count) in &opposite {
            self.count(line, -count);
            other.count(line, count);
        }
        opposite.iter().map(|(_, count)| count.unsigned_abs()).sum()
    }

    /// The part of this edit that reverses the other one.
    fn opposite_to<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (u64, isize)> {
        let shorter = if self.0.len() < other.0.len() { self } else { other };
        shorter.0.keys().filter_map(|line| {
            let own = self.0.get(line)?;
            let others = other.0.get(line)?;
            (own.signum() != others.signum()).then(|| (*line, own.signum() * own.abs().min(others.abs())))
        })
    }

    /// Blank lines and lone brackets are in almost every diff, so they are left out.
    fn count_text(&mut self, text: &str, change: isize) {
        if text.contains(char::is_alphanumeric) {
            let mut hasher = DefaultHasher::new();
            text.trim().hash(&mut hasher);
            self.count(hasher.finish(), change);
        }
    }

    fn count(&mut self, line: u64, change: isize) {
        let count = self.0.entry(line).or_default();
        *count += change;
        if *count == 0 {
            self.0.remove(&line);
        }
    }
}
