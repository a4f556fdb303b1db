//! The count of facts, step by step: whatever comes between two slices, between two checkpoints, or before a restart.

use std::collections::BTreeMap;

use plimsoll_domain::projection::reconcile::{Leaves, Range};
use plimsoll_domain::projection::{Body, Fact, FactHash, FactKey, Fingerprint, Metadata, Transition};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_test_size::small_or_full;
use plimsoll_wire::record::v1::{self, StoredRemoval};
use plimsoll_wire::record::v2;
use proptest::prelude::*;
use proptest::sample::Index;

use super::*;
use crate::engine::{Batch, Table};
use crate::projection::layout;
use crate::projection::range_fingerprints::{CheckpointWhen, FactChange, RangeFingerprints};

/// What happens to a store. Most facts go soon after they came.
#[derive(Debug, Clone)]
enum Operation {
    /// A group with so many new facts, and some that are taken out, each for a new one.
    Group {
        new: u8,
        taken: Vec<Index>,
    },
    /// A slice is counted.
    Slice,
    Checkpoint,
    /// The power fails; some of what was not synced is there all the same.
    Fail {
        kept: usize,
    },
    Sync,
}

fn steps() -> impl Strategy<Value = Vec<Operation>> {
    let taken = proptest::collection::vec(any::<Index>(), 0..4);
    let step = prop_oneof![
        6 => (0..6_u8, taken).prop_map(|(new, taken)| Operation::Group { new, taken }),
        4 => Just(Operation::Slice),
        2 => Just(Operation::Checkpoint),
        2 => (0..9_usize).prop_map(|kept| Operation::Fail { kept }),
        2 => Just(Operation::Sync),
    ];
    proptest::collection::vec(step, 1..60)
}

/// A store that is nothing but a log and its count.
struct Counter {
    engine: Memory,
    tenant: TenantId,
    ranges: RangeFingerprints,
    total: Fingerprint,
    sequence: u64,
    facts: BTreeMap<u64, Fact>,
}

impl Counter {
    fn open(engine: Memory) -> Self {
        let tenant = TenantId::parse("acme").unwrap();
        let (mut facts, mut total) = (BTreeMap::new(), Fingerprint::default());
        for row in engine.scan(Table::Log, crate::engine::KeyRange::prefix(&[]), crate::engine::Direction::Forward) {
            let (key, pack) = row.unwrap();
            for (sequence, fact) in crate::projection::packed_facts::facts_of(&key, &pack).unwrap() {
                let stored = v1::decode_fact(fact).unwrap();
                total.add(&stored.tenant, &stored.fact);
                facts.insert(sequence, stored.fact);
            }
        }
        let sequence = engine.get(Table::Meta, layout::SEQUENCE).unwrap();
        let sequence = sequence.map_or(0, |value| v1::decode_number(&value).unwrap());
        let ranges = RangeFingerprints::open(&engine, sequence, total).unwrap();
        Self { engine, tenant, ranges, total, sequence, facts }
    }

    fn add(&mut self, batch: &mut Batch, fact_changes: &mut Vec<FactChange>) {
        self.sequence += 1;
        let sequence = self.sequence;
        let transition =
            Transition::parse("a", &format!("t-{sequence}"), Some("x"), Vec::new(), Metadata::default()).unwrap();
        let stamp = Timestamp { time: UnixNanos::new(sequence), node: NodeId::new(1) };
        let fact = Fact::new(Body::Transition(transition), stamp);
        let (key, hash) = (FactKey::of(&self.tenant, &fact), FactHash::of(&self.tenant, &fact));
        let pack = v2::encode_pack(&[v1::encode_fact(&self.tenant, &fact)]);
        batch.put(Table::Log, layout::log(sequence), pack);
        self.total.add_hash(hash);
        fact_changes.push(FactChange::Added { sequence, key, hash });
        self.facts.insert(sequence, fact);
    }

    fn remove(&mut self, sequence: u64, batch: &mut Batch, fact_changes: &mut Vec<FactChange>) {
        let fact = self.facts.remove(&sequence).unwrap();
        let (key, hash) = (FactKey::of(&self.tenant, &fact), FactHash::of(&self.tenant, &fact));
        batch.remove(Table::Log, layout::log(sequence));
        if self.ranges.is_in_checkpoint(sequence) {
            batch.put(Table::Meta, layout::gone(sequence), v1::encode_removal(StoredRemoval { key, hash }));
        }
        self.total.remove_hash(hash);
        fact_changes.push(FactChange::Removed { sequence, key, hash });
    }

    fn take(mut self, step: Operation) -> Self {
        match step {
            Operation::Group { new, taken } => {
                let (mut batch, mut fact_changes) = (Batch::default(), Vec::new());
                (0..new).for_each(|_| self.add(&mut batch, &mut fact_changes));
                for index in taken {
                    let standing: Vec<u64> = self.facts.keys().copied().collect();
                    if !standing.is_empty() {
                        self.remove(*index.get(&standing), &mut batch, &mut fact_changes);
                        self.add(&mut batch, &mut fact_changes);
                    }
                }
                batch.put(Table::Meta, layout::SEQUENCE.to_vec(), v1::encode_number(self.sequence));
                self.engine.commit(batch).unwrap();
                self.ranges.apply(fact_changes);
            }
            Operation::Slice => self.ranges.catch_up(&self.engine, self.sequence, self.total),
            Operation::Checkpoint => {
                if self.ranges.is_due(self.sequence, CheckpointWhen::Closing) {
                    self.engine.commit(self.ranges.checkpoint(self.sequence)).unwrap();
                }
            }
            Operation::Fail { kept } => {
                self.engine.crash_keeping(kept);
                return Self::open(self.engine);
            }
            Operation::Sync => self.engine.sync().unwrap(),
        }
        self
    }

    /// All is counted, and once it is it is right.
    fn check(&self) {
        let ranges = &self.ranges;
        ranges.check(self.sequence, self.total);
        assert!(!ranges.was_wrong());
        if !ranges.is_complete() {
            return;
        }
        let mut leaves = Leaves::default();
        for fact in self.facts.values() {
            leaves.add(FactKey::of(&self.tenant, fact), FactHash::of(&self.tenant, fact));
        }
        for block in Range::WHOLE.children().into_iter().flatten().flat_map(|range| range.children()).flatten() {
            assert_eq!(ranges.fingerprint(block), leaves.fingerprint(block), "{block:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(16, 64)))]

    #[test]
    fn range_fingerprints_match_the_stored_facts(steps in steps()) {
        let mut counter = Counter::open(Memory::new());
        for step in steps {
            counter = counter.take(step);
            counter.check();
        }
        while counter.ranges.is_behind() {
            counter = counter.take(Operation::Slice);
        }
        counter.check();
        assert!(counter.ranges.is_complete());
    }
}
