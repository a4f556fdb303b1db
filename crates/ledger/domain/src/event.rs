//! Events: the immutable changes of the ledger.

use plimsoll_domain::id::{Actor, LedgerId};
use plimsoll_domain::timestamp::UnixNanos;

use super::command::CommandId;
use super::numbers::Sequence;
use super::text::Text;
use super::{announcements, directives, environments, packages, validation};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    pub actor: Actor,
    pub command: CommandId,
    pub command_digest: u128,
    /// When it was decided, by the clock of the leader. Never before the event that precedes it.
    pub created_at: UnixNanos,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its number among the tenant's.
    pub sequence: Sequence,
    pub origin: Origin,
    pub body: EventBody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventBody {
    /// A no-op: the state was already as requested. It is recorded so that a retry is recognized even after the state has changed.
    FoundDone {
        /// The event that had produced that state.
        by: Sequence,
    },
    /// The ledger was restored or recovered: see [`Epochs`](super::Epochs).
    EpochBegun {
        /// The ledger that continues the earlier one.
        ledger: LedgerId,
        /// Versions, revisions and requests continue above this.
        floor: u64,
    },
    Directives(directives::Event),
    Packages(packages::Event),
    Validation(Box<validation::Event>),
    Environments(environments::Event),
    Announcements(announcements::Advance),
}

impl Event {
    /// The text that it names, if it names one.
    pub const fn text(&self) -> Option<&Text> {
        match &self.body {
            EventBody::Directives(directives::Event::Written { directive, .. }) => Some(&directive.goal),
            EventBody::Directives(_)
            | EventBody::Packages(_)
            | EventBody::Validation(_)
            | EventBody::Environments(_)
            | EventBody::Announcements(_)
            | EventBody::EpochBegun { .. }
            | EventBody::FoundDone { .. } => None,
        }
    }

    /// The event that answers the command behind this one.
    pub const fn answered_by(&self) -> Sequence {
        match self.body {
            EventBody::FoundDone { by } => by,
            EventBody::Directives(_)
            | EventBody::Packages(_)
            | EventBody::Validation(_)
            | EventBody::Environments(_)
            | EventBody::Announcements(_)
            | EventBody::EpochBegun { .. } => self.sequence,
        }
    }
}
