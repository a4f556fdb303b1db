//! Lists in the order of `since`, or of an attribute. Each page takes one [scan](super::scans) of the prefix.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{AttributeName, Projection, SortDirection, SortKey};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::ScannedHead;

use crate::error::ReadError;
use crate::projection::pages::{ListFilter, ListPage, PAGE_ATTRIBUTE_BYTES_MAX, Selector, Summary};
use crate::projection::past::UnknownArtifacts;
use crate::projection::projections::Projections;

/// An order by the time since which artifacts have their statuses. Artifacts with the same time go by id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SinceOrder {
    OldestFirst,
    NewestFirst,
}

/// Where an artifact stands in that order.
pub type SinceKey = (UnixNanos, ArtifactId);

impl SinceOrder {
    /// A number that rises along the list.
    const fn rank(self, since: UnixNanos) -> u64 {
        match self {
            Self::OldestFirst => since.get(),
            Self::NewestFirst => u64::MAX - since.get(),
        }
    }
}

impl Projections {
    /// A page of the projections whose ids match, from the one after `after` on. `None` if the prefix has more than
    /// [`SCANNED_MAX`](super::SCANNED_MAX).
    pub async fn list_by_since(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        matches: impl Fn(&str) -> bool,
        (order, after): (SinceOrder, Option<&SinceKey>),
        limit: usize,
    ) -> Result<Option<ListPage<Summary, SinceKey>>, ReadError> {
        let after = after.map(|(since, artifact)| (order.rank(*since), artifact.clone()));
        let rank_of = |since: UnixNanos, _: &ScannedHead<'_>| Ok(order.rank(since));
        let page = self.list_by_rank((tenant, filter), matches, rank_of, after.as_ref(), limit).await?;
        Ok(page.map(|ListPage { items, next, unknown }| {
            let next = next.zip(items.last()).map(|((_, artifact), last)| (last.winner.since(), artifact));
            ListPage { items, next, unknown }
        }))
    }

    /// The same in the order of an attribute.
    pub async fn list_by_attribute(
        &self,
        (tenant, filter): (&TenantId, ListFilter<'_>),
        matches: impl Fn(&str) -> bool,
        (name, direction): (&AttributeName, SortDirection),
        after: Option<&(SortKey, ArtifactId)>,
        limit: usize,
    ) -> Result<Option<ListPage<Summary, (SortKey, ArtifactId)>>, ReadError> {
        let rank_of = |_: UnixNanos, head: &ScannedHead<'_>| Ok(head.attributes()?.sort_key(name, direction));
        self.list_by_rank((tenant, filter), matches, rank_of, after, limit).await
    }

    /// The rank rises along the list. Artifacts with the same rank go by id.
    async fn list_by_rank<Rank: Ord + Clone>(
        &self,
        (tenant, filter): (&TenantId, ListFilter<'_>),
        matches: impl Fn(&str) -> bool,
        rank_of: impl Fn(UnixNanos, &ScannedHead<'_>) -> Result<Rank, RecordError>,
        after: Option<&(Rank, ArtifactId)>,
        limit: usize,
    ) -> Result<Option<ListPage<Summary, (Rank, ArtifactId)>>, ReadError> {
        let after = after.map(|(rank, artifact)| (rank, artifact.as_str()));
        let mut first: BTreeMap<(Rank, ArtifactId), Projection> = BTreeMap::new();
        let mut bytes = 0;
        // The rank of the first artifact that is left for the next page. Ids come in their order, so later ones of that rank follow it.
        let mut end: Option<Rank> = None;
        let mut selector = Selector::new(filter);
        let keep = |id: &str, since: UnixNanos, head: ScannedHead<'_>| {
            let rank = rank_of(since, &head)?;
            let is_on_another_page = Some((&rank, id)) <= after || end.as_ref().is_some_and(|end| *end <= rank);
            if is_on_another_page || !selector.selects(id, &head)? || !matches(id) {
                return Ok(ControlFlow::Continue(()));
            }
            let projection = head.into_whole()?.projection;
            bytes += projection.registers.named_bytes();
            first.insert((rank, ArtifactId::parse(id)?), projection);
            while first.len() > limit || (bytes > PAGE_ATTRIBUTE_BYTES_MAX && first.len() > 1) {
                let ((rank, _), dropped) = first.pop_last().expect("the page is not empty");
                bytes -= dropped.registers.named_bytes();
                end = Some(rank);
            }
            Ok(ControlFlow::Continue(()))
        };
        let (is_complete, unknown) = self.scan(tenant, filter, keep).await?;
        if !is_complete {
            return Ok(None);
        }
        let next = first.keys().next_back().filter(|_| end.is_some()).cloned();
        let summaries = first.into_iter().filter_map(|((_, artifact), projection)| Summary::of(artifact, projection));
        let mut items: Vec<Summary> = summaries.collect();
        if filter.as_of.is_some() {
            self.set_present_tokens(tenant, &mut items).await?;
        }
        // They have no place in this order, so the first page has them all.
        let unknown = if after.is_none() { unknown } else { UnknownArtifacts::default() };
        Ok(Some(ListPage { items, next, unknown }))
    }
}
