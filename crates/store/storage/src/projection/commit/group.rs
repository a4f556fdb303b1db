//! A group of writes while it is being decided: merges each fact, and stages all the rows that it changes.
//!
//! A write that fails while it is decided has staged nothing: all that can fail is read before the first row is put.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use byteview::ByteView;
use plimsoll_domain::clock::DriftExceeded;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{Fact, FactHash, FactKey, Mentions, Merge, Projection, RefRows, Token, Transition};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v1::{self, StoredRemoval, StoredUsage};
use plimsoll_wire::record::v2::{self, StoredHead};

use crate::engine::{Batch, Table};
use crate::error::{Fence, ReadError, WriteError};
use crate::projection::commit::committer::State;
use crate::projection::commit::request::Accepted;
use crate::projection::commit::staging::{LocatedFact, Removal, Staging, retired_with_history};
use crate::projection::cursor_cache::CursorEntry;
use crate::projection::layout;
use crate::projection::range_fingerprints::FactChange;
use crate::projection::shared::Changed;

/// The least number of facts from one mark of the log to the next: a page of the feed.
const FACTS_BETWEEN_MARKS: u64 = 1_000;

/// Whether the data disk has room for new facts. Without room, retries of accepted writes are still answered.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Room {
    Ample,
    Short { reserve_bytes: u64 },
}

/// A group of writes in the making.
pub(crate) struct Group<'a> {
    pub(crate) staging: Staging<'a>,
    pub(crate) state: &'a mut State,
    /// By key of [`layout::head`]. A head is large, and the map would move it at each insertion if it were not boxed.
    changed: BTreeMap<ByteView, Box<Change>>,
    changed_usages: BTreeSet<TenantId>,
    fact_changes: Vec<FactChange>,
    room: Room,
    pub(super) fence: Option<Fence>,
    pub(crate) now: UnixNanos,
}

pub(crate) struct Decision {
    pub(super) batch: Batch,
    pub(super) changed: Changed,
    pub(super) fact_changes: Vec<FactChange>,
}

/// An artifact's state after a group.
struct Change {
    token: Token,
    head: StoredHead,
}

impl<'a> Group<'a> {
    pub(super) fn new(staging: Staging<'a>, state: &'a mut State, room: Room, now: UnixNanos) -> Self {
        let fence = state.shared.fence();
        Self {
            staging,
            state,
            changed: BTreeMap::new(),
            changed_usages: BTreeSet::new(),
            fact_changes: Vec::new(),
            room,
            fence,
            now,
        }
    }

    /// Merges a fact, and stages all its effects. It replaces `known`: the stored fact with the same transition id, or the older
    /// tombstone, so that the stored facts do not depend on how many tombstones there were.
    pub(crate) fn admit(
        &mut self,
        tenant: &TenantId,
        fact: &Fact,
        known: Option<LocatedFact>,
        mut head: StoredHead,
        mut rows: RefRows,
    ) -> Result<Accepted, WriteError> {
        let artifact = fact.artifact();
        let head_key = layout::shared_head(tenant, artifact);
        let mut mentions = self.state.mentions.remove(&head_key).unwrap_or_default();
        let history = self.staging.history_of(tenant, artifact, &head.history, &self.state.shared.writing);
        let stored = known.as_ref().map(|known| &known.fact);
        let merged = head.projection.merge((&mut rows, &mut mentions), stored, fact, &history)?;
        let unchanged = Accepted::unchanged(&head.projection, &merged.fact);
        if merged.merge == Merge::Duplicate {
            self.keep_mentions(&head_key, mentions, &head);
            return Ok(unchanged);
        }
        let usage = self.usage(tenant)?;
        let local_rows = stored.map(|stored| self.rows_for_join(tenant, (stored, fact), &merged)).transpose()?;
        let removal = known.map(|known| self.staging.removal(known)).transpose()?;
        self.staging.put_refs(tenant, artifact, &mut head.refs, &rows)?;
        // From here on nothing fails.
        self.count_conflicts((tenant, artifact), merged.disputes.len(), usize::from(merged.conflict));
        self.keep_mentions(&head_key, mentions, &head);
        self.keep_local_rows(local_rows.unwrap_or_default());
        if let Some(replaced) = removal.as_ref().map(|removal| &removal.known.fact) {
            if replaced.id_scope != merged.fact.id_scope {
                self.staging.remove(Table::Identity, FactKey::of(tenant, replaced).bytes().to_vec());
            }
            if merged.erases_from(replaced) {
                self.need_compaction();
                tracing::debug!(%tenant, artifact = artifact.as_str(), "erased a value");
            }
        }
        let usage = self.remove(tenant, &mut head, usage, removal);
        self.state.sequence = self.next_sequence();
        head.sequence = self.state.sequence;
        let accepted = Accepted { repeated: false, stored_at: Some(head.sequence), ..unchanged };
        if merged.fact.first.node == self.state.node || may_replace_others(&merged.fact) {
            self.state.shared.own_facts_up_to.store(head.sequence, Ordering::SeqCst);
        }
        if merged.fact.amendments.has_erasures() {
            self.state.shared.last_erasure.store(head.sequence, Ordering::SeqCst);
        }
        let key = FactKey::of(tenant, &merged.fact);
        let (location, bytes) = self.staging.put_fact(tenant, &merged.fact, key, head.sequence);
        self.staging.put_history(tenant, artifact, &mut head.history, (merged.fact.place(), location));
        let hash = FactHash::of(tenant, &merged.fact);
        self.state.fingerprint.add_hash(hash);
        self.fact_changes.push(FactChange::Added { sequence: head.sequence, key, hash });
        self.set_usage(tenant, StoredUsage { facts: usage.facts + 1, bytes: usage.bytes + bytes });
        self.note_if_retired(&head);
        self.change(head_key, accepted.token, head);
        Ok(accepted)
    }

