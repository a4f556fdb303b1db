//! Merges tables on a thread of its own.
//!
//! fjall's one worker writes memtables out and merges tables, one after the other: during a merge of seconds nothing is written
//! out, and commits wait. Two workers would do, but the first of them asks itself without a pause whether the second is done. So the
//! merges are done here, by fjall's own rules, earlier than the worker would do them, which then finds none to do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use ::fjall::compaction::Leveled;
use ::fjall::{AbstractTree as _, Database, Keyspace};
use lsm_tree::compaction::{CompactionStrategy, PullDown};
use parking_lot::{Mutex, MutexGuard};

use super::errors::translate_lsm;
use super::reclaimer::Reclaimer;
use super::writeback;
use crate::engine::{EngineError, catch_panic};

/// The size of compacted tables: small, so that no compaction takes long or needs much space.
pub(super) const TABLE_BYTES: u64 = 16 * 1024 * 1024;

/// The number of tables in level zero that starts a compaction. Each one rewrites level one: with four, a young store accepts 7 % fewer
/// posts of 30 refs. Reads are not affected.
const MERGES_FROM: u8 = 8;

/// lsm-tree merges a table with at most fifty times the size of a table from the next level.
const OVERLAP_BYTES_MAX: u64 = 50 * TABLE_BYTES;

/// How often it is looked for tables that are still being written out.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The compaction thread. Dropping it waits for the running compaction.
pub(super) struct Compactor {
    /// Dropped first, which ends the thread.
    wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
    failure: Arc<Mutex<Option<EngineError>>>,
    modes: Arc<Modes>,
}

/// How the thread merges a keyspace.
#[derive(Debug, Clone, Copy, Default)]
enum Mode {
    #[default]
    Leveled,
    /// A full compaction merges two levels, perhaps for minutes. Level zero must not wait for them, so it goes to level one.
    OnlyLevelZero,
}

/// The mode of each keyspace, by its id. The thread holds the lock while it merges that keyspace.
struct Modes(BTreeMap<u64, Mutex<Mode>>);

impl Modes {
    fn of(&self, keyspace: &Keyspace) -> MutexGuard<'_, Mode> {
        self.0[&keyspace.id()].lock()
    }
}

/// Keeps the thread out of the deeper levels of a keyspace, until it is dropped.
pub(super) struct Claim<'a> {
    compactor: &'a Compactor,
    keyspace: &'a Keyspace,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        *self.compactor.modes.of(self.keyspace) = Mode::Leveled;
        self.compactor.wake();
    }
}

impl Compactor {
    /// Starts the thread.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub(super) fn begin(
        database: Database,
        keyspaces: Vec<Keyspace>,
        reclaimer: Reclaimer,
        sync_failed: Arc<AtomicBool>,
    ) -> std::io::Result<Self> {
        let (wake, woken) = mpsc::sync_channel(1);
        let failure = Arc::<Mutex<Option<EngineError>>>::default();
        let failed = Arc::clone(&failure);
        let modes = Arc::new(Modes(keyspaces.iter().map(|keyspace| (keyspace.id(), Mutex::default())).collect()));
        let merger = Merger { database, keyspaces, modes: Arc::clone(&modes), reclaimer, sync_failed, woken };
        let work = move || {
            if let Err(error) = catch_panic(|| merger.run()) {
                *failed.lock() = Some(error);
            }
        };
        let thread = thread::Builder::new().name("plimsoll-merger".to_owned()).spawn(work)?;
        let compactor = Self { wake: Some(wake), thread: Some(thread), failure, modes };
        compactor.wake();
        Ok(compactor)
    }

    /// Signals that there is, or will be, another table.
    pub(super) fn wake(&self) {
        match self.wake.as_ref().map(|wake| wake.try_send(())) {
            // It is awake; or it has failed, which is reported elsewhere.
            None | Some(Ok(()) | Err(TrySendError::Full(()) | TrySendError::Disconnected(()))) => {}
        }
    }

    /// Claims a keyspace for a step of a full compaction. Waits if the thread is merging it.
    pub(super) fn claim<'a>(&'a self, keyspace: &'a Keyspace) -> Claim<'a> {
        *self.modes.of(keyspace) = Mode::OnlyLevelZero;
        Claim { compactor: self, keyspace }
    }

    /// The error that stopped the compactor. It is returned once.
    pub(super) fn failure(&self) -> Option<EngineError> {
        self.failure.lock().take()
    }
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.wake = None;
        if let Some(thread) = self.thread.take() {
            // One that panicked has said so.
            let _ = thread.join();
        }
    }
}

