//! Notes: small values that others keep in the store under a name of theirs.
//!
//! Notes are opaque to the store: their owners define content and version.

use crate::engine::{Direction, KeyRange, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::layout;
use crate::projection::projections::Projections;

/// The most bytes of a note: sled's limit for a value.
pub const NOTE_BYTES_MAX: usize = 192 << 10;

impl Projections {
    pub fn note(&self, name: &str) -> Result<Option<Vec<u8>>, ReadError> {
        Ok(self.engine.get(Table::Meta, &layout::note(name))?)
    }

    /// The notes whose names begin with a prefix.
    pub fn notes_with_prefix(&self, prefix: &str) -> impl Iterator<Item = Result<Vec<u8>, ReadError>> {
        let rows = self.engine.scan(Table::Meta, KeyRange::prefix(&layout::note(prefix)), Direction::Forward);
        rows.map(|row| Ok(row?.1))
    }

    /// Replaces the notes with these names atomically. Returns once they are durable.
    ///
    /// # Panics
    /// If one of them is longer than [`NOTE_BYTES_MAX`].
    pub async fn set_notes(&self, notes: Vec<(&str, Vec<u8>)>) -> Result<(), WriteError> {
        self.change_notes(notes.into_iter().map(|(name, note)| (name, Some(note))).collect()).await
    }

    /// The same, where `None` removes a note.
    ///
    /// # Panics
    /// If one of them is longer than [`NOTE_BYTES_MAX`].
    pub async fn change_notes(&self, notes: Vec<(&str, Option<Vec<u8>>)>) -> Result<(), WriteError> {
        assert!(
            notes.iter().flat_map(|(_, note)| note).all(|note| note.len() <= NOTE_BYTES_MAX),
            "a note has at most {NOTE_BYTES_MAX} bytes"
        );
        let notes = notes.into_iter().map(|(name, note)| (layout::note(name), note));
        self.write_durably(Work::Meta(notes.collect())).await
    }
}
