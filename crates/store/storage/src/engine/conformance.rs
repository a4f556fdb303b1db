//! What every engine does alike, as one suite: each behaviour here becomes one test for each engine.

mod compaction;
mod damage;
mod disk;
mod filling;
mod model;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use plimsoll_test_size::small_or_full;
use tempfile::TempDir;

use self::compaction::*;
use self::damage::*;
use self::disk::*;
use self::filling::*;
use self::model::*;
use super::fjall::Fjall;
use super::memory::Memory;
use super::redb::Redb;
use super::sled::Sled;
use super::*;
use crate::projection::commit::disk::Disk;

const OPTIONS: EngineOptions = EngineOptions { cache_bytes: 8 * 1024 * 1024 };

type Opened = Result<Box<dyn Engine>, EngineError>;

/// An engine under test: a name for messages, and a way to open it.
#[derive(Clone, Copy)]
struct Kind {
    name: &'static str,
    open: fn(&Path) -> Opened,
}

const MEMORY: Kind = Kind { name: "memory", open: |_| Ok(Box::new(Memory::new())) };
const WRITE_BEHIND: Kind = Kind { open: |_| Ok(Box::new(Disk::new(Arc::new(Memory::new()), 0))), ..MEMORY };
const SLED: Kind = Kind { name: "sled", open: |path| Ok(Box::new(Sled::open(path, OPTIONS)?)) };
const REDB: Kind = Kind { name: "redb", open: |path| Ok(Box::new(Redb::open(path, OPTIONS)?)) };
const FJALL: Kind = Kind { name: "fjall", open: |path| Ok(Box::new(Fjall::open(path, OPTIONS)?)) };

/// A directory that lives as long as the test, and the engine's place in it.
struct EngineFolder {
    root: TempDir,
    kind: Kind,
}

impl EngineFolder {
    fn new(kind: Kind) -> Self {
        Self { root: TempDir::new().unwrap(), kind }
    }

    fn path(&self) -> PathBuf {
        self.root.path().join("store")
    }

    fn try_open(&self) -> Opened {
        (self.kind.open)(&self.path())
    }

    fn open(&self) -> Box<dyn Engine> {
        self.try_open().unwrap_or_else(|error| panic!("{}: {error}", self.kind.name))
    }
}

/// One test for each behaviour and engine.
macro_rules! conformance {
    ($engine:ident, $kind:expr, [$($behaviour:ident),* $(,)?]) => {
        mod $engine {
            $(
                #[test]
                fn $behaviour() {
                    super::$behaviour(&super::EngineFolder::new($kind));
                }
            )*
        }
    };
}

macro_rules! every_engine {
    ($($behaviour:ident),* $(,)?) => {
        conformance!(memory, super::MEMORY, [$($behaviour),*]);
        conformance!(write_behind, super::WRITE_BEHIND, [$($behaviour),*]);
        conformance!(sled, super::SLED, [$($behaviour),*]);
        conformance!(redb, super::REDB, [$($behaviour),*]);
        conformance!(fjall, super::FJALL, [$($behaviour),*]);
    };
}

macro_rules! every_disk {
    ($($behaviour:ident),* $(,)?) => {
        conformance!(sled_disk, super::SLED, [$($behaviour),*]);
        conformance!(redb_disk, super::REDB, [$($behaviour),*]);
        conformance!(fjall_disk, super::FJALL, [$($behaviour),*]);
    };
}

every_engine!(
    puts_gets_and_removes,
    the_last_write_of_a_batch_wins,
    an_empty_batch_changes_nothing,
    tables_are_separate,
    scans_in_both_directions,
    honours_both_kinds_of_bounds,
    an_empty_prefix_is_the_whole_table,
    prefixes_of_all_ones_have_no_end,
    keys_hold_any_byte,
    ranges_that_have_crossed_are_empty,
    long_values_survive,
    readers_see_whole_batches,
    a_scan_outlives_commits,
    behaves_as_a_model,
    a_scan_sees_whole_batches_while_memory_fills,
);