/// How many tables of level zero are merged. A keyspace keeps the rules it was made with, by which the worker merges: where those say
/// fewer, as fjall's own do, so does this.
pub(super) fn merges_from(keyspace: &Keyspace) -> u8 {
    let rules = keyspace.config.compaction_strategy.get_config();
    let threshold = rules.iter().find(|(name, _)| *name == "leveled_l0_threshold");
    threshold.and_then(|(_, value)| value.first().copied()).unwrap_or(MERGES_FROM).min(MERGES_FROM)
}

/// About how many bytes the next merge of a keyspace may write. Level zero is merged with all of the next one, which is not given more
/// once it has as many tables as level zero may have; of others one table is, with those that it overlaps.
pub(super) fn largest_merge(keyspace: &Keyspace) -> u64 {
    let version = keyspace.tree.current_version();
    let levels: Vec<(u64, u64)> = version
        .iter_levels()
        .enumerate()
        .filter(|(at, level)| *at == 0 || !level.is_empty())
        .map(|(_, level)| (level.size(), level.table_count() as u64))
        .collect();
    let first_level_tables = u64::from(merges_from(keyspace));
    // The worker makes larger tables and levels, but merges only keyspaces that were made with fjall's own rules.
    let is_merged_by_worker = merges_from(keyspace) < MERGES_FROM;
    let pairs = levels.iter().zip(levels.iter().skip(1)).enumerate();
    let merges = pairs.map(|(at, ((upper, tables), (lower, overlapped)))| {
        let table = TABLE_BYTES.max(lower / overlapped);
        match (at, is_merged_by_worker) {
            (0, true) => upper + lower.min(&((first_level_tables + 1) * table)),
            (0, false) => upper + lower.min(&((first_level_tables + 1) * TABLE_BYTES)),
            (_, true) => (upper + lower) / tables + 2 * table,
            // After a full compaction, a level of few tables lies above all the rest. It is not merged before it has grown.
            (_, false) => ((upper + lower) / first_level_tables.max(*tables)).min(OVERLAP_BYTES_MAX) + 2 * table,
        }
    });
    merges.max().unwrap_or_default()
}

/// The state of the thread.
struct Merger {
    database: Database,
    keyspaces: Vec<Keyspace>,
    modes: Arc<Modes>,
    reclaimer: Reclaimer,
    sync_failed: Arc<AtomicBool>,
    woken: Receiver<()>,
}

impl Merger {
    fn run(&self) -> Result<(), EngineError> {
        while self.woken.recv().is_ok() {
            writeback::during(&self.keyspaces, &self.sync_failed, || self.merge_until_idle())?;
        }
        Ok(())
    }

    /// Returns when nothing is left to merge or to flush, or the engine closes.
    fn merge_until_idle(&self) -> Result<(), EngineError> {
        loop {
            let has_merged = self.merge_once()?;
            if !has_merged && self.keyspaces.iter().all(|keyspace| keyspace.sealed_memtable_count() == 0) {
                return Ok(());
            }
            let pause = if has_merged { Duration::ZERO } else { LOOK_EVERY };
            if let Err(RecvTimeoutError::Disconnected) = self.woken.recv_timeout(pause) {
                return Ok(());
            }
        }
    }

    /// Merges tables of the keyspace that would stall commits first. Returns whether any keyspace has changed.
    fn merge_once(&self) -> Result<bool, EngineError> {
        let mut behind: Vec<&Keyspace> = self.keyspaces.iter().collect();
        behind.sort_by_key(|keyspace| std::cmp::Reverse(keyspace.l0_table_count()));
        for keyspace in behind {
            let mode = self.modes.of(keyspace);
            let Some(strategy) = strategy(keyspace, *mode) else { continue };
            // This version keeps the inputs from being deleted before the reclaimer has them.
            let before = keyspace.tree.current_version();
            let watermark = self.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
            keyspace.tree.compact(strategy, watermark).map_err(translate_lsm)?;
            let after = keyspace.tree.current_version();
            if after.id() != before.id() {
                let live: BTreeSet<_> = after.iter_tables().map(|table| table.metadata.id).collect();
                let inputs = before.iter_tables().filter(|table| !live.contains(&table.metadata.id));
                inputs.for_each(|table| self.reclaimer.hold_table(&table.path));
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// `None` if there is nothing to merge.
fn strategy(keyspace: &Keyspace, mode: Mode) -> Option<Arc<dyn CompactionStrategy>> {
    let threshold = merges_from(keyspace);
    match mode {
        Mode::Leveled => {
            Some(Arc::new(Leveled::default().with_table_target_size(TABLE_BYTES).with_l0_threshold(threshold)))
        }
        Mode::OnlyLevelZero if keyspace.l0_table_count() >= usize::from(threshold) => Some(Arc::new(PullDown(0, 1))),
        Mode::OnlyLevelZero => None,
    }
}
