//! Tells readers whether a row, or any row of a kind, may have changed since they read it, without a look at the engine.

use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_storage::engine::{Batch, KeyRange, Table};

use super::layout;

/// The number of counters that all rows share.
const COUNTS: usize = 4_096;

/// When a row was read: it is as it was for as long as this stays the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AsOf(u64);

/// Of rows, how often they began to change or were changed: an odd count is of rows that change right now.
pub(super) struct RowChanges {
    counts: Box<[AtomicU64]>,
    hasher: ahash::RandomState,
}

impl Default for RowChanges {
    fn default() -> Self {
        let counts = (0..COUNTS).map(|_| AtomicU64::default()).collect();
        // A client that chooses colliding names only slows its own reads a little: the seeds need not be secret.
        Self { counts, hasher: ahash::RandomState::with_seeds(1, 2, 3, 4) }
    }
}

impl RowChanges {
    fn place(&self, key: &[u8]) -> usize {
        usize::try_from(self.hasher.hash_one(key) % COUNTS as u64).expect("less than the number of counts")
    }

    /// To be asked before the row is read. `None` while it changes. The [prefix of a kind](layout::kind_of) stands for all its rows.
    pub(super) fn as_of(&self, key: &[u8]) -> Option<AsOf> {
        let count = self.counts[self.place(key)].load(Ordering::SeqCst);
        count.is_multiple_of(2).then_some(AsOf(count))
    }

    /// Commits a batch. Where that fails, its rows seem to change for ever: their state is unknown.
    pub(super) fn around<Error>(
        &self,
        batch: Batch,
        commit: impl FnOnce(Batch) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let rows = batch.range(Table::LedgerState, KeyRange::prefix(&[]));
        let mut places: Vec<usize> =
            rows.flat_map(|(key, _)| [key, layout::kind_of(key)]).map(|key| self.place(key)).collect();
        places.sort_unstable();
        places.dedup();
        let count = || places.iter().for_each(|place| _ = self.counts[*place].fetch_add(1, Ordering::SeqCst));
        count();
        commit(batch)?;
        count();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(keys: &[&[u8]]) -> Batch {
        let mut batch = Batch::default();
        keys.iter().for_each(|key| batch.put(Table::LedgerState, key.to_vec(), Vec::new()));
        batch
    }

    #[test]
    fn a_commit_changes_the_version_only_of_the_rows_it_touches() {
        let changes = RowChanges::default();
        let before = changes.as_of(b"a").unwrap();
        let other = changes.as_of(b"b").unwrap();
        let committed = changes.around(batch(&[b"a"]), |_| {
            assert_eq!(changes.as_of(b"a"), None, "it changes right now");
            Ok::<_, ()>(())
        });
        assert_eq!(committed, Ok(()));
        assert!(changes.as_of(b"a").is_some_and(|after| after != before));
        assert_eq!(changes.as_of(b"b"), Some(other));
    }

    #[test]
    fn a_kind_changes_with_any_of_its_rows_in_the_same_tenant() {
        let changes = RowChanges::default();
        let kinds = || [b"acme\0a", b"acme\0b", b"else\0a"].map(|kind| changes.as_of(kind).unwrap());
        let before = kinds();
        changes.around(batch(&[b"acme\0a-row"]), |_| Ok::<_, ()>(())).unwrap();
        assert_ne!(kinds()[0], before[0]);
        assert_eq!(kinds()[1..], before[1..]);
    }

    #[test]
    fn rows_that_share_a_count_change_once() {
        let changes = RowChanges::default();
        let all: Vec<Vec<u8>> = (0..3 * COUNTS).map(|number| number.to_be_bytes().to_vec()).collect();
        let keys: Vec<&[u8]> = all.iter().map(Vec::as_slice).collect();
        changes.around(batch(&keys), |_| Ok::<_, ()>(())).unwrap();
        assert!(keys.iter().all(|key| changes.as_of(key).is_some()));
    }

    #[test]
    fn a_row_has_no_version_after_a_failed_commit() {
        let changes = RowChanges::default();
        assert_eq!(changes.around(batch(&[b"a"]), |_| Err(())), Err(()));
        assert_eq!(changes.as_of(b"a"), None);
    }
}
