//! Lists, a page at a time: an artifact's history, and a tenant's projections.

use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{Fact, Token, Transition, Winner};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v2::{self, FactLocation, StoredHead, StoredHistory};

use crate::engine::{Direction, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::layout;
use crate::projection::projections::{Projections, retry_if_moved};

/// The most rows one page looks at: a filter that fits few of them ends the page early.
pub const PAGE_ROWS_MAX: usize = 10_000;

/// The most bytes of refs in one read of visible facts.
const VISIBLE_BYTES_MAX: usize = 16 << 20;

/// A scan yields to other tasks after this many rows.
pub(crate) const YIELD_ROWS: usize = 256;

/// A part of a list, and where the next part begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<Item, Start> {
    pub items: Vec<Item>,
    /// The start of the next page; `None` on the last.
    pub next: Option<Start>,
}

/// A visible transition of an artifact's history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Past {
    pub transition: Transition,
    /// Its effective stamp.
    pub stamp: Timestamp,
}

/// A projection without its refs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    pub artifact: ArtifactId,
    /// The transition that gives the status.
    pub winner: Winner,
    /// Names the state.
    pub token: Token,
}

impl Projections {
    /// The visible transitions of an artifact, newest first, from the one before `before` on; `None` where the
    /// artifact is not projected here.
    pub async fn history(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        before: Option<Timestamp>,
        limit: usize,
    ) -> Result<Option<Page<Past, Timestamp>>, ReadError> {
        retry_if_moved(|| self.history_now(tenant, artifact, before, limit)).await
    }

    /// The facts of an artifact that a reader sees and that are `wanted`, newest first: up to `limit` of them and some 16 MiB,
    /// among the [`PAGE_ROWS_MAX`] newest.
    pub async fn visible_facts(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        limit: usize,
        wanted: impl Fn(&Fact) -> bool,
    ) -> Result<Vec<Fact>, ReadError> {
        retry_if_moved(|| self.visible_facts_now(tenant, artifact, limit, &wanted)).await
    }

    async fn visible_facts_now(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        limit: usize,
        wanted: impl Fn(&Fact) -> bool,
    ) -> Result<Vec<Fact>, ReadError> {
        let Some(head) = self.head(tenant, artifact)? else { return Ok(Vec::new()) };
        let (mut facts, mut bytes) = (Vec::new(), 0);
        let mut newest = head.sequence;
        for entry in self.visible_entries(tenant, artifact, &head, None).take(PAGE_ROWS_MAX) {
            let (_, location) = entry?;
            if facts.len() == limit || bytes > VISIBLE_BYTES_MAX {
                break;
            }
            newest = newest.max(location.sequence);
            let fact = self.fact_of_artifact(tenant, artifact, location)?;
            if wanted(&fact) {
                bytes += fact.transition().map_or(0, Transition::refs_text_bytes);
                facts.push(fact);
            }
        }
        self.wait_durable(newest).await?;
        Ok(facts)
    }

    async fn history_now(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        before: Option<Timestamp>,
        limit: usize,
    ) -> Result<Option<Page<Past, Timestamp>>, ReadError> {
        let Some(head) = self.head(tenant, artifact)? else { return Ok(None) };
        if !head.projection.is_visible() {
            self.wait_durable(head.sequence).await?;
            return Ok(None);
        }
        let mut items = Vec::new();
        let mut next = None;
        let mut newest = head.sequence;
        for entry in self.visible_entries(tenant, artifact, &head, before) {
            let (_, location) = entry?;
            if items.len() == limit {
                next = items.last().map(|past: &Past| past.stamp);
                break;
            }
            newest = newest.max(location.sequence);
            let fact = self.fact_of_artifact(tenant, artifact, location)?;
            // A tombstone that is newer than the head read above ends the history it belongs to.
            let Some(transition) = fact.transition() else { break };
            items.push(Past { transition: transition.clone(), stamp: fact.first });
        }
        self.wait_durable(newest).await?;
        Ok(Some(Page { items, next }))
    }

