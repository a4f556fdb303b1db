//! The rows of a page, in the state from which the index has chosen them.
//!
//! The engine is ahead of the index by the writes that are not durable yet, so it may have lost the head that the index has seen. The read
//! then waits for that write, and lets the index choose again. Meanwhile it *follows* the index: it keeps the rows that it has read, and
//! is told each change. So it always has the heads of busy artifacts, and its next attempt reads only the few that are new on the page.

use std::collections::BTreeMap;
use std::mem;
use std::sync::{Arc, Weak};

use byteview::ByteView;
use parking_lot::Mutex;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{ListOrder, SortKey};
use plimsoll_wire::record::v2;

use super::published::HeadChange;
use super::row_cache::{Row, RowCache};
use crate::engine::{Engine, Table};
use crate::error::ReadError;
use crate::projection::layout;
use crate::projection::summary::PAGE_ATTRIBUTE_BYTES_MAX;
use crate::projection::unknown::UnknownArtifacts;

/// A read that has been told this much stops following. It follows again from its next attempt on.
const FOLLOWED_BYTES_MAX: usize = 8 << 20;

/// Reading rows yields to other tasks after this many that were not in the cache.
const YIELD_ROWS: usize = 128;

/// A page of large artifacts ends early, so no more than this is read before its end is known.
const READ_AHEAD_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Clone)]
pub struct PageRequest {
    pub order: ListOrder,
    /// The page begins after this place.
    pub after: Option<ListPlace>,
    pub limit: usize,
}

/// Where an artifact stands in an order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListPlace {
    pub key: SortKey,
    pub artifact: ArtifactId,
}

/// A part of a list of artifacts.
#[derive(Debug, Clone, Default)]
pub struct ListPage {
    pub items: Vec<Arc<Row>>,
    /// The place of the last item, if more artifacts follow it.
    pub next: Option<ListPlace>,
    pub unknown: UnknownArtifacts,
}

/// An artifact that an index has chosen for a page.
pub(crate) struct Chosen {
    pub(super) id: String,
    /// The sequence of its head.
    pub(super) sequence: u64,
    /// The bytes of its [`SortKey`].
    pub(super) key: ByteView,
}

/// The rows of a page so far.
#[derive(Default)]
pub(super) struct PageRows {
    pub(super) items: Vec<Arc<Row>>,
    bytes: usize,
}

impl PageRows {
    pub(super) const fn is_full(&self, limit: usize) -> bool {
        self.items.len() >= limit || self.bytes >= PAGE_ATTRIBUTE_BYTES_MAX
    }

    pub(super) fn push(&mut self, row: Arc<Row>) {
        self.bytes += row.named_bytes;
        self.items.push(row);
    }
}

/// The reads that follow an index.
#[derive(Default)]
pub(super) struct Followers(Vec<Weak<Mutex<Told>>>);

#[derive(Default)]
struct Told {
    changes: Vec<HeadChange>,
    bytes: usize,
}

impl Followers {
    pub(super) fn tell(&mut self, change: &HeadChange) {
        self.0.retain(|follower| {
            follower.upgrade().is_some_and(|told| {
                let mut told = told.lock();
                told.changes.push(change.clone());
                told.bytes += change.bytes();
                told.bytes <= FOLLOWED_BYTES_MAX
            })
        });
    }
}

/// Reads the rows of one page, in as many attempts as it takes.
#[derive(Default)]
pub(super) struct RowReader {
    told: Arc<Mutex<Told>>,
    /// By id, the latest heads that it has been told.
    heads: BTreeMap<ByteView, ByteView>,
    /// By id, the rows of its earlier attempts, each with its sequence.
    rows: BTreeMap<String, (u64, Arc<Row>)>,
}

pub(super) enum Attempt {
    Done(ListPage),
    /// An artifact of the page has changed, at this sequence at the latest.
    Overtaken(u64),
}

