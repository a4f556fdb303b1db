//! Brings an index to the point where it can answer a read, and keeps the indexes current between reads.
//!
//! The reads that need a part build it, a step at a time. So nothing is built for a client that has gone, and the next read continues.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use tokio::sync::{OwnedMappedMutexGuard, OwnedMutexGuard};
use tokio::task::yield_now;

use super::budget::{IndexStatistics, PARTS_MAX, Slot, Tenant};
use super::index::parts::Part;
use super::index::{Index, Lack};
use crate::projection::projections::Projections;

/// Between reads, changes are applied in batches this far apart. A read applies the rest itself.
const INTERVAL: Duration = Duration::from_millis(50);

/// An index is dropped when it has had this many changes without a read, and one more for each head of its tenant. Building it again then
/// costs less than the changes have cost, and the posts of a tenant that nobody lists any more are as quick as before.
const UNREAD_CHANGES_MIN: usize = if cfg!(test) { 200 } else { 20_000 };

pub(super) type LockedIndex = OwnedMappedMutexGuard<Slot, Index>;

impl Projections {
    pub fn index_statistics(&self) -> IndexStatistics {
        self.indexes.statistics()
    }

    /// Does the work on indexes for which no read waits. It never returns.
    pub async fn keep_indexes_current(self) {
        tokio::join!(self.apply_changes(), self.build_for_plain_lists());
    }

    async fn build_for_plain_lists(&self) {
        loop {
            let tenant = self.indexes.next_tenant_for_base().await;
            self.index(&tenant.id, &BTreeSet::from([Part::Base])).await;
        }
    }

    /// Applies changes to the indexes, so that a read after a pause does not have to.
    async fn apply_changes(&self) {
        let published = &self.shared.published;
        loop {
            published.arrived.notified().await;
            tokio::time::sleep(INTERVAL).await;
            for tenant in self.indexes.tenants_with_index() {
                if !published.has_news(&tenant.id) {
                    continue;
                }
                let mut slot = tenant.slot.lock().await;
                self.catch_up(&tenant, &mut slot).await;
                if slot.unread_changes_left == 0 {
                    slot.drop_index(&tenant, published);
                    self.indexes.account(&tenant, &slot);
                }
                drop(slot);
                self.indexes.make_room(published).await;
            }
        }
    }

    /// A tenant's index, locked, with these parts and with every change that was durable at the call. `None` if the read has to scan: the
    /// parts do not fit, or building them has met an error. The scan then reports that error, if it concerns the artifacts that it reads.
    pub(super) async fn index(&self, tenant: &TenantId, parts: &BTreeSet<Part>) -> Option<LockedIndex> {
        let tenant = self.indexes.tenant(tenant);
        let mut turn = None;
        loop {
            let mut slot = Arc::clone(&tenant.slot).lock_owned().await;
            if parts.len() > PARTS_MAX || self.indexes.refuses(&mut slot, parts) {
                return None;
            }
            let lack = self.advance(&tenant, &mut slot, parts).await?;
            if lack.is_none() && !self.indexes.is_over_budget() {
                return OwnedMutexGuard::try_map(slot, |slot| slot.index.as_mut()).ok();
            }
            drop((slot, turn.take()));
            self.indexes.make_room(&self.shared.published).await;
            match lack {
                Some(Lack::Step(_)) => turn = Some(self.indexes.pacer.turn(&tenant.id).await),
                Some(Lack::Changes(sequence)) => self.wait_durable(sequence).await.ok()?,
                None => {}
            }
        }
    }

    /// Catches up, and takes one step of building if that is needed. Returns what the index still lacks, or `None` after an error.
    async fn advance(&self, tenant: &Tenant, slot: &mut Slot, parts: &BTreeSet<Part>) -> Option<Option<Lack>> {
        self.catch_up(tenant, slot).await;
        let index = slot.index.get_or_insert_with(|| Index::at(self.shared.published.subscribe(&tenant.id)));
        index.require(parts);
        self.indexes.limit_parts(index, parts);
        let built = match index.lack(parts) {
            Some(Lack::Step(part)) => index.build_step(&*self.engine, &tenant.id, &part),
            _ => Ok(()),
        };
        let lack = index.lack(parts);
        slot.unread_changes_left = UNREAD_CHANGES_MIN + index.heads();
        self.indexes.account(tenant, slot);
        built.is_ok().then_some(lack)
    }

    /// Applies all published changes, or drops the index if that is not possible. Cancel-safe.
    async fn catch_up(&self, tenant: &Tenant, slot: &mut Slot) {
        let Some(index) = &mut slot.index else { return };
        let published = &self.shared.published;
        let taken = published.take(&tenant.id);
        let has_lost_changes = taken.is_none();
        if let Some((changes, sequence)) = taken {
            slot.unread_changes_left = slot.unread_changes_left.saturating_sub(changes.len());
            index.receive(changes, sequence);
        }
        while index.has_backlog() && !index.is_broken() {
            index.catch_up_step();
            if index.has_backlog() {
                yield_now().await;
            }
        }
        if has_lost_changes || index.is_broken() {
            slot.drop_index(tenant, published);
        }
        self.indexes.account(tenant, slot);
    }
}
