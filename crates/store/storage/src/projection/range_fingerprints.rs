//! The fingerprints of key ranges, for anti-entropy: updated at each commit, and rebuilt after a restart.
//!
//! The writer adds each fact to the [`Leaves`] in memory, which costs two additions and no row. Now and then it writes a
//! *checkpoint*: the leaves as of a sequence. After a restart the leaves are the checkpoint, minus the facts removed since, plus
//! the log after it. A batch that removes a fact of the checkpoint records that in a row, which the next checkpoint drops.
//!
//! The writer itself replays the log, a slice at a time between its groups. So the result is exact without a snapshot: nothing is
//! committed while a slice is read, a replayed fact is subtracted when it is removed, and a later fact is either replayed or gone.
//! Readers get no fingerprints until the replay is complete.
//!
//! The leaves are as of the latest *commit*, at most one sync ahead of the disk. That is enough, since they only say where
//! to look for differences: see `docs/decisions/0008-reconciliation.md`.

use std::collections::BTreeSet;

use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::projection::reconcile::{Leaves, Range};
use plimsoll_domain::projection::{FactHash, FactKey, Fingerprint};
use plimsoll_wire::record::v1::{self, StoredFact, StoredRemoval};

use crate::engine::{Batch, Direction, Engine, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::{layout, packed_facts};

// In tests the numbers are small: a few facts meet slices and checkpoints.

/// Facts that are counted at a time, in half a millisecond or so: a write that comes meanwhile waits as long.
const SLICE_FACTS: usize = if cfg!(test) { 3 } else { 512 };

/// The facts between two checkpoints. One writes 1.5 MB, a hundredth of the facts' own bytes; replaying them takes under half a second.
const CHECKPOINT_FACTS: u64 = if cfg!(test) { 8 } else { 1 << 17 };

/// This many removals from the checkpoint cause a new one, whose batch drops their rows.
const GONE_MAX: usize = if cfg!(test) { 3 } else { 4_096 };

/// A change that a commit makes to the set of facts, with the fact's sequence in the log.
#[derive(Debug, Clone, Copy)]
pub(crate) enum FactChange {
    Added { sequence: u64, key: FactKey, hash: FactHash },
    Removed { sequence: u64, key: FactKey, hash: FactHash },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CheckpointWhen {
    /// When enough has changed since the one before.
    Due,
    /// When anything has changed.
    Closing,
}

/// The fingerprints of all ranges. Any thread reads them; only the writer changes them.
///
/// Its methods take the store's latest `sequence`, and the fingerprint of all its facts as `total`.
#[derive(Debug)]
pub(crate) struct RangeFingerprints(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    leaves: Leaves,
    /// The running sum of the leaves, once the replay has found them right: adding them up is too slow for each check.
    sum: Option<Fingerprint>,
    /// The leaves cover exactly the facts of the log up to this sequence.
    reached: u64,
    /// Whether the replay has ended.
    is_complete: bool,
    /// Whether the checkpoint or the log did not match the store's fingerprint.
    was_wrong: bool,
    /// Whether the log could not be read. The replay retries after the next group.
    is_stuck: bool,
    /// The sequence of the checkpoint; 0 before the first.
    checkpoint: u64,
    /// The blocks of leaves that differ from the checkpoint.
    changed: BTreeSet<u8>,
    /// The keys of the rows that record removals since the checkpoint.
    gone: Vec<Vec<u8>>,
    /// Whether a compaction waits for the next checkpoint.
    is_demanded: bool,
}

impl RangeFingerprints {
    pub(crate) fn open(engine: &dyn Engine, sequence: u64, total: Fingerprint) -> Result<Self, ReadError> {
        let mut state = State::default();
        if let Some(checkpoint) = engine.get(Table::Meta, layout::LEAVES)? {
            state.checkpoint = v1::decode_number(&checkpoint)?;
            state.reached = state.checkpoint;
            if let Err(error) = state.load(engine) {
                tracing::error!(%error, "cannot read the checkpoint of fingerprints: it is computed again");
                state.start_again();
            }
        }
        if state.reached == sequence {
            state.finish(sequence, total);
        }
        Ok(Self(Mutex::new(state)))
    }

    pub(crate) fn fingerprint(&self, range: Range) -> Fingerprint {
        self.lock().leaves.fingerprint(range)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.lock().is_complete
    }

    pub(crate) fn was_wrong(&self) -> bool {
        self.lock().was_wrong
    }

    pub(crate) fn is_in_checkpoint(&self, sequence: u64) -> bool {
        sequence <= self.lock().checkpoint
    }

    /// Whether the replay can make progress now.
    pub(crate) fn is_behind(&self) -> bool {
        let state = self.lock();
        !state.is_complete && !state.is_stuck
    }

    pub(crate) fn apply(&self, changes: Vec<FactChange>) {
        let mut state = self.lock();
        for change in changes {
            match change {
                FactChange::Added { sequence, key, hash } if sequence == state.reached + 1 => {
                    state.add(sequence, key, hash);
                }
                // The replay will come to it.
                FactChange::Added { .. } => {}
                FactChange::Removed { sequence, key, hash } => {
                    if sequence <= state.reached {
                        state.remove(key, hash);
                    }
                    if sequence <= state.checkpoint {
                        state.gone.push(layout::gone(sequence));
                    }
                }
            }
        }
    }

    /// Replays a slice of the log. Holds no lock while it reads.
    pub(crate) fn catch_up(&self, engine: &dyn Engine, sequence: u64, total: Fingerprint) {
        let State { is_complete: false, reached, .. } = *self.lock() else { return };
        let slice = read_slice(engine, reached);
        let mut state = self.lock();
        if !state.is_stuck
            && let Err(error) = &slice
        {
            tracing::error!(%error, "cannot read the log: this node does not look for differences from other nodes");
        }
        state.is_stuck = slice.is_err();
        let Ok(facts) = slice else { return };
        facts.iter().for_each(|&(sequence, key, hash)| state.add(sequence, key, hash));
        if facts.len() < SLICE_FACTS {
            state.finish(sequence, total);
        }
    }

    pub(crate) fn is_due(&self, sequence: u64, when: CheckpointWhen) -> bool {
        let enough = match when {
            CheckpointWhen::Due => CHECKPOINT_FACTS,
            CheckpointWhen::Closing => 1,
        };
        let state = self.lock();
        let has_changed = sequence.saturating_sub(state.checkpoint) >= enough || state.gone.len() >= GONE_MAX;
        state.is_complete && (has_changed || state.is_demanded)
    }

    /// Makes a checkpoint due, if the stored one has the hash of a fact that was removed. Any thread may call this.
    pub(crate) fn demand_checkpoint(&self) {
        let mut state = self.lock();
        state.is_demanded = !state.gone.is_empty();
    }

    pub(crate) fn is_checkpoint_demanded(&self) -> bool {
        self.lock().is_demanded
    }

    /// The rows of a checkpoint, to be committed at once.
    pub(crate) fn checkpoint(&self, sequence: u64) -> Batch {
        let mut state = self.lock();
        let mut batch = Batch::default();
        batch.put(Table::Meta, layout::LEAVES.to_vec(), v1::encode_number(sequence));
        for block in std::mem::take(&mut state.changed) {
            batch.put(Table::Meta, layout::leaves(block), v1::encode_leaves(&block_leaves(&state.leaves, block)));
        }
        state.gone.drain(..).for_each(|row| batch.remove(Table::Meta, row));
        state.checkpoint = sequence;
        state.is_demanded = false;
        batch
    }

    /// Asserts that the leaves have followed every commit since the replay.
    pub(crate) fn check(&self, sequence: u64, total: Fingerprint) {
        let State { sum: Some(sum), reached, .. } = *self.lock() else { return };
        assert_eq!(reached, sequence, "the range fingerprints cover the whole log");
        assert_eq!(sum, total, "the range fingerprints add up to the store's");
    }

    // Nothing panics between two changes that belong together.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl State {
    fn load(&mut self, engine: &dyn Engine) -> Result<(), ReadError> {
        for row in engine.scan(Table::Meta, KeyRange::prefix(layout::LEAVES_PREFIX), Direction::Forward) {
            let (key, value) = row?;
            let block = layout::leaves_block(&key).ok_or(ReadError::Dangling { sequence: self.checkpoint })?;
            for (leaf, fingerprint) in v1::decode_leaves(&value)? {
                self.leaves.set(u16::from_be_bytes([block, leaf]), fingerprint);
            }
        }
        for row in engine.scan(Table::Meta, KeyRange::prefix(layout::GONE_PREFIX), Direction::Forward) {
            let (row, value) = row?;
            let StoredRemoval { key, hash } = v1::decode_removal(&value)?;
            self.remove(key, hash);
            self.gone.push(row);
        }
        Ok(())
    }

    fn add(&mut self, sequence: u64, key: FactKey, hash: FactHash) {
        self.reached = sequence;
        self.leaves.add(key, hash);
        self.sum.iter_mut().for_each(|sum| sum.add_hash(hash));
        self.changed.insert(block_of(key));
    }

    fn remove(&mut self, key: FactKey, hash: FactHash) {
        self.leaves.remove(key, hash);
        self.sum.iter_mut().for_each(|sum| sum.remove_hash(hash));
        self.changed.insert(block_of(key));
    }

    /// Ends the replay. If the leaves do not add up to `total`, it distrusts the checkpoint once, and replays the whole log.
    fn finish(&mut self, sequence: u64, total: Fingerprint) {
        let counted = self.leaves.fingerprint(Range::WHOLE);
        if counted != total {
            if self.checkpoint > 0 && !self.was_wrong {
                tracing::error!(%counted, %total, "the checkpoint of fingerprints is wrong: it is computed again");
                return self.start_again();
            }
            tracing::error!(%counted, %total, "the changes in the log do not match their fingerprint");
            self.was_wrong = true;
        }
        self.sum = (counted == total).then_some(counted);
        (self.reached, self.is_complete) = (sequence, true);
    }

    /// Discards the checkpoint; the next one replaces all of it.
    fn start_again(&mut self) {
        (self.leaves, self.reached, self.was_wrong) = (Leaves::default(), 0, true);
        self.changed = (0..=u8::MAX).collect();
    }
}

/// The facts after a sequence: fewer than [`SLICE_FACTS`] only at the end of the log.
fn read_slice(engine: &dyn Engine, after: u64) -> Result<Vec<(u64, FactKey, FactHash)>, ReadError> {
    let mut facts = Vec::with_capacity(SLICE_FACTS);
    let mut rows = engine.scan(Table::Log, KeyRange::from_key(layout::log(after + 1)), Direction::Forward);
    // Whole packs only: the next slice begins with the row after the last fact.
    while facts.len() < SLICE_FACTS {
        let Some((key, pack)) = rows.next().transpose()? else { break };
        for (sequence, fact) in packed_facts::facts_of(&key, &pack)? {
            let StoredFact { tenant, fact } = v1::decode_fact(fact)?;
            facts.push((sequence, FactKey::of(&tenant, &fact), FactHash::of(&tenant, &fact)));
        }
    }
    Ok(facts)
}

fn block_of(key: FactKey) -> u8 {
    key.bytes()[0]
}

/// The leaves of a block that have facts.
fn block_leaves(leaves: &Leaves, block: u8) -> Vec<(u8, Fingerprint)> {
    let of_leaf = |leaf| {
        let range = Range::new(Range::DEPTH_MAX, u16::from_be_bytes([block, leaf])).expect("each number is a leaf's");
        (leaf, leaves.fingerprint(range))
    };
    (0..=u8::MAX).map(of_leaf).filter(|(_, fingerprint)| *fingerprint != Fingerprint::default()).collect()
}
