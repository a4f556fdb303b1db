//! Answers lists and counts by reading the heads of the prefix. It serves `as_of`, and whatever does not fit an index.
//!
//! A scan reads to the end, however many artifacts there are, and keeps little more than its result in memory.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{AttributeFilter, ListFilter, OrderKey, SortDirection, SortKey, status_group};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{self, ScannedHead};
use tokio::sync::OwnedSemaphorePermit;

use super::census::{Census, Folders, GroupCount, Tally, TextCensus, most_frequent};
use super::listed::{Field, Listed};
use super::probe::{Finding, Probe};
use super::row_cache::Row;
use super::rows::{ListPage, ListPlace, PageRequest, PageRows};
use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::layout;
use crate::projection::pages::YIELD_ROWS;
use crate::projection::past::AsOf;
use crate::projection::projections::Projections;
use crate::projection::summary::PAGE_ATTRIBUTE_BYTES_MAX;
use crate::projection::unknown::UnknownArtifacts;

/// A scan reads this many heads before it has to take turns with others. That is enough for any page without a filter.
pub(super) const SHORT_SCAN_HEADS: usize = 2_048;

/// The most memory for the texts that one pass counts, where each has the size of its entry added.
const TEXTS_BYTES_MAX: usize = if cfg!(test) { 256 } else { 16 << 20 };
const TEXT_ENTRY_BYTES: usize = 64;

/// The most statuses for which a scan remembers whether they are selected. Most artifacts share a few.
const KNOWN_STATUSES_MAX: usize = 1_000;

/// One pass over the heads that a filter's prefixes cover.
pub(super) struct Scan<'a> {
    projections: &'a Projections,
    tenant: &'a TenantId,
    filter: &'a ListFilter,
    direction: Direction,
    after: Option<&'a ArtifactId>,
    heads_max: usize,
    known_statuses: BTreeMap<Status, bool>,
    unknown: UnknownArtifacts,
    _permits: Option<[OwnedSemaphorePermit; 2]>,
}

impl<'a> Scan<'a> {
    pub(super) fn new(projections: &'a Projections, tenant: &'a TenantId, filter: &'a ListFilter) -> Self {
        Self {
            projections,
            tenant,
            filter,
            direction: Direction::Forward,
            after: None,
            heads_max: usize::MAX,
            known_statuses: BTreeMap::new(),
            unknown: UnknownArtifacts::default(),
            _permits: None,
        }
    }

    /// Waits until it may begin. Only a scan of a few heads may do without this.
    pub(super) async fn admitted(self) -> Self {
        let permits = self.projections.indexes.pacer.admit_scan(self.tenant).await;
        Self { _permits: Some(permits), ..self }
    }

    pub(super) async fn page(self, request: &'a PageRequest) -> Result<ListPage, ReadError> {
        let (projections, tenant, filter) = (self.projections, self.tenant, self.filter);
        let mut page = match request.order.key {
            OrderKey::Id => self.page_by_id(request, usize::MAX).await?.unwrap_or_default(),
            _ => self.sorted_page(request).await?,
        };
        if filter.as_of.is_some() {
            // Rows of the past are never cached, so nothing shares them.
            for row in page.items.iter_mut().filter_map(Arc::get_mut) {
                let summary = row.summary_mut();
                summary.lost.clear();
                projections.set_present_token(tenant, summary).await?;
            }
        }
        Ok(page)
    }

    /// `None` if that takes more than `heads_max` heads.
    pub(super) async fn page_by_id(
        mut self,
        request: &'a PageRequest,
        heads_max: usize,
    ) -> Result<Option<ListPage>, ReadError> {
        self.heads_max = heads_max;
        self.after = request.after.as_ref().map(|place| &place.artifact);
        if request.order.direction == SortDirection::Descending {
            self.direction = Direction::Backward;
        }
        let cache = &self.projections.indexes.rows;
        let durable = self.filter.as_of.is_none().then(|| self.projections.shared.durable());
        let mut rows = PageRows::default();
        let mut has_more = false;
        let mut unknown_so_far = 0;
        let is_finished = self
            .run(|id, head, unknown| {
                has_more = rows.is_full(request.limit);
                if has_more {
                    return Ok(ControlFlow::Break(()));
                }
                unknown_so_far = unknown.count;
                let cacheable = Some(head.base.sequence).filter(|sequence| Some(*sequence) <= durable);
                if let Some(row) = cacheable.and_then(|sequence| cache.get(sequence, id)) {
                    rows.push(row);
                } else if let Some(row) = Row::decode(id, head)?.map(Arc::new) {
                    cacheable.inspect(|sequence| cache.insert(*sequence, &row));
                    rows.push(row);
                }
                Ok(ControlFlow::Continue(()))
            })
            .await?;
        let last = rows.items.last().filter(|_| has_more);
        let next = last.map(|last| ListPlace { key: SortKey(Vec::new()), artifact: last.artifact.clone() });
        if has_more {
            // The next page comes to the later ones again.
            self.unknown.truncate(unknown_so_far);
        }
        Ok(is_finished.then_some(ListPage { items: rows.items, next, unknown: self.unknown }))
    }

