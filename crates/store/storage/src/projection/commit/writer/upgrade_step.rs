//! The part of the upgrade of old heads that one group does: see [`crate::projection::upgrade`].

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{History as _, Winner};
use plimsoll_wire::record::v1::{self, StoredUsage};
use plimsoll_wire::record::v2::StoredHead;
use plimsoll_wire::record::v7::{self, StoredUpgrade};

use super::{Writer, token_of};
use crate::engine::Table;
use crate::error::{ReadError, WriteError};
use crate::projection::commit::queue::Budget;
use crate::projection::layout;

/// The most artifacts in one step: clients' writes wait meanwhile.
const HEADS_MAX: usize = 512;

pub(super) struct UpgradeStep<'w> {
    writer: &'w mut Writer,
}

impl<'w> UpgradeStep<'w> {
    pub(super) const fn new(writer: &'w mut Writer) -> Self {
        Self { writer }
    }

    /// Upgrades the next artifacts, until the budget is spent: each may have a long history. Skips those that are damaged.
    pub(super) fn run(mut self, budget: &mut Budget) -> Result<(), WriteError> {
        self.writer.group.check_room()?;
        self.writer.raise_format_if_allowed();
        let StoredUpgrade { next_head: Some(from), mut corrected } = self.writer.upgrade.clone() else { return Ok(()) };
        let mut keys = self.keys_from(&from)?.into_iter().peekable();
        let mut outcome = Ok(());
        for _ in 0..HEADS_MAX {
            let Some(key) = keys.peek().filter(|_| !budget.is_spent()) else { break };
            let names = layout::names_of_head(key);
            match names.map_or(Ok(false), |(tenant, artifact)| self.upgrade_artifact(&tenant, &artifact)) {
                Ok(false) => {}
                Ok(true) => {
                    let first = corrected.map_or(self.writer.sequence, |(first, ..)| first);
                    corrected = Some((first, self.writer.sequence, self.writer.group.now.get()));
                }
                Err(error @ ReadError::Engine(_)) => {
                    outcome = Err(error.into());
                    break;
                }
                Err(error) => tracing::error!(key = %key.escape_ascii(), %error, "cannot upgrade an artifact"),
            }
            keys.next();
            budget.spend(1);
        }
        self.keep(StoredUpgrade { next_head: keys.next(), corrected });
        outcome
    }

    /// The keys of the heads for this step, and of at least one more if there is any.
    fn keys_from(&self, from: &[u8]) -> Result<BTreeSet<Vec<u8>>, ReadError> {
        let group = &self.writer.group;
        let mut keys: BTreeSet<Vec<u8>> =
            group.staging.head_keys(from).take(HEADS_MAX + 1).collect::<Result<_, _>>()?;
        keys.extend(group.changed.keys().map(|key| key.to_vec()).filter(|key| key.as_slice() >= from));
        Ok(keys)
    }

    fn keep(&mut self, upgrade: StoredUpgrade) {
        if upgrade.next_head.is_none() {
            // The earlier release's purges have left the amended transitions alone.
            self.writer.shared.has_late_tombstone.store(true, Ordering::SeqCst);
            tracing::info!("the ages of repeated statuses and the quotas are up to date");
        }
        self.writer.group.staging.put(Table::Meta, layout::UPGRADE, v7::encode_upgrade(&upgrade));
        self.writer.upgrade = upgrade;
    }

    /// Corrects the age of an artifact, and counts its facts that the quota leaves out. Returns whether its version has changed.
    fn upgrade_artifact(&mut self, tenant: &TenantId, artifact: &ArtifactId) -> Result<bool, ReadError> {
        let head = self.writer.head(tenant, artifact)?;
        let uncounted = self.uncounted_of(tenant, artifact, &head)?;
        let total = (uncounted.facts > 0).then(|| self.writer.uncounted(tenant)).transpose()?;
        let has_changed = self.correct_age(tenant, artifact, head)?;
        if let Some(total) = total {
            let row = v1::encode_usage(total.and(uncounted));
            self.writer.group.staging.put(Table::Meta, layout::uncounted(tenant), row);
        }
        Ok(has_changed)
    }

    fn correct_age(
        &mut self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        mut head: StoredHead,
    ) -> Result<bool, ReadError> {
        let writer = &mut *self.writer;
        let Some(old) = head.projection.winner.clone() else { return Ok(false) };
        let old_token = token_of(&head.projection, artifact);
        let history = writer.group.staging.history_of(tenant, artifact, &head.history, &writer.shared.writing);
        head.projection.winner = Winner::between(&history, head.projection.floor(), Some(old.place.successor()))?;
        let token = token_of(&head.projection, artifact);
        if token != old_token {
            // The log is the feed, so readers learn of the new version if a fact of the artifact moves to its end.
            let known = writer.group.staging.known_transition(tenant, artifact, &old.transition)?.in_artifact;
            let fact = known.ok_or(ReadError::Dangling { sequence: head.sequence })?.fact;
            writer.replace(tenant, &mut head, &fact, Some(&fact))?;
        }
        if head.projection.winner != Some(old) {
            writer.group.change(&layout::head(tenant, artifact), token, head);
        }
        Ok(token != old_token)
    }

    /// The facts of an artifact that the quota leaves out.
    fn uncounted_of(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        head: &StoredHead,
    ) -> Result<StoredUsage, ReadError> {
        let staging = &self.writer.group.staging;
        if !head.projection.has_undo_marks && head.projection.tombstone.is_none() {
            let undone_tombstone = staging.known_tombstone(tenant, artifact)?;
            return Ok(undone_tombstone.map(|known| StoredUsage::of(tenant, &known.fact)).unwrap_or_default());
        }
        let history = staging.history_of(tenant, artifact, &head.history, &self.writer.shared.writing);
        history.between(None, None).try_fold(StoredUsage::default(), |sum, fact| {
            let fact = fact?;
            Ok(if fact.counts_for_quota() { sum } else { sum.and(StoredUsage::of(tenant, &fact)) })
        })
    }
}
