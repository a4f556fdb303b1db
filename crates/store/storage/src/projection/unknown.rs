//! What a list of the past cannot tell.

use plimsoll_domain::id::ArtifactId;

/// The most artifacts with an unknown past that a list names.
const NAMED_MAX: usize = 100;

/// The artifacts that a list of the past has left out, because their past is not known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnknownArtifacts {
    pub count: u64,
    /// The first ones.
    pub named: Vec<ArtifactId>,
}

impl UnknownArtifacts {
    pub(super) fn add(&mut self, artifact: ArtifactId) {
        self.count += 1;
        if self.named.len() < NAMED_MAX {
            self.named.push(artifact);
        }
    }

    /// Keeps those that were added first.
    pub(super) fn truncate(&mut self, count: u64) {
        self.count = count;
        self.named.truncate(usize::try_from(count).unwrap_or(usize::MAX));
    }
}