    async fn sorted_page(mut self, request: &PageRequest) -> Result<ListPage, ReadError> {
        let PageRequest { order, after, limit } = request;
        let mut first: BTreeMap<ListPlace, Row> = BTreeMap::new();
        let mut bytes = 0;
        // The first place that is left for the next page.
        let mut end: Option<ListPlace> = None;
        self.run(|id, head, _| {
            let Some(key) = Listed::of(id, &head)?.map(|artifact| order.key_of(&artifact)) else {
                return Ok(ControlFlow::Continue(()));
            };
            let compare_with = |place: &ListPlace| {
                order.compare((&key.0, id.as_bytes()), (&place.key.0, place.artifact.as_str().as_bytes()))
            };
            if after.as_ref().is_some_and(|after| compare_with(after).is_le())
                || end.as_ref().is_some_and(|end| compare_with(end).is_ge())
            {
                return Ok(ControlFlow::Continue(()));
            }
            if let Some(row) = Row::decode(id, head)? {
                bytes += row.named_bytes;
                first.insert(ListPlace { key, artifact: row.artifact.clone() }, row);
            }
            while let Some(of_last) = first.values().next_back().map(|last| last.named_bytes)
                && (first.len() > *limit || bytes - of_last >= PAGE_ATTRIBUTE_BYTES_MAX)
            {
                bytes -= of_last;
                end = first.pop_last().map(|(place, _)| place);
            }
            Ok(ControlFlow::Continue(()))
        })
        .await?;
        let next = first.keys().next_back().filter(|_| end.is_some()).cloned();
        let items = first.into_values().map(Arc::new);
        // They have no place in this order, so the first page has them all.
        let unknown = if after.is_none() { self.unknown } else { UnknownArtifacts::default() };
        Ok(ListPage { items: items.collect(), next, unknown })
    }

    pub(super) async fn count_statuses(mut self, limit: usize) -> Result<Census, ReadError> {
        let mut statuses = BTreeMap::<Status, Tally>::new();
        let mut folders = Folders::below(&self.filter.prefix);
        self.run(|id, head, _| {
            if let Some(winner) = head.base.projection.winner {
                let since = winner.since();
                statuses.entry(winner.status).or_insert(Tally::NONE).add(since);
            }
            folders.note(id);
            Ok(ControlFlow::Continue(()))
        })
        .await?;
        let total = statuses.values().map(|tally| tally.count).sum();
        let mut by_group = BTreeMap::<String, Vec<(Status, Tally)>>::new();
        for (status, tally) in statuses {
            tokio::task::coop::consume_budget().await;
            by_group.entry(status_group(status.as_str())).or_default().push((status, tally));
        }
        let counted = by_group.iter().map(|group| (group, group.1.iter().map(|(_, tally)| tally.count).sum()));
        let (largest, distinct) = most_frequent(counted, limit);
        let groups = largest.into_iter().map(|((group, statuses), _)| {
            GroupCount::of(group, statuses.iter().map(|(status, tally)| (status.as_str(), *tally)))
        });
        Ok(Census { groups: groups.collect(), distinct, total, folders: folders.found, unknown: self.unknown })
    }

    /// If the texts do not fit its memory, it takes several passes, each for the next range of them.
    pub(super) async fn count_texts(mut self, field: &Field, limit: usize) -> Result<TextCensus, ReadError> {
        let mut census = TextCensus::default();
        let mut from = Some(String::new());
        while let Some(start) = from {
            let mut counts = TextCounts { start, ..TextCounts::default() };
            self.unknown = UnknownArtifacts::default();
            self.run(|id, head, _| {
                Listed::of(id, &head)?.inspect(|artifact| counts.add(&artifact.texts_of(field)));
                Ok(ControlFlow::Continue(()))
            })
            .await?;
            let (most, distinct) = most_frequent(counts.by_text.iter().map(|(text, tally)| (text, tally.0)), limit);
            census.texts.extend(most.into_iter().map(|(text, count)| (text.clone(), count)));
            census.texts.sort_by_key(|(_, count)| Reverse(*count));
            census.texts.truncate(limit);
            census.distinct += distinct;
            census.without_text = counts.without_text;
            from = counts.end;
        }
        Ok(TextCensus { unknown: self.unknown, ..census })
    }

