//! Turns the facts of one artifact into the lines of an export.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use plimsoll_domain::projection::{Fact, Place};
use plimsoll_wire::http::v1::{NewTransition, ProducedRef};

/// What an export has to know about an artifact.
#[derive(Default)]
pub(super) struct Artifact {
    tombstone: Option<Place>,
    /// The greatest place of a transition with a status.
    latest_status: Option<Place>,
    has_times: bool,
    /// The hashes of the refs in the lines so far. Their texts could take gigabytes for a whole store.
    opened: BTreeSet<u64>,
}

impl Artifact {
    /// Call it for all facts of the artifact, before the first line.
    pub(super) fn observe(&mut self, fact: &Fact) {
        let place = Some(fact.place());
        match fact.transition() {
            None => self.tombstone = self.tombstone.max(place),
            Some(transition) if transition.status.is_some() => self.latest_status = self.latest_status.max(place),
            Some(_) => {}
        }
        self.has_times |= fact.occurred_at.is_some();
    }

    /// The lines for the next fact, in the order of stamps: none if no reader sees it.
    ///
    /// An import refuses a resolved ref that no line has opened. That is so if a callback under the same id has resolved it. Such a
    /// transition becomes two lines again: the original, and the callback.
    pub(super) fn lines(&mut self, fact: &Fact) -> Vec<NewTransition> {
        let is_visible = Some(fact.place()).min(self.latest_status) > self.tombstone;
        let Some(transition) = fact.transition().filter(|_| is_visible) else { return Vec::new() };
        let line = |refs| {
            let mut line = NewTransition::callback(transition.artifact.as_str(), transition.id.as_str(), refs);
            line.status = transition.status.as_ref().map(ToString::to_string);
            line.occurred_at = self.has_times.then(|| fact.place().time().to_text());
            line
        };
        let (mut original, mut whole) = (Vec::new(), Vec::new());
        for produced in transition.refs() {
            let is_new = self.opened.insert(BuildHasherDefault::<DefaultHasher>::new().hash_one(&produced.key));
            original.push(ProducedRef::from_parts(&produced.key, produced.resolution.as_ref().filter(|_| !is_new)));
            whole.push(ProducedRef::from_parts(&produced.key, produced.resolution.as_ref()));
        }
        let original = (original != whole && transition.status.is_some()).then(|| line(original));
        original.into_iter().chain([line(whole)]).collect()
    }
}
