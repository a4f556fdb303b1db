//! Turns the facts of one artifact into the lines of an export.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::projection::{
    ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, Fact, Metadata, Place, REMEMBERED_NAMES_MAX, RefMark, Transition,
};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{NewTransition, ProducedRef, RefName};

use super::resolutions::{Resolutions, hash};

/// What an export has to know about an artifact.
#[derive(Default)]
pub(super) struct Artifact {
    tombstone: Option<Place>,
    /// The greatest place of a transition with a status.
    latest: Option<Place>,
    /// Whether a writer has given an `occurred_at`.
    has_times: bool,
    resolutions: Resolutions,
    /// The hashes of the refs in the lines so far. Their texts could take gigabytes for a whole store.
    opened: BTreeSet<u64>,
    /// The same for the refs that were removed or restored.
    marked: BTreeSet<u64>,
    /// The greatest size of each attribute in the lines so far, by the hash of its name.
    attribute_bytes: BTreeMap<u64, usize>,
}

impl Artifact {
    /// Call it for all facts of the artifact, and then [`Self::settle`], before the first line.
    pub(super) fn observe(&mut self, fact: &Fact) {
        self.tombstone = self.tombstone.max(fact.deleted_at().map(Place::from));
        let Some(transition) = fact.live_transition() else { return };
        self.latest = self.latest.max(transition.status.is_some().then(|| fact.place()));
        self.has_times |= fact.occurred_at.is_some();
        for (key, resolution) in transition.resolutions() {
            self.resolutions.add(key, resolution, fact.place());
        }
    }

    pub(super) fn settle(&mut self) {
        self.resolutions.settle(self.tombstone);
    }

    /// Whether a retirement hides all its transitions.
    pub(super) fn is_retired(&self) -> bool {
        self.tombstone.is_some() && self.latest <= self.tombstone
    }

    /// The lines for the next fact, in the order of stamps: none if no reader sees it.
    ///
    /// An import refuses a resolved ref that no line has opened. Such a transition becomes two lines with its id: the first opens the ref,
    /// and the second resolves it.
    pub(super) fn lines(&mut self, fact: &Fact, now: UnixNanos) -> Vec<NewTransition> {
        let Some((transition, latest)) = fact.live_transition().zip(self.latest) else {
            return Vec::new();
        };
        if Some(fact.place().min(latest)) <= self.tombstone {
            return Vec::new();
        }
        let metadata = &transition.metadata;
        self.count_names(metadata);
        let exceed_limits = self.may_exceed_limits(metadata);
        // An import refuses a time from a clock that was ahead. Without one it keeps the order of the lines, unless others have times.
        let time = Some(fact.place().time()).filter(|time| self.has_times || *time <= now);
        let (original, whole) = self.refs_of(transition);
        if transition.status.is_none() && metadata.is_empty() && whole.is_empty() {
            return Vec::new();
        }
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
            line.occurred_at = time.map(UnixNanos::to_text);
            line
        };
        if original == whole { vec![line(whole)] } else { vec![line(original), line(whole)] }
    }

    /// The refs of a transition as an import can open them, and as they are. A resolution that has lost is left out.
    fn refs_of(&mut self, transition: &Transition) -> (Vec<ProducedRef>, Vec<ProducedRef>) {
        let mut original = Vec::new();
        let mut whole = Vec::new();
        for produced in transition.refs() {
            let has_lost = self.resolutions.has_lost(produced);
            let resolution = produced.resolution.as_ref().filter(|_| !has_lost);
            let exported = ProducedRef::from_parts(&produced.key, resolution);
            // No transition can have a pending ref twice.
            if has_lost && whole.last() == Some(&exported) {
                continue;
            }
            let is_new = self.opened.insert(hash(&produced.key));
            original.push(ProducedRef::from_parts(&produced.key, resolution.filter(|_| !is_new)));
            whole.push(exported);
        }
        (original, whole)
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