impl RowReader {
    /// Call this each time that the index chooses, while it is locked.
    pub(super) fn follow(&mut self, followers: &mut Followers) {
        let Told { changes, .. } = mem::take(&mut *self.told.lock());
        followers.0.retain(|follower| follower.strong_count() > 0);
        if followers.0.iter().any(|follower| std::ptr::eq(follower.as_ptr(), Arc::as_ptr(&self.told))) {
            self.heads.extend(changes.into_iter().map(|HeadChange { id, record }| (id, record)));
        } else {
            self.heads.clear();
            followers.0.push(Arc::downgrade(&self.told));
        }
    }

    /// Takes the artifacts that the index has chosen. There is one more than the limit if another page follows.
    pub(super) async fn read_rows(
        &mut self,
        (engine, cache, tenant): (&dyn Engine, &RowCache, &TenantId),
        chosen: &[Chosen],
        limit: usize,
    ) -> Result<Attempt, ReadError> {
        let mut page = PageRows::default();
        let mut sequences = Vec::with_capacity(chosen.len());
        let mut overtaken_at = None;
        let mut decoded = 0;
        let known = Vec::from_iter(chosen.iter().take(limit).map(|Chosen { id, sequence, .. }| {
            let earlier = self.rows.get(id).filter(|(of_row, _)| of_row == sequence).map(|(_, row)| Arc::clone(row));
            earlier.or_else(|| cache.get(*sequence, id))
        }));
        // In the order of their keys, neighbours share the engine's way to them.
        let mut unknown = Vec::from_iter((0..known.len()).filter(|place| known[*place].is_none()));
        unknown.sort_unstable_by_key(|place| &chosen[*place].id);
        let mut records = vec![None; known.len()];
        let mut bytes = 0;
        for (count, place) in (1..).zip(unknown) {
            if count % YIELD_ROWS == 0 {
                tokio::task::yield_now().await;
            }
            bytes += records[place].insert(self.head(engine, tenant, &chosen[place])?).len();
            if bytes > READ_AHEAD_BYTES_MAX {
                break;
            }
        }
        for ((one @ Chosen { id, sequence, .. }, known), record) in chosen.iter().zip(known).zip(records) {
            if page.is_full(limit) {
                break;
            }
            let row = match known {
                Some(row) => row,
                None => {
                    decoded += 1;
                    if decoded % YIELD_ROWS == 0 {
                        tokio::task::yield_now().await;
                    }
                    let missing = || ReadError::Dangling { sequence: *sequence };
                    let record = record.map_or_else(|| self.head(engine, tenant, one), Ok)?;
                    let head = v2::scan_head(&record)?;
                    if head.base.sequence != *sequence {
                        overtaken_at = overtaken_at.max(Some(head.base.sequence));
                        continue;
                    }
                    let row = Arc::new(Row::decode(id, head)?.ok_or_else(missing)?);
                    cache.insert(*sequence, &row);
                    row
                }
            };
            sequences.push(*sequence);
            page.push(row);
        }
        if let Some(sequence) = overtaken_at {
            let rows = sequences.into_iter().zip(page.items);
            self.rows = rows.map(|(sequence, row)| (row.artifact.to_string(), (sequence, row))).collect();
            return Ok(Attempt::Overtaken(sequence));
        }
        let next = page.items.last().filter(|_| page.items.len() < chosen.len()).map(|last| ListPlace {
            key: SortKey(chosen[page.items.len() - 1].key.to_vec()),
            artifact: last.artifact.clone(),
        });
        Ok(Attempt::Done(ListPage { items: page.items, next, unknown: UnknownArtifacts::default() }))
    }

    fn head(&self, engine: &dyn Engine, tenant: &TenantId, chosen: &Chosen) -> Result<Vec<u8>, ReadError> {
        if let Some(record) = self.heads.get(chosen.id.as_bytes()) {
            return Ok(record.to_vec());
        }
        let record = engine.get(Table::Head, &layout::head_of_text(tenant, &chosen.id))?;
        record.ok_or(ReadError::Dangling { sequence: chosen.sequence })
    }
}
