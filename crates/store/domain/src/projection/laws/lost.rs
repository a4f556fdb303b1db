//! Lost decisions at three nodes, against a model that keeps what each node had in plain sets.

mod cases;
mod costs;

use std::collections::BTreeSet;

use plimsoll_test_size::small_or_long;

use super::repairs::signed;
use super::*;

const NODES: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Writer {
    Tool,
    /// Somebody who uses the tool's token.
    Person,
    OtherTool,
    /// A node of the previous release accepts it.
    Unrecorded,
}

/// The numbers of facts and disks count from the latest one.
#[derive(Debug, Clone, Copy)]
enum Action {
    /// The status, and how long ago it happened.
    Post(Writer, u8, Option<u64>),
    /// An earlier post again, perhaps with an earlier time.
    Retry(usize, Option<u64>),
    Delete,
    /// Undoes one of the node's facts, or redoes it.
    Toggle(usize),
    Purge,
    /// One fact of another node arrives.
    Receive(usize, usize),
    Fetch(usize),
    /// All facts of an old disk arrive.
    OldDisk(usize),
    /// The node starts from an old copy of its own disk.
    RollBack(usize),
}

/// What the model notes about an acceptance.
#[derive(Debug, Clone)]
struct Accepted {
    /// `None` for a deletion.
    id: Option<TransitionId>,
    knew: BTreeSet<Timestamp>,
    has_won: bool,
    writer: Writer,
}

#[derive(Debug, Clone, Default)]
struct World {
    nodes: [Replica; NODES],
    purged_until: [UnixNanos; NODES],
    old_disks: Vec<(usize, Replica)>,
    posts: Vec<(Writer, Transition)>,
    accepted: BTreeMap<Timestamp, Accepted>,
    done: Vec<(usize, Action)>,
    /// A vector cannot tell that a node has forgotten its own decisions, so some reports may be missing after that.
    was_rolled_back: bool,
}

fn from_latest<Item>(items: &[Item], back: usize) -> Option<&Item> {
    items.iter().rev().nth(back % items.len().max(1))
}

fn facts_by_stamp(replica: &Replica) -> Vec<Fact> {
    let mut facts = Vec::from_iter(replica.facts().cloned());
    facts.sort_by_key(|fact| fact.last);
    facts
}

fn stamps_of(fact: &Fact) -> BTreeSet<Timestamp> {
    fact.acceptances.iter().map(|acceptance| acceptance.stamp).collect()
}

fn reported(replica: &Replica) -> BTreeSet<Place> {
    replica.projection.decisions.lost.iter().map(|lost| lost.place).collect()
}

impl World {
    fn of(actions: &[(usize, Action)]) -> Self {
        let mut world = Self::default();
        for (node, action) in actions {
            world.act(*node, *action);
        }
        world
    }

    /// Returns whether the node has changed.
    fn act(&mut self, node: usize, action: Action) -> bool {
        self.done.push((node, action));
        let time = UnixNanos::new(START + 10 * self.done.len() as u64);
        let stamp = Timestamp { time, node: NodeId::new(node as u64) };
        let before = self.nodes[node].clone();
        let other = |step: usize| facts_by_stamp(&self.nodes[(node + 1 + step % (NODES - 1)) % NODES]);
        let arriving = match action {
            Action::Post(writer, status, age) => {
                let (id, status) = (format!("t-{}", self.posts.len()), format!("s-{status}"));
                let transition = Transition::parse("spec", &id, Some(&status), Vec::new(), Metadata::default());
                self.posts.push((writer, transition.unwrap()));
                self.post(node, 0, age, stamp)
            }
            Action::Retry(back, age) => self.post(node, back, age, stamp),
            Action::Delete if before.projection.is_visible() => {
                vec![self.accept(node, Writer::Tool, Fact::new(Body::Deletion(artifact()), stamp))]
            }
            Action::Delete => Vec::new(),
            Action::Toggle(back) => {
                let facts = facts_by_stamp(&before);
                let fact = from_latest(&facts, back).filter(|fact| fact.first.time > self.last_purge());
                let repair = |fact: &Fact| if fact.is_undone() { Repair::Redo } else { Repair::Undo };
                Vec::from_iter(fact.map(|fact| signed(fact, &repair(fact), stamp)))
            }
            Action::Purge => {
                self.purged_until[node] = time;
                self.nodes[node].purge(time);
                Vec::new()
            }
            Action::Receive(from, back) => Vec::from_iter(from_latest(&other(from), back).cloned()),
            Action::Fetch(from) => other(from),
            Action::OldDisk(back) => from_latest(&self.old_disks, back).map_or_default(|(_, old)| facts_by_stamp(old)),
            Action::RollBack(back) => {
                let own = Vec::from_iter(self.old_disks.iter().filter(|(owner, _)| *owner == node));
                self.nodes[node] = from_latest(&own, back).map_or_default(|(_, old)| old.clone());
                self.was_rolled_back = true;
                Vec::new()
            }
        };
        arriving.iter().for_each(|fact| self.receive(node, fact));
        let has_changed = self.nodes[node] != before;
        self.old_disks.extend(has_changed.then_some((node, before)));
        has_changed
    }

