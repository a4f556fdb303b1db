//! Lost decisions as readers get them.

use plimsoll_domain::projection::LostDecision;
use plimsoll_wire::http::v1;

use crate::http::access::Caller;

/// Whether a reader gets the authors of lost decisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Authors {
    Shown,
    Hidden,
}

impl Authors {
    /// Authors are for callers with an API token.
    pub(crate) const fn for_caller(caller: &Caller) -> Self {
        if caller.has_token { Self::Shown } else { Self::Hidden }
    }
}

pub(super) fn decisions(lost: &[LostDecision], authors: Authors) -> Vec<v1::LostDecision> {
    let decision = |LostDecision { place, transition, author }: &LostDecision| v1::LostDecision {
        transition_id: transition.as_ref().map(|(id, _)| id.to_string()),
        status: transition.as_ref().map(|(_, status)| status.to_string()),
        deleted: transition.is_none(),
        author: author.as_ref().filter(|_| authors == Authors::Shown).map(ToString::to_string),
        occurred_at: place.time().to_text(),
        stamp: place.stamp().to_string(),
    };
    lost.iter().map(decision).collect()
}
