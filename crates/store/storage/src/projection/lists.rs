//! Lists and counts of a tenant's artifacts.
//!
//! An index in memory answers them. It is derived from the heads, so nothing of it is stored, and a crash needs no repair. A tenant has one
//! from its first filtered read or after some plain ones, with a part for each attribute and order that its reads use.
//! A read of the past, and a read whose parts do not fit the budget, scans the heads instead.
//! Both give the same answer: `plimsoll_domain` says what a filter and an order mean.
//!
//! | to see | open |
//! |---|---|
//! | what an index stores, and how it selects, sorts and counts | `index` |
//! | how it is built and kept current | `upkeep`, `published` |
//! | which part is evicted | `budget` |
//! | how a page's rows are read | `rows`, `row_cache` |
//! | the same answers without an index | `scans` |
//! | why slow reads do not delay posts | `pacing` |

pub(super) mod budget;
pub(super) mod census;
mod index;
pub(super) mod listed;
mod pacing;
pub(super) mod probe;
pub(super) mod published;
pub(super) mod row_cache;
pub(super) mod rows;
mod scans;
mod upkeep;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::{ListFilter, OrderKey};

use self::census::{Census, TextCensus};
use self::index::parts::Part;
use self::listed::Field;
use self::pacing::detached;
use self::probe::{Finding, Probe};
use self::rows::{Attempt, ListPage, PageRequest, RowReader};
use self::scans::{SHORT_SCAN_HEADS, Scan};
use self::upkeep::LockedIndex;
use crate::error::ReadError;
use crate::projection::projections::Projections;

/// A page is scanned if writes have overtaken this many attempts to read its rows. Two attempts are usually enough under any load.
const ATTEMPTS_MAX: usize = 32;

/// A later page with such a limit is taken for a part of a pass through a whole list.
const PASS_LIMIT_MIN: usize = 500;

/// One read, with all that it needs to continue in a task of its own.
struct Read {
    projections: Projections,
    tenant: TenantId,
    filter: Arc<ListFilter>,
}

impl Projections {
    /// A page of the selected artifacts. It is full, unless it is the last one or its attributes are large.
    pub async fn list(
        &self,
        tenant: &TenantId,
        filter: &Arc<ListFilter>,
        request: PageRequest,
    ) -> Result<ListPage, ReadError> {
        let read = self.read(tenant, filter);
        detached(async move {
            if let Some(page) = read.page_of_range(&request).await? {
                count(&read.projections.indexes.range_reads);
                return Ok(page);
            }
            if let Some(page) = read.page_of_index(&request).await? {
                count(&read.projections.indexes.indexed_reads);
                return Ok(page);
            }
            read.counted_scan().await.page(&request).await
        })
        .await
    }

    /// Counts the selected artifacts by the groups of their statuses, and finds their folders. It gives the `limit` largest groups.
    pub async fn count_statuses(
        &self,
        tenant: &TenantId,
        filter: &Arc<ListFilter>,
        limit: usize,
    ) -> Result<Census, ReadError> {
        let read = self.read(tenant, filter);
        detached(async move {
            let Some(mut index) = read.index([]).await else {
                return read.counted_scan().await.count_statuses(limit).await;
            };
            count(&read.projections.indexes.indexed_reads);
            Ok(index.tables.count_statuses(&read.filter, limit))
        })
        .await
    }

    /// Counts the selected artifacts by the texts of a field. It gives the `limit` most frequent ones.
    pub async fn count_texts(
        &self,
        tenant: &TenantId,
        filter: &Arc<ListFilter>,
        field: Field,
        limit: usize,
    ) -> Result<TextCensus, ReadError> {
        let read = self.read(tenant, filter);
        detached(async move {
            let Some(index) = read.index([Part::of_field(&field)]).await else {
                return read.counted_scan().await.count_texts(&field, limit).await;
            };
            count(&read.projections.indexes.indexed_reads);
            Ok(index.tables.count_texts(&read.filter, &field, limit))
        })
        .await
    }

