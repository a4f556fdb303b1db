//! An index of what the visible transitions of an artifact say about each ref, and of the registers that they name.
//!
//! The row of a ref and a register have only the winning state. If a transition stops counting, the other transitions decide what is left.
//! Reading them for each such transition would make a repair or a replay quadratic, so they are read once, when the first one needs it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use super::fact::Fact;
use super::field::Field;
use super::metadata::Metadata;
use super::produced_refs::{RefKey, RefState, Resolution};
use crate::timestamp::Timestamp;

/// The approximate memory of an empty index, of a ref or a register without its text, and of the stamp of a resolution.
const INDEX_BYTES: usize = 1_024;
const NAME_BYTES: usize = 256;
const STAMP_BYTES: usize = 48;

/// The index of one artifact, once it is needed. It is valid for as long as every merge into the artifact is given it.
#[derive(Debug, Clone, Default)]
pub struct Mentions(Option<Index>);

#[derive(Debug, Clone, Default)]
struct Index {
    refs: BTreeMap<RefKey, OfRef>,
    /// How many transitions name each register.
    registers: BTreeMap<Register, usize>,
    facts_read: usize,
    added_bytes: usize,
}

#[derive(Debug, Clone, Default)]
struct OfRef {
    /// How many transitions have the ref only as pending.
    pending: usize,
    /// By the effective stamp of their transitions. An emitter may repeat one resolution in each, so equal ones share their text.
    resolutions: BTreeMap<Timestamp, Arc<Resolution>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Register {
    Field(Field),
    Mark(RefKey),
}

impl Mentions {
    pub const fn is_loaded(&self) -> bool {
        self.0.is_some()
    }

    /// How many facts it took to build the index.
    pub fn facts_read(&self) -> usize {
        self.0.as_ref().map_or(0, |index| index.facts_read)
    }

    /// An estimate of its memory, in which nothing is ever given back.
    pub fn bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |index| INDEX_BYTES + index.added_bytes)
    }

    /// Indexes `facts`, unless the index is there.
    pub(super) fn load<Error, Facts: Iterator<Item = Result<Fact, Error>>>(
        &mut self,
        facts: impl FnOnce() -> Facts,
    ) -> Result<(), Error> {
        if self.0.is_none() {
            let mut index = Index::default();
            for fact in facts() {
                index.add(&fact?);
                index.facts_read += 1;
            }
            self.0 = Some(index);
        }
        Ok(())
    }

    /// The state that the indexed transitions give a ref: rule 3. `None` if none names it.
    pub(super) fn state_of(&self, key: &RefKey) -> Option<RefState> {
        let of_ref = self.0.as_ref().expect("the index is loaded").refs.get(key)?;
        match of_ref.resolutions.last_key_value() {
            Some((stamp, resolution)) => Some(RefState::Resolved { resolution: (**resolution).clone(), stamp: *stamp }),
            None => (of_ref.pending > 0).then_some(RefState::Pending),
        }
    }

    /// The state of each ref that an indexed transition names.
    pub(super) fn states(&self) -> impl Iterator<Item = (&RefKey, RefState)> {
        self.0.iter().flat_map(|index| index.refs.keys()).filter_map(|key| Some((key, self.state_of(key)?)))
    }

    /// How many registers the indexed transitions name. `None` if the index is not loaded.
    pub(super) fn registers(&self) -> Option<usize> {
        self.0.as_ref().map(|index| index.registers.len())
    }

    pub(super) fn add(&mut self, fact: &Fact) {
        if let Some(index) = &mut self.0 {
            index.add(fact);
        }
    }

    pub(super) fn remove(&mut self, fact: &Fact) {
        let Some((Index { refs, registers, .. }, transition)) = self.0.as_mut().zip(fact.live_transition()) else {
            return;
        };
        for produced in transition.ref_states() {
            let Some(OfRef { pending, resolutions }) = refs.get_mut(&produced.key) else { continue };
            match produced.resolution {
                None => *pending = pending.saturating_sub(1),
                Some(_) => drop(resolutions.remove(&fact.first)),
            }
            if *pending == 0 && resolutions.is_empty() {
                refs.remove(&produced.key);
            }
        }
        for register in registers_of(&transition.metadata) {
            match registers.entry(register) {
                Entry::Occupied(mut count) if *count.get() > 1 => *count.get_mut() -= 1,
                Entry::Occupied(last) => drop(last.remove_entry()),
                Entry::Vacant(_) => {}
            }
        }
    }
}

impl Index {
    fn add(&mut self, fact: &Fact) {
        let Some(transition) = fact.live_transition() else { return };
        for produced in transition.ref_states() {
            let OfRef { pending, resolutions } = self.refs.entry(produced.key.clone()).or_insert_with(|| {
                self.added_bytes += NAME_BYTES + produced.key.text_bytes();
                OfRef::default()
            });
            let Some(resolution) = &produced.resolution else {
                *pending += 1;
                continue;
            };
            let equal = resolutions.values().next_back().filter(|last| ***last == *resolution).cloned();
            self.added_bytes += STAMP_BYTES + if equal.is_some() { 0 } else { NAME_BYTES + resolution.text_bytes() };
            resolutions.insert(fact.first, equal.unwrap_or_else(|| Arc::new(resolution.clone())));
        }
        for register in registers_of(&transition.metadata) {
            *self.registers.entry(register).or_insert_with(|| {
                self.added_bytes += NAME_BYTES;
                0
            }) += 1;
        }
    }
}

fn registers_of(metadata: &Metadata) -> impl Iterator<Item = Register> {
    metadata.fields().map(Register::Field).chain(metadata.ref_marks.keys().cloned().map(Register::Mark))
}