every_disk!(
    synced_data_survives_reopening,
    keeps_everything_over_many_openings,
    a_killed_process_leaves_whole_batches,
    small_commits_keep_being_flushed,
    accepts_writes_again_after_reopening,
    disk_usage_grows_with_the_data,
    opening_twice_is_refused,
    a_missing_parent_is_an_error,
    a_file_in_the_way_is_an_error,
    garbage_is_damage,
    truncation_is_never_a_panic,
    flipped_bits_are_never_a_panic,
    missing_files_are_never_a_panic,
    a_compaction_leaves_no_removed_or_replaced_bytes,
);

/// The engines that compact by making a copy.
macro_rules! every_copying_disk {
    ($($behaviour:ident),* $(,)?) => {
        conformance!(sled_copy, super::SLED, [$($behaviour),*]);
        conformance!(redb_copy, super::REDB, [$($behaviour),*]);
    };
}

every_copying_disk!(
    commits_and_reads_go_on_during_compactions,
    a_crash_during_a_copy_loses_no_row_and_brings_none_back,
    a_copy_that_runs_out_of_room_at_any_step_is_removed,
);

fn put(engine: &dyn Engine, table: Table, key: &[u8], value: &[u8]) {
    let mut batch = Batch::default();
    batch.put(table, key.to_vec(), value.to_vec());
    engine.commit(batch).unwrap();
}

fn get(engine: &dyn Engine, table: Table, key: &[u8]) -> Option<Vec<u8>> {
    engine.get(table, key).unwrap()
}

/// The keys of a range, in the order of the scan.
fn keys(engine: &dyn Engine, range: KeyRange, direction: Direction) -> Vec<Vec<u8>> {
    engine.scan(Table::Head, range, direction).map(|row| row.unwrap().0).collect()
}

fn fill(engine: &dyn Engine, keys: &[&[u8]]) {
    let mut batch = Batch::default();
    for key in keys {
        batch.put(Table::Head, key.to_vec(), [b"value of ", *key].concat());
    }
    engine.commit(batch).unwrap();
}

fn puts_gets_and_removes(place: &EngineFolder) {
    let engine = place.open();
    let engine = engine.as_ref();
    assert_eq!(get(engine, Table::Head, b"key"), None);
    put(engine, Table::Head, b"key", b"one");
    assert_eq!(get(engine, Table::Head, b"key").as_deref(), Some(b"one".as_slice()));
    put(engine, Table::Head, b"key", b"");
    assert_eq!(get(engine, Table::Head, b"key").as_deref(), Some(b"".as_slice()));
    let mut batch = Batch::default();
    batch.remove(Table::Head, b"key".to_vec());
    batch.remove(Table::Head, b"never there".to_vec());
    engine.commit(batch).unwrap();
    assert_eq!(get(engine, Table::Head, b"key"), None);
}

fn the_last_write_of_a_batch_wins(place: &EngineFolder) {
    let engine = place.open();
    let mut batch = Batch::default();
    batch.put(Table::Head, b"a".to_vec(), b"1".to_vec());
    batch.put(Table::Head, b"a".to_vec(), b"2".to_vec());
    batch.put(Table::Head, b"b".to_vec(), b"1".to_vec());
    batch.remove(Table::Head, b"b".to_vec());
    batch.remove(Table::Head, b"c".to_vec());
    batch.put(Table::Head, b"c".to_vec(), b"3".to_vec());
    engine.commit(batch).unwrap();
    assert_eq!(get(engine.as_ref(), Table::Head, b"a").as_deref(), Some(b"2".as_slice()));
    assert_eq!(get(engine.as_ref(), Table::Head, b"b"), None);
    assert_eq!(get(engine.as_ref(), Table::Head, b"c").as_deref(), Some(b"3".as_slice()));
}

fn an_empty_batch_changes_nothing(place: &EngineFolder) {
    let engine = place.open();
    engine.commit(Batch::default()).unwrap();
    engine.sync().unwrap();
    engine.sync().unwrap();
    assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b""), Direction::Forward), Vec::<Vec<u8>>::new());
}

