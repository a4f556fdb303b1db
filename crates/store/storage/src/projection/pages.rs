//! Lists of a tenant's artifacts, a page at a time: the projected ones, and the retired ones.

use std::collections::BTreeMap;
use std::fmt::Debug;

use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::{AttributeFilter, Conditions, Metadata, Projection, SearchTerm, Token, Winner};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{self, ScannedHead};

use crate::engine::{Direction, EngineError, KeyRange, Row, Table};
use crate::error::ReadError;
use crate::projection::commit::writer::token_of;
use crate::projection::history::Retirement;
use crate::projection::layout;
use crate::projection::past::{AsOf, UnknownArtifacts};
use crate::projection::projections::Projections;

/// The most rows one page looks at: a filter that fits few of them ends the page early.
pub const PAGE_ROWS_MAX: usize = 10_000;

/// A page of a list or of the feed ends early when its artifacts have this many bytes of attributes.
pub(super) const PAGE_ATTRIBUTE_BYTES_MAX: usize = 512 << 10;

/// A scan yields to other tasks after this many rows.
pub(crate) const YIELD_ROWS: usize = 256;

/// A part of a list, and where the next part begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<Item, Start> {
    pub items: Vec<Item>,
    /// The start of the next page; `None` on the last.
    pub next: Option<Start>,
}

/// A part of a list of artifacts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListPage<Item, Start> {
    pub items: Vec<Item>,
    /// The start of the next page; `None` on the last.
    pub next: Option<Start>,
    pub unknown: UnknownArtifacts,
}

/// A projection without its refs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    pub artifact: ArtifactId,
    /// The transition that gives the status.
    pub winner: Winner,
    pub metadata: Metadata,
    /// Names the state.
    pub token: Token,
}

impl Summary {
    /// `None` if the artifact is not projected.
    pub(super) fn of(artifact: ArtifactId, projection: Projection) -> Option<Self> {
        let token = projection.token(&artifact)?;
        let metadata = projection.metadata();
        Some(Self { artifact, winner: projection.winner?, metadata, token })
    }
}

/// Which artifacts a list has. The default is all.
#[derive(Debug, Clone, Copy, Default)]
pub struct ListFilter<'a> {
    /// What their ids begin with. No other rows are read.
    pub prefix: &'a str,
    /// The artifacts that the reader may see, if those are not all. No other rows are read either.
    pub within: Option<&'a Prefixes>,
    pub conditions: &'a Conditions,
    /// What their ids, titles or attributes contain.
    pub text: Option<&'a SearchTerm>,
    /// The list has the artifacts as they were then, and the filters apply to those states.
    pub as_of: Option<AsOf>,
    /// Is shown the artifacts if the read scans the whole prefix, which a list by id does not.
    pub observer: Option<&'a dyn ScanObserver>,
}

/// Sees every artifact that a scan passes, even those that its filter leaves out. That saves the caller a scan of its own.
pub trait ScanObserver: Debug + Sync {
    fn look_at(&self, head: &ScannedHead<'_>) -> Result<(), RecordError>;

    /// The scan has reached the end of the prefix, or the most artifacts that it looks at. It is not called for a scan that stops earlier.
    fn scan_ended(&self, is_complete: bool);
}

/// Applies a filter to one artifact after another.
pub(super) struct Selector<'a> {
    filter: ListFilter<'a>,
    /// Whether some statuses are wanted. Most artifacts share a few statuses.
    known: BTreeMap<Status, bool>,
}

impl<'a> Selector<'a> {
    const KNOWN_MAX: usize = 1_000;

    pub(super) const fn new(filter: ListFilter<'a>) -> Self {
        Self { filter, known: BTreeMap::new() }
    }

    /// Whether the list has this artifact. The prefix is not checked.
    pub(super) fn selects(&mut self, id: &str, head: &ScannedHead<'_>) -> Result<bool, RecordError> {
        let projection = &head.base.projection;
        let Some(winner) = &projection.winner else { return Ok(false) };
        let conditions = self.filter.conditions;
        let may_have_one = |alternatives: &Vec<_>| {
            alternatives.iter().any(|filter: &AttributeFilter| head.may_have_attribute_text(&filter.value))
        };
        if !self.selects_status(&winner.status) || !conditions.attributes.iter().all(may_have_one) {
            return Ok(false);
        }
        if !conditions.has_any_for_attributes() && self.filter.text.is_none() {
            return Ok(true);
        }
        let attributes = head.attributes()?;
        let title = projection.registers.title.as_ref().map_or("", |title| title.value.as_str());
        let values = || attributes.texts().map(|(_, text)| text);
        Ok(conditions.allow_attributes(|| attributes.texts())
            && self.filter.text.is_none_or(|text| text.matches([id, title].into_iter().chain(values()))))
    }

    fn selects_status(&mut self, status: &Status) -> bool {
        if !self.filter.conditions.has_any_for_status() {
            return true;
        }
        if let Some(is_selected) = self.known.get(status) {
            return *is_selected;
        }
        let is_selected = self.filter.conditions.allow_status(status);
        if self.known.len() < Self::KNOWN_MAX {
            self.known.insert(status.clone(), is_selected);
        }
        is_selected
    }
}

