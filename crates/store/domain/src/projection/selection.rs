//! Selects writes for the log and for repairs.

use std::collections::BTreeSet;
use std::fmt;

use super::amendments::Signature;
use super::fact::Fact;
use crate::command_ids;
use crate::id::{ArtifactId, Author, NodeId, TransitionId};
use crate::prefixes::Prefixes;
use crate::time_span::{TimeSpan, end_text};
use crate::timestamp::{Timestamp, UnixNanos};

/// A write must match all parts that are present. The times are those of its first acceptance, because a faulty writer can also send a
/// wrong `occurred_at`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    pub author: Option<Author>,
    pub since: Option<UnixNanos>,
    /// Inclusive, so that the time of a listed write selects it.
    pub until: Option<UnixNanos>,
    pub except_after: Option<ExceptAfter>,
    pub prefix: String,
    /// The artifacts that the reader may see.
    pub within: Prefixes,
    pub artifact: Option<ArtifactId>,
    pub transition: Option<TransitionId>,
    pub is_only_deletions: bool,
    /// Only the copies that `track` has made after a move.
    pub is_only_copies: bool,
    /// Whether it also selects what a purge has left of transitions.
    pub includes_remainders: bool,
}

impl Selection {
    /// Whether it selects every write, or all but some recent ones.
    pub fn is_everything(&self) -> bool {
        Self { except_after: None, ..self.clone() } == Self::default()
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
            && (!self.is_only_copies || id.is_some_and(|id| command_ids::is_copy_of_track(id.as_str())))
    }

    pub fn matches_acceptance(&self, author: Option<&Author>, stamp: Timestamp) -> bool {
        (self.author.is_none() || self.author.as_ref() == author)
            && self.may_match_between(stamp, stamp)
            && !self.except_after.as_ref().is_some_and(|except| except.covers(stamp))
    }

    /// Whether its author has undone, redone or erased a fact within its times. The log lists such a fact, but no repair selects it.
    pub fn matches_repair_of(&self, fact: &Fact) -> bool {
        self.author.is_some()
            && fact.repairs().any(|Signature { stamp, author }| self.matches_acceptance(Some(author), *stamp))
    }

    /// Whether a stamp from `first` to `last` can lie within its times.
    pub fn may_match_between(&self, first: Timestamp, last: Timestamp) -> bool {
        self.since.is_none_or(|since| since <= last.time) && self.until.is_none_or(|until| first.time <= until)
    }
}

/// The writes that some nodes have accepted after a time. Its text is `TIME@NODE,NODE`.
///
/// A repair during a partition has covered the nodes that it could reach, and people may have corrected the data there since. The repair
/// that finishes the job leaves out those writes, but takes all that the other side has accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExceptAfter {
    pub time: UnixNanos,
    pub nodes: BTreeSet<NodeId>,
}

impl ExceptAfter {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let parsed = text.split_once('@').and_then(|(time, nodes)| {
            let nodes = nodes.split(',').map(|node| node.parse().ok()).collect::<Option<_>>()?;
            Some(Self { time: TimeSpan::parse(time)?.last, nodes })
        });
        parsed.ok_or("must be a time, an @, and the ids of nodes with commas between them")
    }

    fn covers(&self, stamp: Timestamp) -> bool {
        stamp.time > self.time && self.nodes.contains(&stamp.node)
    }
}

impl fmt::Display for ExceptAfter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = Vec::from_iter(self.nodes.iter().map(ToString::to_string));
        write!(formatter, "{}@{}", end_text(self.time), nodes.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_later_writes_of_the_named_nodes_are_excepted() {
        let text = "1970-01-01T00:00:01.0Z@0000000000000001,0000000000000002";
        let except = ExceptAfter::parse(text).unwrap();
        assert_eq!(except.to_string(), text);
        let selection = Selection { except_after: Some(except), ..Selection::default() };
        let matches = |nanos, node| {
            selection.matches_acceptance(None, Timestamp { time: UnixNanos::new(nanos), node: NodeId::new(node) })
        };
        assert_eq!(
            [matches(1_000_000_000, 2), matches(1_000_000_001, 2), matches(1_000_000_001, 3)],
            [true, false, true]
        );
        assert!(selection.is_everything(), "a repair must refuse it without another option");
        for wrong in ["2026-04-24", "2026-04-24@", "2026-04-24@tokyo", "@0000000000000001"] {
            assert!(ExceptAfter::parse(wrong).is_err(), "{wrong}");
        }
    }
}