    /// Looks for some texts among all artifacts that have the filter's prefixes. It gives a finding for each.
    pub async fn probe(
        &self,
        tenant: &TenantId,
        filter: &ListFilter,
        probes: Vec<Probe>,
    ) -> Result<Vec<Finding>, ReadError> {
        let read = self.read(tenant, &Arc::new(filter.only_prefixes()));
        detached(async move {
            let parts = Vec::from_iter(probes.iter().map(|probe| Part::of_field(&probe.field)));
            let Some(index) = read.index(parts).await else { return read.scan().admitted().await.probe(&probes).await };
            Ok(index.tables.probe(&read.filter, &probes))
        })
        .await
    }

    fn read(&self, tenant: &TenantId, filter: &Arc<ListFilter>) -> Read {
        Read { projections: self.clone(), tenant: tenant.clone(), filter: Arc::clone(filter) }
    }
}

impl Read {
    /// The engine has the heads in the order of their ids, so such a page needs no index unless it has a filter. `None` if it has one, or
    /// if too many deleted artifacts lie in its range.
    ///
    /// An index that exists already is preferred, because the engine may walk through every recent version of each head in the range.
    /// A pass through a whole list is the exception: few of its rows are cached, and looking each one up takes longer than the walk.
    async fn page_of_range(&self, request: &PageRequest) -> Result<Option<ListPage>, ReadError> {
        let filter = &self.filter;
        let is_plain = !filter.has_any_for_content() && !filter.conditions.has_any_for_status();
        // The scans of two ranges would see two states.
        if request.order.key != OrderKey::Id || !is_plain || filter.as_of.is_some() || filter.prefixes().len() > 1 {
            return Ok(None);
        }
        let indexes = &self.projections.indexes;
        let tenant = indexes.tenant(&self.tenant);
        let is_pass = request.after.is_some() && request.limit >= PASS_LIMIT_MIN;
        if tenant.has_base() && !is_pass {
            return Ok(None);
        }
        if request.after.is_none() {
            indexes.note_plain_list(&tenant);
        }
        let _permit = indexes.pacer.admit_page().await;
        self.scan().page_by_id(request, SHORT_SCAN_HEADS).await
    }

    async fn page_of_index(&self, request: &PageRequest) -> Result<Option<ListPage>, ReadError> {
        let mut reader = RowReader::default();
        let pacer = &self.projections.indexes.pacer;
        let mut permit = None;
        for _ in 0..ATTEMPTS_MAX {
            let Some(mut index) = self.index([Part::of_order(&request.order)]).await else { break };
            // Only now, because building the index may have taken long.
            permit = permit.or_else(|| pacer.try_admit_page());
            if permit.is_none() {
                drop(index);
                permit = Some(pacer.admit_page().await);
                continue;
            }
            reader.follow(&mut index.followers);
            let chosen = index.tables.page(&self.filter, request);
            drop(index);
            let sources = (&*self.projections.engine, &self.projections.indexes.rows, &self.tenant);
            match reader.read_rows(sources, &chosen, request.limit).await? {
                Attempt::Done(page) => return Ok(Some(page)),
                Attempt::Overtaken(sequence) => self.projections.wait_durable(sequence).await?,
            }
        }
        Ok(None)
    }

    /// The index with the parts for the filter, and with some more. `None` if the read has to scan.
    async fn index(&self, more: impl IntoIterator<Item = Part>) -> Option<LockedIndex> {
        if self.filter.as_of.is_some() {
            return None;
        }
        let parts = BTreeSet::from_iter(Part::of_filter(&self.filter).chain(more));
        self.projections.index(&self.tenant, &parts).await
    }

    fn scan(&self) -> Scan<'_> {
        Scan::new(&self.projections, &self.tenant, &self.filter)
    }

    async fn counted_scan(&self) -> Scan<'_> {
        count(&self.projections.indexes.scans);
        self.scan().admitted().await
    }
}

fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}
