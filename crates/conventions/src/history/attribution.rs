//! Attributes the diff of a revert to the earlier commits whose changes it reverses, file by file.
//!
//! If the revert restores an earlier version of a file, the ids of the blobs show which edits it undoes. Otherwise the lines are compared:
//! a line that the revert removes belongs to a commit that added it, and a line that it adds belongs to a commit that removed it.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::diffs::{Diffs, Edit, FileChange, Lines};
use super::graph::Vertex;

/// The share of an edit that is undone entirely.
pub(super) const WHOLE: usize = 1_000;

/// The most earlier edits whose lines are compared with one revert. Each file gets at least its latest edit.
const EDITS_MAX: usize = 2_000;

/// In a commit with more files, renames are not looked for.
const RENAMED_FILES_MAX: usize = 1_000;

/// What a revert does to one file.
pub(super) struct RevertedFile<'a> {
    pub(super) change: &'a FileChange,
    /// The earlier edits of the file, newest first.
    earlier: Vec<(Vertex, Edit)>,
    pub(super) undone: Vec<UndoneEdit>,
    /// The lines of the revert that reverse no earlier edit.
    pub(super) unexplained: Lines,
}

#[derive(Clone, Copy)]
pub(super) struct UndoneEdit {
    pub(super) commit: Vertex,
    pub(super) edit: Edit,
    /// Up to [`WHOLE`].
    pub(super) share: usize,
    /// How many of its lines are reversed. They are not counted if a version from before the edit is restored.
    pub(super) lines: usize,
    /// Whether the revert brings back a line or a version that the edit had replaced.
    pub(super) restores: bool,
    /// Whether the revert could as well undo something else.
    pub(super) is_ambiguous: bool,
}

pub(super) struct Attribution<'a> {
    pub(super) files: Vec<RevertedFile<'a>>,
    /// The lines that the revert adds and no earlier commit has removed. Both counts are 0 if it only restores versions.
    new_lines: usize,
    /// The lines that it removes or restores.
    pub(super) reversed_lines: usize,
}

