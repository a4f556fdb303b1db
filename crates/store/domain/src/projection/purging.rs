//! Purging: the removal of a deleted artifact's transitions.
//!
//! A deletion stays for ever, so hidden transitions stay hidden even if an offline node or an old backup brings them back. Each node
//! removes the hidden transitions by itself, once the artifact has been deleted for twice the retention.
//!
//! The delay is for retries. Up to one retention after the deletion, a client may repeat a transition at a partitioned node that knows
//! neither, and that node gives it a new stamp. If the others learn of it within another retention, they still have the original: they
//! merge the retry into it, and it stays hidden.
//!
//! An amended transition is reduced to a *remainder*. If it were removed, a retry or a member with an old disk could bring it back without
//! its amendments.

use std::borrow::Cow;
use std::time::Duration;

use super::fact::Fact;
use super::fingerprint::Fingerprint;
use super::fold::Projection;
use crate::planted::{self, Bug};
use crate::timestamp::{Timestamp, UnixNanos};

/// The number of purges per retention. All nodes purge at the same moments, so their replicas are equal again within seconds.
const PURGES: u64 = 8;

/// The point up to which the members had agreed to purge under release 0.1.2 or earlier, tombstones included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Horizon {
    /// The artifacts that were retired by then are purged; 0 where nothing ever was.
    pub until: UnixNanos,
    /// The facts that every member had from up to then.
    pub facts: Fingerprint,
}

/// The cutoff: artifacts that were retired by this time can be purged now.
pub fn purge_until(now: UnixNanos, retention: Duration) -> UnixNanos {
    let retention = u64::try_from(retention.as_nanos()).unwrap_or(u64::MAX);
    let until = now.get().saturating_sub(retention.saturating_mul(2));
    let interval = (retention / PURGES).max(1);
    UnixNanos::new(until - until % interval)
}

/// What a purge does to a fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purge {
    Keep,
    Remove,
    /// See [`Fact::reduced`].
    Reduce,
}

impl Projection {
    /// What a purge with the cutoff `until` does to a fact of this artifact. A remainder is `Reduce` too.
    pub fn purge_of(&self, fact: &Fact, until: UnixNanos) -> Purge {
        let Some(tombstone) = self.tombstone.filter(|tombstone| self.winner.is_none() && tombstone.time <= until)
        else {
            return Purge::Keep;
        };
        if fact.transition().is_none() || fact.place() > tombstone.into() {
            return Purge::Keep;
        }
        if (fact.is_remainder || !fact.amendments.is_empty()) && !planted::has(Bug::MarkPurged) {
            return if planted::has(Bug::PurgeKeepsValues) { Purge::Keep } else { Purge::Reduce };
        }
        // A transition that was stamped after the deletion stays: its stamp is part of the artifact's token (rule 5).
        if fact.last < tombstone { Purge::Remove } else { Purge::Keep }
    }

    /// What a node that has purged up to `until` merges of a fact from a peer. `None` if it drops the fact.
    pub fn unpurged_part<'a>(&self, known: Option<&Fact>, fact: &'a Fact, until: UnixNanos) -> Option<Cow<'a, Fact>> {
        let joined = known.map(|known| known.join(fact).fact);
        match self.purge_of(joined.as_ref().unwrap_or(fact), until) {
            Purge::Remove if known.is_none() => None,
            Purge::Reduce if known.is_none_or(|known| known.is_remainder) => Some(Cow::Owned(fact.reduced())),
            _ => Some(Cow::Borrowed(fact)),
        }
    }
}

/// Finds out whether a purge at any node may have removed transitions that a deletion hides.
///
/// Hidden facts that are here prove nothing, because some survive a purge and others return with an old member. So this goes through the
/// later facts, and asks whether the artifact has stayed deleted until it was due, at this deletion or at a later one.
#[derive(Debug)]
pub struct PurgeCheck {
    /// The latest deletion so far.
    deletion: Timestamp,
    /// Whether a status has followed it before it was due.
    has_come_back: bool,
    /// The first deletion after which no status has followed in time.
    due: Option<Timestamp>,
    last_deletion: Option<Timestamp>,
    cutoff: UnixNanos,
    retention: Duration,
}

