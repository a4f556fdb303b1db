//! The rows that pages have shown lately, decoded and encoded. Most of a page's time would otherwise go into that.
//!
//! A row is found by the sequence of its head, which each change of the artifact raises. So no entry is ever wrong, and a write does not
//! touch the cache. Rows that were read twice outlast those that were read once, so a pass through a whole list does not evict a board's.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{ProducedRef, Resolution};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{ScannedHead, StoredHead, StoredRefs};
use quick_cache::Weighter;
use quick_cache::unsync::{Cache, DefaultLifecycle};

use crate::projection::shared::Hasher;
use crate::projection::summary::Summary;

/// The usual size of a row with its encoding, without its id, texts and attributes.
const ROW_BYTES: usize = 1_024;

/// What a decoded attribute takes besides its name and its value.
const ATTRIBUTE_BYTES: usize = 64;

/// The most that a lost decision takes with its texts.
const LOST_DECISION_BYTES: usize = 512;

/// An artifact on a page.
#[derive(Debug)]
pub struct Row {
    summary: Summary,
    /// All its refs, by key. `None` if they are too many for its head, or one of them is removed.
    pub refs: Option<Vec<ProducedRef>>,
    /// The size of its attributes and marks.
    pub(super) named_bytes: usize,
    encoded: OnceLock<Box<[u8]>>,
}

pub(super) struct RowCache(Mutex<Cache<u64, Arc<Row>, RowBytes, Hasher>>);

#[derive(Clone)]
struct RowBytes;

impl Row {
    /// `None` if the artifact is not projected.
    pub(super) fn decode(id: &str, head: ScannedHead<'_>) -> Result<Option<Self>, RecordError> {
        let StoredHead { projection, refs, .. } = head.into_whole()?;
        let named_bytes = projection.registers.named_bytes();
        let Some(summary) = Summary::of(ArtifactId::parse(id)?, projection) else { return Ok(None) };
        let refs = match refs {
            StoredRefs::Here(refs) if summary.metadata.ref_marks.is_empty() => {
                Some(refs.into_iter().map(|(key, state)| ProducedRef::of(key, state)).collect())
            }
            _ => None,
        };
        Ok(Some(Self { summary, refs, named_bytes, encoded: OnceLock::new() }))
    }

    /// The row as the API sends it. `encode` is called only once, so all callers must pass the same function.
    pub fn encoded(&self, encode: fn(&Summary) -> Vec<u8>) -> &[u8] {
        self.encoded.get_or_init(|| encode(&self.summary).into())
    }

    pub(super) const fn summary_mut(&mut self) -> &mut Summary {
        &mut self.summary
    }
}

impl Deref for Row {
    type Target = Summary;

    fn deref(&self) -> &Summary {
        &self.summary
    }
}

impl RowCache {
    pub(super) fn new(bytes: usize, hasher: Hasher) -> Self {
        Self(Mutex::new(Cache::with(bytes as u64, RowBytes, hasher, DefaultLifecycle::default())))
    }

    /// Earlier releases have sometimes changed two heads at one sequence, so the id is compared too.
    pub(super) fn get(&self, sequence: u64, id: &str) -> Option<Arc<Row>> {
        self.0.lock().get(&sequence).filter(|row| row.artifact.as_str() == id).cloned()
    }

    /// The sequence must be durable: a crash could give any other to a different change.
    pub(super) fn insert(&self, sequence: u64, row: &Arc<Row>) {
        self.0.lock().insert(sequence, Arc::clone(row));
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.lock().weight()
    }
}

impl Weighter<u64, Arc<Row>> for RowBytes {
    fn weight(&self, _: &u64, row: &Arc<Row>) -> u64 {
        let metadata = &row.metadata;
        let title = metadata.title.as_ref().map_or(0, |title| title.as_str().len());
        let url = metadata.url.as_ref().map_or(0, |url| url.as_str().len());
        let values = metadata.attributes.values().flatten().map(|value| 1 + value.texts().count() / 2).sum::<usize>();
        let of_ref = |ProducedRef { key, resolution }: &ProducedRef| {
            size_of::<ProducedRef>() + key.text_bytes() + resolution.as_ref().map_or(0, Resolution::text_bytes)
        };
        let refs = row.refs.iter().flatten().map(of_ref).sum::<usize>();
        // Each other text is there twice.
        (ROW_BYTES
            + refs
            + row.lost.len() * LOST_DECISION_BYTES
            + values * ATTRIBUTE_BYTES
            + 2 * (row.artifact.as_str().len() + title + url + row.named_bytes)) as u64
    }
}