fn tables_are_separate(place: &EngineFolder) {
    let engine = place.open();
    let mut batch = Batch::default();
    for table in Table::ALL {
        batch.put(table, b"key".to_vec(), vec![table.number()]);
    }
    engine.commit(batch).unwrap();
    for table in Table::ALL {
        assert_eq!(get(engine.as_ref(), table, b"key"), Some(vec![table.number()]));
        for direction in [Direction::Forward, Direction::Backward] {
            let rows: Vec<Row> = engine.scan(table, KeyRange::prefix(b""), direction).map(Result::unwrap).collect();
            assert_eq!(rows, [(b"key".to_vec(), vec![table.number()])]);
        }
    }
}

fn scans_in_both_directions(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"b", b"a1", b"a", b"a2", b"c"]);
    let forward = keys(engine.as_ref(), KeyRange::prefix(b"a"), Direction::Forward);
    assert_eq!(forward, [b"a".to_vec(), b"a1".to_vec(), b"a2".to_vec()]);
    let backward = keys(engine.as_ref(), KeyRange::prefix(b"a"), Direction::Backward);
    assert_eq!(backward, [b"a2".to_vec(), b"a1".to_vec(), b"a".to_vec()]);
    let row = engine.scan(Table::Head, KeyRange::prefix(b"b"), Direction::Forward).next().unwrap().unwrap();
    assert_eq!(row.1, b"value of b");
}

fn honours_both_kinds_of_bounds(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"a", b"b", b"c", b"d"]);
    let included = |key: &[u8]| Bound::Included(key.to_vec());
    let excluded = |key: &[u8]| Bound::Excluded(key.to_vec());
    let cases: [(_, _, &[u8]); 8] = [
        (included(b"b"), included(b"c"), b"bc"),
        (included(b"b"), excluded(b"c"), b"b"),
        (excluded(b"b"), included(b"c"), b"c"),
        (excluded(b"a"), excluded(b"d"), b"bc"),
        (Bound::Unbounded, excluded(b"c"), b"ab"),
        (excluded(b"b"), Bound::Unbounded, b"cd"),
        (included(b"b"), included(b"b"), b"b"),
        (included(b"bb"), included(b"cc"), b"c"),
    ];
    for (start, end, expected) in cases {
        let range = KeyRange { start, end };
        let expected: Vec<Vec<u8>> = expected.iter().map(|key| vec![*key]).collect();
        assert_eq!(keys(engine.as_ref(), range.clone(), Direction::Forward), expected, "{range:?}");
        let reversed: Vec<Vec<u8>> = expected.into_iter().rev().collect();
        assert_eq!(keys(engine.as_ref(), range.clone(), Direction::Backward), reversed, "{range:?}");
    }
    assert_eq!(keys(engine.as_ref(), KeyRange::prefix_after(b"", b"c".to_vec()), Direction::Forward), [b"d".to_vec()]);
    assert_eq!(
        keys(engine.as_ref(), KeyRange::prefix_before(b"", b"b".to_vec()), Direction::Backward),
        [b"a".to_vec()]
    );
}

fn an_empty_prefix_is_the_whole_table(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"\0", b"a", b"\xff\xff"]);
    put(engine.as_ref(), Table::Log, b"other", b"");
    put(engine.as_ref(), Table::History, b"other", b"");
    let all = [b"\0".to_vec(), b"a".to_vec(), b"\xff\xff".to_vec()];
    assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b""), Direction::Forward), all);
    let unbounded = KeyRange { start: Bound::Unbounded, end: Bound::Unbounded };
    assert_eq!(keys(engine.as_ref(), unbounded.clone(), Direction::Forward), all);
    assert_eq!(keys(engine.as_ref(), unbounded, Direction::Backward).len(), all.len());
    assert_eq!(get(engine.as_ref(), Table::Head, b""), None);
}

fn prefixes_of_all_ones_have_no_end(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"\xfe", b"\xff", b"\xff\0", b"\xff\xff", b"\xff\xff\xff\xff"]);
    put(engine.as_ref(), Table::History, b"\0", b"");
    for direction in [Direction::Forward, Direction::Backward] {
        assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b"\xff"), direction).len(), 4);
        assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b"\xff\xff"), direction).len(), 2);
        assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b"\xff\xff\xff"), direction), [b"\xff\xff\xff\xff".to_vec()]);
        assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b"\xfe"), direction), [b"\xfe".to_vec()]);
    }
}