impl<'a> Attribution<'a> {
    /// `earlier` has commits with their files, newest first. Lines are compared with at most `depth` edits of each file.
    ///
    /// # Errors
    /// The edits whose lines are needed, and are not in `diffs`.
    pub(super) fn of(
        revert: &'a [FileChange],
        earlier: &[(Vertex, &'a [FileChange])],
        depth: usize,
        diffs: &Diffs,
    ) -> Result<Self, Vec<Edit>> {
        let mut files = with_earlier_edits(revert, earlier);
        files.iter_mut().for_each(RevertedFile::find_restored_version);
        let unrestored = files.iter().filter(|file| file.undone.is_empty()).count();
        let mut attribution = Self { files, new_lines: 0, reversed_lines: 0 };
        if unrestored == 0 {
            return Ok(attribution);
        }
        let depth = (EDITS_MAX / unrestored).clamp(1, depth);
        let mut needed = Vec::new();
        for file in &mut attribution.files {
            file.earlier.truncate(if file.undone.is_empty() { depth } else { 0 });
            needed.push(file.change.edit);
            needed.extend(file.earlier.iter().map(|(_, edit)| *edit));
        }
        diffs.require_lines(needed)?;
        attribution.compare_lines(diffs);
        Ok(attribution)
    }

    /// Whether the earlier commits account for the whole diff.
    pub(super) fn is_complete(&self) -> bool {
        self.files.iter().all(|file| file.unexplained.is_empty())
    }

    pub(super) const fn is_mostly_new(&self) -> bool {
        self.new_lines > self.reversed_lines
    }

    fn compare_lines(&mut self, diffs: &Diffs) {
        let mut new = Lines::default();
        for file in self.files.iter().filter(|file| file.undone.is_empty()) {
            let (_, unexplained) = file.match_lines(diffs.lines[&file.change.edit].clone(), diffs);
            new.include_additions(&unexplained);
        }
        for file in &mut self.files {
            let mut own = diffs.lines[&file.change.edit].clone();
            // Lines that move to another file are not undone.
            let moved = own.cancel(&mut new);
            let remaining = own.total();
            if file.undone.is_empty() || moved > remaining {
                (file.undone, file.unexplained) = file.match_lines(own, diffs);
            }
            self.reversed_lines += remaining - file.unexplained.added();
        }
        self.new_lines = new.added();
    }
}

impl RevertedFile<'_> {
    /// Walks back through the versions of the file. If it reaches the one that the revert writes, all edits on the way are undone.
    fn find_restored_version(&mut self) {
        let mut version = self.change.edit.old;
        let mut undone = Vec::new();
        for &(commit, edit) in &self.earlier {
            if edit.new != version {
                continue;
            }
            let restores = self.change.edit.new.is_some();
            undone.push(UndoneEdit { commit, edit, share: WHOLE, lines: 0, restores, is_ambiguous: false });
            version = edit.old;
            if version == self.change.edit.new {
                self.undone = undone;
                return;
            }
        }
    }

    /// Returns the edits that these lines reverse, and the lines that are left.
    fn match_lines(&self, mut own: Lines, diffs: &Diffs) -> (Vec<UndoneEdit>, Lines) {
        let mut earlier = self.earlier.clone();
        // Many commits add a line such as `return nil`. The best match gets it, and among equal matches the newest.
        earlier.sort_by_cached_key(|(_, edit)| Reverse(own.overlap(&diffs.lines[edit])));
        let mut undone = Vec::new();
        for (commit, edit) in earlier {
            let of_edit = &diffs.lines[&edit];
            if own.overlap(of_edit) > 0 {
                let added_before = own.added();
                let lines = own.cancel(&mut of_edit.clone());
                let share = WHOLE * lines / of_edit.total();
                let restores = own.added() < added_before;
                undone.push(UndoneEdit { commit, edit, share, lines, restores, is_ambiguous: false });
            }
        }
        self.add_ambiguous_edits(&mut undone, diffs);
        (undone, own)
    }

    /// Lines are compared without their positions, so some edits cannot be told apart.
    fn add_ambiguous_edits(&self, undone: &mut Vec<UndoneEdit>, diffs: &Diffs) {
        // Two commits have added the same lines in different places.
        for index in 0..undone.len() {
            let found = undone[index];
            let lines = &diffs.lines[&found.edit];
            let older = self.earlier.iter().filter(|(commit, _)| *commit < found.commit);
            for &(commit, edit) in older.take_while(|(_, edit)| diffs.lines[edit].overlap(lines) == 0) {
                if diffs.lines[&edit] == *lines && undone.iter().all(|known| known.commit != commit) {
                    undone[index].is_ambiguous = true;
                    undone.push(UndoneEdit { commit, edit, is_ambiguous: true, ..found });
                }
            }
        }
        // A revert that only reorders lines probably undoes the latest edit that did so too.
        if undone.is_empty()
            && diffs.opaque.contains(&self.change.edit)
            && let Some(&(commit, edit)) = self.earlier.iter().find(|(_, edit)| diffs.opaque.contains(edit))
        {
            undone.push(UndoneEdit { commit, edit, share: WHOLE, lines: 0, restores: false, is_ambiguous: true });
        }
    }
}

/// Collects the history of each file of the revert, across renames.
fn with_earlier_edits<'a>(revert: &'a [FileChange], earlier: &[(Vertex, &'a [FileChange])]) -> Vec<RevertedFile<'a>> {
    let empty =
        |change| RevertedFile { change, earlier: Vec::new(), undone: Vec::new(), unexplained: Lines::default() };
    let mut files: Vec<_> = revert.iter().map(empty).collect();
    let mut by_path: BTreeMap<&str, usize> = revert.iter().map(|change| change.path.as_str()).zip(0..).collect();
    for &(commit, changes) in earlier {
        let mut former_paths = Vec::new();
        for change in changes {
            let Some(&index) = by_path.get(change.path.as_str()) else { continue };
            let mut edit = change.edit;
            // If the revert has both paths, it may undo the rename itself.
            if let Some(source) = source_of_rename(change, changes)
                && !by_path.contains_key(source.path.as_str())
            {
                edit.old = source.edit.old;
                former_paths.push((source.path.as_str(), index));
            }
            if edit.old != edit.new {
                files[index].earlier.push((commit, edit));
            }
        }
        by_path.extend(former_paths);
    }
    files
}

/// For a new file: the file that the same commit deletes, with the same content, or else the same name, or else as its only other change
/// to the list of files.
fn source_of_rename<'a>(change: &FileChange, of_commit: &'a [FileChange]) -> Option<&'a FileChange> {
    if change.edit.old.is_some() || of_commit.len() > RENAMED_FILES_MAX {
        return None;
    }
    let deleted = || of_commit.iter().filter(|other| other.edit.new.is_none());
    let added = of_commit.iter().filter(|other| other.edit.old.is_none());
    if added.count() == 1 && deleted().count() == 1 {
        return deleted().next();
    }
    let same_content = deleted().find(|other| other.edit.old == change.edit.new);
    same_content.or_else(|| deleted().find(|other| other.path.rsplit('/').next() == change.path.rsplit('/').next()))
}