impl Projections {
    /// A page of a tenant's projections whose ids match, ordered by id, from the one after `after` on.
    pub async fn list(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        matches: impl Fn(&str) -> bool,
        after: Option<&ArtifactId>,
        limit: usize,
    ) -> Result<ListPage<Summary, ArtifactId>, ReadError> {
        let mut selector = Selector::new(filter);
        let selects = |id: &str, head: &ScannedHead<'_>| selector.selects(id, head);
        let mut page = self.page_of_heads((tenant, filter), matches, selects, Summary::of, after, limit).await?;
        if filter.as_of.is_some() {
            self.set_present_tokens(tenant, &mut page.items).await?;
        }
        Ok(page)
    }

    /// A state of the past has no version of its own, because a late post can change it.
    pub(super) async fn set_present_tokens(&self, tenant: &TenantId, items: &mut [Summary]) -> Result<(), ReadError> {
        for item in items {
            if let Some(head) = self.head(tenant, &item.artifact)? {
                self.wait_durable(head.sequence).await?;
                item.token = token_of(&head.projection, &item.artifact);
            }
        }
        Ok(())
    }

    /// One artifact as a list has it, if it is projected here.
    pub async fn summary(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<Summary>, ReadError> {
        let Some(head) = self.head(tenant, artifact)? else { return Ok(None) };
        self.wait_durable(head.sequence).await?;
        Ok(Summary::of(artifact.clone(), head.projection))
    }

    /// A page of the latest retirements of artifacts, as far as they are from `since` or later.
    pub async fn retirements(
        &self,
        (tenant, within): (&TenantId, &Prefixes),
        since: UnixNanos,
        after: Option<&ArtifactId>,
        limit: usize,
    ) -> Result<Page<Retirement, ArtifactId>, ReadError> {
        let is_retired = |_: &str, head: &ScannedHead<'_>| {
            Ok(head.base.projection.tombstone.is_some_and(|tombstone| tombstone.time >= since))
        };
        let all = (tenant, ListFilter { within: Some(within), ..ListFilter::default() });
        let ListPage { items: artifacts, next, .. } =
            self.page_of_heads(all, |_| true, is_retired, |artifact, _| Some(artifact), after, limit).await?;
        let mut items = Vec::with_capacity(artifacts.len());
        for artifact in artifacts {
            items.extend(self.retirement(tenant, &artifact).await?);
        }
        Ok(Page { items, next })
    }

    /// The rows of the heads that a list looks at, by id, from the one after `after` on.
    pub(super) fn heads(
        &self,
        tenant: &TenantId,
        ListFilter { prefix, within, .. }: ListFilter<'_>,
        after: Option<&ArtifactId>,
    ) -> impl Iterator<Item = Result<Row, EngineError>> + use<'_> {
        let mut ranges = Vec::new();
        for prefix in within.map_or_else(|| vec![prefix], |within| within.below(prefix)) {
            let after = after.filter(|after| after.as_str() >= prefix);
            if after.is_none_or(|after| after.as_str().starts_with(prefix)) {
                let after = after.map(|after| layout::head(tenant, after));
                ranges.push(KeyRange::prefix_after(&layout::head_of_text(tenant, prefix), after));
            }
        }
        ranges.into_iter().flat_map(|range| self.engine.scan(Table::Head, range, Direction::Forward))
    }

    /// A page of the items that `item` makes of the artifacts whose ids begin with a prefix and match, and whose heads are selected.
    async fn page_of_heads<Item>(
        &self,
        (tenant, filter): (&TenantId, ListFilter<'_>),
        matches: impl Fn(&str) -> bool,
        mut selects: impl FnMut(&str, &ScannedHead<'_>) -> Result<bool, RecordError>,
        item: fn(ArtifactId, Projection) -> Option<Item>,
        after: Option<&ArtifactId>,
        limit: usize,
    ) -> Result<ListPage<Item, ArtifactId>, ReadError> {
        let mut page = ListPage { items: Vec::new(), next: None, unknown: UnknownArtifacts::default() };
        let mut newest = 0;
        let mut last = None;
        let mut bytes = 0;
        for (looked_at, row) in self.heads(tenant, filter, after).enumerate() {
            if page.items.len() == limit || looked_at == PAGE_ROWS_MAX || bytes >= PAGE_ATTRIBUTE_BYTES_MAX {
                page.next = last;
                break;
            }
            if looked_at % YIELD_ROWS == YIELD_ROWS - 1 {
                tokio::task::yield_now().await;
            }
            let (key, value) = row?;
            let name = layout::head_artifact(tenant, &key).unwrap_or_default();
            let artifact = ArtifactId::parse(name).map_err(RecordError::Text)?;
            last = Some(artifact.clone());
            if !matches(name) {
                continue;
            }
            let Some(value) = self.row_as_of((tenant, name), value, filter.as_of, &mut page.unknown).await? else {
                continue;
            };
            let head = v2::scan_head(&value)?;
            // Also of what is left out: an item that is hidden by a change not yet durable must not be missing.
            newest = newest.max(head.base.sequence);
            if selects(name, &head)? {
                let projection = head.into_whole()?.projection;
                bytes += projection.registers.named_bytes();
                page.items.extend(item(artifact, projection));
            }
        }
        self.wait_durable(newest).await?;
        Ok(page)
    }
}
