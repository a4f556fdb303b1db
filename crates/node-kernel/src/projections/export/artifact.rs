//! Turns the facts of one artifact into the lines of an export.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{
    ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, Fact, Metadata, Place, REMEMBERED_NAMES_MAX, RefMark,
};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{NewTransition, ProducedRef, RefName};

/// What an export has to know about an artifact.
#[derive(Default)]
pub(super) struct Artifact {
    tombstone: Option<Place>,
    /// The greatest place of a transition with a status, and that status.
    latest: Option<(Place, Status)>,
    has_times: bool,
    /// The hashes of the refs in the lines so far. Their texts could take gigabytes for a whole store.
    opened: BTreeSet<u64>,
    /// The same for the refs that were removed or restored.
    marked: BTreeSet<u64>,
    /// The greatest size of each attribute in the lines so far, by the hash of its name.
    attribute_bytes: BTreeMap<u64, usize>,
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
        let Some((transition, (latest, status))) = fact.transition().zip(self.latest.clone()) else {
            return Vec::new();
        };
        if Some(fact.place().min(latest)) <= self.tombstone {
            return Vec::new();
        }
        let metadata = &transition.metadata;
        self.count_names(metadata);
        let exceed_limits = self.may_exceed_limits(metadata);
        let line = |refs| {
            let mut line = NewTransition::callback(transition.artifact.as_str(), transition.id.as_str(), refs);
            line.status = transition.status.as_ref().map(ToString::to_string);
            line.title = metadata.title.as_ref().map(ToString::to_string);
            line.url = metadata.url.as_ref().map(ToString::to_string);
            line.attributes = metadata.attributes_json();
            line.removed_refs = RefName::marked(metadata, RefMark::Removed);
            line.restored_refs = RefName::marked(metadata, RefMark::Restored);
            line.exceed_limits = exceed_limits;
            line.since = transition.since.map(UnixNanos::to_text);
            line.occurred_at = self.has_times.then(|| fact.place().time().to_text());
            line
        };
        let mut original = Vec::new();
        let mut whole = Vec::new();
        for produced in transition.refs() {
            let is_new = self.opened.insert(hash(&produced.key));
            let original_resolution = if is_new { None } else { produced.resolution.as_ref() };
            original.push(ProducedRef::from_parts(&produced.key, original_resolution));
            whole.push(ProducedRef::from_parts(&produced.key, produced.resolution.as_ref()));
        }
        if original == whole {
            return vec![line(whole)];
        }
        let opening = if transition.status.is_some() {
            line(original)
        } else {
            let id = format!("opens-refs-for-{}", fact.first);
            NewTransition::new(transition.artifact.as_str(), id, status.to_string())
                .with_refs(original)
                .occurred_at(self.tombstone.map(Place::time).unwrap_or_default().to_text())
        };
        vec![opening, line(whole)]
    }

    fn count_names(&mut self, metadata: &Metadata) {
        self.marked.extend(metadata.ref_marks.keys().map(hash));
        for (name, value) in &metadata.attributes {
            let bytes = self.attribute_bytes.entry(hash(name.as_str())).or_default();
            *bytes = name.bytes_with(value.as_ref()).max(*bytes);
        }
    }

    /// Whether an import could refuse the latest line for the size of the artifact. The exact size would need all values in memory.
    fn may_exceed_limits(&self, metadata: &Metadata) -> bool {
        let by_attributes = self.attribute_bytes.len() > ATTRIBUTES_MAX
            || self.attribute_bytes.values().sum::<usize>() > ATTRIBUTES_BYTES_MAX;
        let by_marks = self.marked.len() > REMEMBERED_NAMES_MAX;
        (by_attributes && !metadata.attributes.is_empty()) || (by_marks && !metadata.ref_marks.is_empty())
    }
}

fn hash(name: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(name)
}