    fn last_purge(&self) -> UnixNanos {
        self.purged_until.into_iter().max().unwrap()
    }

    fn post(&mut self, node: usize, back: usize, age: Option<u64>, stamp: Timestamp) -> Vec<Fact> {
        let Some((writer, transition)) = from_latest(&self.posts, back).cloned() else { return Vec::new() };
        let occurred_at = age.map(|age| UnixNanos::new(stamp.time.get() - age));
        let fact = Fact { occurred_at, ..Fact::new(Body::Transition(transition), stamp) };
        match self.nodes[node].known(&fact) {
            None => vec![self.accept(node, writer, fact)],
            Some(known) if fact.place() < known.place() && !known.is_remainder => vec![fact],
            Some(_) => Vec::new(),
        }
    }

    fn accept(&mut self, node: usize, writer: Writer, mut fact: Fact) -> Fact {
        let author = Author::parse(if writer == Writer::OtherTool { "other" } else { "tool" }).unwrap();
        fact.provenance = Some(Provenance { author, previous_tombstone: None });
        if writer == Writer::Unrecorded {
            return fact;
        }
        let replica = &self.nodes[node];
        let had = replica.facts().flat_map(stamps_of);
        let knew = had.flat_map(|stamp| self.accepted[&stamp].knew.iter().copied().chain([stamp])).collect();
        let has_won = replica.facts().filter(|other| counts(other)).all(|other| other.place() < fact.place());
        let id = fact.transition().map(|transition| transition.id.clone());
        self.accepted.insert(fact.first, Accepted { id, knew, has_won, writer });
        let acceptance = replica.projection.acceptance_of(&fact, UnixNanos::default());
        fact.acceptances = Acceptances::from_iter([Acceptance { by_person: writer == Writer::Person, ..acceptance }]);
        fact
    }

    fn receive(&mut self, node: usize, fact: &Fact) {
        let before = (self.nodes[node].token(), reported(&self.nodes[node]));
        self.nodes[node].receive_after_purge(fact, self.purged_until[node]);
        let (replica, done) = (&self.nodes[node], &self.done);
        if !replica.projection.decisions.is_outdated {
            assert_eq!(replica.projection, Projection::fold(replica.facts()).0, "{done:?}");
        }
        let is_news = replica.projection.is_visible() && reported(replica) != before.1;
        assert!(!is_news || replica.token() != before.0, "the version changes with the report: {done:?}");
        assert!(reported(replica).is_subset(&self.lost_at(replica)), "a false report at {node}: {done:?}");
    }

    /// Rules 1 and 2 of the contract, for the facts of one node.
    fn lost_at(&self, replica: &Replica) -> BTreeSet<Place> {
        let decisions = Vec::from_iter(replica.facts().filter(|fact| counts(fact)));
        let Some(winner) = decisions.iter().max_by_key(|fact| fact.place()) else { return BTreeSet::new() };
        let noted = |fact: &Fact| self.accepted.get(&fact.first);
        let is_lost = |fact: &Fact, own: &Accepted| {
            let [stamps, of_winner] = [fact, winner].map(|of| self.all_stamps_of(of, [fact, winner], replica));
            let settles = |later: &Fact| noted(later).is_none_or(|of| of.has_won && !of.knew.is_disjoint(&stamps));
            let is_person = |fact: &Fact| noted(fact).is_some_and(|of| of.writer == Writer::Person);
            own.has_won
                && fact.posted_status() != winner.posted_status()
                && own.knew.is_disjoint(&of_winner)
                && !decisions.iter().any(|later| later.place() > fact.place() && settles(later))
                && (fact.author() != winner.author() || is_person(fact) || is_person(winner))
        };
        let lost = decisions.iter().filter(|fact| noted(fact).is_some_and(|own| is_lost(fact, own)));
        lost.map(|fact| fact.place()).collect()
    }

    /// Also those that have not reached the node. It does not wait for one that both decisions of a conflict knew, or that a deletion
    /// separates from the lost one.
    fn all_stamps_of(&self, fact: &Fact, conflict @ [lost, _]: [&Fact; 2], replica: &Replica) -> BTreeSet<Timestamp> {
        let id = fact.transition().map(|transition| &transition.id);
        let deletion = replica.projection.tombstone.filter(|deletion| *deletion < lost.first);
        let is_awaited = |stamp: Timestamp| {
            let knew = |fact: &&Fact| self.accepted.get(&fact.first).is_some_and(|of| of.knew.contains(&stamp));
            let is_forgotten = self.was_rolled_back || stamp.time <= self.last_purge();
            Some(stamp) > deletion && !conflict.iter().all(knew) && !is_forgotten
        };
        let retries =
            self.accepted.iter().filter(|(stamp, of)| id.is_some() && of.id.as_ref() == id && is_awaited(**stamp));
        retries.map(|(stamp, _)| *stamp).chain(stamps_of(fact)).collect()
    }

