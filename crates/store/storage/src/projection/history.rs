//! Reads the history of an artifact, by place, and what is left of a retired one.

use std::collections::BTreeSet;

use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{Fact, Fold, Place, Projection, RefRows, Repeats, Transition};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::commit::staging::Staging;
use crate::projection::history_walk::{Between, Walk};
use crate::projection::pages::{PAGE_ROWS_MAX, Page};
use crate::projection::projections::{Projections, retry_if_moved};
use crate::projection::summary::PAGE_ATTRIBUTE_BYTES_MAX;

/// The most bytes of refs in one read of visible facts.
const VISIBLE_BYTES_MAX: usize = 16 << 20;

/// A page of a history ends with the transition that reaches this many refs: some megabytes at most.
const PAGE_REFS: usize = 2_048;

/// A transition of an artifact's history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Past {
    pub fact: Fact,
    /// Its own status. For a callback, that of the transition before it, or of the first one if it precedes them all.
    pub status: Status,
    pub repeats: Repeats,
    /// Whether it is a lost decision, or was one until it was settled.
    pub is_lost: bool,
}

/// Whether a history has the transitions that are undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undone {
    LeftOut,
    Included,
}

/// The latest retirement of an artifact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retirement {
    pub tombstone: Fact,
    /// Whether a later transition has brought the artifact back.
    pub is_revived: bool,
    /// Whether a purge may have removed transitions that it hides.
    pub is_purged: bool,
}

/// What lies between a deletion and the latest status before it that is not undone.
pub(super) struct Hiding {
    /// Those that are not undone, the latest first. It begins with that deletion, unless a tombstone has only its stamp.
    pub(super) deletions: Vec<Fact>,
    pub(super) status_at: Option<Place>,
}

/// The transitions of an artifact that count, or that counted until it was retired.
pub(super) struct Life<'a> {
    projections: &'a Projections,
    tenant: &'a TenantId,
    artifact: &'a ArtifactId,
    head: StoredHead,
    /// The place of the tombstone before them.
    floor: Option<Place>,
    /// The place of the tombstone after them.
    end: Option<Place>,
    /// The place of the last status of hidden transitions. A deletion before it is a floor too.
    status_at: Option<Place>,
    undone: Undone,
}

impl Projections {
    /// The visible transitions of an artifact, the greatest place first, from the one before `before` on; `None` where the
    /// artifact is not projected here.
    pub async fn history(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        before: Option<Place>,
        limit: usize,
    ) -> Result<Option<Page<Past, Place>>, ReadError> {
        retry_if_moved(|| async {
            let Some(life) = self.present_life(tenant, artifact).await? else { return Ok(None) };
            life.page(before, limit).await.map(Some)
        })
        .await
    }

    /// The same with the transitions that are undone, even if the artifact has no status without them.
    pub async fn history_with_undone(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        before: Option<Place>,
        limit: usize,
    ) -> Result<Option<Page<Past, Place>>, ReadError> {
        retry_if_moved(|| async {
            let head = self.head(tenant, artifact)?.unwrap_or_default();
            let page = Life::present(self, (tenant, artifact), head, Undone::Included).page(before, limit).await?;
            let is_empty = before.is_none() && page.items.is_empty() && page.next.is_none();
            Ok((!is_empty).then_some(page))
        })
        .await
    }

    /// The latest retirement of an artifact, and a page of the transitions that it has hidden, unless they may be purged.
    pub async fn hidden_history(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        before: Option<Place>,
        limit: usize,
        undone: Undone,
    ) -> Result<Option<(Retirement, Page<Past, Place>)>, ReadError> {
        retry_if_moved(|| async {
            let (Some(retirement), head) = self.retirement_now(tenant, artifact).await? else { return Ok(None) };
            if retirement.is_purged {
                return Ok(Some((retirement, Page { items: Vec::new(), next: None })));
            }
            let life = Life::hidden_by(self, (tenant, artifact), head, retirement.tombstone.first, undone).await?;
            let page = life.page(before, limit).await?;
            Ok(Some((retirement, page)))
        })
        .await
    }

    /// The latest retirement of an artifact.
    pub async fn retirement(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<Retirement>, ReadError> {
        Ok(retry_if_moved(|| self.retirement_now(tenant, artifact)).await?.0)
    }

    /// The same with the head. A change of the deletion between the two reads looks like a fact that has moved.
    pub(super) async fn retirement_now(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
    ) -> Result<(Option<Retirement>, StoredHead), ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        self.wait_durable(head.sequence).await?;
        let Some(stamp) = head.projection.tombstone else { return Ok((None, head)) };
        let known = Staging::over(&self.engine).known_deletion(tenant, artifact, stamp)?;
        let stored = known.map(|known| known.fact).filter(|fact| fact.deleted_at() == Some(stamp));
        let stored = stored.ok_or(ReadError::Dangling { sequence: head.sequence })?;
        // Of the deletion before an undone tombstone, only the stamp is known.
        let tombstone = if stored.is_undone() { Fact::new(stored.body, stamp) } else { stored };
        let is_purged = self.may_be_purged((tenant, artifact, &head), stamp).await?;
        Ok((Some(Retirement { tombstone, is_revived: head.projection.is_visible(), is_purged }), head))
    }

