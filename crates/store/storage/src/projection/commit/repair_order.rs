//! What the writer is asked to repair.

use plimsoll_domain::id::{ArtifactId, Author, TransitionId};
use plimsoll_domain::projection::{Effect, Fact, Repair};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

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
    pub(super) artifact: ArtifactId,
    /// `None` for the artifact's tombstone.
    pub(super) transition: Option<TransitionId>,
    pub(super) first: Timestamp,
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
