//! Cursors, and the cache that holds the durable ones.
//!
//! Every write replaces an entry, so an entry is a few numbers, and shares its key with the batch. The texts are made for each read.

use byteview::ByteView;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::Token;
use plimsoll_wire::record::v2::StoredHead;
use quick_cache::Weighter;
use quick_cache::sync::{Cache, DefaultLifecycle};

use crate::projection::shared::Hasher;

/// The approximate size of an entry without its key: its slots in the cache, and what the allocator adds to the key.
const ENTRY_BYTES: usize = 104;

/// The usual size of an entry, from which the cache estimates their number.
const ENTRY_BYTES_USUAL: u64 = 140;

/// The state of an artifact as of a commit, and the token that names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    pub artifact: ArtifactId,
    /// Names its state.
    pub token: Token,
    pub text: Box<str>,
}

/// The version of an artifact that has any fact here, and whether reads find it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CursorEntry {
    pub token: Token,
    pub presence: Presence,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    Projected,
    /// A tombstone hides its transitions, or they are undone, or they turned out to belong to another artifact.
    Retired,
    /// Only callbacks or titles are here, ahead of the transition with its status.
    Incomplete,
}

impl CursorEntry {
    pub(crate) fn of(token: Token, head: &StoredHead) -> Self {
        let has_history = head.history.apart.is_some() || !head.history.recent.is_empty();
        let presence = match &head.projection {
            projection if projection.is_visible() => Presence::Projected,
            projection if projection.tombstone.is_none() && !projection.has_undo_marks && has_history => {
                Presence::Incomplete
            }
            _ => Presence::Retired,
        };
        Self { token, presence }
    }

    /// The cursor, if a read finds the artifact.
    pub fn cursor(self, artifact: ArtifactId) -> Option<Cursor> {
        let is_projected = self.presence == Presence::Projected;
        is_projected.then(|| Cursor { artifact, token: self.token, text: self.token.to_text().into() })
    }

    /// The version, if the artifact is retired.
    pub fn retired_version(self) -> Option<Token> {
        (self.presence == Presence::Retired).then_some(self.token)
    }
}

/// Entries by key of [`crate::projection::layout::head`].
pub(crate) type Cursors = Cache<ByteView, CursorEntry, EntryBytes, Hasher>;

#[derive(Debug, Clone)]
pub(crate) struct EntryBytes;

impl Weighter<ByteView, CursorEntry> for EntryBytes {
    fn weight(&self, key: &ByteView, _: &CursorEntry) -> u64 {
        (ENTRY_BYTES + key.len()) as u64
    }
}

pub(crate) fn cache(bytes: u64, hasher: Hasher) -> Cursors {
    let entries = usize::try_from(bytes / ENTRY_BYTES_USUAL).unwrap_or(usize::MAX);
    Cache::with(entries, bytes, EntryBytes, hasher, DefaultLifecycle::default())
}
