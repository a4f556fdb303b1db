//! From the commits that change files to the changes of each artifact's status.

use std::collections::BTreeMap;
use std::time::Duration;

use plimsoll_client::UnixNanos;
use plimsoll_scm::{BlobId, FileCommit};

/// The status of a file that is deleted or moved away.
const REMOVED: &str = "removed";

/// A node takes no longer id.
const ARTIFACT_BYTES_MAX: usize = 256;

/// What the history says about all matching files.
#[derive(Debug, Default)]
pub(super) struct Timelines {
    /// Sorted by id.
    pub(super) artifacts: Vec<Timeline>,
    /// The files of the newest commit that have no status.
    pub(super) without_status: Vec<String>,
    /// The files of the newest commit that cannot be artifacts.
    pub(super) skipped: Vec<Skipped>,
}

/// The statuses that one artifact has had.
#[derive(Debug)]
pub(super) struct Timeline {
    pub(super) artifact: String,
    /// Oldest first, and never empty.
    pub(super) changes: Vec<Change>,
    /// Whether the clone lacks commits before these.
    pub(super) is_shallow: bool,
}

/// A commit that gives an artifact another status.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) commit: String,
    pub(super) status: String,
    pub(super) date: Date,
    /// Whether it is the first commit of a shallow clone: the file may have had this status long before.
    pub(super) is_cut_off: bool,
}

/// When a commit was made.
#[derive(Debug, Clone, Copy)]
pub(super) enum Date {
    Past(UnixNanos),
    /// It is dated in the future. The last commit before it that is not has the time `after`, which is 1970 if there is none.
    Future {
        after: UnixNanos,
    },
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Skipped {
    pub(super) path: String,
    pub(super) reason: String,
}

impl Timeline {
    /// The status that the artifact should have.
    pub(super) fn status(&self) -> &str {
        &self.last().status
    }

    pub(super) fn last(&self) -> &Change {
        self.changes.last().expect("a timeline has a change")
    }
}

/// The files that have one id, while the commits are replayed.
#[derive(Default)]
struct Files<'a> {
    /// Their statuses, by path.
    present: BTreeMap<&'a [u8], Option<&'a str>>,
    changes: Vec<Change>,
}

impl Timelines {
    /// `commits` begins with the oldest. `statuses` has the blobs that have a status.
    pub(super) fn of(
        commits: &[FileCommit],
        statuses: &BTreeMap<BlobId, String>,
        prefix: &str,
        now: UnixNanos,
    ) -> Self {
        let mut by_stem: BTreeMap<&[u8], Files<'_>> = BTreeMap::new();
        let mut last_past = UnixNanos::default();
        for commit in commits {
            let time = UnixNanos::default().after(Duration::from_secs(commit.committed_at_s));
            let date = if time <= now {
                last_past = time;
                Date::Past(time)
            } else {
                Date::Future { after: last_past }
            };
            for change in &commit.changes {
                let present = &mut by_stem.entry(stem(&change.path)).or_default().present;
                match &change.blob {
                    Some(blob) => present.insert(&change.path, statuses.get(blob).map(String::as_str)),
                    None => present.remove(change.path.as_slice()),
                };
            }
            // Only after the whole commit: a file that gets another extension is neither removed nor there twice.
            for change in &commit.changes {
                by_stem.entry(stem(&change.path)).or_default().note(commit, date);
            }
        }
        let is_shallow = commits.first().is_some_and(|commit| commit.is_cut_off);
        let mut timelines = Self::default();
        for (stem, files) in by_stem {
            let paths = files.present.keys().map(|path| String::from_utf8_lossy(path).into_owned());
            match artifact_id(prefix, stem, files.present.len()) {
                Err(reason) => timelines.skipped.extend(paths.map(|path| Skipped { path, reason: reason.clone() })),
                Ok(artifact) => {
                    if files.present.values().any(Option::is_none) {
                        timelines.without_status.extend(paths);
                    }
                    if !files.changes.is_empty() {
                        timelines.artifacts.push(Timeline { artifact, changes: files.changes, is_shallow });
                    }
                }
            }
        }
        timelines
    }
}

impl Files<'_> {
    /// A file that loses its status, or shares its id with another file, leaves the artifact as it is.
    fn note(&mut self, commit: &FileCommit, date: Date) {
        let before = self.changes.last().map(|change| change.status.as_str());
        let status = match self.present.len() {
            0 => before.and(Some(REMOVED)),
            1 => self.present.values().find_map(|status| *status),
            _ => None,
        };
        if let Some(status) = status.filter(|status| Some(*status) != before) {
            let (status, is_cut_off) = (status.to_owned(), commit.is_cut_off);
            self.changes.push(Change { commit: commit.id.clone(), status, date, is_cut_off });
        }
    }
}

/// A path without its extension. The dots that a name begins with are part of it.
fn stem(path: &[u8]) -> &[u8] {
    let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
    let leading_dots = name.iter().take_while(|byte| **byte == b'.').count();
    match name.iter().rposition(|byte| *byte == b'.') {
        Some(dot) if dot > leading_dots => &path[..path.len() - name.len() + dot],
        _ => path,
    }
}

/// The id for the `files` that have this stem, or why they get none.
fn artifact_id(prefix: &str, stem: &[u8], files: usize) -> Result<String, String> {
    let id = prefix.to_owned() + str::from_utf8(stem).map_err(|_| "its path is not UTF-8")?;
    if id.len() > ARTIFACT_BYTES_MAX {
        Err(format!("its id would have {} bytes, and can have {ARTIFACT_BYTES_MAX}", id.len()))
    } else if id.contains(char::is_control) {
        Err("its id would have a control character".to_owned())
    } else if files > 1 {
        Err(format!("{files} files have the id {id}"))
    } else {
        Ok(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_extension_of_the_name_is_dropped() {
        for (path, expected) in [
            ("a/b.md", "a/b"),
            ("a/1.2.md", "a/1.2"),
            ("a.d/b", "a.d/b"),
            ("a/.b", "a/.b"),
            (".b.md", ".b"),
            ("b.", "b"),
        ] {
            assert_eq!(stem(path.as_bytes()), expected.as_bytes());
        }
    }
}