    /// Lets all nodes exchange their facts, the latest first, and returns what they report.
    fn heal(&mut self) -> BTreeSet<Place> {
        let until = self.last_purge();
        self.purged_until = [until; NODES];
        for (from, to) in [(0, 1), (2, 1), (1, 0), (1, 2)].repeat(2) {
            facts_by_stamp(&self.nodes[from]).iter().rev().for_each(|fact| self.receive(to, fact));
            let version = self.nodes[to].token();
            self.nodes[to].purge(until);
            assert_eq!(self.nodes[to].token(), version, "a purge changes no version: {:?}", self.done);
        }
        let ([first, others @ ..], done) = (&self.nodes, &self.done);
        assert!(others.iter().all(|other| other.token() == first.token()), "{done:?}");
        let deletion = first.projection.tombstone;
        if !first.projection.is_visible() && deletion.is_some_and(|deletion| deletion.time <= until) {
            return BTreeSet::new();
        }
        assert!(
            others.iter().all(|other| other.projection.decisions.lost == first.projection.decisions.lost),
            "{done:?}"
        );
        let was_purged = until > UnixNanos::default();
        let is_beyond_purges =
            |place: &Place| !was_purged || (place.stamp().time > until && Some(place.stamp()) > deletion);
        let expected = BTreeSet::from_iter(self.lost_at(first).into_iter().filter(is_beyond_purges));
        assert!(
            self.was_rolled_back || expected.is_subset(&reported(first)),
            "a decision is lost in silence: {done:?}"
        );
        reported(first)
    }

    /// Returns the number of histories, and of those that end with a conflict.
    fn search(&self, steps_left: usize) -> (usize, usize) {
        let mut counts = (1, usize::from(!self.clone().heal().is_empty()));
        let status = u8::try_from(self.done.len() % 2).unwrap();
        let actions = [
            Action::Post(Writer::Person, status, None),
            Action::Post(Writer::Tool, 2, Some(15)),
            Action::Retry(0, None),
            Action::Delete,
            Action::Toggle(0),
            Action::Purge,
            Action::Receive(0, 0),
            Action::Fetch(1),
            Action::OldDisk(0),
        ];
        for (node, action) in
            (0..NODES).flat_map(|node| actions.map(|action| (node, action))).filter(|_| steps_left > 0)
        {
            let mut world = self.clone();
            if world.act(node, action) {
                let below = world.search(steps_left - 1);
                counts = (counts.0 + below.0, counts.1 + below.1);
            }
        }
        counts
    }
}

fn counts(fact: &Fact) -> bool {
    fact.is_decision() && !fact.is_undone()
}

fn actions() -> impl Strategy<Value = Vec<(usize, Action)>> {
    let writer = prop_oneof![
        6 => Just(Writer::Tool),
        6 => Just(Writer::Person),
        6 => Just(Writer::OtherTool),
        1 => Just(Writer::Unrecorded),
    ];
    let age = || prop::option::weighted(0.25, 1..80_u64);
    let action = prop_oneof![
        30 => (writer, 0..3_u8, age()).prop_map(|(writer, status, age)| Action::Post(writer, status, age)),
        12 => (0..4_usize, age()).prop_map(|(back, age)| Action::Retry(back, age)),
        6 => Just(Action::Delete),
        12 => (0..5_usize).prop_map(Action::Toggle),
        2 => Just(Action::Purge),
        24 => (0..2_usize, 0..4_usize).prop_map(|(from, back)| Action::Receive(from, back)),
        10 => (0..2_usize).prop_map(Action::Fetch),
        3 => (0..20_usize).prop_map(Action::OldDisk),
        1 => (0..3_usize).prop_map(Action::RollBack),
    ];
    prop::collection::vec((0..NODES, action), 1..32)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(256, 2_048)))]

    #[test]
    fn every_node_reports_exactly_the_lost_decisions_and_never_another(actions in actions()) {
        World::of(&actions).heal();
    }

    #[test]
    fn one_tool_has_no_conflict_with_itself(actions in actions()) {
        let of_tool = |(node, action)| match action {
            Action::Post(_, status, age) => (node, Action::Post(Writer::Tool, status, age)),
            other => (node, other),
        };
        prop_assert_eq!(World::of(&Vec::from_iter(actions.into_iter().map(of_tool))).heal(), BTreeSet::new());
    }
}

#[test]
fn in_every_short_history_of_three_nodes_the_lost_decisions_are_reported() {
    let (histories, with_conflict) = World::of(&[(0, decide(0))]).search(small_or_long(3, 4));
    assert!(histories > small_or_long(1_000, 10_000) && with_conflict > histories / 10, "{histories}, {with_conflict}");
}

const fn decide(status: u8) -> Action {
    Action::Post(Writer::Person, status, None)
}
