//! Undoes, redoes and erases stored facts. Each fact that changes gets a stamp of this node, and is merged like any other.

use plimsoll_domain::id::{ArtifactId, Author, TenantId, TransitionId};
use plimsoll_domain::projection::{Effect, Fact, Repair, Signature};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

use crate::error::WriteError;
use crate::projection::commit::committer::Group;
use crate::projection::commit::request::Accepted;

/// A repair, and the circumstances that hold for all its steps.
#[derive(Debug, Clone)]
pub struct RepairOrder {
    pub repair: Repair,
    pub author: Author,
    /// The time of the node's latest stamp when the repair began.
    pub started_at: UnixNanos,
    /// Whether the node had the writes of all members then.
    pub is_current: bool,
}

impl RepairOrder {
    /// Whether a fact gets a new stamp.
    ///
    /// A node that is not current may lack the opposite mark. So it also marks what looks right already, and the later command wins.
    pub(crate) const fn stamps(&self, effect: Effect) -> bool {
        match effect {
            Effect::Changes => true,
            Effect::Unchanged => !self.is_current && !matches!(self.repair, Repair::Erase(_)),
            Effect::None => false,
        }
    }
}

/// Names a fact that was selected for a repair.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    artifact: ArtifactId,
    /// `None` for the artifact's tombstone.
    transition: Option<TransitionId>,
    first: Timestamp,
}

impl Target {
    pub(crate) fn of(fact: &Fact) -> Self {
        let transition = fact.transition().map(|transition| transition.id.clone());
        Self { artifact: fact.artifact().clone(), transition, first: fact.first }
    }

    pub(super) const fn is_deletion(&self) -> bool {
        self.transition.is_none()
    }
}

impl Group<'_> {
    /// Fails with [`WriteError::NotProjected`] if the selected fact is gone. A fact that has replaced it is later in the log, where the
    /// repair finds it again.
    pub(super) fn repair(
        &mut self,
        tenant: &TenantId,
        order: &RepairOrder,
        target: &Target,
    ) -> Result<Accepted, WriteError> {
        self.check_fence()?;
        let known = match &target.transition {
            Some(id) => self.staging.known_transition(tenant, &target.artifact, id)?.in_artifact,
            None => self.staging.known_tombstone(tenant, &target.artifact)?,
        };
        let known = known.filter(|known| known.fact.first == target.first).ok_or(WriteError::NotProjected)?;
        let (head, rows) = self.state_for(tenant, &known.fact, None)?;
        if !order.stamps(order.repair.effect_on(&known.fact, order.started_at)) {
            return Ok(Accepted::unchanged(&head.projection, &known.fact));
        }
        self.check_room()?;
        let signature = Signature { stamp: self.stamp(), author: order.author.clone() };
        let amended = order.repair.apply(&known.fact, signature);
        self.admit(tenant, &amended, Some(known), head, rows)
    }
}
