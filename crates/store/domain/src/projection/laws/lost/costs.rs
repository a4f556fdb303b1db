//! What the rule reads and keeps, with many nodes and long histories.

use std::cell::Cell;

use super::*;

/// Counts the facts that a merge reads.
struct Counted<'a>(&'a [Fact], &'a Cell<usize>);

impl History for Counted<'_> {
    type Error = Infallible;

    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, Infallible>> {
        let end = self.0.partition_point(|fact| before.is_none_or(|before| fact.place() < before));
        let facts = self.0[..end].iter().rev().take_while(move |fact| Some(fact.place()) > after);
        facts.inspect(|_| self.1.update(|reads| reads + 1)).cloned().map(Ok)
    }

    fn after(&self, place: Place) -> impl Iterator<Item = Result<Fact, Infallible>> {
        let start = self.0.partition_point(|fact| fact.place() <= place);
        self.0[start..].iter().inspect(|_| self.1.update(|reads| reads + 1)).cloned().map(Ok)
    }
}

/// A node that keeps its facts by place.
#[derive(Default)]
struct Counting {
    projection: Projection,
    facts: Vec<Fact>,
    reads: Cell<usize>,
}

impl Counting {
    fn receive(&mut self, fact: &Fact) {
        let state = (&mut RefRows::default(), &mut Mentions::default(), &mut None);
        let known = self.facts.iter().find(|other| other.first == fact.first);
        let Ok(_) = self.projection.merge(state, known, fact, &Counted(&self.facts, &self.reads));
        self.facts.retain(|other| other.first != fact.first);
        self.facts.insert(self.facts.partition_point(|other| other.place() < fact.place()), fact.clone());
    }

    /// Accepts a person's decision at a node that has every fact but those of the last ten writes.
    fn accept(&mut self, at: u64, node: u64) -> Fact {
        let (id, status) = (format!("t-{at}"), format!("s-{at}"));
        let transition = Transition::parse("spec", &id, Some(&status), Vec::new(), Metadata::default()).unwrap();
        let stamp = Timestamp { time: UnixNanos::new(START + at), node: NodeId::new(node) };
        let mut fact = Fact::new(Body::Transition(transition), stamp);
        let acceptance = self.projection.acceptance_of(&fact, UnixNanos::new(START + at - 10));
        fact.acceptances = Acceptances::from_iter([Acceptance { by_person: true, ..acceptance }]);
        self.receive(&fact);
        fact
    }
}

/// couchbase/couchbase-lite-ios#1237: revisions that were pruned came back as conflicts.
#[test]
fn writes_in_turn_read_nothing_and_stay_small_with_sixty_nodes_and_with_ever_new_ones() {
    for nodes in [60, u64::MAX] {
        let mut all = Counting::default();
        let facts = Vec::from_iter((0..1_000).map(|at| all.accept(at, at % nodes)));
        let size = |at: usize| facts[at].first_acceptance().unwrap().knowledge.latest().len();
        assert_eq!((size(100), size(999), all.projection.decisions.known.latest().len()), (9, 9, 10));
        assert_eq!((all.reads.get(), all.projection.decisions.lost()), (0, &[][..]));
    }
}

#[test]
fn the_heal_of_a_long_partition_reads_a_few_facts_for_each_write_in_any_order_of_the_feeds() {
    const WRITES: u64 = 1_000;
    let mut sides = [Counting::default(), Counting::default()];
    let facts = Vec::from_iter((0..WRITES).map(|at| sides[usize::from(at % 2 == 1)].accept(at, at % 4)));
    for feeds in [[0, 1, 2, 3], [3, 2, 1, 0], [1, 3, 0, 2]] {
        let mut healed = Counting::default();
        for node in feeds.map(NodeId::new) {
            facts.iter().filter(|fact| fact.first.node == node).for_each(|fact| healed.receive(fact));
            assert!(healed.projection.decisions.missing.len() <= 2, "{feeds:?}");
        }
        assert_eq!(healed.projection.decisions.lost, [LostDecision::of(&facts[998])]);
        assert!(healed.reads.get() < 6 * facts.len(), "{feeds:?}: {}", healed.reads.get());
    }
}

#[test]
fn an_undo_a_redo_and_a_replay_of_a_long_history_read_a_few_facts_for_each_write_in_either_direction() {
    const WRITES: u64 = 500;
    for is_reversed in [false, true] {
        let mut node = Counting::default();
        let mut facts = Vec::from_iter((0..WRITES).map(|at| node.accept(at, at % 2)));
        let mut time = START + WRITES;
        if is_reversed {
            facts.reverse();
        }
        for repair in [Some(Repair::Undo), Some(Repair::Redo), None] {
            node.reads.set(0);
            for fact in &mut facts {
                time += 1;
                let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(0) };
                let earlier = Some(UnixNanos::new(fact.first.time.get() - WRITES));
                *fact = match &repair {
                    Some(repair) => signed(fact, repair, stamp),
                    None => Fact { occurred_at: earlier, last: stamp, ..fact.clone() },
                };
                node.receive(fact);
            }
            assert!(node.reads.get() < 12 * facts.len(), "{repair:?}, reversed {is_reversed}: {}", node.reads.get());
            assert_eq!(node.projection, Projection::fold(node.facts.iter()).0);
        }
    }
}

/// apache/couchdb#1507 and couchbase/sync_gateway#501: each resolved conflict made the document larger for ever.
#[test]
fn settled_conflicts_leave_nothing_behind() {
    let mut sides = [Counting::default(), Counting::default()];
    let mut sizes = Vec::new();
    for round in 0..200 {
        let facts = [0, 1].map(|side| sides[usize::from(side == 1)].accept(2 * round + side, side));
        sides[0].receive(&facts[1]);
        sides[1].receive(&facts[0]);
        let Decisions { known, missing, open, lost, .. } = &sides[0].projection.decisions;
        sizes.push([known.latest().len(), missing.len(), open.len(), lost.len()]);
    }
    assert!(sizes.iter().all(|size| *size == [2, 0, 2, 1]), "{sizes:?}");
}

/// syncthing/syncthing#10590: the entries of removed devices kept a conflict open for ever. psimaker/vaultsync#150: conflicts beyond a limit
/// were dropped.
#[test]
fn one_decision_settles_the_conflicts_of_more_nodes_than_are_listed_although_they_are_gone() {
    let mut last = Counting::default();
    (0..20).for_each(|node| last.receive(&Counting::default().accept(node, node)));
    assert_eq!(last.projection.decisions.lost.len(), 19);
    let settling = last.accept(100, 100);
    assert_eq!(last.projection.decisions.lost, []);
    assert_eq!(last.facts.iter().filter(|fact| settling.has_found_lost(fact)).count(), 19);
}
