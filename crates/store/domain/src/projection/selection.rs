//! Selects writes for the log and for repairs.

use super::fact::Fact;
use crate::id::{ArtifactId, Author, TransitionId};
use crate::prefixes::Prefixes;
use crate::timestamp::{Timestamp, UnixNanos};

/// A write must match all parts that are present. The times are those of its first acceptance, because a faulty writer can also send a
/// wrong `occurred_at`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    pub author: Option<Author>,
    pub since: Option<UnixNanos>,
    /// Inclusive, so that the time of a listed write selects it.
    pub until: Option<UnixNanos>,
    pub prefix: String,
    /// The artifacts that the reader may see.
    pub within: Prefixes,
    pub artifact: Option<ArtifactId>,
    pub transition: Option<TransitionId>,
    pub is_only_deletions: bool,
}

impl Selection {
    /// Whether it selects every write.
    pub fn is_everything(&self) -> bool {
        *self == Self::default()
    }

    pub fn matches(&self, fact: &Fact) -> bool {
        self.matches_names(fact) && self.matches_acceptance(fact.author(), fact.first)
    }

    pub fn matches_artifact(&self, artifact: &ArtifactId) -> bool {
        self.within.covers(artifact.as_str())
            && artifact.as_str().starts_with(&self.prefix)
            && self.artifact.as_ref().is_none_or(|wanted| wanted == artifact)
    }

    /// Whether it matches a fact, leaving aside who has sent it and when.
    pub fn matches_names(&self, fact: &Fact) -> bool {
        let id = fact.transition().map(|transition| &transition.id);
        self.matches_artifact(fact.artifact())
            && (self.transition.is_none() || self.transition.as_ref() == id)
            && (!self.is_only_deletions || id.is_none())
    }

    pub fn matches_acceptance(&self, author: Option<&Author>, stamp: Timestamp) -> bool {
        (self.author.is_none() || self.author.as_ref() == author) && self.may_match_between(stamp, stamp)
    }

    /// Whether a stamp from `first` to `last` can lie within its times.
    pub fn may_match_between(&self, first: Timestamp, last: Timestamp) -> bool {
        self.since.is_none_or(|since| since <= last.time) && self.until.is_none_or(|until| first.time <= until)
    }
}