impl PurgeCheck {
    /// Artifacts that were deleted by `cutoff` are due now.
    pub const fn new(present: &Projection, deletion: Timestamp, cutoff: UnixNanos, retention: Duration) -> Self {
        let last_deletion = present.tombstone;
        Self { deletion, has_come_back: false, due: None, last_deletion, cutoff, retention }
    }

    /// Whether later facts can change the answer.
    pub fn needs_more(&self) -> bool {
        let is_back_for_good = self.has_come_back && Some(self.deletion) >= self.last_deletion;
        self.due.is_none() && !is_back_for_good && self.deletion.time <= self.cutoff
    }

    /// Takes the next fact after the deletion, in the order of places.
    pub fn offer(&mut self, fact: &Fact) {
        let is_in_time = |then: UnixNanos| then.since(self.deletion.time) < self.retention.saturating_mul(2);
        // No later fact was accepted before this place.
        if !self.has_come_back && !is_in_time(fact.place().time()) {
            self.due.get_or_insert(self.deletion);
        }
        if let Some(next) = fact.deleted_at().filter(|next| *next > self.deletion) {
            (self.deletion, self.has_come_back) = (next, false);
        } else if fact.posted_status().is_some() && !fact.is_undone() {
            let counts_from = fact.amendments.undo_mark().map_or(fact.first, |redo| redo.signature.stamp);
            self.has_come_back |= is_in_time(counts_from.time);
        }
    }

    pub fn may_be_purged(&self) -> bool {
        self.due_deletion().is_some()
    }

    /// The deletion, this one or a later one, after which the artifact has stayed deleted until it was due.
    pub fn due_deletion(&self) -> Option<Timestamp> {
        self.due.or_else(|| (!self.has_come_back && self.deletion.time <= self.cutoff).then_some(self.deletion))
    }
}

#[cfg(test)]
mod laws {
    use std::collections::BTreeMap;

    use plimsoll_test_size::small_or_full;
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;
    use crate::id::{ArtifactId, NodeId, TenantId};
    use crate::projection::{Body, FactKey, Metadata, Transition};

    const NODES: usize = 3;
    const RETENTION: u64 = 16;

    #[derive(Debug, Clone)]
    enum ReplicaOperation {
        /// A client posts a transition, perhaps again, at any node.
        Post {
            node: usize,
            id: u8,
            /// How long ago it happened. The times of one transition need not agree.
            age: Option<u64>,
        },
        Retire {
            node: usize,
        },
        /// One node sends another some of its facts, in any order.
        Tell {
            from: usize,
            to: usize,
            picks: Vec<Index>,
        },
        Purge {
            node: usize,
        },
        Pass {
            time: u64,
        },
    }

    fn steps() -> impl Strategy<Value = Vec<ReplicaOperation>> {
        let node = || 0..NODES;
        let step = prop_oneof![
            6 => (node(), 0..20_u8, prop::option::of(1..100_u64)).prop_map(|(node, id, age)| ReplicaOperation::Post { node, id, age }),
            2 => node().prop_map(|node| ReplicaOperation::Retire { node }),
            6 => (node(), node(), prop::collection::vec(any::<Index>(), 1..12))
                .prop_map(|(from, to, picks)| ReplicaOperation::Tell { from, to, picks }),
            4 => node().prop_map(|node| ReplicaOperation::Purge { node }),
            4 => (1..RETENTION).prop_map(|time| ReplicaOperation::Pass { time }),
        ];
        prop::collection::vec(step, 1..200)
    }

    fn artifact() -> ArtifactId {
        ArtifactId::parse("spec").unwrap()
    }

    fn key_of(fact: &Fact) -> FactKey {
        FactKey::of(&TenantId::parse("acme").unwrap(), fact)
    }

