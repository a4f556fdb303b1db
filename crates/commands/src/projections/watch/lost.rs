//! Decides when a run is due in a job with `--conflicted`: once for each lost decision.
//!
//! The times by which [`super::entry`] goes do not help here. A conflict appears when an old write arrives, which need not change the status
//! or the time of the version. So the job remembers the decisions that it has reported. It keeps them after they are settled, because a node
//! that is behind, or an undo, can show them again.

use plimsoll_client::wire::http::v1::LostDecision;

use super::entry::transition_digest;

/// Names a decision among those of its artifact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DecisionKey(pub(super) i64);

impl DecisionKey {
    /// The stamp of a transition can still move, if an earlier attempt arrives from another node. That of a deletion cannot.
    pub(super) fn of(decision: &LostDecision) -> Self {
        Self(transition_digest(decision.transition_id.as_ref().unwrap_or(&decision.stamp)))
    }
}

/// The earliest decision that is not reported yet. `lost` has the latest first.
pub(super) fn unreported<'a>(lost: &'a [LostDecision], reported: &[DecisionKey]) -> Option<&'a LostDecision> {
    lost.iter().rfind(|decision| !reported.contains(&DecisionKey::of(decision)))
}