fn keys_hold_any_byte(place: &EngineFolder) {
    let engine = place.open();
    let mut written: Vec<Vec<u8>> = (0..=u8::MAX).map(|byte| vec![b'k', byte]).collect();
    written.extend([b"k".to_vec(), b"k\0\0".to_vec(), b"k\0a".to_vec(), vec![0; 40], vec![u8::MAX; 40]]);
    let borrowed: Vec<&[u8]> = written.iter().map(Vec::as_slice).collect();
    fill(engine.as_ref(), &borrowed);
    written.sort();
    assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b""), Direction::Forward), written);
    for key in &written {
        assert_eq!(get(engine.as_ref(), Table::Head, key), Some([b"value of ", key.as_slice()].concat()));
    }
}

fn ranges_that_have_crossed_are_empty(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"a", b"b", b"c"]);
    let crossed = [
        (Bound::Included(b"c".to_vec()), Bound::Included(b"a".to_vec())),
        (Bound::Excluded(b"b".to_vec()), Bound::Excluded(b"b".to_vec())),
        (Bound::Included(b"b".to_vec()), Bound::Excluded(b"b".to_vec())),
        (Bound::Excluded(b"z".to_vec()), Bound::Excluded(b"b".to_vec())),
    ];
    for (start, end) in crossed {
        for direction in [Direction::Forward, Direction::Backward] {
            let range = KeyRange { start: start.clone(), end: end.clone() };
            assert_eq!(keys(engine.as_ref(), range, direction), Vec::<Vec<u8>>::new());
        }
    }
}

fn long_values_survive(place: &EngineFolder) {
    let engine = place.open();
    // The first is as long as a head into which many nodes have merged attributes, and longer than a segment of sled.
    let length = |seed: u8| if seed == 0 { 5_usize << 20 } else { 192 << 10 };
    let value = |seed: u8| -> Vec<u8> {
        let period: Vec<u8> = (0..251).map(|at| at ^ seed).collect();
        let mut value = period.repeat(length(seed).div_ceil(period.len()));
        value.truncate(length(seed));
        value
    };
    let mut batch = Batch::default();
    for seed in 0..20 {
        batch.put(Table::Head, vec![seed], value(seed));
    }
    engine.commit(batch).unwrap();
    engine.sync().unwrap();
    for seed in 0..20 {
        assert!(get(engine.as_ref(), Table::Head, &[seed]) == Some(value(seed)));
    }
    drop(engine);
    if place.kind.name != MEMORY.name {
        let engine = place.open();
        for seed in 0..20 {
            assert!(get(engine.as_ref(), Table::Head, &[seed]) == Some(value(seed)));
        }
    }
}

/// Both keys of a pair are written by each batch, in tables far apart. What is read second can be newer, never older.
fn readers_see_whole_batches(place: &EngineFolder) {
    let rounds: u32 = small_or_full(400, 2_000);
    let engine = place.open();
    let engine = engine.as_ref();
    let pair = [(Table::Meta, b"first".as_slice()), (Table::Ref, b"second".as_slice())];
    let done = AtomicBool::new(false);
    let read = |(table, key): (Table, &[u8])| get(engine, table, key).map_or(0, |value| number(&value));
    thread::scope(|scope| {
        for (earlier, later) in [(pair[0], pair[1]), (pair[1], pair[0])] {
            let (done, read) = (&done, &read);
            scope.spawn(move || {
                while !done.load(Ordering::Relaxed) {
                    let before = read(earlier);
                    let after = read(later);
                    assert!(before <= after, "{before} was visible and half of {after} was not");
                }
            });
        }
        for round in 1..=rounds {
            let mut batch = Batch::default();
            for (table, key) in pair {
                batch.put(table, key.to_vec(), round.to_be_bytes().to_vec());
            }
            for filler in 0..20_u32 {
                batch.put(Table::Head, filler.to_be_bytes().to_vec(), round.to_be_bytes().to_vec());
            }
            engine.commit(batch).unwrap();
        }
        done.store(true, Ordering::Relaxed);
    });
    assert_eq!((read(pair[0]), read(pair[1])), (rounds, rounds));
}

