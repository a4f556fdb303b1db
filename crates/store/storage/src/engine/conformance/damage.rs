//! Files that are damaged while no engine has them open: an error, or what was written.

use std::fs::OpenOptions;
use std::io::{Read, Seek, SeekFrom, Write};

use plimsoll_test_size::small_or_full;

use super::*;

/// Rows of one synced batch after another, each value telling its key.
const DAMAGE_ROWS: u32 = 400;

fn damage_value(row: u32) -> Vec<u8> {
    row.to_be_bytes().repeat(100)
}

pub(super) fn fill_for_damage(place: &EngineFolder) {
    let engine = place.open();
    for group in 0..8 {
        let mut batch = Batch::default();
        for row in (0..DAMAGE_ROWS).filter(|row| row % 8 == group) {
            batch.put(Table::Log, row.to_be_bytes().to_vec(), damage_value(row));
        }
        engine.commit(batch).unwrap();
        engine.sync().unwrap();
    }
}

/// Opens what was damaged and reads all of it. Whatever comes back is an error, nothing, or what was written.
fn survey(place: &EngineFolder, damage: &str) {
    let engine = match place.try_open() {
        Ok(engine) => engine,
        Err(EngineError::InUse) => panic!("{damage}: told as in use"),
        Err(_) => return,
    };
    for row in 0..DAMAGE_ROWS {
        if let Ok(Some(value)) = engine.get(Table::Log, &row.to_be_bytes()) {
            assert!(value == damage_value(row), "{damage}: garbled row {row}");
        }
    }
    for direction in [Direction::Forward, Direction::Backward] {
        let rows = engine.scan(Table::Log, KeyRange::prefix(b""), direction);
        assert!(rows.take(2 * DAMAGE_ROWS as usize).count() <= DAMAGE_ROWS as usize + 1, "{damage}");
    }
    let mut batch = Batch::default();
    batch.put(Table::Log, b"after".to_vec(), b"damage".to_vec());
    let _ = engine.commit(batch).and_then(|()| engine.sync());
}

/// Damages a file of the given length.
type Damage = fn(&Path, u64);

/// Applies each kind of damage to each file of a fresh copy of a filled database, and surveys the outcome.
fn damage_each_file(place: &EngineFolder, kinds: &[(&str, Damage)]) {
    fill_for_damage(place);
    drop(place.open()); // so that what opening writes is there as well
    for (file, length) in files(&place.path()) {
        let relative = file.strip_prefix(place.path()).unwrap();
        for (damage, apply) in kinds {
            let copy = EngineFolder::new(place.kind);
            copy_tree(&place.path(), &copy.path());
            apply(&copy.path().join(relative), length);
            survey(&copy, &format!("{}: {damage} {}", place.kind.name, relative.display()));
        }
    }
}

fn flip(file: &Path, at: u64) {
    let mut file = OpenOptions::new().read(true).write(true).open(file).unwrap();
    let mut byte = [0];
    file.seek(SeekFrom::Start(at)).unwrap();
    if file.read(&mut byte).unwrap() == 1 {
        file.seek(SeekFrom::Start(at)).unwrap();
        file.write_all(&[byte[0] ^ 0x10]).unwrap();
    }
}

fn truncate(file: &Path, length: u64) {
    OpenOptions::new().write(true).open(file).unwrap().set_len(length).unwrap();
}

pub(super) fn garbage_is_damage(place: &EngineFolder) {
    damage_each_file(
        place,
        &[
            ("garbage in", |file, length| {
                let length = usize::try_from(length.clamp(64, 1 << 20)).unwrap();
                fs::write(file, b"not a database, ".repeat(length / 16)).unwrap();
            }),
            ("zeroes in", |file, length| fs::write(file, vec![0; length.min(1 << 20) as usize]).unwrap()),
        ],
    );
}

pub(super) fn truncation_is_never_a_panic(place: &EngineFolder) {
    damage_each_file(
        place,
        &[
            ("nothing left of", |file, _| truncate(file, 0)),
            ("one byte left of", |file, _| truncate(file, 1)),
            ("half left of", |file, length| truncate(file, length / 2)),
            ("all but a byte left of", |file, length| truncate(file, length.saturating_sub(1))),
        ],
    );
}

pub(super) fn flipped_bits_are_never_a_panic(place: &EngineFolder) {
    let flips: [(&str, Damage); 8] = [
        ("flipped first byte of", |file, _| flip(file, 0)),
        ("flipped middle of", |file, length| flip(file, length / 2)),
        ("flipped last byte of", |file, length| flip(file, length.saturating_sub(1))),
        ("flipped byte 21 of", |file, _| flip(file, 21)),
        ("flipped byte 150 of", |file, _| flip(file, 150)),
        ("flipped byte 4100 of", |file, _| flip(file, 4_100)),
        ("flipped byte 30000 of", |file, _| flip(file, 30_000)),
        ("flipped byte 90001 of", |file, _| flip(file, 90_001)),
    ];
    damage_each_file(place, small_or_full(&flips[..3], &flips[..]));
}

pub(super) fn missing_files_are_never_a_panic(place: &EngineFolder) {
    damage_each_file(place, &[("removed", |file, _| fs::remove_file(file).unwrap())]);
}

#[test]
fn redb_finds_a_flipped_value_while_it_runs_and_when_it_opens() {
    let place = EngineFolder::new(REDB);
    fill_for_damage(&place);
    let engine = Redb::open(&place.path(), EngineOptions { cache_bytes: 0 }).unwrap();
    let file = place.path().join("store.redb");
    let bytes = fs::read(&file).unwrap();
    let needle = damage_value(123);
    let at = bytes.windows(needle.len()).position(|window| window == needle).unwrap();
    for start in (at..bytes.len() - needle.len()).filter(|start| bytes[*start..].starts_with(&needle)) {
        flip(&file, start as u64 + 50);
    }
    assert!(matches!(engine.get(Table::Log, &123_u32.to_be_bytes()), Err(EngineError::Damaged { .. })));
    drop(engine);
    assert!(matches!(place.try_open(), Err(EngineError::Damaged { .. })));
}
