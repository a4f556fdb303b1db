//! What an engine does while its memory fills and is written out, which is most of its life.

use plimsoll_test_size::small_or_full;

use super::*;

/// Rows that every batch sets to its own number.
const ROWS: u8 = 100;

/// A number that looks like chance, so that keys are spread.
const fn spread(number: u64) -> [u8; 8] {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes()
}

/// Each batch is as large as some memtables are, so that they are put aside all the time.
pub(super) fn a_scan_sees_whole_batches_while_memory_fills(place: &EngineFolder) {
    let rounds: u64 = small_or_full(80, 400);
    let engine = place.open();
    let engine = engine.as_ref();
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        for direction in [Direction::Forward, Direction::Backward] {
            let done = &done;
            scope.spawn(move || {
                let mut newest = 0;
                while !done.load(Ordering::Relaxed) {
                    let rows = engine.scan(Table::Ref, KeyRange::prefix(b"hot"), direction);
                    let seen: Vec<u64> =
                        rows.map(|row| u64::from_be_bytes(row.unwrap().1[..8].try_into().unwrap())).collect();
                    let Some(first) = seen.first().copied() else { continue };
                    // sled's scans may meet later batches on their way, whole or not.
                    if place.kind.name == FJALL.name || place.kind.name == REDB.name {
                        assert_eq!(seen, vec![first; usize::from(ROWS)], "one scan sees several batches");
                    }
                    assert!(seen.iter().all(|round| *round >= newest), "a later scan sees an older batch");
                    newest = first;
                }
            });
        }
        for round in 1..=rounds {
            let mut batch = Batch::default();
            for row in 0..ROWS {
                let value = round.to_be_bytes().repeat(375);
                batch.put(Table::Ref, [b"hot".as_slice(), &[row]].concat(), value);
            }
            engine.commit(batch).unwrap();
        }
        done.store(true, Ordering::Relaxed);
    });
}

/// However long the engine merges meanwhile, it goes on writing its memory out.
pub(super) fn small_commits_keep_being_flushed(place: &EngineFolder) {
    // Each table of the engine's memory is filled many times.
    let commits = if place.kind.name == FJALL.name { 30_000 } else { small_or_full(500, 2_000) };
    let engine = place.open();
    for number in 0_u64..commits {
        let mut batch = Batch::default();
        batch.put(Table::Log, number.to_be_bytes().to_vec(), spread(number).repeat(90));
        batch.put(Table::Head, spread(number).to_vec(), spread(number).repeat(90));
        engine.commit(batch).unwrap();
        if number % 1_000 == 0 {
            engine.check().unwrap_or_else(|error| panic!("after {number} commits: {error}"));
        }
    }
    engine.check().unwrap();
}

/// Synced data survives reopening, and the engine accepts writes again.
pub(super) fn accepts_writes_again_after_reopening(place: &EngineFolder) {
    let engine = place.open();
    for round in 0..5_u8 {
        put(engine.as_ref(), Table::Head, &[round], b"synced");
        engine.sync().unwrap();
        put(engine.as_ref(), Table::Log, &[round], b"perhaps");
        let scan = engine.scan(Table::Head, KeyRange::prefix(b""), Direction::Forward);
        drop(scan);
        engine.reopen().unwrap();
        let rows = engine.scan(Table::Head, KeyRange::prefix(b""), Direction::Forward).map(Result::unwrap).count();
        assert_eq!(rows, usize::from(round) + 1);
    }
    put(engine.as_ref(), Table::Log, b"after", b"it");
    engine.sync().unwrap();
    drop(engine);
    assert_eq!(get(place.open().as_ref(), Table::Log, b"after").as_deref(), Some(b"it".as_slice()));
}
