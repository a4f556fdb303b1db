//! The parts of the log that feeds have read lately, and the present states of the artifacts in them.
//!
//! A segment only says which artifact changed at which sequence, and that never gets outdated. The state of an artifact is kept once for all
//! segments, and is only ever replaced by a later one. So no feed can send an older version than another feed has sent.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_storage::projection::{Change, Changes};
use tokio::time::Instant;

use super::filter::key_of;
use crate::projections::lost::Authors;

/// Longer than it takes to send a segment to ten thousand feeds.
const AGE_MAX: Duration = Duration::from_secs(30);

/// About what each takes in memory, with its places in the maps and without its texts.
const SEGMENT_BYTES: usize = 512;
const ENTRY_BYTES: usize = 96;
const ARTIFACT_BYTES: usize = 256;

/// Names a cached artifact. It is never used again, so a state that is read during an eviction cannot end up at another artifact.
pub(super) type Serial = u64;

#[derive(Default)]
pub(super) struct Cache {
    /// By the boundary at which each ends when it is full.
    pub(super) segments: BTreeMap<u64, Segment>,
    /// The boundaries of the segments, oldest first.
    by_age: VecDeque<(Instant, u64)>,
    /// Every artifact that a segment names.
    pub(super) artifacts: HashMap<Serial, Artifact, ahash::RandomState>,
    pub(super) serials: HashMap<Arc<str>, Serial>,
    last_serial: Serial,
    pub(super) bytes: usize,
}

/// The changes between two sequences. It begins where it was first needed, and grows up to its boundary.
#[derive(Default)]
pub(super) struct Segment {
    pub(super) after: u64,
    pub(super) up_to: u64,
    pub(super) entries: Vec<Entry>,
    pub(super) keys: BTreeSet<Arc<str>>,
    /// As [`Changes::moved_up_to`].
    pub(super) moved_up_to: u64,
}

/// A fact that has changed an artifact.
pub(super) struct Entry {
    pub(super) sequence: u64,
    pub(super) first: Timestamp,
    pub(super) last: Timestamp,
    pub(super) artifact: Serial,
}

pub(super) struct Artifact {
    pub(super) key: Arc<str>,
    pub(super) names: (TenantId, ArtifactId),
    /// How many segments name it.
    segments: usize,
    /// The latest change that the source's task has reported.
    pub(super) changed_at: u64,
    pub(super) state: Option<State>,
}

pub(super) struct State {
    /// The artifact has exactly this state after the fact with this sequence.
    pub(super) as_of: u64,
    /// The time of its version.
    pub(super) stamp: UnixNanos,
    /// `None` while reads know nothing of the artifact.
    pub(super) event: Option<Event>,
}

/// The data of an artifact's event.
pub(super) struct Event {
    pub(super) json: Box<str>,
    /// The same with the authors of its lost decisions, if it has any.
    pub(super) with_authors: Option<Box<str>>,
}

impl Event {
    pub(super) fn json(&self, authors: Authors) -> &str {
        self.with_authors.as_ref().filter(|_| authors == Authors::Shown).unwrap_or(&self.json)
    }

    fn bytes(&self) -> usize {
        self.json.len() + self.with_authors.as_deref().map_or(0, str::len)
    }
}

impl Cache {
    /// Adds a page to the segment with this boundary. A page that begins before the segment replaces it, and one that would leave a hole
    /// is dropped.
    pub(super) fn append(&mut self, boundary: u64, page: &Changes) {
        if self.segments.get(&boundary).is_some_and(|segment| page.after < segment.after) {
            self.evict(boundary);
        }
        let mut segment = self.segments.remove(&boundary).unwrap_or_else(|| {
            self.by_age.push_back((Instant::now(), boundary));
            self.bytes += SEGMENT_BYTES;
            Segment { after: page.after, up_to: page.after, ..Segment::default() }
        });
        if page.after <= segment.up_to {
            let cached = page.changes.partition_point(|change| change.sequence <= segment.up_to);
            page.changes[cached..].iter().for_each(|change| self.add_entry(&mut segment, change));
            segment.up_to = segment.up_to.max(page.up_to);
            segment.moved_up_to = segment.moved_up_to.max(page.moved_up_to);
        }
        self.segments.insert(boundary, segment);
    }

    fn add_entry(&mut self, segment: &mut Segment, change: &Change) {
        let key = Arc::from(key_of(&change.tenant, change.artifact.as_str()));
        let serial = *self.serials.entry(Arc::clone(&key)).or_insert_with(|| {
            self.last_serial += 1;
            self.last_serial
        });
        let artifact = self.artifacts.entry(serial).or_insert_with(|| {
            let names = (change.tenant.clone(), change.artifact.clone());
            let artifact = Artifact { key, names, segments: 0, changed_at: 0, state: None };
            self.bytes += artifact.bytes();
            artifact
        });
        if segment.keys.insert(Arc::clone(&artifact.key)) {
            artifact.segments += 1;
        }
        let Change { sequence, first, last, .. } = *change;
        segment.entries.push(Entry { sequence, first, last, artifact: serial });
        self.bytes += ENTRY_BYTES;
    }

    pub(super) fn artifact_mut(&mut self, key: &str) -> Option<&mut Artifact> {
        self.artifacts.get_mut(self.serials.get(key)?)
    }

    pub(super) fn serial_with_state(&self, key: &str) -> Option<Serial> {
        self.serials.get(key).copied().filter(|serial| self.artifacts[serial].state.is_some())
    }

    /// Keeps a state, unless a later one is here already or its artifact was evicted.
    pub(super) fn set_state(&mut self, serial: Serial, state: State) {
        let Some(artifact) = self.artifacts.get_mut(&serial) else { return };
        if artifact.state.as_ref().is_none_or(|kept| kept.as_of < state.as_of) {
            self.bytes -= artifact.bytes();
            artifact.state = Some(state);
            self.bytes += artifact.bytes();
        }
    }

    /// Evicts expired segments, and then the oldest ones until the rest fits.
    pub(super) fn trim(&mut self, bytes_max: usize) {
        while let Some(&(created_at, boundary)) = self.by_age.front()
            && (self.bytes > bytes_max || created_at.elapsed() > AGE_MAX)
        {
            self.evict(boundary);
        }
    }

    fn evict(&mut self, boundary: u64) {
        let segment = self.segments.remove(&boundary).expect("only a cached segment is evicted");
        self.by_age.retain(|(_, other)| *other != boundary);
        self.bytes -= SEGMENT_BYTES + ENTRY_BYTES * segment.entries.len();
        for key in &segment.keys {
            let artifact = self.artifact_mut(key).expect("a segment keeps its artifacts");
            artifact.segments -= 1;
            if artifact.segments == 0 {
                self.bytes -= artifact.bytes();
                self.artifacts.remove(&self.serials[key]);
                self.serials.remove(key);
            }
        }
    }
}

impl Artifact {
    fn bytes(&self) -> usize {
        let event = self.state.as_ref().and_then(|state| state.event.as_ref());
        ARTIFACT_BYTES + 2 * self.key.len() + event.map_or(0, Event::bytes)
    }
}
