//! The names that a document had before its moves, and for how long each was its own.

use std::collections::BTreeMap;

use plimsoll_domain::timestamp::UnixNanos;

/// An id that a document had. Other documents may have had it before and after.
#[derive(Debug, Clone)]
pub struct FormerName {
    pub artifact: String,
    /// When it took the name over, if another document had moved away from it.
    pub(super) from: Option<UnixNanos>,
    pub(super) left_at: UnixNanos,
    /// When the next document took the name over.
    pub(super) until: Option<UnixNanos>,
    /// Whether its history has gone with it to the next name.
    pub(super) is_copied: bool,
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
    is_copied: bool,
}

impl<'a> MoveLog<'a> {
    pub(super) fn note_move(&mut self, from: &'a [u8], to: &'a [u8], at: UnixNanos, is_copied: bool) {
        if from == to {
            return;
        }
        let source = self.0.entry(from).or_default();
        source.is_vacant = true;
        let mut moves = std::mem::take(&mut source.moves);
        moves.push(Move { from, takeovers: source.takeovers.len(), at, is_copied });
        self.0.entry(to).or_default().moves = moves;
    }

    /// Notes that a document has this name, with a status that was set at `since`.
    pub(super) fn note_document(&mut self, name: &'a [u8], since: UnixNanos) {
        if let Some(log) = self.0.get_mut(name).filter(|log| log.is_vacant) {
            log.is_vacant = false;
            log.takeovers.push(since);
        }
    }

    /// When the file at this name last moved here, if it has had the name before and has kept its history.
    pub(super) fn returned_at(&self, name: &'a [u8]) -> Option<UnixNanos> {
        let moves = &self.0.get(name)?.moves;
        let mut copied = moves.iter().rev().take_while(|moved| moved.is_copied);
        moves.last().filter(|_| copied.any(|moved| moved.from == name)).map(|last| last.at)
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
                is_copied: moved.is_copied,
            })
        };
        moves.filter(|moved| moved.from != name).filter_map(former_name).collect()
    }
}
