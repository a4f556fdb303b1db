//! The writes that an engine commits together.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::iter;
use std::sync::Arc;

use byteview::ByteView;

use super::{Direction, EngineError, KeyRange, Row, Rows, Table};

/// The writes to one table. `None` removes a key. A [`ByteView`] holds up to 20 bytes without an allocation, and its clones share longer ones.
type Writes = BTreeMap<ByteView, Option<ByteView>>;

/// An atomic group of writes. A later write to a key replaces an earlier one of the same batch.
///
/// A clone is cheap: it shares the writes until one of the two is changed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    tables: Arc<[Writes; Table::EVERY.len()]>,
}

impl Batch {
    /// Sets a key of at least one byte: not every engine can hold the empty one, so to pass it is a bug and a panic.
    pub fn put(&mut self, table: Table, key: impl Into<ByteView>, value: impl Into<ByteView>) {
        let key = key.into();
        assert!(!key.is_empty(), "an empty key is put into {table:?}");
        self.tables_mut()[table.index()].insert(key, Some(value.into()));
    }

    /// Removes a key, present or not. The empty one is a bug, as in [`Batch::put`].
    pub fn remove(&mut self, table: Table, key: impl Into<ByteView>) {
        let key = key.into();
        assert!(!key.is_empty(), "an empty key is removed from {table:?}");
        self.tables_mut()[table.index()].insert(key, None);
    }

    fn tables_mut(&mut self) -> &mut [Writes; Table::EVERY.len()] {
        Arc::make_mut(&mut self.tables)
    }

    /// What the batch does to a key: nothing (`None`), remove it (`Some(None)`), or set it.
    pub fn get(&self, table: Table, key: &[u8]) -> Option<Option<&[u8]>> {
        self.tables[table.index()].get(key).map(Option::as_deref)
    }

    /// What the batch does to the keys of a range, in order.
    pub fn range(&self, table: Table, range: KeyRange) -> impl DoubleEndedIterator<Item = (&[u8], Option<&[u8]>)> {
        self.shared_range(table, range).map(|(key, value)| (key.as_ref(), value.as_deref()))
    }

    pub(crate) fn shared_range(
        &self,
        table: Table,
        range: KeyRange,
    ) -> impl DoubleEndedIterator<Item = (&ByteView, &Option<ByteView>)> {
        let rows = if range.is_void() {
            None
        } else {
            Some(self.tables[table.index()].range((range.start.map(ByteView::from), range.end.map(ByteView::from))))
        };
        rows.into_iter().flatten()
    }

    pub fn len(&self) -> usize {
        self.tables.iter().map(BTreeMap::len).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Adds the writes of a later batch: where both touch a key, the later one counts.
    pub(crate) fn append(&mut self, later: &Self) {
        for (table, later) in self.tables_mut().iter_mut().zip(later.tables.iter()) {
            table.extend(later.iter().map(|(key, value)| (key.clone(), value.clone())));
        }
    }

    /// Takes out the writes to a table and those after it.
    #[must_use]
    pub(crate) fn split_off(&mut self, first: Table) -> Self {
        let mut rest = Self::default();
        rest.tables_mut()[first.index()..].swap_with_slice(&mut self.tables_mut()[first.index()..]);
        rest
    }

    /// The writes, in the order of tables and keys; `None` removes. Ordered writes are what engines take fastest.
    pub(super) fn writes(&self) -> impl Iterator<Item = (Table, &ByteView, Option<&ByteView>)> {
        let tables = Table::EVERY.into_iter().zip(self.tables.iter());
        tables.flat_map(|(table, rows)| rows.iter().map(move |(key, value)| (table, key, value.as_ref())))
    }

    /// Copies of the writes, in the order of tables and keys; `None` removes.
    pub fn into_writes(self) -> impl Iterator<Item = (Table, Vec<u8>, Option<Vec<u8>>)> {
        let copies = self.writes().map(|(table, key, value)| (table, key.to_vec(), value.map(|value| value.to_vec())));
        Vec::from_iter(copies).into_iter()
    }
}

/// The rows of a scan, as they would be after `writes`, which are in ascending order. Rows are read as they are taken.
pub(crate) fn overlay<Bytes: AsRef<[u8]>>(
    mut writes: impl DoubleEndedIterator<Item = (Bytes, Option<Bytes>)>,
    stored: Rows<'_>,
    direction: Direction,
) -> impl Iterator<Item = Result<Row, EngineError>> {
    let is_forward = direction == Direction::Forward;
    let mut stored = stored.peekable();
    let mut writes = iter::from_fn(move || if is_forward { writes.next() } else { writes.next_back() }).peekable();
    let order = move |key: &[u8], other: &[u8]| if is_forward { key.cmp(other) } else { other.cmp(key) };
    iter::from_fn(move || {
        loop {
            let Some((key, _)) = writes.peek() else { return stored.next() };
            let written_to_stored = match stored.peek() {
                Some(Ok((stored_key, _))) => order(key.as_ref(), stored_key),
                Some(Err(_)) => Ordering::Greater,
                None => Ordering::Less,
            };
            match written_to_stored {
                Ordering::Greater => return stored.next(),
                // The write replaces the stored row.
                Ordering::Equal => drop(stored.next()),
                Ordering::Less => {}
            }
            if let Some((key, Some(value))) = writes.next() {
                return Some(Ok((key.as_ref().to_vec(), value.as_ref().to_vec())));
            }
        }
    })
}
