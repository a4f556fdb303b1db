//! Counts how many visible transitions name each ref of an artifact.
//!
//! The row of a ref has only the winning state. If a transition stops counting for a ref, the other transitions decide what is left of it.
//! Reading them for each such transition would make a replay quadratic, so they are counted once, when the first one needs it.

use std::collections::BTreeMap;

use super::fact::Fact;
use super::produced_refs::RefKey;

/// The counts for one artifact, once they are needed. They are valid for as long as every merge into the artifact is given them.
#[derive(Debug, Clone, Default)]
pub struct Mentions(Option<BTreeMap<RefKey, Count>>);

/// How many transitions name a ref.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Count {
    pub(super) all: usize,
    pub(super) resolved: usize,
}

impl Mentions {
    pub const fn is_loaded(&self) -> bool {
        self.0.is_some()
    }

    /// Counts `facts`, unless the counts are there.
    pub(super) fn load<Error, Facts: Iterator<Item = Result<Fact, Error>>>(
        &mut self,
        facts: impl FnOnce() -> Facts,
    ) -> Result<(), Error> {
        if self.0.is_none() {
            let mut counted = Self(Some(BTreeMap::new()));
            for fact in facts() {
                counted.add(&fact?);
            }
            *self = counted;
        }
        Ok(())
    }

    /// The count of a ref, after [`Mentions::load`].
    pub(super) fn of(&self, key: &RefKey) -> Count {
        self.0.as_ref().expect("the counts are loaded").get(key).copied().unwrap_or_default()
    }

    pub(super) fn add(&mut self, fact: &Fact) {
        self.change(fact, |count| count + 1);
    }

    pub(super) fn remove(&mut self, fact: &Fact) {
        self.change(fact, |count| count - 1);
    }

    fn change(&mut self, fact: &Fact, step: fn(usize) -> usize) {
        let Some((counts, transition)) = self.0.as_mut().zip(fact.transition()) else { return };
        for produced in transition.ref_states() {
            let count = counts.entry(produced.key.clone()).or_default();
            count.all = step(count.all);
            if produced.resolution.is_some() {
                count.resolved = step(count.resolved);
            }
        }
    }
}
