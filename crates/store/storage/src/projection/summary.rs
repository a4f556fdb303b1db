//! An artifact as lists show it.

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{LostDecision, Metadata, Projection, Token, Winner};

/// A page of a list or of the feed ends early when its artifacts have this many bytes of attributes.
pub(super) const PAGE_ATTRIBUTE_BYTES_MAX: usize = 512 << 10;

/// A projection without its refs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    pub artifact: ArtifactId,
    /// The transition that gives the status.
    pub winner: Winner,
    pub metadata: Metadata,
    /// The decisions that are lost, as [`Lost::decisions`](super::Lost::decisions).
    pub lost: Vec<LostDecision>,
    /// Names the state.
    pub token: Token,
}

impl Summary {
    /// `None` if the artifact is not projected.
    pub(super) fn of(artifact: ArtifactId, projection: Projection) -> Option<Self> {
        let token = projection.token(&artifact)?;
        let metadata = projection.metadata();
        let lost = projection.decisions.listed();
        Some(Self { artifact, winner: projection.winner?, metadata, lost, token })
    }
}