    /// The tombstone that an earlier release has stored for an artifact.
    pub(super) fn tombstone(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Option<Fact>, ReadError> {
        Ok(Staging::over(&self.engine).known_tombstone(tenant, artifact)?.map(|known| known.fact))
    }

    pub(super) async fn hiding(
        &self,
        of: (&TenantId, &ArtifactId, &StoredHead),
        deletion: Timestamp,
    ) -> Result<Hiding, ReadError> {
        let up_to = Between { after: None, before: Some(Place::from(deletion).successor()) };
        let mut walk = Walk::new(self, of, (up_to, Direction::Backward), |fact| !fact.is_undone());
        let mut deletions = Vec::new();
        while let Some(fact) = walk.next().await? {
            if fact.posted_status().is_some() {
                return Ok(Hiding { deletions, status_at: Some(fact.place()) });
            }
            if fact.transition().is_none() {
                deletions.push(fact);
            }
        }
        Ok(Hiding { deletions, status_at: None })
    }

    /// The facts of an artifact that a reader sees and that are `wanted`, the greatest place first: up to `limit` of them and some 16 MiB,
    /// among the [`PAGE_ROWS_MAX`] greatest. Before its first status, they are those that open a ref.
    pub async fn visible_facts(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        limit: usize,
        wanted: impl Fn(&Fact) -> bool,
    ) -> Result<Vec<Fact>, ReadError> {
        retry_if_moved(|| async {
            let head = self.head(tenant, artifact)?.unwrap_or_default();
            let is_visible = head.projection.is_visible();
            let opens_ref = |fact: &Fact| fact.transition().is_some_and(Transition::opens_ref_without_status);
            let life = Life::present(self, (tenant, artifact), head, Undone::LeftOut);
            life.facts_where(limit, |fact| (is_visible || opens_ref(fact)) && wanted(fact)).await
        })
        .await
    }

    /// The transitions before a place that still give an artifact its status or some of its metadata.
    pub async fn deciding_facts_before(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        before: Place,
    ) -> Result<Vec<Fact>, ReadError> {
        retry_if_moved(|| async {
            let Some(life) = self.present_life(tenant, artifact).await? else { return Ok(Vec::new()) };
            let mut facts = Vec::new();
            let mut newest = life.head.sequence;
            for place in BTreeSet::from_iter(life.head.projection.deciding_places()).range(..before) {
                let mut walk = life.walk(Direction::Backward, Some(place.successor()));
                facts.extend(walk.next().await?);
                newest = newest.max(walk.newest());
            }
            self.wait_durable(newest).await?;
            Ok(facts)
        })
        .await
    }

    async fn present_life<'a>(
        &'a self,
        tenant: &'a TenantId,
        artifact: &'a ArtifactId,
    ) -> Result<Option<Life<'a>>, ReadError> {
        let Some(head) = self.head(tenant, artifact)? else { return Ok(None) };
        if !head.projection.is_visible() {
            self.wait_durable(head.sequence).await?;
            return Ok(None);
        }
        Ok(Some(Life::present(self, (tenant, artifact), head, Undone::LeftOut)))
    }
}

impl<'a> Life<'a> {
    /// The transitions that no deletion hides.
    pub(super) fn present(
        projections: &'a Projections,
        (tenant, artifact): (&'a TenantId, &'a ArtifactId),
        head: StoredHead,
        undone: Undone,
    ) -> Self {
        Self { projections, tenant, artifact, floor: head.projection.floor(), end: None, status_at: None, head, undone }
    }

    /// The transitions from a deletion back to the one before their last status.
    async fn hidden_by(
        projections: &'a Projections,
        (tenant, artifact): (&'a TenantId, &'a ArtifactId),
        head: StoredHead,
        deletion: Timestamp,
        undone: Undone,
    ) -> Result<Self, ReadError> {
        let Hiding { status_at, .. } = projections.hiding((tenant, artifact, &head), deletion).await?;
        // The walk cannot meet the deletion that a tombstone has replaced.
        let replaced = projections.tombstone(tenant, artifact)?.and_then(|fact| fact.provenance?.previous_tombstone);
        let floor = replaced.filter(|replaced| *replaced < deletion).map(Place::from);
        Ok(Self { projections, tenant, artifact, head, floor, end: Some(deletion.into()), status_at, undone })
    }

