//! Numbers in an order that the caller defines. It stores no keys, so it needs about five bytes a number.

/// An insertion moves half a chunk on average, and a search reads the last number of a few chunks.
const CHUNK_ROWS_MAX: usize = if cfg!(test) { 8 } else { 512 };

#[derive(Default)]
pub(super) struct SortedRows {
    /// None is empty.
    chunks: Vec<Vec<u32>>,
    capacity: usize,
}

/// The place of a row, or the end. It is valid until the next change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    chunk: usize,
    offset: usize,
}

impl Place {
    pub(super) const START: Self = Self { chunk: 0, offset: 0 };
}

impl SortedRows {
    /// The place of the first row that is not before the one that is sought.
    pub(super) fn seek(&self, is_before: impl Fn(u32) -> bool) -> Place {
        let chunk = self.chunks.partition_point(|rows| is_before(rows[rows.len() - 1]));
        let offset = self.chunks.get(chunk).map_or(0, |rows| rows.partition_point(|row| is_before(*row)));
        Place { chunk, offset }
    }

    pub(super) const fn end(&self) -> Place {
        Place { chunk: self.chunks.len(), offset: 0 }
    }

    pub(super) fn get(&self, place: Place) -> Option<u32> {
        self.chunks.get(place.chunk).map(|rows| rows[place.offset])
    }

    /// The rows from one place up to another, without the latter.
    pub(super) fn between(&self, from: Place, to: Place) -> impl DoubleEndedIterator<Item = u32> {
        self.slices_between(from, to).flatten().copied()
    }

    pub(super) fn count_between(&self, from: Place, to: Place) -> usize {
        self.slices_between(from, to).map(<[_]>::len).sum()
    }

    pub(super) fn insert(&mut self, Place { chunk, offset }: Place, row: u32) {
        // Rows that arrive in their order fill each chunk before they begin the next.
        let (chunk, offset) = match self.chunks.last() {
            _ if chunk < self.chunks.len() => (chunk, offset),
            Some(last) if last.len() < CHUNK_ROWS_MAX => (chunk - 1, last.len()),
            _ => {
                self.chunks.push(Vec::new());
                (chunk, 0)
            }
        };
        let rows = &mut self.chunks[chunk];
        self.capacity -= rows.capacity();
        if rows.len() == rows.capacity() {
            rows.reserve_exact(rows.len().clamp(4, 64));
        }
        rows.insert(offset, row);
        let later = (rows.len() > CHUNK_ROWS_MAX).then(|| rows.split_off(CHUNK_ROWS_MAX / 2));
        if later.is_some() {
            rows.shrink_to_fit();
        }
        self.capacity += rows.capacity();
        if let Some(later) = later {
            self.capacity += later.capacity();
            self.chunks.insert(chunk + 1, later);
        }
    }

    pub(super) fn remove(&mut self, Place { chunk, offset }: Place) {
        let rows = &mut self.chunks[chunk];
        self.capacity -= rows.capacity();
        rows.remove(offset);
        if rows.len() < rows.capacity() / 4 {
            rows.shrink_to_fit();
        }
        if rows.is_empty() {
            self.chunks.remove(chunk);
        } else {
            self.capacity += rows.capacity();
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.capacity * size_of::<u32>() + self.chunks.capacity() * size_of::<Vec<u32>>()
    }

    fn slices_between(&self, from: Place, to: Place) -> impl DoubleEndedIterator<Item = &[u32]> {
        let chunks = if from < to { from.chunk..self.chunks.len().min(to.chunk + 1) } else { 0..0 };
        chunks.map(move |chunk| {
            let rows = &self.chunks[chunk];
            let start = if chunk == from.chunk { from.offset } else { 0 };
            &rows[start..if chunk == to.chunk { to.offset } else { rows.len() }]
        })
    }
}
