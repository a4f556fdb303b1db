//! Turns the facts of one artifact into the lines of an export.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{Fact, Place};
use plimsoll_wire::http::v1::{NewTransition, ProducedRef};

/// What an export has to know about an artifact.
#[derive(Default)]
pub(super) struct Artifact {
    tombstone: Option<Place>,
    /// The greatest place of a transition with a status, and that status.
    latest: Option<(Place, Status)>,
    has_times: bool,
    /// The hashes of the refs in the lines so far. Their texts could take gigabytes for a whole store.
    opened: BTreeSet<u64>,
}

impl Artifact {
    /// Call it for all facts of the artifact, before the first line.
    pub(super) fn observe(&mut self, fact: &Fact) {
        match fact.transition() {
            None => self.tombstone = self.tombstone.max(Some(fact.place())),
            Some(transition) => self.latest = self.latest.take().max(Some(fact.place()).zip(transition.status.clone())),
        }
        self.has_times |= fact.occurred_at.is_some();
    }

    /// Whether a retirement hides all its transitions.
    pub(super) fn is_retired(&self) -> bool {
        self.tombstone.is_some() && self.latest.as_ref().map(|(place, _)| *place) <= self.tombstone
    }

    /// The lines for the next fact, in the order of stamps: none if no reader sees it.
    ///
    /// An import refuses a resolved ref that no line has opened. If a callback under the same id has resolved it, the transition becomes two
    /// lines again: the original, and the callback. If a retirement hides the transition that opened it, a line of its own opens it at the
    /// time of that retirement.
    pub(super) fn lines(&mut self, fact: &Fact) -> Vec<NewTransition> {
        let Some((transition, (latest, status))) = fact.transition().zip(self.latest.as_ref()) else {
            return Vec::new();
        };
        if Some(fact.place().min(*latest)) <= self.tombstone {
            return Vec::new();
        }
        let line = |refs| {
            let mut line = NewTransition::callback(transition.artifact.as_str(), transition.id.as_str(), refs);
            line.status = transition.status.as_ref().map(ToString::to_string);
            line.title = transition.metadata.title.as_ref().map(ToString::to_string);
            line.url = transition.metadata.url.as_ref().map(ToString::to_string);
            line.occurred_at = self.has_times.then(|| fact.place().time().to_text());
            line
        };
        let mut original = Vec::new();
        let mut whole = Vec::new();
        for produced in transition.refs() {
            let is_new = self.opened.insert(BuildHasherDefault::<DefaultHasher>::new().hash_one(&produced.key));
            let original_resolution = if is_new { None } else { produced.resolution.as_ref() };
            original.push(ProducedRef::from_parts(&produced.key, original_resolution));
            whole.push(ProducedRef::from_parts(&produced.key, produced.resolution.as_ref()));
        }
        if original == whole {
            return vec![line(whole)];
        }
        let mut opening = line(original);
        if transition.status.is_none() {
            opening.transition_id = format!("opens-refs-for-{}", fact.first);
            opening.status = Some(status.to_string());
            (opening.title, opening.url) = (None, None);
            opening.occurred_at = Some(self.tombstone.map(Place::time).unwrap_or_default().to_text());
        }
        vec![opening, line(whole)]
    }
}
