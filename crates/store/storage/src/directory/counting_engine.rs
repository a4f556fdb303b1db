//! Counts the commits of the ledger's engine, in a row of each commit.
//!
//! No index of the ledger can serve as its mark: a log is truncated, a copy is cleared, and a vote has no index. The count only grows.
//! Earlier releases leave its row alone, so it survives a downgrade.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_wire::record::v1;

use super::durable_mark::DurableMark;
use crate::engine::{Batch, Direction, Engine, EngineError, KeyRange, Rows, Table};

/// The key of the number of commits that the engine has had.
const COMMITS: &[u8] = b"commits";

/// It cannot be reopened: after a failure, the ledger is read-only until the next start.
pub(super) struct CountingEngine {
    engine: Arc<dyn Engine>,
    commits: AtomicU64,
    mark: Arc<DurableMark>,
}

impl CountingEngine {
    pub(super) fn over(engine: Arc<dyn Engine>, mark: Arc<DurableMark>) -> Result<Self, EngineError> {
        let commits = match engine.get(Table::LedgerMeta, COMMITS)? {
            Some(row) => v1::decode_number(&row).map_err(|error| EngineError::Damaged { detail: error.to_string() })?,
            None => 0,
        };
        Ok(Self { engine, commits: AtomicU64::new(commits), mark })
    }

    pub(super) fn commits(&self) -> u64 {
        self.commits.load(Ordering::Relaxed)
    }
}

impl Engine for CountingEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.engine.get(table, key)
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        self.engine.scan(table, range, direction)
    }

    /// The ledger has one writer, so the counts reach the engine in their order.
    fn commit(&self, mut batch: Batch) -> Result<(), EngineError> {
        let count = self.commits.fetch_add(1, Ordering::Relaxed) + 1;
        batch.put(Table::LedgerMeta, COMMITS.to_vec(), v1::encode_number(count));
        self.engine.commit(batch)?;
        self.mark.note_commit(count);
        Ok(())
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.mark.sync(&*self.engine)
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.engine.disk_bytes()
    }

    fn check(&self) -> Result<(), EngineError> {
        self.engine.check()
    }

    fn is_readable(&self) -> bool {
        self.engine.is_readable()
    }

    fn room_needed(&self) -> u64 {
        self.engine.room_needed()
    }
}
