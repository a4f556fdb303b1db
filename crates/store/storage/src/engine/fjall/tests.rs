//! Tests of the workarounds for fjall, and the helpers that its modules' tests share.

use std::io::Read as _;
use std::sync::atomic::AtomicU64;
use std::time::Instant;

use plimsoll_test_size::{small_or_full, small_or_long};
use tempfile::TempDir;

use super::compaction::{TABLE_BYTES, merges_from};
use super::*;

/// Some seconds of work, on the slowest machine.
const WORK_MAX: Duration = Duration::from_secs(300);

pub(super) fn open() -> (TempDir, Fjall) {
    let folder = tempfile::tempdir().unwrap();
    let engine = Fjall::open(&folder.path().join("fjall"), EngineOptions { cache_bytes: 1 << 20 }).unwrap();
    (folder, engine)
}

#[track_caller]
pub(super) fn repeat_until(is_done: impl Fn() -> bool, mut step: impl FnMut()) {
    let begun = Instant::now();
    while !is_done() {
        assert!(begun.elapsed() < WORK_MAX, "timed out");
        step();
    }
}

#[track_caller]
pub(super) fn wait_until(is_done: impl Fn() -> bool) {
    repeat_until(is_done, || thread::sleep(ROOM_PAUSE));
}

pub(super) fn write(engine: &Fjall, table: Table, value: &[u8]) {
    let mut batch = Batch::default();
    batch.put(table, b"key".to_vec(), value.to_vec());
    engine.commit(batch).unwrap();
    engine.sync().unwrap();
}

#[track_caller]
pub(super) fn flush(keyspace: &Keyspace) {
    keyspace.rotate_memtable().unwrap();
    wait_until(|| keyspace.sealed_memtable_count() == 0);
}

/// Whether the system has these bytes, near the start of the newest journal.
fn is_in_journal(engine: &Fjall, value: &[u8]) -> bool {
    let (journal, _) = journal_sync::newest(&engine.directory.join(DATABASE)).unwrap();
    let mut start = [0; 4_096];
    fs::File::open(journal)
        .unwrap()
        .read(&mut start)
        .is_ok_and(|length| start[..length].windows(value.len()).any(|bytes| bytes == value))
}

fn key(number: u64) -> Vec<u8> {
    // Spread, as transition ids are.
    let spread = u128::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    spread.to_be_bytes().to_vec()
}

/// A memtable that is never released would leak, and one that is not held would be freed under the engine's lock.
#[test]
fn a_memory_table_is_held_until_it_is_replaced_and_freed_in_the_end() {
    let (_folder, engine) = open();
    let first = engine.files.files().unwrap().keyspace(Table::Log).tree.active_memtable();
    // This one, the engine's, and the one held; the merger has one for a moment too.
    wait_until(|| Arc::strong_count(&first) == 3);
    let weak = Arc::downgrade(&first);
    drop(first);
    repeat_until(|| weak.strong_count() == 0, || write(&engine, Table::Log, &vec![7; 1 << 20]));
}

#[test]
fn a_ledger_commit_reaches_the_journal_before_any_sync() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("fjall");
    let engine = Fjall::open_for(Plane::Ledger, &directory, EngineOptions { cache_bytes: 1 << 20 }).unwrap();
    let mut batch = Batch::default();
    batch.put(Table::LedgerState, b"key".to_vec(), b"shown before the sync".to_vec());
    engine.commit(batch).unwrap();
    assert!(is_in_journal(&engine, b"shown before the sync"));
}

/// The worker publishes a number of its own when it has written a table out, and with that all lower ones, also that of a batch of
/// which half is applied.
#[test]
fn a_half_applied_batch_is_invisible_to_readers() {
    let (_folder, engine) = open();
    let mut batch = Batch::default();
    batch.put(Table::Head, b"a".to_vec(), b"whole".to_vec());
    engine.commit(batch).unwrap();
    let files = engine.files.files().unwrap();
    let number = files.database.supervisor.seqno.next();
    files.keyspace(Table::Head).tree.insert(b"a", b"half", number);
    files.database.supervisor.snapshot_tracker.publish(number);
    let fresh = files.database.snapshot().get(files.keyspace(Table::Head), b"a").unwrap();
    assert_eq!(fresh.as_deref(), Some(b"half".as_slice()), "a snapshot taken now shows it");
    assert_eq!(engine.get(Table::Head, b"a").unwrap().as_deref(), Some(b"whole".as_slice()));
    let rows: Vec<crate::engine::Row> =
        engine.scan(Table::Head, KeyRange::prefix(b""), Direction::Forward).map(Result::unwrap).collect();
    assert_eq!(rows, [(b"a".to_vec(), b"whole".to_vec())]);
}