    /// The entries of an artifact's history that a reader sees, newest first.
    fn visible_entries<'a>(
        &'a self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        head: &'a StoredHead,
        before: Option<Timestamp>,
    ) -> impl Iterator<Item = Result<(Timestamp, FactLocation), ReadError>> + Send + use<'a> {
        let tombstone = head.projection.tombstone;
        let is_hidden = move |stamp: Timestamp| tombstone.is_some_and(|tombstone| stamp <= tombstone);
        let entries = self.entries(&layout::of_artifact(tenant, artifact), &head.history, before);
        entries.take_while(move |entry| !matches!(entry, Ok((stamp, _)) if is_hidden(*stamp)))
    }

    /// The fact that an entry of an artifact's history leads to.
    fn fact_of_artifact(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        location: FactLocation,
    ) -> Result<Fact, ReadError> {
        let dangling = ReadError::Dangling { sequence: location.sequence };
        match self.fact_at(location)? {
            Some(stored) if stored.tenant == *tenant && stored.fact.artifact() == artifact => Ok(stored.fact),
            _ => Err(dangling),
        }
    }

    /// The entries of a history, newest first: those in the head, then those in the table. An entry that has moved since the head was
    /// read appears once.
    pub(crate) fn entries<'a>(
        &'a self,
        prefix: &[u8],
        history: &'a StoredHistory,
        before: Option<Timestamp>,
    ) -> impl Iterator<Item = Result<(Timestamp, FactLocation), ReadError>> + Send + use<'a> {
        let is_before = move |stamp: Timestamp| before.is_none_or(|before| stamp < before);
        let recent = history.recent.iter().rev().filter(move |(stamp, _)| is_before(*stamp)).map(|entry| Ok(*entry));
        let apart = history.apart.map(|apart| {
            let range = match before.filter(|before| *before <= apart) {
                Some(before) => KeyRange::prefix_before(prefix, layout::history(prefix, before)),
                None => KeyRange::prefix_to(prefix, layout::history(prefix, apart)),
            };
            self.engine.scan(Table::History, range, Direction::Backward)
        });
        recent.chain(apart.into_iter().flatten().map(|row| {
            let (key, value) = row?;
            let location = v2::decode_location(&value)?;
            let stamp = layout::history_stamp(&key).ok_or(ReadError::Dangling { sequence: location.sequence })?;
            Ok((stamp, location))
        }))
    }

    /// The projections of a tenant, ordered by artifact id, from the one after `after` on.
    pub async fn list(
        &self,
        tenant: &TenantId,
        status: Option<&Status>,
        after: Option<&ArtifactId>,
        limit: usize,
    ) -> Result<Page<Summary, ArtifactId>, ReadError> {
        self.search(tenant, |_| true, status, after, limit).await
    }

    /// A page of the summaries of the artifacts whose ids match.
    pub async fn search(
        &self,
        tenant: &TenantId,
        matches: impl Fn(&str) -> bool,
        status: Option<&Status>,
        after: Option<&ArtifactId>,
        limit: usize,
    ) -> Result<Page<Summary, ArtifactId>, ReadError> {
        let after = after.map(|after| layout::head(tenant, after));
        let range = KeyRange::prefix_after(&layout::heads(tenant), after);
        let mut page = Page { items: Vec::new(), next: None };
        let mut newest = 0;
        let mut last = None;
        for (looked_at, row) in self.engine.scan(Table::Head, range, Direction::Forward).enumerate() {
            if page.items.len() == limit || looked_at == PAGE_ROWS_MAX {
                page.next = last;
                break;
            }
            if looked_at % YIELD_ROWS == YIELD_ROWS - 1 {
                tokio::task::yield_now().await;
            }
            let (key, value) = row?;
            let name = layout::head_artifact(tenant, &key).unwrap_or_default();
            let artifact = ArtifactId::parse(name).map_err(plimsoll_wire::record::RecordError::Text)?;
            last = Some(artifact.clone());
            if !matches(name) {
                continue;
            }
            let head = v2::decode_head(&value)?;
            // Also of what is left out: an item that is hidden by a change not yet durable must not be missing.
            newest = newest.max(head.sequence);
            let fits = |winner: &Winner| status.is_none_or(|status| *status == winner.status);
            if head.projection.winner.as_ref().is_some_and(fits) {
                let token = head.projection.token(&artifact);
                let summary = head.projection.winner.zip(token);
                page.items.extend(summary.map(|(winner, token)| Summary { artifact, winner, token }));
            }
        }
        self.wait_durable(newest).await?;
        Ok(page)
    }
}
