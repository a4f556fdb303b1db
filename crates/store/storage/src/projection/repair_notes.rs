//! What the steps of a repair have learnt from long reads, so that the later steps need not repeat those.
//!
//! The notes are only a cache. A step that finds none, as after a restart, reads again and gives the same result.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;
use plimsoll_domain::SmolStr;
use plimsoll_domain::id::{ArtifactId, Status, TenantId, TransitionId};
use plimsoll_domain::projection::{Field, RefKey, Selection};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

/// More than run at once. A repair that its client has given up keeps its place until newer ones need it.
const REPAIRS_MAX: usize = 32;

#[derive(Default)]
pub(super) struct RepairNotes {
    pub(super) copies: Copies,
    pub(super) deletions: BTreeMap<ArtifactId, CheckedDeletions>,
}

pub(super) type Name = (ArtifactId, TransitionId);

/// The copies of `track` that one repair has found. It has no titles or values of attributes, so an erasure need not clear it.
#[derive(Default)]
pub(super) struct Copies {
    /// The sequence up to which the log was read.
    pub(super) reached: u64,
    pub(super) is_complete: bool,
    pub(super) by_clue: BTreeMap<Clue, Vec<Name>>,
    pub(super) are_former_names: BTreeMap<ArtifactId, bool>,
}

/// Something that a copy has in common with its original.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Clue {
    Time(UnixNanos),
    Status(Status),
    Field(Field),
    Ref(RefKey),
    /// The copy of a resolved ref can have another key.
    RefUrl(SmolStr),
}

/// What is known about the deletions of one artifact. A purge after one deletion also takes the transitions of all earlier ones.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CheckedDeletions {
    pub(super) purged_up_to: Option<Timestamp>,
    /// This deletion and all later ones have their transitions, as long as the cutoff of purges stays the same.
    pub(super) kept_from: Option<Timestamp>,
    pub(super) cutoff: UnixNanos,
}

impl CheckedDeletions {
    pub(super) fn is_purged(&self, deletion: Timestamp) -> bool {
        Some(deletion) <= self.purged_up_to
    }
}

/// The steps of one repair have all of this in common.
#[derive(PartialEq, Eq)]
pub(super) struct RepairKey {
    pub(super) tenant: TenantId,
    pub(super) started_at: UnixNanos,
    pub(super) selection: Selection,
}

/// The notes of the repairs that are between two steps, the oldest first.
#[derive(Default)]
pub(super) struct RunningRepairs(Mutex<VecDeque<(RepairKey, RepairNotes)>>);

impl RunningRepairs {
    pub(super) fn take(&self, key: &RepairKey) -> RepairNotes {
        let mut running = self.0.lock();
        let found = running.iter().position(|(other, _)| other == key).and_then(|index| running.remove(index));
        found.map(|(_, notes)| notes).unwrap_or_default()
    }

    pub(super) fn keep(&self, key: RepairKey, notes: RepairNotes) {
        let mut running = self.0.lock();
        if running.len() == REPAIRS_MAX {
            running.pop_front();
        }
        running.push_back((key, notes));
    }
}
