//! Reads the heads of a tenant in the order of their ids, and lists the retired artifacts. [`super::lists`] has the projected ones.

use std::ops::Bound;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2;

use crate::engine::{Direction, EngineError, KeyRange, Row, Table};
use crate::error::ReadError;
use crate::projection::commit::writer::token_of;
use crate::projection::history::Retirement;
use crate::projection::layout;
use crate::projection::projections::Projections;
use crate::projection::summary::Summary;

/// The most rows one page looks at: a filter that fits few of them ends the page early.
pub const PAGE_ROWS_MAX: usize = 10_000;

/// A scan yields to other tasks after this many rows.
pub(crate) const YIELD_ROWS: usize = 256;

/// A part of a list, and where the next part begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<Item, Start> {
    pub items: Vec<Item>,
    /// The start of the next page; `None` on the last.
    pub next: Option<Start>,
}

impl Projections {
    /// A state of the past has no version of its own, because a late post can change it.
    pub(super) async fn set_present_token(&self, tenant: &TenantId, item: &mut Summary) -> Result<(), ReadError> {
        if let Some(head) = self.head(tenant, &item.artifact)? {
            self.wait_durable(head.sequence).await?;
            item.token = token_of(&head.projection, &item.artifact);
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
        let mut artifacts = Vec::new();
        let mut newest = 0;
        let mut last = None;
        let mut next = None;
        for (looked_at, row) in self.heads(tenant, &within.below(""), after, Direction::Forward).enumerate() {
            if artifacts.len() == limit || looked_at == PAGE_ROWS_MAX {
                next = last;
                break;
            }
            if looked_at % YIELD_ROWS == YIELD_ROWS - 1 {
                tokio::task::yield_now().await;
            }
            let (key, value) = row?;
            let name = layout::head_artifact(tenant, &key).unwrap_or_default();
            let artifact = ArtifactId::parse(name).map_err(RecordError::Text)?;
            let head = v2::scan_head(&value)?.base;
            // Also of what is left out: an item that is hidden by a change not yet durable must not be missing.
            newest = newest.max(head.sequence);
            if head.projection.tombstone.is_some_and(|tombstone| tombstone.time >= since) {
                artifacts.push(artifact.clone());
            }
            last = Some(artifact);
        }
        self.wait_durable(newest).await?;
        let mut items = Vec::with_capacity(artifacts.len());
        for artifact in artifacts {
            items.extend(self.retirement(tenant, &artifact).await?);
        }
        Ok(Page { items, next })
    }

    /// The heads whose ids begin with one of some sorted prefixes. They go by id in a direction, from the one that follows `after`.
    pub(super) fn heads(
        &self,
        tenant: &TenantId,
        prefixes: &[&str],
        after: Option<&ArtifactId>,
        direction: Direction,
    ) -> impl Iterator<Item = Result<Row, EngineError>> + use<'_> {
        let mut ranges = Vec::new();
        for prefix in prefixes {
            let mut range = KeyRange::prefix(&layout::head_of_text(tenant, prefix));
            match after {
                Some(after) if after.as_str().starts_with(prefix) => {
                    let bound = if direction == Direction::Forward { &mut range.start } else { &mut range.end };
                    *bound = Bound::Excluded(layout::head(tenant, after).to_vec());
                }
                Some(after) if (*prefix < after.as_str()) == (direction == Direction::Forward) => continue,
                _ => {}
            }
            ranges.push(range);
        }
        if direction == Direction::Backward {
            ranges.reverse();
        }
        ranges.into_iter().flat_map(move |range| self.engine.scan(Table::Head, range, direction))
    }
}
