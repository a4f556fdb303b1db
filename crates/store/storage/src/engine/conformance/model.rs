//! An engine beside ordered maps, by steps drawn at random.

use proptest::prelude::*;
use proptest::test_runner::TestRunner;

use super::*;

#[derive(Debug, Clone)]
enum Operation {
    Commit(Vec<(usize, Vec<u8>, Option<Vec<u8>>)>),
    Sync,
    Scan(usize, KeyRange, Direction),
    Get(usize, Vec<u8>),
    Reopen,
}

/// Keys of few bytes, so that they meet.
fn any_key() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop::sample::select(vec![0, 1, b'a', 0xfe, 0xff]), 1..4)
}

fn any_prefix() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![1 => Just(Vec::new()), 3 => any_key()]
}

fn any_bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
    prop_oneof![Just(Bound::Unbounded), any_prefix().prop_map(Bound::Included), any_prefix().prop_map(Bound::Excluded),]
}

fn any_step() -> impl Strategy<Value = Operation> {
    let table = 0..Table::ALL.len();
    let value = prop_oneof![
        2 => prop::collection::vec(any::<u8>(), 0..20).prop_map(Some),
        1 => Just(None),
        1 => (any::<u8>(), 0_usize..20_000).prop_map(|(byte, length)| Some(vec![byte; length])),
    ];
    let range = prop_oneof![
        any_prefix().prop_map(|prefix| KeyRange::prefix(&prefix)),
        (any_prefix(), any_key()).prop_map(|(prefix, key)| KeyRange::prefix_after(&prefix, key)),
        (any_prefix(), any_key()).prop_map(|(prefix, key)| KeyRange::prefix_before(&prefix, key)),
        (any_bound(), any_bound()).prop_map(|(start, end)| KeyRange { start, end }),
    ];
    let direction = prop_oneof![Just(Direction::Forward), Just(Direction::Backward)];
    prop_oneof![
        6 => prop::collection::vec((table.clone(), any_key(), value), 0..12).prop_map(Operation::Commit),
        1 => Just(Operation::Sync),
        4 => (table.clone(), range, direction).prop_map(|(table, range, direction)| Operation::Scan(table, range, direction)),
        4 => (table, any_key()).prop_map(|(table, key)| Operation::Get(table, key)),
        1 => Just(Operation::Reopen),
    ]
}

pub(super) fn behaves_as_a_model(place: &EngineFolder) {
    let cases = if place.kind.name == MEMORY.name { 200 } else { 12 };
    let config =
        ProptestConfig { cases, failure_persistence: None, max_shrink_iters: 200, ..ProptestConfig::default() };
    let kind = place.kind;
    TestRunner::new(config)
        .run(&prop::collection::vec(any_step(), 1..60), |steps| {
            follow(&EngineFolder::new(kind), steps);
            Ok(())
        })
        .unwrap();
}

/// Takes the steps on an engine and on ordered maps, and compares what they answer.
fn follow(place: &EngineFolder, steps: Vec<Operation>) {
    let mut model: BTreeMap<Table, BTreeMap<Vec<u8>, Vec<u8>>> =
        Table::ALL.into_iter().map(|table| (table, BTreeMap::new())).collect();
    let mut engine = place.open();
    for step in steps {
        match step {
            Operation::Commit(writes) => {
                let mut batch = Batch::default();
                for (table, key, value) in writes {
                    let table = Table::ALL[table];
                    let map = model.get_mut(&table).unwrap();
                    match value {
                        Some(value) => {
                            map.insert(key.clone(), value.clone());
                            batch.put(table, key, value);
                        }
                        None => {
                            map.remove(&key);
                            batch.remove(table, key);
                        }
                    }
                }
                engine.commit(batch).unwrap();
            }
            Operation::Sync => engine.sync().unwrap(),
            Operation::Get(table, key) => {
                let table = Table::ALL[table];
                assert_eq!(get(engine.as_ref(), table, &key), model[&table].get(&key).cloned());
            }
            Operation::Scan(table, range, direction) => {
                let table = Table::ALL[table];
                let rows: Vec<Row> = engine.scan(table, range.clone(), direction).map(Result::unwrap).collect();
                assert_eq!(rows, expected(&model[&table], &range, direction), "{range:?} {direction:?}");
            }
            Operation::Reopen if place.kind.name == MEMORY.name => {}
            Operation::Reopen => {
                engine.sync().unwrap();
                drop(engine);
                engine = place.open();
            }
        }
    }
}

/// What a scan of a model yields, without a range query that could share an engine's mistake.
fn expected(map: &BTreeMap<Vec<u8>, Vec<u8>>, range: &KeyRange, direction: Direction) -> Vec<Row> {
    let within = |key: &Vec<u8>| {
        let after_start = match &range.start {
            Bound::Unbounded => true,
            Bound::Included(start) => key >= start,
            Bound::Excluded(start) => key > start,
        };
        let before_end = match &range.end {
            Bound::Unbounded => true,
            Bound::Included(end) => key <= end,
            Bound::Excluded(end) => key < end,
        };
        after_start && before_end
    };
    let mut rows: Vec<Row> =
        map.iter().filter(|(key, _)| within(key)).map(|(key, value)| (key.clone(), value.clone())).collect();
    if direction == Direction::Backward {
        rows.reverse();
    }
    rows
}
