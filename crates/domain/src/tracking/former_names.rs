//! The names that a document had before its moves, and for how long each was its own.

use std::collections::BTreeMap;

use super::commits::{FileChange, FileCommit};
use crate::documents::task_list_folder;
use crate::timestamp::UnixNanos;

/// An id that a document had. Other documents may have had it before and after.
#[derive(Debug, Clone)]
pub struct FormerName {
    pub artifact: String,
    /// When it took the name over, if another document had moved away from it.
    pub(super) from: Option<UnixNanos>,
    pub(super) left_at: UnixNanos,
    /// When the next document took the name over.
    pub(super) until: Option<UnixNanos>,
}

/// The moves so far, by paths without their extensions.
#[derive(Default)]
pub(super) struct MoveLog<'a>(BTreeMap<&'a [u8], NameLog<'a>>);

#[derive(Default)]
struct NameLog<'a> {
    /// Whether its file has moved away, and no other has come.
    is_vacant: bool,
    takeovers: Vec<UnixNanos>,
    /// The moves that have brought its present file here.
    moves: Vec<Move<'a>>,
}

struct Move<'a> {
    from: &'a [u8],
    /// How often that name had been taken over by then.
    takeovers: usize,
    at: UnixNanos,
}

impl<'a> MoveLog<'a> {
    pub(super) fn note_move(&mut self, from: &'a [u8], to: &'a [u8], at: UnixNanos) {
        if from == to {
            return;
        }
        let source = self.0.entry(from).or_default();
        source.is_vacant = true;
        let mut moves = std::mem::take(&mut source.moves);
        moves.push(Move { from, takeovers: source.takeovers.len(), at });
        self.0.entry(to).or_default().moves = moves;
    }

    /// Notes that a document has this name, with a status that was set at `since`.
    pub(super) fn note_document(&mut self, name: &'a [u8], since: UnixNanos) {
        if let Some(log) = self.0.get_mut(name).filter(|log| log.is_vacant) {
            log.is_vacant = false;
            log.takeovers.push(since);
        }
    }

    /// The latest first. `id_of` gives the id for a name, if it can have one.
    pub(super) fn former_names(&self, name: &'a [u8], id_of: impl Fn(&[u8]) -> Option<String>) -> Vec<FormerName> {
        let moves = self.0.get(name).into_iter().flat_map(|log| log.moves.iter().rev());
        let former_name = |moved: &Move<'a>| {
            let (before, after) = self.0[moved.from].takeovers.split_at(moved.takeovers);
            let artifact = id_of(moved.from)?;
            Some(FormerName {
                artifact,
                from: before.last().copied(),
                left_at: moved.at,
                until: after.first().copied(),
            })
        };
        moves.filter(|moved| moved.from != name).filter_map(former_name).collect()
    }
}

/// The moves of a commit: for each new path, the old one.
///
/// Git sees no move if most lines change, as when one commit ticks the boxes of a task list and archives it. And it confuses lists that
/// are alike. So the name of the folder decides, where it is that of just one deleted and one added list in one folder of specs.
pub(super) fn moves_of(commit: &FileCommit) -> BTreeMap<&[u8], &[u8]> {
    let mut moves = BTreeMap::new();
    let mut lists: BTreeMap<&str, Vec<&FileChange>> = BTreeMap::new();
    for change in &commit.changes {
        if let Some(from) = &change.moved_from {
            moves.insert(change.path.as_slice(), from.as_slice());
        }
        if let Some(folder) = task_list_folder(&change.path).filter(|_| change.is_added || change.blob.is_none()) {
            lists.entry(without_date(folder)).or_default().push(change);
        }
    }
    for mut changes in lists.into_values() {
        changes.sort_by_key(|change| change.is_added);
        if let [deleted, added] = changes[..]
            && !deleted.is_added
            && added.is_added
            && added.path.starts_with(folder_of_specs(&deleted.path))
        {
            moves.retain(|_, from| *from != deleted.path.as_slice());
            moves.insert(added.path.as_slice(), deleted.path.as_slice());
        }
    }
    moves
}

/// `openspec/changes/` for `openspec/changes/add-queue/tasks.md`.
fn folder_of_specs(task_list: &[u8]) -> &[u8] {
    let above = task_list.rsplitn(3, |byte| *byte == b'/').nth(2);
    &task_list[..above.map_or(0, |folder| folder.len() + 1)]
}

/// OpenSpec archives `add-queue` as `2026-03-09-add-queue`.
fn without_date(folder: &str) -> &str {
    let is_date = |start: &str| start.replace(|character: char| character.is_ascii_digit(), "0") == "0000-00-00-";
    match folder.split_at_checked("0000-00-00-".len()) {
        Some((start, name)) if is_date(start) => name,
        _ => folder,
    }
}
