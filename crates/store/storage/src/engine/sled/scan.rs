//! A scan that holds the database only while it reads a few rows ahead.
//!
//! sled's own iterator keeps the database open, and a compaction has to close it. That iterator has no snapshot either, so nothing is lost
//! by starting a new one after the last key.

use std::collections::VecDeque;
use std::ops::Bound;

use super::{Files, prefixed, translate};
use crate::engine::reopening::Reopenable;
use crate::engine::{Direction, EngineError, KeyRange, Row, Table, catch_panic};

/// Many scans want only their first row. So the first read takes one, and each later read this many times as many as the one before.
const GROWTH: usize = 4;
const READ_ROWS_MAX: usize = 256;
const READ_BYTES_MAX: usize = 256 << 10;

pub(super) struct Scan<'a> {
    files: &'a Reopenable<Files>,
    table: Table,
    direction: Direction,
    /// The keys that are not read yet; `None` after the last row or an error.
    rest: Option<KeyRange>,
    ahead: VecDeque<Result<Row, EngineError>>,
    read_rows: usize,
}

impl<'a> Scan<'a> {
    pub(super) const fn new(files: &'a Reopenable<Files>, table: Table, range: KeyRange, direction: Direction) -> Self {
        Self { files, table, direction, rest: Some(range), ahead: VecDeque::new(), read_rows: 1 }
    }

    fn read_ahead(&mut self, mut range: KeyRange) -> Result<(), EngineError> {
        let files = self.files.files()?;
        let bound = |bound: &Bound<Vec<u8>>, unbounded| match bound {
            Bound::Unbounded => unbounded,
            bound => bound.as_ref().map(|key| prefixed(self.table, key)),
        };
        let start = bound(&range.start, Bound::Included(vec![self.table.number()]));
        let end = bound(&range.end, Bound::Excluded(vec![self.table.number() + 1]));
        let mut rows = files.database.range::<Vec<u8>, _>((start, end));
        let mut bytes = 0;
        while let Some(row) = if self.direction == Direction::Forward { rows.next() } else { rows.next_back() } {
            let (key, value) = row.map_err(translate)?;
            self.ahead.push_back(Ok((key[1..].to_vec(), value.to_vec())));
            bytes += value.len();
            if self.ahead.len() >= self.read_rows || bytes >= READ_BYTES_MAX {
                let passed = if self.direction == Direction::Forward { &mut range.start } else { &mut range.end };
                *passed = Bound::Excluded(key[1..].to_vec());
                self.rest = Some(range);
                self.read_rows = (self.read_rows * GROWTH).min(READ_ROWS_MAX);
                break;
            }
        }
        Ok(())
    }
}

impl Iterator for Scan<'_> {
    type Item = Result<Row, EngineError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ahead.is_empty()
            && let Some(range) = self.rest.take().filter(|range| !range.is_void())
            && let Err(error) = catch_panic(|| self.read_ahead(range))
        {
            self.ahead.push_back(Err(error));
        }
        self.ahead.pop_front()
    }
}