    /// Folds the facts before a place, as `change` gives them, where at least `deletion` applies. It goes back in time until `is_complete`.
    pub(super) async fn fold(
        self,
        deletion: Option<Timestamp>,
        before: Option<Place>,
        change: impl Fn(Fact) -> Fact,
        is_complete: impl Fn(&mut Fold) -> bool,
    ) -> Result<(Projection, RefRows), ReadError> {
        let mut fold = Fold::new(deletion);
        let between = (Between { after: fold.projection.floor(), before }, Direction::Backward);
        let mut walk = Walk::new(self.projections, (self.tenant, self.artifact, &self.head), between, |_| true);
        while let Some(fact) = walk.next().await?.filter(|fact| !fold.projection.hides(fact.place())) {
            fold.include(&change(fact));
            // The caller judges by the head, which says nothing about later changes.
            if walk.newest() == self.head.sequence && is_complete(&mut fold) {
                break;
            }
        }
        self.projections.wait_durable(walk.newest()).await?;
        Ok((fold.projection, fold.rows))
    }

    /// The transitions beyond a place, or all of them. Backward, the greatest place comes first.
    pub(super) fn walk(&self, direction: Direction, from: Option<Place>) -> Walk<'_> {
        let between = match direction {
            Direction::Forward => Between { after: self.floor.max(from), before: self.end },
            Direction::Backward => Between { after: self.floor, before: from.into_iter().chain(self.end).min() },
        };
        let is_wanted: fn(&Fact) -> bool = match self.undone {
            Undone::LeftOut => |fact| fact.live_transition().is_some() && !fact.is_remainder,
            Undone::Included => |fact| fact.transition().is_some() && !fact.is_remainder,
        };
        Walk::new(self.projections, (self.tenant, self.artifact, &self.head), (between, direction), is_wanted)
            .within_life_of(self.status_at)
    }

    async fn facts_where(&self, limit: usize, wanted: impl Fn(&Fact) -> bool) -> Result<Vec<Fact>, ReadError> {
        let mut facts = Vec::new();
        let mut bytes = 0;
        let mut walk = self.walk(Direction::Backward, None);
        for _ in 0..PAGE_ROWS_MAX {
            if facts.len() == limit || bytes > VISIBLE_BYTES_MAX {
                break;
            }
            let Some(fact) = walk.next().await? else { break };
            if wanted(&fact) {
                bytes += fact.transition().map_or(0, Transition::text_bytes);
                facts.push(fact);
            }
        }
        self.projections.wait_durable(walk.newest()).await?;
        Ok(facts)
    }

    async fn page(&self, before: Option<Place>, limit: usize) -> Result<Page<Past, Place>, ReadError> {
        let mut facts = Vec::<Fact>::new();
        let mut refs = 0;
        let mut bytes = 0;
        let mut next = None;
        let mut walk = self.walk(Direction::Backward, before);
        while let Some(fact) = walk.next().await? {
            if facts.len() == limit || refs >= PAGE_REFS || bytes >= PAGE_ATTRIBUTE_BYTES_MAX {
                next = facts.last().map(Fact::place);
                break;
            }
            refs += fact.refs().len();
            bytes += fact.transition().map_or(0, |transition| transition.metadata.named_bytes());
            facts.push(fact);
        }
        self.projections.wait_durable(walk.newest()).await?;
        let posted_status = |fact: &Fact| fact.posted_status().cloned();
        let mut before_any_status = facts.iter().rev().take_while(|fact| status_of(fact).is_none());
        let mut status = match before_any_status.find(|fact| posted_status(fact).is_none()) {
            Some(callback) => self.status_at(callback.place()).await?,
            None => None,
        };
        // If all statuses are undone, callbacks show one of those.
        status = status.or_else(|| facts.iter().rev().find_map(posted_status));
        let mut items = Vec::with_capacity(facts.len());
        for fact in facts.into_iter().rev() {
            status = status_of(&fact).or(status);
            // Callbacks are left out only where no transition has a status: those with one are purged.
            if let Some(status) = posted_status(&fact).or_else(|| status.clone()) {
                let is_lost = self.projections.is_or_was_lost(self.tenant, &self.head, &fact).await?;
                items.push(Past { status, repeats: self.projections.repeats_of(self.tenant, &fact)?, is_lost, fact });
            }
        }
        items.reverse();
        Ok(Page { items, next })
    }

    /// The status of the last transition before a place, or else of the first one after it.
    async fn status_at(&self, place: Place) -> Result<Option<Status>, ReadError> {
        match &self.head.projection.winner {
            Some(winner) if winner.place < place => return Ok(Some(winner.status.clone())),
            None if self.end.is_none() => return Ok(None),
            _ => {}
        }
        let mut status = None;
        for direction in [Direction::Backward, Direction::Forward] {
            let mut walk = self.walk(direction, Some(place));
            while status.is_none()
                && let Some(fact) = walk.next().await?
            {
                status = status_of(&fact);
            }
            self.projections.wait_durable(walk.newest()).await?;
        }
        Ok(status)
    }
}

fn status_of(fact: &Fact) -> Option<Status> {
    fact.live_transition()?.status.clone()
}
