//! Rewrites the whole database while it is in use, so that no file keeps a row that was removed or replaced.
//!
//! 1. **Journals.** fjall begins a new journal only when the active one has 64 MB, and has no call to do it earlier. So the journal is
//!    padded with removals of a row that does not exist. Then all keyspaces are flushed, and fjall deletes the old journals.
//! 2. **Tables.** Each level of a keyspace is merged into the next one, from the top. The merge into the last level drops removals.
//!
//! fjall's `major_compact` is no option: its one worker would wait for it, nothing would be flushed, and commits would stall. lsm-tree's
//! `PullDown` runs beside other merges. It is used only on adjacent levels: otherwise the worker could put older rows between the two.
//! Nothing merges less than whole levels on demand, so the last step needs room for the live rows of a keyspace.
//!
//! Each step is an ordinary commit, flush or merge, so a crash at any moment leaves what fjall recovers anyway. Values are never in blob
//! files, as no keyspace separates them from their keys.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use ::fjall::{AbstractTree as _, AnyTree, Keyspace, OwnedWriteBatch, Readable as _};
use lsm_tree::compaction::PullDown;
use plimsoll_domain::back_off::BackOff;

use super::errors::{translate, translate_lsm};
use super::interruptible::{self, Outcome};
use super::journal_cleanup::NO_ROW;
use super::{DATABASE, Files, Fjall, JOURNAL_BYTES, journal_sync, torn_writes, writeback};
use crate::engine::compact::{Compact, CompactionError, Limits};
use crate::engine::{EngineError, catch_panic, if_found, sync_directory};

/// lsm-tree has seven levels.
const LAST_LEVEL: u8 = 6;

/// Like [`NO_ROW`], but long. Keys are not compressed in the journal, and a memtable keeps one copy for each batch.
static PADDING_KEY: [u8; 4_096] = [0xff; 4_096];

/// Half a megabyte is written and synced at a time: a client's sync waits for no more than that.
const PADDING_KEYS_PER_BATCH: usize = 128;

/// The journal is replaced at the first flush after it is full, which is a few memtables later at most.
const PADDING_BATCHES_MAX: u64 = 2 * JOURNAL_BYTES / (PADDING_KEYS_PER_BATCH * PADDING_KEY.len()) as u64;

/// What a table needs for a row besides its key and value: lengths, a sequence number, and shares of the filter and the index.
const ROW_OVERHEAD_BYTES: u64 = 24;

/// How long a flush, another merge or a reader may hold the compaction up.
const WAIT_MAX: Duration = Duration::from_secs(600);
const WAIT_BACK_OFF: BackOff = BackOff::new(Duration::from_millis(5), Duration::from_secs(1));

/// Longer than the reclaimer takes to begin with a deleted file.
const RECLAIMER_PAUSE: Duration = Duration::from_secs(1);

impl Compact for Fjall {
    fn compact(&self, limits: &Limits) -> Result<(), CompactionError> {
        let files = self.files.files()?;
        let compaction = FullCompaction { files: &files, limits };
        catch_panic(|| Ok(compaction.run()))?
    }
}

struct FullCompaction<'a> {
    files: &'a Files,
    limits: &'a Limits,
}

