//! The full compaction of an engine on a disk.

use std::sync::atomic::AtomicUsize;

use super::*;
use crate::engine::compact::{CompactionError, Limits};

const SECRET: &str = "Zq7vXk2JwT9mHb4RyN6cFg8LdP3sVu5K";

/// Enough for several steps of a copy.
const ROWS: u32 = 2_500;

type Contents = BTreeMap<(Table, Vec<u8>), Vec<u8>>;

/// Calls `spare_bytes` before each step of a copy, with the number of earlier calls.
fn limits(spare_bytes: impl Fn(usize) -> u64 + Send + Sync + 'static) -> Limits {
    let calls = AtomicUsize::new(0);
    Limits {
        spare_bytes: Arc::new(move || spare_bytes(calls.fetch_add(1, Ordering::Relaxed))),
        is_cancelled: Arc::new(|| false),
    }
}

fn compact(engine: &dyn Engine) {
    engine.compaction().unwrap().compact(&limits(|_| u64::MAX)).unwrap();
}

fn contents(engine: &dyn Engine) -> Contents {
    let rows = |table: Table| {
        let rows = engine.scan(table, KeyRange::prefix(b""), Direction::Forward).map(Result::unwrap);
        rows.map(move |(key, value)| ((table, key), value))
    };
    Table::ALL.into_iter().flat_map(rows).collect()
}

/// Rows in all tables, and one so large that sled keeps it in a file of its own.
fn fill_tables(engine: &dyn Engine) -> Contents {
    let mut batch = Batch::default();
    for row in 0..ROWS {
        let table = if row < 60 { Table::ALL[row as usize % Table::ALL.len()] } else { Table::Head };
        batch.put(table, row.to_be_bytes().to_vec(), row.to_string().into_bytes());
    }
    batch.put(Table::Log, b"large".to_vec(), vec![7; 200 << 10]);
    engine.commit(batch).unwrap();
    engine.sync().unwrap();
    contents(engine)
}

fn remove(engine: &dyn Engine, table: Table, key: &[u8]) {
    let mut batch = Batch::default();
    batch.remove(table, key.to_vec());
    engine.commit(batch).unwrap();
}

fn has_secret(place: &EngineFolder) -> bool {
    std::process::Command::new("grep").args(["-rqsF", SECRET]).arg(place.path()).status().unwrap().success()
}

pub(super) fn a_compaction_leaves_no_removed_or_replaced_bytes(place: &EngineFolder) {
    let engine = place.open();
    let mut expected = fill_tables(&*engine);
    put(&*engine, Table::Head, b"replaced", SECRET.as_bytes());
    put(&*engine, Table::Ref, SECRET.as_bytes(), b"in a key");
    put(&*engine, Table::Log, b"removed", &[SECRET.as_bytes(), &vec![0; 200 << 10]].concat());
    engine.sync().unwrap();
    assert!(has_secret(place));
    put(&*engine, Table::Head, b"replaced", b"harmless");
    remove(&*engine, Table::Ref, SECRET.as_bytes());
    remove(&*engine, Table::Log, b"removed");
    expected.insert((Table::Head, b"replaced".to_vec()), b"harmless".to_vec());

    compact(&*engine);
    assert!(!has_secret(place));
    assert_eq!(contents(&*engine), expected);
    assert!(matches!(place.try_open(), Err(EngineError::InUse)));
    drop(engine);
    assert_eq!(contents(&*place.open()), expected);
}

pub(super) fn commits_and_reads_go_on_during_compactions(place: &EngineFolder) {
    let engine = place.open();
    let mut expected = fill_tables(&*engine);
    thread::scope(|scope| {
        let compacting = scope.spawn(|| (0..3).for_each(|_| compact(&*engine)));
        let is_done = Arc::new(AtomicBool::new(false));
        let (engine, stop) = (&*engine, Arc::clone(&is_done));
        let reading = scope.spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                for row in engine.scan(Table::Ref, KeyRange::prefix(b""), Direction::Backward) {
                    let (key, value) = row.unwrap();
                    assert_eq!(get(engine, Table::Ref, &key), Some(value));
                }
                thread::sleep(std::time::Duration::from_millis(1));
            }
        });
        let mut round = 0_u32;
        while !compacting.is_finished() {
            round += 1;
            let key = (round * 397 % ROWS).to_be_bytes().to_vec();
            if round.is_multiple_of(3) {
                remove(engine, Table::Head, &key);
                expected.remove(&(Table::Head, key));
            } else {
                put(engine, Table::Head, &key, &round.to_be_bytes());
                expected.insert((Table::Head, key), round.to_be_bytes().to_vec());
            }
            engine.sync().unwrap();
        }
        is_done.store(true, Ordering::Relaxed);
        reading.join().unwrap();
    });
    assert_eq!(contents(&*engine), expected);
    drop(engine);
    assert_eq!(contents(&*place.open()), expected);
}

/// etcd took the file of an interrupted defragmentation for the next one, and removed rows came back (etcd-io/etcd#11613).
pub(super) fn a_crash_during_a_copy_loses_no_row_and_brings_none_back(place: &EngineFolder) {
    let engine = place.open();
    let mut expected = fill_tables(&*engine);
    put(&*engine, Table::Meta, b"secret", SECRET.as_bytes());
    engine.sync().unwrap();
    let crashed = EngineFolder::new(place.kind);
    let (from, to) = (place.path(), crashed.path());
    let crashing = limits(move |step| {
        if step == 6 {
            copy_tree(&from, &to);
        }
        u64::MAX
    });
    engine.compaction().unwrap().compact(&crashing).unwrap();
    assert!(crashed.path().join(rewriting::FOLDER).exists());

    let engine = crashed.open();
    assert!(!crashed.path().join(rewriting::FOLDER).exists());
    assert_eq!(get(&*engine, Table::Meta, b"secret").as_deref(), Some(SECRET.as_bytes()));
    remove(&*engine, Table::Meta, b"secret");
    put(&*engine, Table::Meta, b"later", b"row");
    expected.insert((Table::Meta, b"later".to_vec()), b"row".to_vec());
    compact(&*engine);
    assert_eq!(contents(&*engine), expected);
    assert!(!has_secret(&crashed));
}

/// etcd crashed when its disk filled during a defragmentation (etcd-io/etcd#18810).
pub(super) fn a_copy_that_runs_out_of_room_at_any_step_is_removed(place: &EngineFolder) {
    let engine = place.open();
    let mut expected = fill_tables(&*engine);
    for last_step in 0.. {
        let filling = limits(move |step| if step < last_step { u64::MAX } else { 0 });
        let outcome = engine.compaction().unwrap().compact(&filling);
        assert!(!place.path().join(rewriting::FOLDER).exists());
        put(&*engine, Table::Meta, b"attempts", &last_step.to_be_bytes());
        engine.sync().unwrap();
        expected.insert((Table::Meta, b"attempts".to_vec()), last_step.to_be_bytes().to_vec());
        if outcome.is_ok() {
            assert!(last_step > Table::ALL.len());
            break;
        }
        assert!(matches!(outcome, Err(CompactionError::NoRoomForCopy)), "{outcome:?}");
    }
    drop(engine);
    assert_eq!(contents(&*place.open()), expected);
}
