//! Closed times: how one node tells another which facts a reader has seen.
//!
//! Each log has its own order, so a sequence means nothing elsewhere. Stamps do: a node that has every fact stamped up to some time has
//! *closed* that time, and any other node can tell which of its own facts that covers. `cluster` finds out what is closed; the store keeps
//! it over restarts, with marks that say where in the log to begin looking.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use plimsoll_domain::id::NodeId;
use plimsoll_domain::split_mix::mix;
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v1;

use crate::engine::{Direction, KeyRange, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::layout;
use crate::projection::projections::Projections;

/// The number of tags that stand for the departed members in an abbreviated closed time.
const DIGEST_TAGS: usize = 4;

/// Every fact that one of some members has stamped up to a time. The default covers no fact.
///
/// The members are named because a node that joins later may bring facts with older stamps, as when it took writes before it reached a seed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClosedTime {
    pub time: UnixNanos,
    /// The last 16 bits of their ids, ascending. A whole id for each would make every event of a large cluster kilobytes long.
    members: Vec<u16>,
    /// Departed members that the roster no longer lists. There can be thousands, whose tags would match those of many newcomers. Only an
    /// [abbreviation](Self::abbreviated) brings them into a text, or onto the disk.
    former: FormerIds,
}

/// The ids of departed members that the roster no longer lists. Most closed times share one set.
pub type FormerIds = Arc<BTreeSet<NodeId>>;

impl ClosedTime {
    pub fn new(time: UnixNanos, members: impl IntoIterator<Item = NodeId>) -> Self {
        Self::of_tags(time, members.into_iter().map(tag).collect())
    }

    pub(crate) fn of_tags(time: UnixNanos, mut members: Vec<u16>) -> Self {
        members.sort_unstable();
        members.dedup();
        Self { time, members, former: FormerIds::default() }
    }

    /// The same, with the facts of these members too.
    #[must_use]
    pub fn with_former(self, former: FormerIds) -> Self {
        Self { former, ..self }
    }

    pub(crate) fn tags(&self) -> &[u16] {
        &self.members
    }

    /// Whether it covers nothing, because its node has never heard from all members.
    pub const fn is_unknown(&self) -> bool {
        self.members.is_empty()
    }

    pub fn includes(&self, member: NodeId) -> bool {
        self.has_tag(tag(member)) || self.former.contains(&member)
    }

    pub fn includes_all(&self, former: &FormerIds) -> bool {
        Arc::ptr_eq(&self.former, former) || former.iter().all(|node| self.includes(*node))
    }

    /// Whether both name the same members in the same way.
    pub fn has_members_of(&self, other: &Self) -> bool {
        self.members == other.members && self.former == other.former
    }

    fn has_tag(&self, tag: u16) -> bool {
        self.members.binary_search(&tag).is_ok()
    }

    /// Whether it covers a fact with this first and last stamp.
    pub fn covers(&self, first: Timestamp, last: Timestamp) -> bool {
        last.time <= self.time && self.includes(first.node) && self.includes(last.node)
    }

    /// Whether it covers all that the members of `other` have stamped up to a time.
    pub fn reaches(&self, time: UnixNanos, other: &Self) -> bool {
        self.time >= time && other.members.iter().all(|tag| self.has_tag(*tag)) && self.includes_all(&other.former)
    }

    /// Names these members by one digest, so that positions do not grow as members come and go. `departed` is in an order that all
    /// nodes share, and has the former members too. `present` are the other members.
    ///
    /// The digest has the form of tags. A node that cannot [expand](Self::expanded) it takes them for members that it does not know, and
    /// so assumes that the reader has seen less. That also protects a reader who moves to a member that was removed although it runs.
    #[must_use]
    pub fn abbreviated(&self, departed: &[NodeId], present: &[NodeId]) -> Self {
        // A tag that a present member shares must stay, and then stands for the departed member too.
        let shared = BTreeSet::from_iter(present.iter().copied().map(tag).filter(|tag| self.has_tag(*tag)));
        let is_abbreviated =
            |node: &NodeId| self.former.contains(node) || (self.has_tag(tag(*node)) && !shared.contains(&tag(*node)));
        let named = Vec::from_iter(departed.iter().copied().filter(is_abbreviated));
        let is_unambiguous = |(_, digest): &(usize, Digest)| digest.iter().all(|tag| !self.has_tag(*tag));
        let longest = digests_of_prefixes(&named).filter(is_unambiguous).last();
        let (count, digest) = longest.map_or((0, None), |(count, digest)| (count, Some(digest)));
        let (replaced, rest) = named.split_at(count);
        let replaced = BTreeSet::from_iter(replaced.iter().copied().map(tag).filter(|tag| !shared.contains(tag)));
        let kept = self.members.iter().copied().filter(|tag| !replaced.contains(tag));
        let tags = kept.chain(rest.iter().copied().map(tag)).chain(digest.into_iter().flatten());
        Self::of_tags(self.time, tags.collect())
    }