impl FullCompaction<'_> {
    fn run(&self) -> Result<(), CompactionError> {
        self.replace_journals()?;
        // A merge keeps every version of a row that is newer than the oldest snapshot.
        self.wait_for_readers()?;
        // The small keyspaces may free the room that the large ones need.
        let mut keyspaces: Vec<&Keyspace> = self.files.keyspaces.iter().collect();
        keyspaces.sort_by_cached_key(|keyspace| keyspace.disk_space());
        for keyspace in keyspaces {
            for level in 0..LAST_LEVEL {
                self.wait_until("another merge", || self.merge_level(keyspace, level))?;
            }
        }
        Ok(())
    }

    /// Moves all rows into tables, and deletes the journals that had them.
    fn replace_journals(&self) -> Result<(), CompactionError> {
        let folder = self.files.directory.join(DATABASE);
        let (journal, _) = journal_sync::newest(&folder)?;
        self.wait_for_room(JOURNAL_BYTES)?;
        self.pad_journal(&folder, &journal)?;
        // fjall deletes journals in their order.
        self.wait_until("a flush", || {
            self.flush(&self.files.keyspaces)?;
            Ok(!journal.try_exists().map_err(EngineError::from)?)
        })?;
        torn_writes::remove_cut_ends(&folder)?;
        // After the merges have dropped removals, a journal that a power cut brought back would be replayed.
        self.fail_engine_on(sync_directory(&folder))
    }

    fn pad_journal(&self, folder: &Path, journal: &Path) -> Result<(), CompactionError> {
        for _ in 0..PADDING_BATCHES_MAX {
            if journal_sync::newest(folder)?.0 != journal {
                return Ok(());
            }
            self.limits.check()?;
            let mut padding = self.files.database.batch();
            for _ in 0..PADDING_KEYS_PER_BATCH {
                padding.remove(&self.files.keyspaces[0], PADDING_KEY.as_slice());
            }
            self.write(padding)?;
        }
        Err(CompactionError::TimedOut { waited_for: "a new journal" })
    }

    /// Flushes keyspaces. Each gets a new change first: see `journal_cleanup` for why an idle one needs that.
    fn flush(&self, keyspaces: &[Keyspace]) -> Result<(), CompactionError> {
        let mut removals = self.files.database.batch();
        for keyspace in keyspaces {
            removals.remove(keyspace, NO_ROW);
        }
        let before = self.files.database.seqno();
        self.write(removals)?;
        for keyspace in keyspaces {
            self.fail_engine_on(keyspace.rotate_memtable().map_err(translate))?;
        }
        self.files.compactor.wake();
        // A busy keyspace may always have another memtable waiting. In an idle one, a merge may drop the removal at once.
        let is_flushed = |keyspace: &Keyspace| {
            keyspace.tree.get_highest_persisted_seqno() >= Some(before) || keyspace.sealed_memtable_count() == 0
        };
        self.wait_until("a flush", || Ok(keyspaces.iter().all(is_flushed)))
    }

    fn write(&self, batch: OwnedWriteBatch) -> Result<(), CompactionError> {
        self.fail_engine_on(self.files.commit(batch).and_then(|()| self.files.sync()))
    }

    /// A failed write is reported once, here to this thread. The writer of the store has to learn of it too.
    fn fail_engine_on<T>(&self, written: Result<T, EngineError>) -> Result<T, CompactionError> {
        Ok(written.inspect_err(|_| self.files.failed.store(true, Ordering::Release))?)
    }

    /// Returns once no snapshot is older than this call. fjall finds that out, and releases the old tables, when a flush begins.
    fn wait_for_readers(&self) -> Result<(), CompactionError> {
        let now = self.files.database.visible_seqno();
        self.wait_until("a long read, such as a backup", || {
            self.flush(&self.files.keyspaces[..1])?;
            Ok(self.watermark() >= now)
        })
    }

    /// No reader has a snapshot from before this sequence number.
    fn watermark(&self) -> u64 {
        self.files.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
    }

    /// Merges a level into the next one. Returns `false` if another merge is in the way.
    fn merge_level(&self, keyspace: &Keyspace, level: u8) -> Result<bool, CompactionError> {
        let upper_bytes = level_bytes(keyspace, level);
        let input_bytes = upper_bytes + level_bytes(keyspace, level + 1);
        // The last level is rewritten even alone: a table that was only moved there can have several versions of a row.
        let is_needed = if level + 1 == LAST_LEVEL { input_bytes > 0 } else { upper_bytes > 0 };
        if !is_needed {
            return Ok(true);
        }
        if (self.limits.spare_bytes)() < input_bytes {
            self.wait_for_room(input_bytes.min(self.live_bytes(keyspace)?))?;
        }

        let claim = self.files.compactor.claim(keyspace);
        let before = tables(keyspace);
        let first_output = keyspace.tree.next_table_id();
        let merge = || keyspace.tree.compact(Arc::new(PullDown(level, level + 1)), self.watermark());
        let outcome = writeback::during(std::slice::from_ref(keyspace), &self.files.failed, || {
            interruptible::run(self.limits, || merge().map_err(translate_lsm))
        });
        drop(claim);

        match outcome {
            Outcome::Merged => self.delete_inputs(keyspace, before).map(|()| true),
            Outcome::Declined => Ok(false),
            Outcome::InDoubt(error) | Outcome::Abandoned(CompactionError::Engine(error @ EngineError::Io(_))) => {
                // Reopening removes the tables that the manifest does not name.
                self.fail_engine_on(Err(error))
            }
            Outcome::Abandoned(reason) => {
                self.delete_outputs(keyspace, first_output)?;
                Err(reason)
            }
        }
    }

    /// About how many bytes the live rows of a keyspace take without compression. After a purge, that is far less than its files have.
    fn live_bytes(&self, keyspace: &Keyspace) -> Result<u64, CompactionError> {
        let mut bytes = 0;
        for row in self.files.latest().iter(keyspace) {
            self.limits.check_cancelled()?;
            let (key, value) = row.into_inner().map_err(translate)?;
            bytes += (key.len() + value.len()) as u64 + ROW_OVERHEAD_BYTES;
        }
        Ok(bytes)
    }

    /// Waits while the reclaimer frees the files of earlier steps, and fails if that is not enough.
    fn wait_for_room(&self, bytes: u64) -> Result<(), CompactionError> {
        let mut spare = (self.limits.spare_bytes)();
        while spare < bytes {
            self.limits.check_cancelled()?;
            thread::sleep(RECLAIMER_PAUSE);
            let earlier = std::mem::replace(&mut spare, (self.limits.spare_bytes)());
            if spare <= earlier {
                return Err(CompactionError::NoRoom { missing_bytes: bytes - spare });
            }
        }
        Ok(())
    }

    /// Deletes the tables that a merge has replaced. Their last owner does that. It has to be this thread, and not one with a lock.
    fn delete_inputs(&self, keyspace: &Keyspace, mut inputs: Vec<lsm_tree::Table>) -> Result<(), CompactionError> {
        let live = table_ids(keyspace);
        inputs.retain(|table| !live.contains(&table.id()));
        self.wait_for_readers()?;
        let released = keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), self.watermark());
        released.map_err(translate_lsm)?;
        let paths: Vec<PathBuf> = inputs.iter().map(|table| table.path.to_path_buf()).collect();
        for table in inputs {
            self.files.reclaimer.hold_table(&table.path);
            drop(table);
        }
        self.wait_until("the deletion of merged tables", || Ok(paths.iter().all(|path| !path.exists())))
    }

    /// Deletes the tables of an abandoned merge. lsm-tree would leave them until the next opening, and the disk may be full of them.
    ///
    /// They have ids from `first` on, like those that others have written meanwhile. If one of those was replaced again and an old
    /// snapshot still needs it, that read fails.
    fn delete_outputs(&self, keyspace: &Keyspace, first: u64) -> Result<(), CompactionError> {
        let ids = first..keyspace.tree.next_table_id();
        // Tables that a flush or another merge is writing are not live yet.
        drop(keyspace.tree.get_flush_lock());
        self.wait_until("another merge", || {
            Ok(!matches!(&keyspace.tree, AnyTree::Standard(tree) if tree.is_compacting()))
        })?;
        self.files.tidy();
        // After a failed write, the disk may have a later manifest than the memory.
        if stored_manifest(keyspace)? > keyspace.tree.current_version().id() {
            return self.fail_engine_on(Err(EngineError::failed_before()));
        }
        let live = table_ids(keyspace);
        for id in ids.filter(|id| !live.contains(id)) {
            if_found(fs::remove_file(keyspace.path().join("tables").join(id.to_string())))
                .map_err(EngineError::from)?;
        }
        Ok(())
    }

    fn wait_until(
        &self,
        waited_for: &'static str,
        is_done: impl Fn() -> Result<bool, CompactionError>,
    ) -> Result<(), CompactionError> {
        let begun = Instant::now();
        let mut back_off = WAIT_BACK_OFF;
        while !is_done()? {
            self.limits.check_cancelled()?;
            if begun.elapsed() > WAIT_MAX {
                return Err(CompactionError::TimedOut { waited_for });
            }
            thread::sleep(back_off.failed());
        }
        Ok(())
    }
}

fn level_bytes(keyspace: &Keyspace, level: u8) -> u64 {
    keyspace.tree.current_version().level(level.into()).map_or(0, |level| level.size())
}

fn tables(keyspace: &Keyspace) -> Vec<lsm_tree::Table> {
    keyspace.tree.current_version().iter_tables().cloned().collect()
}

fn table_ids(keyspace: &Keyspace) -> BTreeSet<u64> {
    keyspace.tree.current_version().iter_tables().map(lsm_tree::Table::id).collect()
}

/// The id of the manifest that the next opening would read. The file `current` begins with it.
fn stored_manifest(keyspace: &Keyspace) -> Result<u64, EngineError> {
    let current = fs::read(keyspace.path().join("current"))?;
    let id =
        current.first_chunk().ok_or_else(|| EngineError::Damaged { detail: "`current` is too short".to_owned() })?;
    Ok(u64::from_le_bytes(*id))
}
