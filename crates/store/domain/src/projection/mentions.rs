//! An index of what the visible transitions of an artifact say about each ref.
//!
//! The row of a ref has only the winning state. If a transition stops counting for a ref, the other transitions decide what is left of it.
//! Reading them for each such transition would make a replay quadratic, so they are read once, when the first one needs it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fact::Fact;
use super::produced_refs::{RefKey, RefState, Resolution};
use crate::timestamp::Timestamp;

/// The index of one artifact, once it is needed. It is valid for as long as every merge into the artifact is given it.
#[derive(Debug, Clone, Default)]
pub struct Mentions(Option<BTreeMap<RefKey, OfRef>>);

#[derive(Debug, Clone, Default)]
struct OfRef {
    /// How many transitions have the ref only as pending.
    pending: usize,
    /// By the effective stamp of their transitions. An emitter may repeat one resolution in each, so equal ones share their text.
    resolutions: BTreeMap<Timestamp, Arc<Resolution>>,
}

impl Mentions {
    pub const fn is_loaded(&self) -> bool {
        self.0.is_some()
    }

    /// Indexes `facts`, unless the index is there.
    pub(super) fn load<Error, Facts: Iterator<Item = Result<Fact, Error>>>(
        &mut self,
        facts: impl FnOnce() -> Facts,
    ) -> Result<(), Error> {
        if self.0.is_none() {
            let mut loaded = Self(Some(BTreeMap::new()));
            for fact in facts() {
                loaded.add(&fact?);
            }
            *self = loaded;
        }
        Ok(())
    }

    /// The state that the indexed transitions give a ref: rule 3. `None` if none names it.
    pub(super) fn state_of(&self, key: &RefKey) -> Option<RefState> {
        let of_ref = self.0.as_ref().expect("the index is loaded").get(key)?;
        match of_ref.resolutions.last_key_value() {
            Some((stamp, resolution)) => Some(RefState::Resolved { resolution: (**resolution).clone(), stamp: *stamp }),
            None => (of_ref.pending > 0).then_some(RefState::Pending),
        }
    }

    /// The state of each ref that an indexed transition names.
    pub(super) fn states(&self) -> impl Iterator<Item = (&RefKey, RefState)> {
        self.0.iter().flat_map(BTreeMap::keys).filter_map(|key| Some((key, self.state_of(key)?)))
    }

    pub(super) fn add(&mut self, fact: &Fact) {
        let Some((refs, transition)) = self.0.as_mut().zip(fact.live_transition()) else { return };
        for produced in transition.ref_states() {
            let OfRef { pending, resolutions } = refs.entry(produced.key.clone()).or_default();
            let Some(resolution) = &produced.resolution else {
                *pending += 1;
                continue;
            };
            let equal = resolutions.values().next_back().filter(|last| ***last == *resolution).cloned();
            resolutions.insert(fact.first, equal.unwrap_or_else(|| Arc::new(resolution.clone())));
        }
    }

    pub(super) fn remove(&mut self, fact: &Fact) {
        let Some((refs, transition)) = self.0.as_mut().zip(fact.live_transition()) else { return };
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
    }
}