/// During a long merge the worker does nothing else. Commits that went on to ask it for something would fill its queue, in which
/// it has to put something itself: it would wait for ever.
#[test]
fn commits_wait_for_a_busy_worker_and_do_not_jam_it() {
    let (_folder, engine) = open();
    let files = engine.files.files().unwrap();
    let busy = files.keyspace(Table::Log).tree.get_flush_lock();
    let committed = AtomicU64::new(0);
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for number in 0..small_or_full(20_000_u64, 40_000) {
                let mut batch = Batch::default();
                batch.put(Table::Log, number.to_be_bytes().to_vec(), vec![7; 1_000]);
                batch.put(Table::Head, key(number), vec![7; 1_000]);
                engine.commit(batch).unwrap();
                committed.store(number, Ordering::Relaxed);
            }
        });
        // Until they wait, or have had time to fill the queue.
        let mut before = u64::MAX;
        while committed.load(Ordering::Relaxed) != before && before.wrapping_add(1) < 15_000 {
            before = committed.load(Ordering::Relaxed);
            thread::sleep(Duration::from_millis(300));
        }
        drop(busy);
        writer.join().unwrap();
    });
    let begun = Instant::now();
    while files.keyspaces.iter().any(|keyspace| keyspace.sealed_memtable_count() > 0) {
        assert!(begun.elapsed() < Duration::from_secs(60), "nothing is written out any more");
        thread::sleep(ROOM_PAUSE);
    }
    let largest = files.keyspaces.iter().map(|keyspace| keyspace.tree.active_memtable().size()).max().unwrap();
    assert!(largest <= MEMTABLE_BYTES_MAX + 4_096, "{largest}");
}

#[test]
fn journals_are_deleted_even_if_compaction_has_emptied_an_idle_table() {
    let (_folder, engine) = open();
    let files = engine.files.files().unwrap();
    let commit = |fill: &dyn Fn(&mut Batch)| {
        let mut batch = Batch::default();
        fill(&mut batch);
        engine.commit(batch).unwrap();
    };
    // Compression does not make this smaller.
    let block: Vec<u8> = (0..1 << 12).flat_map(key).collect();
    let fill_journal = |journal: u64| {
        for number in 0..JOURNAL_BYTES / block.len() as u64 + 1 {
            commit(&|batch| batch.put(Table::Log, [journal, number].map(u64::to_be_bytes).concat(), block.clone()));
        }
    };
    // This holds the first journal up until there are too many.
    commit(&|batch| batch.put(Table::History, key(0), vec![7]));
    commit(&|batch| batch.put(Table::Ref, key(0), vec![7]));
    commit(&|batch| batch.remove(Table::Ref, key(0)));
    fill_journal(0);
    flush(files.keyspace(Table::Ref));
    let tree = &files.keyspace(Table::Ref).tree;
    tree.major_compact(TABLE_BYTES, files.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc()).unwrap();
    assert_eq!(tree.get_highest_persisted_seqno(), None, "all of it is merged away");
    (1..=journal_cleanup::JOURNALS_MAX as u64 + 2).for_each(fill_journal);
    wait_until(|| files.database.journal_count() < journal_cleanup::JOURNALS_MAX);
    assert!(engine.get(Table::Ref, &journal_cleanup::NO_ROW).unwrap().is_none());
}

/// A cache that holds no whole filter stands for a store with many.
#[test]
#[cfg(target_os = "linux")]
fn a_lookup_of_a_missing_key_reads_few_blocks_in_a_large_store() {
    let rows: u64 = small_or_long(180_000, 700_000);
    // By this thread and from files, cached or not.
    let bytes_read = || -> u64 {
        let counts = fs::read_to_string("/proc/thread-self/io").unwrap();
        counts.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
    };
    let folder = tempfile::tempdir().unwrap();
    let engine = Fjall::open(&folder.path().join("fjall"), EngineOptions { cache_bytes: 1 << 15 }).unwrap();
    let files = engine.files.files().unwrap();
    let keyspace = files.keyspace(Table::Identity);
    for first in (0..rows).step_by(10_000) {
        let mut batch = Batch::default();
        for number in first..first + 10_000 {
            batch.put(Table::Identity, key(number), vec![7; 32]);
        }
        engine.commit(batch).unwrap();
        // Without these flushes, there are too few compactions for lookups to read any filter from a file.
        flush(keyspace);
        files.compactor.wake();
    }
    // Tables of level zero have their filters in memory.
    wait_until(|| {
        keyspace.sealed_memtable_count() == 0 && keyspace.l0_table_count() < usize::from(merges_from(keyspace))
    });
    assert!(keyspace.table_count() > keyspace.l0_table_count(), "no table has left level zero");
    let before = bytes_read();
    let lookups = 1_000;
    for number in rows..rows + lookups {
        assert_eq!(engine.get(Table::Identity, &key(number)).unwrap(), None);
    }
    let each = (bytes_read() - before) / lookups;
    assert!(each < 64 * 1024, "{each} bytes read for each");
}

#[test]
fn a_background_sync_that_fails_during_a_sync_fails_the_engine_until_it_is_reopened() {
    let (_folder, engine) = open();
    let commit = || {
        let mut batch = Batch::default();
        batch.put(Table::Log, key(0), b"not synced yet".to_vec());
        engine.commit(batch)
    };
    commit().unwrap();
    thread::scope(|scope| {
        let files = engine.files.files().unwrap();
        let journal = files.journal.lock();
        let sync = scope.spawn(|| engine.sync());
        // The sync writes the record out after its first check, and then waits for the lock.
        wait_until(|| is_in_journal(&engine, b"not synced yet"));
        files.failed.store(true, Ordering::Release);
        drop(journal);
        sync.join().unwrap().unwrap_err();
    });
    commit().unwrap_err();
    engine.check().unwrap_err();
    engine.reopen().unwrap();
    write(&engine, Table::Log, b"value");
}
