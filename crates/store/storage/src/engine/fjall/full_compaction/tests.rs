use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc;
use std::sync::{Mutex, Once};

use plimsoll_test_size::small_or_full;
use xxhash_rust::xxh3::xxh3_64;

use super::*;
use crate::engine::fjall::LEVEL_ZERO_TABLES_MAX;
use crate::engine::fjall::tests::{flush, open, wait_until};
use crate::engine::{Batch, Direction, Engine as _, EngineOptions, KeyRange, Table, files_below};

fn limits(spare_bytes: impl Fn() -> u64 + Send + Sync + 'static) -> Limits {
    Limits { spare_bytes: Arc::new(spare_bytes), is_cancelled: Arc::new(|| false) }
}

fn unlimited() -> Limits {
    limits(|| u64::MAX)
}

/// Bytes that compression leaves as they are.
fn noise(seed: u64, bytes: u64) -> Vec<u8> {
    (0..bytes / 8).flat_map(|at| xxh3_64(&[seed, at].map(u64::to_le_bytes).concat()).to_le_bytes()).collect()
}

fn put(engine: &Fjall, table: Table, key: u64, value: Vec<u8>) {
    let mut batch = Batch::default();
    batch.put(table, key.to_be_bytes().to_vec(), value);
    engine.commit(batch).unwrap();
}

fn remove(engine: &Fjall, table: Table, key: u64) {
    let mut batch = Batch::default();
    batch.remove(table, key.to_be_bytes().to_vec());
    engine.commit(batch).unwrap();
}

fn rows(engine: &Fjall, table: Table) -> BTreeMap<u64, Vec<u8>> {
    let rows = engine.scan(table, KeyRange::prefix(&[]), Direction::Forward).map(Result::unwrap);
    rows.map(|(key, value)| (u64::from_be_bytes(key.try_into().unwrap()), value)).collect()
}

fn keyspace(engine: &Fjall, table: Table) -> Keyspace {
    engine.files.files().unwrap().keyspace(table).clone()
}

/// Whether any file has the value, as it is or in a compressed block of a table.
fn is_stored(engine: &Fjall, value: &[u8]) -> bool {
    engine.sync().unwrap();
    let has_value = |bytes: &[u8]| bytes.windows(value.len()).any(|window| window == value);
    let in_table = |table: &lsm_tree::Table| table.iter().any(|row| has_value(&row.unwrap().value));
    let in_file = |path: &PathBuf| {
        let grep = std::process::Command::new("grep").arg("-qF").arg(str::from_utf8(value).unwrap()).arg(path).status();
        grep.unwrap().success()
    };
    engine.files.files().unwrap().keyspaces.iter().flat_map(tables).any(|table| in_table(&table))
        || files_below(&engine.directory).unwrap().iter().any(|(path, _)| in_file(path))
}

/// Whether the files of a keyspace are exactly its live tables.
fn has_only_live_tables(keyspace: &Keyspace) -> bool {
    let files = files_below(&keyspace.path().join("tables")).unwrap();
    let ids = files.iter().map(|(path, _)| path.file_name().unwrap().to_str().unwrap().parse::<u64>().unwrap());
    ids.collect::<BTreeSet<_>>() == table_ids(keyspace)
}

/// Whether the merge into the last level has begun.
fn is_in_last_merge(keyspace: &Keyspace) -> bool {
    let is_busy = matches!(&keyspace.tree, AnyTree::Standard(tree) if tree.is_compacting());
    is_busy && (1..LAST_LEVEL - 1).all(|level| level_bytes(keyspace, level) == 0) && keyspace.l0_table_count() == 0
}

fn secret(name: &str) -> Vec<u8> {
    format!("{:016x}{:016x}", xxh3_64(name.as_bytes()), xxh3_64(&[name.as_bytes(), b"2"].concat())).into_bytes()
}

