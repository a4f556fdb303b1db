//! The past of an artifact: the state that its transitions up to some time give.
//!
//! All transitions are stored, until a purge. But of the deletions only the latest is, with the stamp of the one before it. So the past
//! is not always known.

use super::fact::Fact;
use super::fold::Projection;
use crate::timestamp::{Timestamp, UnixNanos};

/// The latest deletion of an artifact at some time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeletionThen {
    /// The one that applies now, if any. So no transition that counted then is hidden or purged.
    Present(Option<Timestamp>),
    /// The one before it, if any. The transitions that counted then are hidden now, and may be purged.
    Previous(Option<Timestamp>),
    /// One that is not stored, if any.
    Unknown,
}

impl DeletionThen {
    pub fn at(time: UnixNanos, tombstone: Option<&Fact>) -> Self {
        let has_happened = |deletion: Option<Timestamp>| deletion.is_none_or(|stamp| stamp.time <= time);
        let present = tombstone.and_then(Fact::deleted_at);
        if has_happened(present) {
            return Self::Present(present);
        }
        // The deletion that an undo has brought back has no provenance.
        let provenance = tombstone.filter(|fact| !fact.is_undone()).and_then(|fact| fact.provenance.as_ref());
        match provenance {
            Some(provenance) if has_happened(provenance.previous_tombstone) => {
                Self::Previous(provenance.previous_tombstone)
            }
            _ => Self::Unknown,
        }
    }
}

impl Projection {
    /// Whether the artifact has had its present status and metadata, or none, ever since a time. Its refs may be newer.
    pub fn has_same_values_since(&self, time: UnixNanos) -> bool {
        self.tombstone.is_none_or(|tombstone| tombstone.time <= time)
            && self.deciding_places().all(|place| place.time() <= time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{ArtifactId, Author, NodeId};
    use crate::projection::{Body, Provenance, Repair, Signature};

    fn stamp(time: u64) -> Timestamp {
        Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) }
    }

    fn author() -> Author {
        Author::parse("ann").unwrap()
    }

    fn deletion(time: u64, previous: Option<u64>) -> Fact {
        let provenance = Some(Provenance { author: author(), previous_tombstone: previous.map(stamp) });
        Fact { provenance, ..Fact::new(Body::Tombstone(ArtifactId::parse("spec").unwrap()), stamp(time)) }
    }

    fn at(times: [u64; 3], tombstone: &Fact) -> [DeletionThen; 3] {
        times.map(|time| DeletionThen::at(UnixNanos::new(time), Some(tombstone)))
    }

    #[test]
    fn only_the_last_two_deletions_are_known() {
        use DeletionThen::{Present, Previous, Unknown};
        let twice = deletion(20, Some(10));
        assert_eq!(at([9, 10, 20], &twice), [Unknown, Previous(Some(stamp(10))), Present(Some(stamp(20)))]);
        assert_eq!(at([0, 19, 21], &deletion(20, None)), [Previous(None), Previous(None), Present(Some(stamp(20)))]);

        let of_an_earlier_release = Fact { provenance: None, ..twice.clone() };
        assert_eq!(at([9, 19, 20], &of_an_earlier_release), [Unknown, Unknown, Present(Some(stamp(20)))]);

        let undone = Repair::Undo.apply(&twice, Signature { stamp: stamp(30), author: author() });
        assert_eq!(at([9, 10, 25], &undone), [Unknown, Present(Some(stamp(10))), Present(Some(stamp(10)))]);
    }
}
