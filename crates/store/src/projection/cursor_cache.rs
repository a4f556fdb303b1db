//! Cursors, and the cache that holds the durable ones.
//!
//! Every write replaces an entry, so an entry is a few numbers and needs no allocation but its key. The texts are made for each read.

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

#[derive(Debug, Clone, Copy)]
pub(crate) struct CursorEntry {
    token: Token,
    /// Whether a read finds the artifact.
    visible: bool,
}

impl CursorEntry {
    pub(crate) fn of(token: Token, head: &StoredHead) -> Self {
        Self { token, visible: head.projection.is_visible() }
    }

    /// The cursor, if a read finds the artifact.
    pub(crate) fn cursor(self, artifact: ArtifactId) -> Option<Cursor> {
        self.visible.then(|| Cursor { artifact, token: self.token, text: self.token.to_text().into() })
    }
}

/// Entries by key of [`crate::projection::layout::head`].
pub(crate) type Cursors = Cache<Vec<u8>, CursorEntry, EntryBytes, Hasher>;

#[derive(Debug, Clone)]
pub(crate) struct EntryBytes;

impl Weighter<Vec<u8>, CursorEntry> for EntryBytes {
    fn weight(&self, key: &Vec<u8>, _: &CursorEntry) -> u64 {
        (ENTRY_BYTES + key.len()) as u64
    }
}

pub(crate) fn cache(bytes: u64, hasher: Hasher) -> Cursors {
    let entries = usize::try_from(bytes / ENTRY_BYTES_USUAL).unwrap_or(usize::MAX);
    Cache::with(entries, bytes, EntryBytes, hasher, DefaultLifecycle::default())
}