    /// A history that fits its head is quick to read again.
    fn keep_mentions(&mut self, head_key: &ByteView, mentions: Mentions, head: &StoredHead) {
        if mentions.is_loaded() && head.history.apart.is_some() {
            self.state.mentions.insert(head_key.clone(), mentions);
        }
    }

    /// Counts conflicts of rule 3 and of rule 6, and says where they are.
    pub(crate) fn count_conflicts(&self, (tenant, artifact): (&TenantId, &ArtifactId), disputes: usize, reuses: usize) {
        if disputes + reuses > 0 {
            tracing::warn!(
                %tenant,
                artifact = artifact.as_str(),
                "two nodes accepted conflicting writes: `plimsoll artifacts explain` shows which one was lost"
            );
        }
        self.state.shared.conflicts.add(disputes, reuses);
    }

    /// Removes a fact, if one is given. Returns the tenant's usage without it.
    pub(crate) fn remove(
        &mut self,
        tenant: &TenantId,
        head: &mut StoredHead,
        usage: StoredUsage,
        removal: Option<Removal>,
    ) -> StoredUsage {
        let Some(removal) = removal else { return usage };
        let bytes = v1::encode_fact(tenant, &removal.known.fact).len() as u64;
        self.discount(tenant, &removal);
        if self.may_stand_for_own_write(&removal.known) {
            self.state.shared.own_replacements_up_to.store(self.next_sequence(), Ordering::SeqCst);
        }
        self.staging.remove_fact(tenant, &mut head.history, removal);
        // The usage of a store that was migrated from format 2 may be inexact.
        StoredUsage { facts: usage.facts.saturating_sub(1), bytes: usage.bytes.saturating_sub(bytes) }
    }

    /// Whether this node has stamped a fact last, or the fact may have replaced such a one.
    fn may_stand_for_own_write(&self, known: &LocatedFact) -> bool {
        let replacements_up_to = self.state.shared.own_replacements_up_to.load(Ordering::SeqCst);
        let may_be_replacement = may_replace_others(&known.fact) && known.location.sequence <= replacements_up_to;
        known.fact.last.node == self.state.node || may_be_replacement
    }

    /// Takes a fact out of the fingerprints. If a checkpoint holds it, that is noted with the commit: after a restart
    /// nothing else would tell that it is gone.
    fn discount(&mut self, tenant: &TenantId, removal: &Removal) {
        let key = FactKey::of(tenant, &removal.known.fact);
        let hash = FactHash::of(tenant, &removal.known.fact);
        let sequence = removal.known.location.sequence;
        self.state.fingerprint.remove_hash(hash);
        if self.state.shared.fingerprints.is_in_checkpoint(sequence) {
            let removal = StoredRemoval { key, hash };
            self.staging.put(Table::Meta, layout::gone(sequence), v1::encode_removal(removal));
        }
        self.fact_changes.push(FactChange::Removed { sequence, key, hash });
    }

    pub(crate) fn set_usage(&mut self, tenant: &TenantId, usage: StoredUsage) {
        self.state.usages.insert(tenant.clone(), usage);
        self.changed_usages.insert(tenant.clone());
    }

    /// Notes an artifact that a merge has left retired: its purge may be overdue.
    pub(crate) fn note_if_retired(&mut self, head: &StoredHead) {
        self.state.oldest_retirement = self.state.oldest_retirement.into_iter().chain(retired_with_history(head)).min();
    }

    /// Stages an artifact's new head.
    pub(crate) fn change(&mut self, head_key: ByteView, token: Token, head: StoredHead) {
        self.changed.insert(head_key, Box::new(Change { token, head }));
    }