    #[derive(Debug, Clone, Default, PartialEq)]
    struct Replica {
        facts: BTreeMap<FactKey, Fact>,
        purged_until: UnixNanos,
    }

    impl Replica {
        fn state(&self) -> Projection {
            Projection::fold(self.facts.values()).0
        }

        fn take(&mut self, fact: &Fact) {
            let key = key_of(fact);
            let known = self.facts.get(&key);
            if known.is_none() && self.state().purge_of(fact, self.purged_until) == Purge::Remove {
                return;
            }
            let fact = known.map_or_else(|| fact.clone(), |known| known.join(fact).fact);
            self.facts.insert(key, fact);
        }

        fn purge(&mut self, until: UnixNanos) {
            self.purged_until = until;
            let state = self.state();
            self.facts.retain(|_, fact| state.purge_of(fact, until) == Purge::Keep);
            assert_eq!(self.state(), state, "purging does not change the visible state");
        }
    }

    /// Replicas, and as many that purge nothing.
    struct World {
        purging: Vec<Replica>,
        keeping: Vec<Replica>,
        now: u64,
        /// When each node last sent all its facts to each other node.
        told: [[u64; NODES]; NODES],
        /// Until when a client may retry a transition: for the retention after its artifact was retired, if that does not come back.
        retried_until: BTreeMap<u8, u64>,
        /// Whether a node may be cut off for longer than the retention, and clients retry whenever they like, with any time.
        is_unbounded: bool,
    }

    impl World {
        fn new(is_unbounded: bool) -> Self {
            let none = || vec![Replica::default(); NODES];
            let retried_until = BTreeMap::new();
            Self { purging: none(), keeping: none(), now: 1, told: [[1; NODES]; NODES], retried_until, is_unbounded }
        }

        fn stamp(&self, node: usize) -> Timestamp {
            Timestamp { time: UnixNanos::new(self.now), node: NodeId::new(node as u64) }
        }

        fn purge_until(&self) -> UnixNanos {
            purge_until(UnixNanos::new(self.now), Duration::from_nanos(RETENTION))
        }

        fn take(&mut self, step: &ReplicaOperation) {
            self.pass(1);
            match step {
                ReplicaOperation::Post { node, id, age } => {
                    let age = if self.is_unbounded { *age } else { None };
                    self.post(*node, *id, age);
                }
                ReplicaOperation::Retire { node } => self.retire(*node),
                ReplicaOperation::Tell { from, to, picks } => {
                    let keys: Vec<FactKey> = self.purging[*from].facts.keys().copied().collect();
                    if keys.is_empty() {
                        return;
                    }
                    for key in picks.iter().map(|pick| pick.get(&keys)) {
                        for replicas in [&mut self.purging, &mut self.keeping] {
                            let fact = replicas[*from].facts[key].clone();
                            replicas[*to].take(&fact);
                        }
                    }
                }
                ReplicaOperation::Purge { node } => {
                    let until = self.purge_until();
                    self.purging[*node].purge(until);
                }
                ReplicaOperation::Pass { time } => self.pass(*time),
            }
        }

        fn pass(&mut self, time: u64) {
            for (from, to) in (0..NODES).flat_map(|from| (0..NODES).map(move |to| (from, to))) {
                if !self.is_unbounded && self.now + time - self.told[from][to] >= RETENTION {
                    self.told[from][to] = self.now;
                    for replicas in [&mut self.purging, &mut self.keeping] {
                        let facts = replicas[from].clone().facts;
                        facts.values().for_each(|fact| replicas[to].take(fact));
                    }
                }
            }
            self.now += time;
        }