#[test]
fn removed_and_replaced_values_leave_all_files_and_the_others_stay() {
    let (_folder, engine) = open();
    let names = ["in the last level", "in one table with its successor", "in level zero", "in the journal", "cut off"];
    let [deep, beside, shallow, recent, cut] = names.map(secret);
    put(&engine, Table::Log, 1, deep);
    put(&engine, Table::Log, 2, secret("kept"));
    put(&engine, Table::Head, 1, beside);
    put(&engine, Table::Head, 1, b"successor".to_vec());
    flush(&keyspace(&engine, Table::Log));
    keyspace(&engine, Table::Head).tree.flush_active_memtable(0).unwrap();
    put(&engine, Table::Log, 2, shallow);
    flush(&keyspace(&engine, Table::Log));
    put(&engine, Table::Log, 2, secret("kept"));
    put(&engine, Table::Meta, 1, recent);
    remove(&engine, Table::Meta, 1);
    remove(&engine, Table::Log, 1);
    fs::write(engine.directory.join(DATABASE).join("0.cut-512"), cut).unwrap();
    for name in names {
        assert!(is_stored(&engine, &secret(name)), "before: {name}");
    }

    engine.compact(&unlimited()).unwrap();
    for name in names {
        assert!(!is_stored(&engine, &secret(name)), "{name}");
    }
    let expected = [BTreeMap::new(), [(2, secret("kept"))].into(), [(1, b"successor".to_vec())].into()];
    assert_eq!([Table::Meta, Table::Log, Table::Head].map(|table| rows(&engine, table)), expected);

    // A journal that was recovered is opened in another mode.
    engine.reopen().unwrap();
    assert_eq!([Table::Meta, Table::Log, Table::Head].map(|table| rows(&engine, table)), expected);
    remove(&engine, Table::Log, 2);
    engine.compact(&unlimited()).unwrap();
    assert!(!is_stored(&engine, &secret("kept")));
}

#[test]
fn a_reader_keeps_its_snapshot_and_the_compaction_waits_for_it() {
    let (_folder, engine) = open();
    put(&engine, Table::Log, 1, secret("read"));
    let mut reader = engine.scan(Table::Log, KeyRange::prefix(&[]), Direction::Forward);
    remove(&engine, Table::Log, 1);
    thread::scope(|scope| {
        let compaction = scope.spawn(|| engine.compact(&unlimited()));
        wait_until(|| !engine.directory.join("database/0.jnl").exists());
        // Each look at the readers flushes this keyspace.
        let meta = keyspace(&engine, Table::Meta);
        let first = meta.tree.next_table_id();
        wait_until(|| meta.tree.next_table_id() > first + 6 || compaction.is_finished());
        assert!(!compaction.is_finished());
        assert_eq!(reader.next().unwrap().unwrap().1, secret("read"));
        drop(reader);
        compaction.join().unwrap().unwrap();
    });
    assert!(!is_stored(&engine, &secret("read")));
}

#[test]
fn commits_go_on_while_the_last_level_is_merged() {
    let (_folder, engine) = open();
    let log = keyspace(&engine, Table::Log);
    put(&engine, Table::Log, 0, secret("old"));
    flush(&log);
    put(&engine, Table::Log, 0, b"new".to_vec());
    let (begin, begun) = mpsc::channel();
    let (go_on, may_go_on) = mpsc::channel::<()>();
    let (watched, may_go_on, once) = (log.clone(), Mutex::new(may_go_on), Once::new());
    let holding_the_merge = limits(move || {
        if is_in_last_merge(&watched) {
            once.call_once(|| {
                begin.send(()).unwrap();
                may_go_on.lock().unwrap().recv().unwrap_err();
            });
        }
        u64::MAX
    });
    let flushes = 2 * LEVEL_ZERO_TABLES_MAX as u64;
    thread::scope(|scope| {
        let compaction = scope.spawn(|| engine.compact(&holding_the_merge));
        begun.recv().unwrap();
        let go_on = go_on;
        for number in 1..=flushes {
            put(&engine, Table::Log, 0, number.to_be_bytes().to_vec());
            flush(&log);
            engine.files.files().unwrap().compactor.wake();
            wait_until(|| log.l0_table_count() < LEVEL_ZERO_TABLES_MAX);
        }
        drop(go_on);
        compaction.join().unwrap().unwrap();
    });
    assert_eq!(rows(&engine, Table::Log), [(0, flushes.to_be_bytes().to_vec())].into());
    assert!(!is_stored(&engine, &secret("old")));
}