    /// The rows of the refs that some transitions of one artifact name.
    pub(crate) fn rows<'t>(
        &self,
        tenant: &TenantId,
        head: &StoredHead,
        transitions: impl IntoIterator<Item = &'t Transition>,
    ) -> Result<RefRows, ReadError> {
        let mut rows = RefRows::default();
        if head.projection.refs.count == 0 {
            return Ok(rows);
        }
        for transition in transitions {
            self.staging.load_refs(tenant, transition, &head.refs, &mut rows)?;
        }
        Ok(rows)
    }

    pub(crate) fn check_room(&self) -> Result<(), WriteError> {
        match self.room {
            Room::Ample => Ok(()),
            Room::Short { reserve_bytes } => Err(WriteError::DiskFull { reserve_bytes }),
        }
    }

    /// The sequence of the next fact.
    pub(crate) const fn next_sequence(&self) -> u64 {
        self.state.sequence + 1
    }

    /// Moves the clock past a stamp another node gave.
    pub(crate) fn observe(&mut self, stamp: Timestamp) -> Result<(), DriftExceeded> {
        self.state.clock.observe(self.now, stamp)
    }

    /// Writes the clock's mark: after a restart nothing is stamped before it.
    pub(crate) fn keep_clock(&mut self) {
        let high_water = self.state.clock.high_water().get();
        if !planted::has(Bug::HighWaterNotPersisted) {
            self.staging.put(Table::Meta, layout::CLOCK.to_vec(), v1::encode_number(high_water));
        }
    }

    /// Notes that no fact so far is stamped later than the clock, so that a reader of later facts can begin here.
    fn mark_log(&mut self) {
        if self.state.sequence >= self.state.marked + FACTS_BETWEEN_MARKS {
            self.state.marked = self.state.sequence;
            let key = layout::mark(self.state.clock.high_water());
            self.staging.put(Table::Meta, key, v1::encode_number(self.state.sequence));
        }
    }

    pub(crate) fn usage(&mut self, tenant: &TenantId) -> Result<StoredUsage, ReadError> {
        if let Some(usage) = self.state.usages.get(tenant) {
            return Ok(*usage);
        }
        let value = self.staging.get(Table::Meta, &layout::usage(tenant))?;
        let usage = value.map(|value| v1::decode_usage(&value)).transpose()?.unwrap_or_default();
        self.state.usages.insert(tenant.clone(), usage);
        self.state.other_facts = self.state.other_facts.wrapping_sub(usage.facts);
        Ok(usage)
    }

    pub(crate) fn head(&mut self, tenant: &TenantId, artifact: &ArtifactId) -> Result<StoredHead, ReadError> {
        let key = layout::shared_head(tenant, artifact);
        if let Some(change) = self.changed.get(&key) {
            return Ok(change.head.clone());
        }
        if let Some(record) = self.state.heads.get(&key) {
            return Ok(v2::decode_head(record)?);
        }
        let Some(record) = self.staging.get(Table::Head, &key)? else { return Ok(StoredHead::default()) };
        let head = v2::decode_head(&record)?;
        self.state.heads.insert(key, record.into());
        Ok(head)
    }

    /// Ends the group: the batch to commit, and what it changes.
    pub(crate) fn finish(mut self) -> Decision {
        for tenant in &self.changed_usages {
            self.staging.put(Table::Meta, layout::usage(tenant), v1::encode_usage(self.state.usages[tenant]));
        }
        if self.changed.is_empty() && self.fact_changes.is_empty() {
            return Decision {
                batch: self.staging.into_batch(),
                changed: Changed::new(),
                fact_changes: self.fact_changes,
            };
        }
        self.keep_clock();
        self.mark_log();
        let mut changed = Changed::with_capacity(self.changed.len());
        for (key, change) in self.changed {
            let record = ByteView::from(v2::encode_head(&change.head));
            changed.push((key.to_vec(), CursorEntry::of(change.token, &change.head)));
            self.state.heads.insert(key.clone(), record.clone());
            self.staging.put_shared(Table::Head, key, record);
        }
        self.staging.put(Table::Meta, layout::SEQUENCE.to_vec(), v1::encode_number(self.state.sequence));
        self.staging.put(Table::Meta, layout::FINGERPRINT.to_vec(), v1::encode_fingerprint(self.state.fingerprint));
        Decision { batch: self.staging.into_batch(), changed, fact_changes: self.fact_changes }
    }
}

pub(crate) fn token_of(projection: &Projection, artifact: &ArtifactId) -> Token {
    projection.token(artifact).expect("an artifact with a fact has a token")
}

/// Whether a fact is a join or a tombstone.
fn may_replace_others(fact: &Fact) -> bool {
    fact.first != fact.last || fact.transition().is_none()
}
