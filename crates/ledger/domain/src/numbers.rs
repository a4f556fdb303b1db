//! Counters that start at 1, with 0 for "none yet", the epochs in which they leap, and preconditions on a version.

use std::fmt;

use plimsoll_domain::digester::Digester;
use plimsoll_domain::id::LedgerId;

macro_rules! count_newtype {
    ($(#[$doc:meta])* $name:ident) => {
        plimsoll_domain::number_newtype!($(#[$doc])* #[derive(Default)] $name);

        impl $name {
            #[must_use]
            pub const fn next(self) -> Self {
                Self(self.0 + 1)
            }

            /// The one after it, and after the floor of an epoch: see [`Epochs`](crate::Epochs).
            #[must_use]
            pub fn next_above(self, floor: u64) -> Self {
                Self(self.0.max(floor) + 1)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, formatter)
            }
        }
    };
}

pub(super) use count_newtype;

count_newtype! {
    /// The number of an event among those of its tenant: 1, 2, 3 and so on, without a gap.
    Sequence
}

count_newtype! {
    /// The number of writes to an object, for conditional writes.
    Version
}

count_newtype! {
    /// The number of a revision among those of its directive: 1, 2, 3 and so on, with a gap where an epoch begins.
    RevisionNumber
}

/// The events of a tenant in one ledger that continues an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Epoch {
    pub ledger: LedgerId,
    /// The event that began it.
    pub first: Sequence,
    /// The numbers that it gives out are above this.
    pub floor: u64,
}

/// The epochs of a tenant, oldest first. Empty unless the ledger was restored or recovered.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Epochs(pub Vec<Epoch>);

impl Epochs {
    /// The floor of the next event.
    pub fn floor(&self) -> u64 {
        self.0.last().map_or(0, |epoch| epoch.floor)
    }

    /// The floor when an event happened.
    pub fn floor_at(&self, event: Sequence) -> u64 {
        self.0.iter().rfind(|epoch| epoch.first <= event).map_or(0, |epoch| epoch.floor)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Expected {
    /// No precondition.
    #[default]
    Unsaid,
    Absent,
    /// The object exists, in any version.
    Present,
    OneOf(Vec<Version>),
}

impl Expected {
    pub(super) fn add_to(&self, digester: &mut Digester) {
        match self {
            Self::Unsaid => digester.number(0),
            Self::Absent => digester.number(1),
            Self::Present => digester.number(2),
            Self::OneOf(versions) => {
                digester.number(3);
                digester.number(versions.len() as u64);
                versions.iter().for_each(|version| digester.number(version.number()));
            }
        }
    }
}
