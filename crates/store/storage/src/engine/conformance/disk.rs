//! What an engine on a disk has once it is opened again.

use super::*;

pub(super) fn synced_data_survives_reopening(place: &EngineFolder) {
    let engine = place.open();
    fill(engine.as_ref(), &[b"a", b"b"]);
    put(engine.as_ref(), Table::Log, b"a", b"log");
    engine.sync().unwrap();
    drop(engine);
    let engine = place.open();
    assert_eq!(keys(engine.as_ref(), KeyRange::prefix(b""), Direction::Forward), [b"a".to_vec(), b"b".to_vec()]);
    assert_eq!(get(engine.as_ref(), Table::Log, b"a").as_deref(), Some(b"log".as_slice()));
}

pub(super) fn keeps_everything_over_many_openings(place: &EngineFolder) {
    const OPENINGS: u32 = 5;
    const KEYS: u32 = 1_000;
    for opening in 0..OPENINGS {
        let engine = place.open();
        let mut batch = Batch::default();
        for key in 0..KEYS {
            if key % OPENINGS == opening {
                batch.put(Table::Log, key.to_be_bytes().to_vec(), vec![opening as u8; 300]);
            }
        }
        batch.put(Table::Meta, b"opening".to_vec(), opening.to_be_bytes().to_vec());
        engine.commit(batch).unwrap();
        engine.sync().unwrap();
    }
    let engine = place.open();
    for key in 0..KEYS {
        let value = get(engine.as_ref(), Table::Log, &key.to_be_bytes());
        assert_eq!(value, Some(vec![(key % OPENINGS) as u8; 300]));
    }
    assert_eq!(get(engine.as_ref(), Table::Meta, b"opening").map(|value| number(&value)), Some(OPENINGS - 1));
}

/// The files of an engine that was never closed are what a killed process leaves.
pub(super) fn a_killed_process_leaves_whole_batches(place: &EngineFolder) {
    const ROUNDS: u32 = 30;
    let pair = [(Table::Meta, b"first".as_slice()), (Table::Ref, b"second".as_slice())];
    let engine = place.open();
    for round in 1..=ROUNDS {
        let mut batch = Batch::default();
        for (table, key) in pair {
            batch.put(table, key.to_vec(), round.to_be_bytes().to_vec());
        }
        for row in 0..20_u32 {
            batch.put(Table::Log, [round.to_be_bytes(), row.to_be_bytes()].concat(), vec![round as u8; 3_000]);
        }
        engine.commit(batch).unwrap();
        if round % 3 == 0 {
            engine.sync().unwrap();
        }
        if round % 5 == 0 {
            let copy = EngineFolder::new(place.kind);
            copy_tree(&place.path(), &copy.path());
            let left = copy.open();
            let [first, second] =
                pair.map(|(table, key)| get(left.as_ref(), table, key).map_or(0, |value| number(&value)));
            assert_eq!(first, second);
            assert!((round - round % 3..=round).contains(&first), "{first} is left of {round}");
            for table in [Table::Log, Table::Head] {
                let rows = left.scan(table, KeyRange::prefix(b""), Direction::Forward).map(Result::unwrap).count();
                assert_eq!(rows, if table == Table::Log { 20 * first as usize } else { 0 });
            }
        }
    }
}

pub(super) fn disk_usage_grows_with_the_data(place: &EngineFolder) {
    let engine = place.open();
    let before = engine.disk_bytes().unwrap();
    for round in 0..20_u32 {
        let mut batch = Batch::default();
        for key in 0..100_u32 {
            let noise = (0..2_000_u32).map(|at| (at.wrapping_mul(2_654_435_761) ^ key.wrapping_mul(round)) as u8);
            batch.put(Table::Log, [round.to_be_bytes(), key.to_be_bytes()].concat(), Vec::from_iter(noise));
        }
        engine.commit(batch).unwrap();
        engine.sync().unwrap();
    }
    let after = engine.disk_bytes().unwrap();
    assert!(after > before + 2_000_000, "{before} {after}");
}

pub(super) fn opening_twice_is_refused(place: &EngineFolder) {
    let engine = place.open();
    put(engine.as_ref(), Table::Head, b"a", b"1");
    engine.sync().unwrap();
    assert!(matches!(place.try_open(), Err(EngineError::InUse)));
    put(engine.as_ref(), Table::Head, b"a", b"2");
    engine.sync().unwrap();
    drop(engine);
    assert_eq!(get(place.open().as_ref(), Table::Head, b"a").as_deref(), Some(b"2".as_slice()));
}

pub(super) fn a_missing_parent_is_an_error(place: &EngineFolder) {
    let opened = (place.kind.open)(&place.root.path().join("missing").join("store"));
    let Err(EngineError::Io(error)) = opened else { panic!("opened below a missing directory") };
    assert_eq!(error.kind(), io::ErrorKind::NotFound);
    assert!(!place.root.path().join("missing").exists());
}

pub(super) fn a_file_in_the_way_is_an_error(place: &EngineFolder) {
    fs::write(place.path(), b"a file").unwrap();
    assert!(matches!(place.try_open(), Err(EngineError::Io(_))));
    assert!(matches!((place.kind.open)(&place.path().join("below")), Err(EngineError::Io(_))));
    assert_eq!(fs::read(place.path()).unwrap(), b"a file");
}