    /// Undoes [`Self::abbreviated`], given the members that have departed by now, and the former ones among them. Those that started later
    /// come last, so the digest is that of a prefix of the ones that are not named.
    #[must_use]
    pub fn expanded(self, departed: &[NodeId], former: &FormerIds) -> Self {
        // A former member whose tag matches was either named, or matches by chance. The second is likelier, unless the position is old.
        let mostly_by_chance = |node: &NodeId| former.contains(node) || !self.includes(*node);
        let none_by_chance = |node: &NodeId| !self.includes(*node);
        let found = self.find_digest(departed.iter().copied().filter(mostly_by_chance));
        let found = found.or_else(|| self.find_digest(departed.iter().copied().filter(none_by_chance)));
        let Some((abbreviated, digest)) = found else { return self };
        let (own_former, listed): (BTreeSet<_>, BTreeSet<_>) =
            abbreviated.into_iter().partition(|node| former.contains(node));
        let kept = self.members.into_iter().filter(|tag| !digest.contains(tag));
        let former = if own_former.len() == former.len() { Arc::clone(former) } else { Arc::new(own_former) };
        Self::of_tags(self.time, kept.chain(listed.into_iter().map(tag)).collect()).with_former(former)
    }

    /// The prefix of some members whose digest is among the tags.
    fn find_digest(&self, candidates: impl Iterator<Item = NodeId>) -> Option<(Vec<NodeId>, Digest)> {
        let mut nodes = Vec::from_iter(candidates);
        let is_named = |(_, digest): &(usize, Digest)| digest.iter().all(|tag| self.has_tag(*tag));
        let (count, digest) = digests_of_prefixes(&nodes).find(is_named)?;
        nodes.truncate(count);
        Some((nodes, digest))
    }

    /// What both cover.
    #[must_use]
    pub fn common(&self, other: &Self) -> Self {
        let members = self.members.iter().copied().filter(|tag| other.has_tag(*tag));
        let former = if other.includes_all(&self.former) {
            Arc::clone(&self.former)
        } else {
            Arc::new(self.former.iter().copied().filter(|node| other.includes(*node)).collect())
        };
        Self { time: self.time.min(other.time), members: members.collect(), former }
    }
}

type Digest = [u16; DIGEST_TAGS];

/// The digest of each prefix that is not empty, with the length of the prefix.
fn digests_of_prefixes(nodes: &[NodeId]) -> impl Iterator<Item = (usize, Digest)> {
    let hashes = nodes.iter().scan(0, |hash, node| {
        *hash = mix(*hash ^ node.number());
        Some(*hash)
    });
    (1..).zip(hashes.map(|hash: u64| [0, 16, 32, 48].map(|shift| (hash >> shift & 0xffff) as u16)))
}

const fn tag(node: NodeId) -> u16 {
    (node.number() & 0xffff) as u16
}

impl Projections {
    /// The latest closed time that was stored. It may be abbreviated.
    pub fn stored_closed_time(&self) -> Result<ClosedTime, ReadError> {
        let (time, members) = layout::read_meta(&*self.engine, layout::CLOSED, v1::decode_closed_time)?;
        Ok(ClosedTime::of_tags(time, members))
    }

    /// Returns once it is durable.
    pub async fn store_closed_time(&self, closed: &ClosedTime) -> Result<(), WriteError> {
        let row = (layout::CLOSED.to_vec(), Some(v1::encode_closed_time(closed.time, &closed.members)));
        self.write_durably(Work::Meta(vec![row])).await?;
        self.shared.closed_time.store(closed.time.get(), Ordering::SeqCst);
        Ok(())
    }