#[test]
fn it_needs_room_only_for_the_live_rows_and_returns_the_rest() {
    let (_folder, engine) = open();
    let log = keyspace(&engine, Table::Log);
    for key in 0..32 {
        put(&engine, Table::Log, key, noise(key, 1 << 18));
    }
    let no_journal = engine.compact(&limits(|| JOURNAL_BYTES - 1)).unwrap_err();
    assert_eq!(no_journal.to_string(), "the data disk needs 1 MiB more free space");

    let folder = engine.directory.join(DATABASE);
    let tight = || {
        let (folder, journal) = (folder.clone(), journal_sync::newest(&folder).unwrap());
        limits(move || if journal_sync::newest(&folder).unwrap() == journal { JOURNAL_BYTES } else { 3 << 20 })
    };
    let no_tables = engine.compact(&tight()).unwrap_err();
    assert!(matches!(no_tables, CompactionError::NoRoom { .. }), "{no_tables}");

    for key in 4..32 {
        remove(&engine, Table::Log, key);
    }
    engine.compact(&tight()).unwrap();
    assert!(log.disk_space() < 2 << 20, "{}", log.disk_space());
    assert!(has_only_live_tables(&log));
    assert_eq!(rows(&engine, Table::Log), (0..4).map(|key| (key, noise(key, 1 << 18))).collect());
}

#[test]
fn a_merge_that_fills_the_disk_is_abandoned_and_leaves_no_file() {
    let (_folder, engine) = open();
    let log = keyspace(&engine, Table::Log);
    put(&engine, Table::Log, 0, b"kept".to_vec());
    let watched = log.clone();
    let error = engine.compact(&limits(move || if is_in_last_merge(&watched) { 0 } else { u64::MAX })).unwrap_err();
    assert!(matches!(error, CompactionError::DiskFilled), "{error}");
    assert!(has_only_live_tables(&log));
    put(&engine, Table::Log, 1, b"later".to_vec());
    engine.check().unwrap();
    drop(log);
    engine.reopen().unwrap();
    assert_eq!(rows(&engine, Table::Log), [(0, b"kept".to_vec()), (1, b"later".to_vec())].into());
}

#[test]
fn a_cancelled_compaction_loses_nothing_at_any_stage() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Fjall::open(&folder.path().join("fjall"), EngineOptions { cache_bytes: 1 << 20 }).unwrap();
    let mut expected = BTreeMap::new();
    let mut is_done = false;
    // Each round gets further than the one before.
    for round in 0.. {
        let engine = open();
        assert_eq!(rows(&engine, Table::Log), expected);
        if is_done {
            assert!(round > 2, "no compaction was cancelled");
            assert!(!is_stored(&engine, &secret("0")));
            return;
        }
        put(&engine, Table::Log, round % 2, secret(&round.to_string()));
        expected.insert(round % 2, secret(&round.to_string()));
        engine.sync().unwrap();
        let checks = AtomicU64::new(0);
        let is_cancelled = Arc::new(move || checks.fetch_add(1, Ordering::Relaxed) >= 45 * round);
        match engine.compact(&Limits { is_cancelled, ..unlimited() }) {
            Ok(()) => is_done = true,
            Err(error) => assert!(matches!(error, CompactionError::Cancelled), "{error}"),
        }
    }
}

/// Small flushes keep the other merges busy, so that they meet the compaction in each level.
#[test]
fn rows_that_change_during_compactions_keep_their_latest_values() {
    let (_folder, engine) = open();
    let head = keyspace(&engine, Table::Head);
    let mut expected = BTreeMap::new();
    thread::scope(|scope| {
        let compactions = scope.spawn(|| (0..small_or_full(1, 4)).try_for_each(|_| engine.compact(&unlimited())));
        for step in (0_u64..).take_while(|_| !compactions.is_finished()) {
            let key = xxh3_64(&step.to_le_bytes()) % 2_000;
            assert_eq!(engine.get(Table::Head, &key.to_be_bytes()).unwrap().as_ref(), expected.get(&key));
            if step % 3 == 0 {
                remove(&engine, Table::Head, key);
                expected.remove(&key);
            } else {
                put(&engine, Table::Head, key, noise(step, 256));
                expected.insert(key, noise(step, 256));
            }
            if step % 50 == 0 {
                flush(&head);
                engine.files.files().unwrap().compactor.wake();
            }
        }
        compactions.join().unwrap().unwrap();
    });
    engine.sync().unwrap();
    drop(head);
    engine.reopen().unwrap();
    assert_eq!(rows(&engine, Table::Head), expected);
}