        fn post(&mut self, node: usize, id: u8, age: Option<u64>) {
            if !self.is_unbounded && self.retried_until.get(&id).is_some_and(|until| self.now > *until) {
                return;
            }
            if !self.retried_until.contains_key(&id) {
                // With a new transition it is there, or comes back.
                let now = self.now;
                self.retried_until.values_mut().filter(|until| **until >= now).for_each(|until| *until = u64::MAX);
                self.retried_until.insert(id, u64::MAX);
            }
            let transition = Transition::parse(
                "spec",
                &format!("t-{id}"),
                Some(&format!("s-{id}")),
                Vec::new(),
                Metadata::default(),
            );
            let occurred_at = age.map(|age| UnixNanos::new(self.now.saturating_sub(age)));
            let fact = Fact { occurred_at, ..Fact::new(Body::Transition(transition.unwrap()), self.stamp(node)) };
            for replicas in [&mut self.purging, &mut self.keeping] {
                if replicas[node].facts.get(&key_of(&fact)).is_none_or(|known| fact.place() < known.place()) {
                    replicas[node].take(&fact);
                }
            }
        }

        fn retire(&mut self, node: usize) {
            let tombstone = Fact::new(Body::Deletion(artifact()), self.stamp(node));
            let until = self.now + RETENTION;
            self.retried_until.values_mut().for_each(|retried| *retried = until.min(*retried));
            for replicas in [&mut self.purging, &mut self.keeping] {
                replicas[node].take(&tombstone);
            }
        }

        /// Exchanges facts until all replicas converge. Tombstones arrive last, which is the worst order.
        fn meet(&mut self) {
            for replicas in [&mut self.purging, &mut self.keeping] {
                for round in 0.. {
                    assert!(round < 5, "they never hold the same");
                    let before = replicas.clone();
                    let all = before.iter().flat_map(|replica| replica.facts.values());
                    let (hidden, hiding): (Vec<_>, Vec<_>) = all.partition(|fact| fact.transition().is_some());
                    for replica in replicas.iter_mut() {
                        hidden.iter().chain(&hiding).for_each(|fact| replica.take(fact));
                    }
                    if *replicas == before {
                        break;
                    }
                }
            }
        }

        fn settle(&mut self) {
            self.meet();
            let until = self.purge_until();
            self.purging.iter_mut().for_each(|replica| replica.purge(until));
            self.meet();
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: small_or_full(50, 500), ..ProptestConfig::default() })]

        #[test]
        fn a_purging_replica_shows_the_same_state_as_one_that_never_purges(steps in steps()) {
            let mut world = World::new(false);
            steps.iter().for_each(|step| world.take(step));
            world.settle();
            for (purging, keeping) in world.purging.iter().zip(&world.keeping) {
                prop_assert_eq!(purging.state(), keeping.state());
            }
        }

        #[test]
        fn purging_replicas_converge_after_a_partition_of_any_length(steps in steps()) {
            let mut world = World::new(true);
            steps.iter().for_each(|step| world.take(step));
            world.settle();
            for replica in &world.purging {
                prop_assert_eq!(&replica.facts, &world.purging[0].facts);
            }
        }
    }

    /// The node that takes the retry knows neither the transition nor the tombstone, and is cut off for a while yet.
    #[test]
    fn a_retry_just_before_the_end_of_the_retention_stays_hidden() {
        let mut world = World::new(true);
        let first = 0;
        let other = 1;
        let cut = [
            ReplicaOperation::Pass { time: RETENTION - 3 },
            ReplicaOperation::Post { node: other, id: 1, age: None },
            ReplicaOperation::Pass { time: RETENTION / 2 },
        ];
        for step in [ReplicaOperation::Post { node: first, id: 1, age: None }, ReplicaOperation::Retire { node: first }]
            .iter()
            .chain(&cut)
        {
            world.take(step);
        }
        assert!(world.purging[other].state().is_visible());
        world.take(&ReplicaOperation::Purge { node: first });
        world.meet();
        assert!(world.purging.iter().all(|replica| !replica.state().is_visible()));
    }

    #[test]
    fn all_nodes_purge_at_the_same_moments() {
        let until = |now| purge_until(UnixNanos::new(now), Duration::from_nanos(80)).get();
        assert_eq!([0, 169, 170, 179, 180].map(until), [0, 0, 10, 10, 20]);
    }
}
