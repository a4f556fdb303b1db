//! Purges retired artifacts, a group at a time.

use std::sync::atomic::Ordering;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, FactKey};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v1;
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::Table;
use crate::error::ReadError;
use crate::projection::commit::group::{Group, token_of};
use crate::projection::commit::request::Outcome;
use crate::projection::layout;

/// The most transitions in one step of a purge: clients' writes wait meanwhile.
const TRANSITIONS_MAX: usize = 1_024;

impl Group<'_> {
    /// Purges artifacts, given by the keys of their heads, up to the limit of a group. Skips those that cannot be read.
    pub(crate) fn purge(&mut self, until: UnixNanos, artifacts: &[Vec<u8>]) -> Vec<Outcome> {
        // It takes room before it gives any.
        if let Err(error) = self.check_room() {
            return vec![Err(error)];
        }
        let mut room = TRANSITIONS_MAX;
        for (tenant, artifact) in artifacts.iter().filter_map(|key| layout::names_of_head(key)) {
            if let Err(error) = self.purge_artifact(&tenant, &artifact, until, &mut room) {
                tracing::error!(%tenant, artifact = artifact.as_str(), %error, "cannot purge a deleted artifact");
            }
            if room == 0 {
                break;
            }
        }
        Vec::new()
    }

    /// Purges an artifact as long as there is room in the group. Its tombstone hides the purged facts, so wherever this stops it reads
    /// as before.
    fn purge_artifact(
        &mut self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        until: UnixNanos,
        room: &mut usize,
    ) -> Result<(), ReadError> {
        let mut head = self.head(tenant, artifact)?;
        let facts = self.staging.purgeable_facts(tenant, artifact, &head, until);
        let facts: Vec<Fact> = facts.take(*room).collect::<Result<_, _>>()?;
        let purged = facts.iter().try_for_each(|fact| {
            *room -= 1;
            self.purge_fact(tenant, &mut head, fact)
        });
        let is_bare = purged.is_ok() && self.staging.facts_of(tenant, artifact, &head.history).take(2).count() == 1;
        if is_bare {
            head.history.apart = None;
        }
        // Before anything else can fail: the head must not name a removed fact.
        let token = token_of(&head.projection, artifact);
        self.change(layout::shared_head(tenant, artifact), token, head);
        if is_bare {
            for (key, _) in self.staging.scan(Table::Meta, &layout::reuses(tenant, artifact))? {
                self.staging.remove(Table::Meta, key);
            }
        }
        purged
    }

    fn purge_fact(&mut self, tenant: &TenantId, head: &mut StoredHead, fact: &Fact) -> Result<(), ReadError> {
        let known = self.staging.known_fact(tenant, fact)?.in_artifact.filter(|known| known.fact == *fact);
        let removal = self.staging.removal(known.ok_or(ReadError::Dangling { sequence: head.sequence })?)?;
        let usage = self.usage(tenant)?;
        // From here on nothing fails.
        let usage = self.remove(tenant, head, usage, Some(removal));
        self.set_usage(tenant, usage);
        self.staging.remove(Table::Identity, FactKey::of(tenant, fact).bytes().to_vec());
        self.remove_local_rows(tenant, fact);
        self.need_compaction();
        self.state.shared.purged_transitions.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Notes that this group removes bytes which have to leave the engine's files: see [`crate::projection::compaction`].
    pub(super) fn need_compaction(&mut self) {
        self.state.compactions_needed += 1;
        let count = v1::encode_number(self.state.compactions_needed);
        self.staging.put(Table::Meta, layout::COMPACTION_NEEDED.to_vec(), count);
    }
}