fn number(value: &[u8]) -> u32 {
    u32::from_be_bytes(value.try_into().unwrap())
}

fn a_scan_outlives_commits(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"a", b"b", b"c", b"d"]);
    let mut rows = engine.scan(Table::Head, KeyRange::prefix(b""), Direction::Forward);
    assert_eq!(rows.next().unwrap().unwrap().0, b"a");
    fill(engine.as_ref(), &[b"0", b"bb"]);
    engine.sync().unwrap();
    let rest: Vec<Vec<u8>> = rows.map(|row| row.unwrap().0).filter(|key| key != b"bb").collect();
    assert_eq!(rest, [b"b".to_vec(), b"c".to_vec(), b"d".to_vec()]);
}

/// Every file of an engine, with its bytes.
fn files(directory: &Path) -> Vec<(PathBuf, u64)> {
    let mut files = Vec::new();
    let mut pending = vec![directory.to_path_buf()];
    while let Some(next) = pending.pop() {
        for entry in fs::read_dir(next).unwrap() {
            let entry = entry.unwrap();
            match entry.metadata().unwrap() {
                metadata if metadata.is_dir() => pending.push(entry.path()),
                metadata => files.push((entry.path(), metadata.len())),
            }
        }
    }
    files.sort();
    files
}

fn copy_tree(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_tree(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

#[test]
fn fjall_refuses_a_key_it_would_cut_and_goes_on() {
    let place = EngineFolder::new(FJALL);
    let engine = place.open();
    let mut batch = Batch::default();
    batch.put(Table::Head, b"short".to_vec(), b"1".to_vec());
    batch.put(Table::Head, vec![b'k'; Fjall::KEY_BYTES_MAX + 1], b"1".to_vec());
    assert!(matches!(engine.commit(batch), Err(EngineError::Io(_))));
    assert_eq!(get(engine.as_ref(), Table::Head, b"short"), None);
    put(engine.as_ref(), Table::Head, &vec![b'k'; Fjall::KEY_BYTES_MAX], b"2");
}

#[test]
fn an_interrupted_creation_is_restarted() {
    for (kind, unfinished) in [(REDB, "store.redb.new"), (FJALL, "database.new")] {
        let place = EngineFolder::new(kind);
        drop(place.open());
        let whole = files(&place.path());
        let (name, _) = &whole[0];
        let finished = place.path().join(name.strip_prefix(place.path()).unwrap().components().next().unwrap());
        fs::rename(finished, place.path().join(unfinished)).unwrap();
        fill_for_damage(&place);
        drop(place.open());
        assert!(!place.path().join(unfinished).exists());
    }
}

/// More than the memtables of a keyspace hold, so that commits meet flushes and compactions.
#[test]
fn fjall_keeps_up_with_a_writer_that_does_not_wait() {
    const BATCHES: u32 = 120;
    let place = EngineFolder::new(FJALL);
    let engine = place.open();
    for batch_number in 0..BATCHES {
        let mut batch = Batch::default();
        for key in 0..100_u32 {
            let key = key.wrapping_mul(40_503) ^ batch_number;
            batch.put(Table::Log, key.to_be_bytes().to_vec(), vec![batch_number as u8; 4_000]);
            batch.put(Table::Head, key.to_be_bytes().to_vec(), vec![batch_number as u8; 100]);
        }
        engine.commit(batch).unwrap();
    }
    engine.sync().unwrap();
    let rows = |engine: &dyn Engine| engine.scan(Table::Log, KeyRange::prefix(b""), Direction::Forward).count();
    let before = rows(engine.as_ref());
    drop(engine);
    assert_eq!(rows(place.open().as_ref()), before);
}

#[test]
fn a_void_range_is_distinguished_from_a_narrow_one() {
    let range = |start, end| KeyRange { start, end };
    let key = || b"k".to_vec();
    assert!(!range(Bound::Included(key()), Bound::Included(key())).is_void());
    assert!(range(Bound::Excluded(key()), Bound::Included(key())).is_void());
    assert!(!range(Bound::Excluded(key()), Bound::Unbounded).is_void());
    assert!(!KeyRange::prefix(b"").is_void());
    assert!(!KeyRange::prefix(b"\xff").is_void());
}
