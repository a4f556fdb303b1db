//! The history of some files, as git tells it.

use std::collections::BTreeMap;

/// A commit, with its changes against its first parent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileCommit {
    pub id: String,
    /// `None` for the first commit of the clone.
    pub parent: Option<String>,
    /// The committer's time, in seconds since 1970. It is 0 if git cannot read it.
    pub committed_at_s: u64,
    /// Whether a shallow clone lacks its parents. It then seems to add all of its files.
    pub is_cut_off: bool,
    pub changes: Vec<FileChange>,
}

/// A path that a commit has changed. A move is two changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileChange {
    /// From the top of the repository, in any encoding.
    pub path: Vec<u8>,
    /// The new content. `None` if no regular file is there now: it is deleted, a symbolic link or a submodule.
    pub blob: Option<BlobId>,
    /// Whether nothing had this path before.
    pub is_added: bool,
    pub moved_from: Option<Vec<u8>>,
    /// Whether the pathspecs match it. The other paths are here because a file was moved from them.
    pub is_matched: bool,
}

/// The id of a file's content.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlobId(pub String);

/// All commits of the first-parent line, also those that change no document.
#[derive(Debug, Default)]
pub struct Line {
    /// Sorted.
    commits: Vec<String>,
}

impl Line {
    pub fn new(mut commits: Vec<String>) -> Self {
        commits.sort_unstable();
        Self { commits }
    }

    /// The commit that begins with these digits.
    pub fn find(&self, digits: &str) -> Option<&str> {
        let commit = self.commits.get(self.commits.partition_point(|commit| commit.as_str() < digits))?;
        commit.starts_with(digits).then_some(commit)
    }
}

/// The matching files after the last of these commits, by path.
pub fn current_files(commits: &[FileCommit]) -> BTreeMap<&[u8], &BlobId> {
    let mut files = BTreeMap::new();
    for change in commits.iter().flat_map(|commit| &commit.changes).filter(|change| change.is_matched) {
        match &change.blob {
            Some(blob) => files.insert(change.path.as_slice(), blob),
            None => files.remove(change.path.as_slice()),
        };
    }
    files
}