    /// A durable sequence up to which no fact is stamped later than a time: that of the latest such mark, or 0.
    pub fn marked_sequence(&self, time: UnixNanos) -> Result<u64, ReadError> {
        let marks = KeyRange::prefix_to(layout::MARK_PREFIX, layout::mark(time));
        let latest = self.engine.scan(Table::Meta, marks, Direction::Backward).next().transpose()?;
        let marked = latest.map(|(_, value)| v1::decode_number(&value)).transpose()?.unwrap_or_default();
        Ok(marked.min(self.shared.durable()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn stamp(time: u64, node: u64) -> Timestamp {
        Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) }
    }

    fn closed_times() -> impl Strategy<Value = ClosedTime> {
        let members = prop::collection::vec((0..4_u64).prop_map(NodeId::new), 0..4);
        (0..8_u64, members).prop_map(|(time, members)| ClosedTime::new(UnixNanos::new(time), members))
    }

    #[test]
    fn an_old_fact_of_a_node_that_joined_later_is_not_covered() {
        let closed = ClosedTime::new(UnixNanos::new(10), [1, 2].map(NodeId::new));
        assert!(closed.covers(stamp(3, 1), stamp(10, 2)));
        assert!(!closed.covers(stamp(3, 1), stamp(11, 2)), "a callback came later");
        assert!(!closed.covers(stamp(3, 7), stamp(3, 7)));
        assert!(!closed.covers(stamp(3, 7), stamp(4, 1)));
    }

    /// Some tags of so many members match those of the present ones, or of the digest.
    #[test]
    fn thousands_of_former_members_are_covered_by_a_short_text_at_a_node_that_lists_others() {
        for round in 0..20 {
            let nodes = Vec::from_iter((0..5_000).map(|number| NodeId::new(mix(round << 32 | number))));
            let (departed, present) = nodes.split_at(4_990);
            let former = |count: usize| Arc::new(BTreeSet::from_iter(departed[..count].iter().copied()));
            let closed = ClosedTime::new(UnixNanos::new(1), nodes[4_750..].iter().copied()).with_former(former(4_750));
            let short = closed.abbreviated(departed, present);
            assert!(short.members.len() <= present.len() + 2 * DIGEST_TAGS, "{}", short.members.len());
            let expanded = short.expanded(departed, &former(4_753));
            assert!(nodes.iter().all(|node| expanded.includes(*node)), "round {round}");
            let newcomers = (0..10_000).map(|number| NodeId::new(mix(u64::MAX - number)));
            assert!(newcomers.filter(|node| expanded.includes(*node)).count() < 100);
        }
    }

    #[test]
    fn a_member_that_was_named_may_have_become_a_former_one() {
        let nodes = Vec::from_iter((1..=20).map(NodeId::new));
        let short = ClosedTime::new(UnixNanos::new(1), nodes.iter().copied()).abbreviated(&nodes[1..], &nodes[..1]);
        let expanded = short.expanded(&nodes, &Arc::new(nodes.iter().copied().collect()));
        assert!(nodes.iter().all(|node| expanded.includes(*node)));
    }

    #[test]
    fn a_member_that_does_not_know_of_its_removal_is_not_covered() {
        let nodes = [1, 2].map(NodeId::new);
        let short = ClosedTime::new(UnixNanos::new(10), nodes).abbreviated(&nodes[1..], &nodes[..1]);
        let covers =
            |departed| short.clone().expanded(departed, &FormerIds::default()).covers(stamp(3, 2), stamp(3, 2));
        assert!(covers(&nodes[1..]));
        assert!(!covers(&[]));
    }

    proptest! {
        /// The reading node may know of more departures than the writing one, or of fewer.
        #[test]
        fn an_abbreviation_expands_to_the_same_members_or_is_left_as_it_is(
            numbers in prop::collection::btree_set(1..u64::from(u16::MAX), 0..60).prop_map(Vec::from_iter).prop_shuffle(),
            collected in 0..60_usize,
            known in 0..60_usize,
        ) {
            let nodes = Vec::from_iter(numbers.into_iter().map(NodeId::new));
            let (collected, known) = (collected.min(nodes.len()), known.min(nodes.len()));
            let closed = ClosedTime::new(UnixNanos::new(1), nodes.iter().copied());
            let short = closed.abbreviated(&nodes[..collected], &nodes[collected..]);
            prop_assert!(short.members.len() <= nodes.len() - collected + 2 * DIGEST_TAGS);
            let expanded = short.clone().expanded(&nodes[..known], &FormerIds::default());
            prop_assert!(expanded == closed || (known < collected && expanded == short));
        }

        #[test]
        fn the_common_part_covers_exactly_what_both_cover(one in closed_times(), other in closed_times(), time in 0..8_u64, node in 0..4_u64) {
            let covers = |closed: &ClosedTime| closed.covers(stamp(time, node), stamp(time, node));
            prop_assert_eq!(covers(&one.common(&other)), covers(&one) && covers(&other));
            prop_assert!(!one.reaches(other.time, &other) || covers(&one) || !covers(&other));
        }
    }
}
