//! One pass of a feed over the log, from its position to an end that is fixed when the pass begins.
//!
//! An artifact is sent at its first change in the round, with a state that includes the whole round. Its later changes then need no event.
//! So a position never passes a change that the reader has not learnt of, and the reader can stop at any event.

use std::collections::HashMap;

use plimsoll_domain::coverage::{self, Mark};
use plimsoll_domain::timestamp::UnixNanos;

use super::cache::{Artifact, Cache, Entry, Segment, Serial, State};
use super::filter::Filter;
use super::reader_progress::ReaderProgress;
use super::source::{Sizes, Tip};
use crate::projections::lost::Authors;

/// The most segments that one read looks at, and the most entries whose states it asks for. Each bounds the work to a few milliseconds.
const SEGMENTS_MAX: usize = 64;
const STATES_MAX: usize = 256;

/// About what the id and the names of the fields add to the data of an event.
const ENVELOPE_BYTES: usize = 160;

/// A round remembers up to 64 sent artifacts in each word, and takes at most 9 KiB for that. Beyond it, an artifact may be sent again.
const SENT_WORDS_MAX: usize = 448;

pub(super) struct Round {
    /// It ends at this sequence.
    pub(super) end: Tip,
    /// As [`Segment::moved_up_to`], for all segments that it has read.
    pub(super) moved_up_to: u64,
    /// The serial numbers of the artifacts that were sent, as a sparse bit set.
    sent: HashMap<u64, u64, ahash::RandomState>,
}

pub(super) struct Query<'cache, 'feed> {
    pub(super) cache: &'cache Cache,
    pub(super) sizes: Sizes,
    /// The source's tip, which may be past the end of the round. Each state must include the changes up to both.
    pub(super) tip: Tip,
    pub(super) filter: &'feed Filter,
    pub(super) reader: &'feed ReaderProgress,
    pub(super) authors: Authors,
}

/// The events for one write.
#[derive(Default)]
pub(super) struct Block<'a> {
    /// The data of each, with the sequence of its change.
    pub(super) events: Vec<(u64, &'a str)>,
    pub(super) bytes: usize,
    pub(super) latest_stamp: Option<UnixNanos>,
    /// The reader's position after these events.
    pub(super) up_to: u64,
    /// As [`Segment::moved_up_to`].
    pub(super) moved_up_to: u64,
    /// What the cache lacks for the next event.
    pub(super) missing: Option<Missing>,
}

pub(super) enum Missing {
    Log { after: u64 },
    States(Vec<Serial>),
}

impl Round {
    pub(super) fn up_to(end: Tip) -> Self {
        Self { end, moved_up_to: 0, sent: HashMap::default() }
    }

    /// Collects the next events, until the block is full, the round is over, or the cache lacks something.
    pub(super) fn read<'a>(&mut self, query: &Query<'a, '_>) -> Block<'a> {
        let mut block = Block { up_to: query.reader.position.sequence, ..Block::default() };
        for _ in 0..SEGMENTS_MAX {
            if block.up_to >= self.end.sequence {
                break;
            }
            let boundary = query.sizes.boundary_after(block.up_to);
            let after = match query.cache.segments.get(&boundary) {
                None => block.up_to,
                // From its start, so that a crowd of feeds at different positions replaces the segment only once.
                Some(segment) if block.up_to < segment.after => boundary - query.sizes.segment_facts,
                Some(segment) if block.up_to >= segment.up_to => segment.up_to,
                Some(segment) => {
                    block.moved_up_to = block.moved_up_to.max(segment.moved_up_to);
                    self.moved_up_to = self.moved_up_to.max(segment.moved_up_to);
                    if let Some(unsent) = self.read_segment(segment, query, &mut block) {
                        return Block { up_to: unsent - 1, ..block };
                    }
                    block.up_to = segment.up_to.min(self.end.sequence);
                    continue;
                }
            };
            return Block { missing: Some(Missing::Log { after }), ..block };
        }
        block
    }

    /// Adds the events of one segment to a block. If it stops early, it returns the sequence of the first change that it has not sent.
    fn read_segment<'a>(&mut self, segment: &Segment, query: &Query<'a, '_>, block: &mut Block<'a>) -> Option<u64> {
        if !query.filter.matches_any(&segment.keys) {
            return None;
        }
        let start = segment.entries.partition_point(|entry| entry.sequence <= block.up_to);
        let end = segment.entries.partition_point(|entry| entry.sequence <= self.end.sequence);
        for (index, entry) in (start..).zip(&segment.entries[start..end]) {
            let Some(artifact) = self.due(entry, query) else { continue };
            // The events of one fact stay in one block, because a position cannot stand between them.
            let is_next_fact = block.events.last().is_some_and(|(sequence, _)| *sequence != entry.sequence);
            if is_next_fact && block.bytes >= query.sizes.block_bytes {
                coverage::hit(Mark::FeedBlockCut);
                return Some(entry.sequence);
            }
            let Some(state) = self.current_state(artifact, query.tip) else {
                let lacks_state = |artifact| self.current_state(artifact, query.tip).is_none();
                let lacking =
                    segment.entries[index..end].iter().filter(|next| self.due(next, query).is_some_and(lacks_state));
                block.missing = Some(Missing::States(lacking.take(STATES_MAX).map(|next| next.artifact).collect()));
                // The first events of this fact wait for the missing one, so they must not count as sent.
                while block.events.pop_if(|(sequence, _)| *sequence == entry.sequence).is_some() {
                    self.sent.clear();
                }
                return Some(entry.sequence);
            };
            self.note_sent(entry.artifact);
            if let Some(json) = state.event.as_ref().map(|event| event.json(query.authors)) {
                block.events.push((entry.sequence, json));
                block.bytes += json.len() + ENVELOPE_BYTES;
                block.latest_stamp = block.latest_stamp.max(Some(state.stamp));
            }
        }
        None
    }

    /// The artifact of an entry, if the reader needs an event for it.
    fn due<'a>(&self, entry: &Entry, query: &Query<'a, '_>) -> Option<&'a Artifact> {
        if query.reader.has_seen(entry) {
            coverage::hit(Mark::FeedSkipsSeen);
            return None;
        }
        if self.sent.get(&(entry.artifact / 64)).is_some_and(|word| word & (1 << (entry.artifact % 64)) != 0) {
            return None;
        }
        Some(&query.cache.artifacts[&entry.artifact]).filter(|artifact| query.filter.matches(&artifact.key))
    }

    fn note_sent(&mut self, artifact: Serial) {
        if self.sent.len() < SENT_WORDS_MAX || self.sent.contains_key(&(artifact / 64)) {
            *self.sent.entry(artifact / 64).or_default() |= 1 << (artifact % 64);
        }
    }

    /// The cached state, if it is recent enough to be sent. A state holds up to the tip if the source has seen no change of it since.
    fn current_state<'a>(&self, artifact: &'a Artifact, tip: Tip) -> Option<&'a State> {
        let state = artifact.state.as_ref()?;
        let is_unchanged = state.as_of >= artifact.changed_at.max(tip.moved_up_to);
        let holds_up_to = if is_unchanged { state.as_of.max(tip.sequence) } else { state.as_of };
        (holds_up_to >= self.end.sequence.max(tip.sequence)).then_some(state)
    }
}
