//! The past of an artifact: the state that its transitions up to some time give.
//!
//! All transitions and deletions are stored, until a purge. But earlier releases kept only the latest deletion, as a tombstone with the
//! stamp of the one before it.

use super::fact::Fact;
use super::fold::Projection;
use crate::timestamp::{Timestamp, UnixNanos};

/// The attribute that the former name of a moved document has for the time whose history was copied to its new name.
pub const MOVED_TO: &str = "track.moved_to";

/// The deletions at that time are among those that a tombstone has replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForgottenDeletions;

impl Fact {
    /// For a tombstone, the latest of the deletions that it stands for which had happened by a time.
    ///
    /// # Errors
    /// The tombstone does not go back that far.
    pub fn deleted_by(&self, time: UnixNanos) -> Result<Option<Timestamp>, ForgottenDeletions> {
        // The deletion that an undo has brought back has no provenance.
        let previous = self.provenance.as_ref().filter(|_| !self.is_undone()).map(|of| of.previous_tombstone);
        let mut known = [self.deleted_at()].into_iter().chain(previous);
        known.find(|deletion| deletion.is_none_or(|stamp| stamp.time <= time)).ok_or(ForgottenDeletions)
    }
}

impl Projection {
    /// Whether the artifact has had its present status and metadata, or none, ever since a time. Its refs may be newer.
    pub fn has_same_values_since(&self, time: UnixNanos) -> bool {
        self.tombstone.is_none_or(|tombstone| tombstone.time <= time)
            && self.deciding_places().all(|place| place.time() <= time)
    }

    /// Whether another artifact has a copy of this past state. A list that showed both would count one document twice.
    pub fn is_copied_by_a_move(&self) -> bool {
        self.registers.values().any(|(name, _)| name.as_str() == MOVED_TO)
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

    fn tombstone(time: u64, previous: Option<u64>) -> Fact {
        let provenance = Some(Provenance { author: author(), previous_tombstone: previous.map(stamp) });
        Fact { provenance, ..Fact::new(Body::Tombstone(ArtifactId::parse("spec").unwrap()), stamp(time)) }
    }

    fn at(times: [u64; 3], tombstone: &Fact) -> [Result<Option<u64>, ForgottenDeletions>; 3] {
        times.map(|time| Ok(tombstone.deleted_by(UnixNanos::new(time))?.map(|stamp| stamp.time.get())))
    }

    #[test]
    fn a_tombstone_knows_only_the_last_two_deletions() {
        let forgotten = Err(ForgottenDeletions);
        let twice = tombstone(20, Some(10));
        assert_eq!(at([9, 10, 20], &twice), [forgotten, Ok(Some(10)), Ok(Some(20))]);
        assert_eq!(at([0, 19, 21], &tombstone(20, None)), [Ok(None), Ok(None), Ok(Some(20))]);

        let without_provenance = Fact { provenance: None, ..twice.clone() };
        assert_eq!(at([9, 19, 20], &without_provenance), [forgotten, forgotten, Ok(Some(20))]);

        let undone = Repair::Undo.apply(&twice, Signature { stamp: stamp(30), author: author() });
        assert_eq!(at([9, 10, 25], &undone), [forgotten, Ok(Some(10)), Ok(Some(10))]);
    }
}
