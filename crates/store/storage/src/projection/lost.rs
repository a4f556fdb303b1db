//! Reads lost decisions: those of an artifact, the artifacts that have any, and the ones that are settled by now.
//!
//! A head has the decisions that are lost at present. Once one is settled, only the decision that has settled it tells, so that takes a
//! walk through the history. The head says whether such a walk can find anything, and for almost all artifacts it cannot.

use std::collections::BTreeSet;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::{Decisions, Fact, LOST_LISTED_MAX, LostDecision};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::StoredHead;
use plimsoll_wire::record::v8::{self, StoredConflict};

use crate::engine::{Direction, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::history_walk::{Between, Walk};
use crate::projection::layout;
use crate::projection::pages::PAGE_ROWS_MAX;
use crate::projection::projections::{Projections, retry_if_moved};

/// The lost decisions of an artifact.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lost {
    /// At most [`LOST_LISTED_MAX`], the latest first.
    pub decisions: Vec<LostDecision>,
    /// Whether the artifact has no status.
    pub is_deleted: bool,
}

/// The artifacts of a tenant that have a status and lost decisions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConflictedArtifacts {
    pub count: u64,
    /// When the oldest of their conflicts began.
    pub oldest: Option<Timestamp>,
}

/// What a head tells about one fact of its artifact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    Lost,
    NeverLost,
    /// Only [`Projections::was_lost`] can tell.
    Unknown,
}

impl Loss {
    pub(super) fn of(fact: &Fact, decisions: &Decisions) -> Self {
        let place = fact.place();
        if decisions.lost().iter().any(|lost| lost.place == place) {
            Self::Lost
        } else if decisions.has_settled_conflicts() && fact.can_be_lost() && !decisions.open.contains(&place) {
            Self::Unknown
        } else {
            Self::NeverLost
        }
    }
}

impl Projections {
    /// The lost decisions of an artifact. A deleted artifact has them until its purge is due.
    pub async fn lost(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Lost, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        self.wait_durable(head.sequence).await?;
        let is_reported = StoredConflict::of(&head.projection).is_some_and(|conflict| self.is_reported(conflict));
        let decisions = if is_reported { head.projection.decisions.listed() } else { Vec::new() };
        Ok(Lost { decisions, is_deleted: !head.projection.is_visible() })
    }

    /// All artifacts within some prefixes for which [`Projections::lost`] has decisions. It reads no head and no history.
    pub async fn artifacts_with_lost_decisions(
        &self,
        tenant: &TenantId,
        within: &Prefixes,
    ) -> Result<Vec<(ArtifactId, StoredConflict)>, ReadError> {
        let start = self.begin_read();
        let mut artifacts = Vec::new();
        for prefix in within.below("") {
            for row in self.stored_conflicts(tenant, prefix) {
                artifacts.push(row?);
                tokio::task::coop::consume_budget().await;
            }
        }
        // Also if it is empty: a conflict must not be missing because of a change that is not durable yet.
        self.synced_since(start).await?;
        artifacts.retain(|(_, conflict)| self.is_reported(*conflict));
        Ok(artifacts)
    }

    /// Counts as of the latest commit, which may not be durable.
    pub fn conflicted_artifacts(&self, tenant: &TenantId) -> Result<ConflictedArtifacts, ReadError> {
        let mut conflicted = ConflictedArtifacts::default();
        for row in self.stored_conflicts(tenant, "") {
            if let (_, StoredConflict { since, deleted_at: None }) = row? {
                conflicted.count += 1;
                conflicted.oldest = Some(conflicted.oldest.map_or(since, |oldest| oldest.min(since)));
            }
        }
        Ok(conflicted)
    }

    /// The decisions that were lost until one since the artifact's last deletion settled them: at most [`LOST_LISTED_MAX`], the latest
    /// first, among its latest [`PAGE_ROWS_MAX`] facts.
    pub async fn settled(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Vec<LostDecision>, ReadError> {
        retry_if_moved(|| self.settled_now(tenant, artifact)).await
    }

    async fn settled_now(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Vec<LostDecision>, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        let decisions = &head.projection.decisions;
        let facts_max = if decisions.has_settled_conflicts() { PAGE_ROWS_MAX } else { 0 };
        let mut walk = Walk::new(self, (tenant, artifact, &head), (Between::default(), Direction::Backward), |_| true);
        // The stamps that later decisions have settled, and that the walk has yet to meet.
        let mut named = BTreeSet::<Timestamp>::new();
        let mut settled = Vec::new();
        for _ in 0..facts_max {
            let Some(fact) = walk.next().await? else { break };
            let is_hidden = head.projection.hides(fact.place());
            if settled.len() == LOST_LISTED_MAX || (is_hidden && named.is_empty()) {
                break;
            }
            let is_named = fact.acceptances.iter().filter(|acceptance| named.remove(&acceptance.stamp)).count() > 0;
            if is_named && Loss::of(&fact, decisions) == Loss::Unknown && self.was_lost(tenant, &head, &fact).await? {
                settled.push(LostDecision::of(&fact));
            }
            if let Some(acceptance) = fact.first_acceptance().filter(|_| !is_hidden) {
                named.extend(&acceptance.settles);
            }
        }
        self.wait_durable(walk.newest()).await?;
        Ok(settled)
    }

    /// Whether a fact is a lost decision, or was one until it was settled. The caller waits until the head is durable.
    pub(super) async fn is_or_was_lost(
        &self,
        tenant: &TenantId,
        head: &StoredHead,
        fact: &Fact,
    ) -> Result<bool, ReadError> {
        match Loss::of(fact, &head.projection.decisions) {
            Loss::Unknown => self.was_lost(tenant, head, fact).await,
            loss => Ok(loss == Loss::Lost),
        }
    }

    /// Whether the first decision that settles a fact has found it lost. That is usually the next one.
    async fn was_lost(&self, tenant: &TenantId, head: &StoredHead, fact: &Fact) -> Result<bool, ReadError> {
        let later = (Between { after: Some(fact.place()), before: None }, Direction::Forward);
        let mut walk = Walk::new(self, (tenant, fact.artifact(), head), later, Fact::is_decision);
        let mut settling = None;
        while settling.is_none()
            && let Some(later) = walk.next().await?
        {
            settling = later.settles(fact).then_some(later);
        }
        self.wait_durable(walk.newest()).await?;
        Ok(settling.is_some_and(|settling| settling.has_found_lost(fact)))
    }

    /// Members purge at different moments, so the report of a deleted artifact ends when any of them may have purged it.
    fn is_reported(&self, conflict: StoredConflict) -> bool {
        conflict.deleted_at.is_none_or(|deletion| deletion.time > self.purge_cutoff())
    }

    fn stored_conflicts<'a>(
        &'a self,
        tenant: &'a TenantId,
        prefix: &str,
    ) -> impl Iterator<Item = Result<(ArtifactId, StoredConflict), ReadError>> + use<'a> {
        let range = KeyRange::prefix(&layout::lost(&layout::head_of_text(tenant, prefix)));
        self.engine.scan(Table::Meta, range, Direction::Forward).map(move |row| {
            let (key, value) = row?;
            let id = layout::head_artifact(tenant, &key[layout::LOST_PREFIX.len()..]).unwrap_or_default();
            Ok((ArtifactId::parse(id).map_err(RecordError::Text)?, v8::decode_conflict(&value)?))
        })
    }
}