    /// It ends as soon as all texts are found, which is usually among the first artifacts.
    pub(super) async fn probe(mut self, probes: &[Probe]) -> Result<Vec<Finding>, ReadError> {
        let mut findings = vec![Finding::default(); probes.len()];
        self.run(|id, head, _| {
            if let Some(artifact) = Listed::of(id, &head)? {
                for (probe, finding) in probes.iter().zip(&mut findings).filter(|(_, finding)| !finding.is_found) {
                    artifact.texts_of(&probe.field).iter().for_each(|text| finding.note(probe, text));
                }
            }
            let has_all = findings.iter().all(|finding| finding.is_found);
            Ok(if has_all { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })
        .await?;
        Ok(findings)
    }

    /// Calls `visit` for each selected artifact, with those so far whose past is unknown. Returns `false` if it has stopped at `heads_max`.
    async fn run(
        &mut self,
        mut visit: impl FnMut(&str, ScannedHead<'_>, &UnknownArtifacts) -> Result<ControlFlow<()>, RecordError>,
    ) -> Result<bool, ReadError> {
        let (projections, tenant, filter) = (self.projections, self.tenant, self.filter);
        let as_of = filter.as_of.map(|time| AsOf { time });
        let mut newest = 0;
        let mut turn = None;
        for (heads, row) in (1..).zip(projections.heads(tenant, &filter.prefixes(), self.after, self.direction)) {
            if heads > self.heads_max {
                return Ok(false);
            }
            if heads % YIELD_ROWS == 0 && heads > SHORT_SCAN_HEADS {
                drop(turn.take());
                turn = Some(projections.indexes.pacer.turn(tenant).await);
            } else if heads % YIELD_ROWS == 0 {
                tokio::task::yield_now().await;
            }
            let (key, record) = row?;
            let id = layout::head_artifact(tenant, &key).unwrap_or_default();
            if !filter.search.matches(id) {
                continue;
            }
            let Some(record) = projections.row_as_of((tenant, id), record, as_of, &mut self.unknown).await? else {
                continue;
            };
            let head = v2::scan_head(&record)?;
            // Also of what is left out: an artifact that is hidden by a change that is not durable yet must not be missing.
            newest = newest.max(head.base.sequence);
            if self.selects(id, &head)? && visit(id, head, &self.unknown)?.is_break() {
                break;
            }
        }
        drop(turn);
        projections.wait_durable(newest).await?;
        Ok(true)
    }

    /// Tests the parts of the filter that are not about the id alone.
    fn selects(&mut self, id: &str, head: &ScannedHead<'_>) -> Result<bool, RecordError> {
        let filter = self.filter;
        let Some(winner) = &head.base.projection.winner else { return Ok(false) };
        let may_have_one = |alternatives: &Vec<AttributeFilter>| {
            alternatives.iter().any(|alternative| head.may_have_attribute_text(&alternative.value))
        };
        let is_conflicted = filter.as_of.is_none() && !head.base.projection.decisions.lost().is_empty();
        if !self.selects_status(&winner.status)
            || filter.conflicted.is_some_and(|wanted| wanted != is_conflicted)
            || !filter.allows_since(winner.since())
            || !filter.conditions.attributes.iter().all(may_have_one)
        {
            return Ok(false);
        }
        if !filter.conditions.has_any_for_attributes() && filter.text.is_none() {
            return Ok(true);
        }
        Ok(Listed::of(id, head)?.is_some_and(|artifact| {
            filter.conditions.allow_attributes(|| artifact.attributes.texts())
                && filter.text.as_ref().is_none_or(|text| text.matches(artifact.searched_texts().chain([id])))
        }))
    }

    fn selects_status(&mut self, status: &Status) -> bool {
        if !self.filter.conditions.has_any_for_status() {
            return true;
        }
        if let Some(is_selected) = self.known_statuses.get(status) {
            return *is_selected;
        }
        let is_selected = self.filter.conditions.allow_status(status);
        if self.known_statuses.len() < KNOWN_STATUSES_MAX {
            self.known_statuses.insert(status.clone(), is_selected);
        }
        is_selected
    }
}

/// Counts the texts from `start` on, as far as they fit.
#[derive(Default)]
struct TextCounts {
    start: String,
    /// The first text that is left for the next pass.
    end: Option<String>,
    /// The count of each text, and the number of the artifact that was counted last, because a list may have a text twice.
    by_text: BTreeMap<String, (u64, u64)>,
    bytes: usize,
    artifacts: u64,
    without_text: u64,
}

impl TextCounts {
    /// Takes the texts of one artifact.
    fn add(&mut self, texts: &[&str]) {
        self.artifacts += 1;
        self.without_text += u64::from(texts.is_empty());
        for text in texts {
            if *text < self.start.as_str() || self.end.as_deref().is_some_and(|end| *text >= end) {
                continue;
            }
            if let Some((count, latest)) = self.by_text.get_mut(*text) {
                *count += u64::from(*latest != self.artifacts);
                *latest = self.artifacts;
                continue;
            }
            self.bytes += text.len() + TEXT_ENTRY_BYTES;
            self.by_text.insert((*text).to_owned(), (1, self.artifacts));
            while self.bytes > TEXTS_BYTES_MAX && self.by_text.len() > 1 {
                self.end = self.by_text.pop_last().map(|(text, _)| text);
                self.bytes -= self.end.as_ref().map_or(0, String::len) + TEXT_ENTRY_BYTES;
            }
        }
    }
}
