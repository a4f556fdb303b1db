//! The law of `occurred_at`: if the transitions of an artifact all have different times, then, with the same retirements, its status, title
//! and URL do not depend on the order, the node, the repetition or the time of the posts.
//!
//! Three nodes judge posts, stamp them, exchange facts and purge. The expected status is read from the log, without any of the merge.

use plimsoll_test_size::small_or_full;

use super::*;
use crate::clock::Clock;

const NODES: usize = 3;

/// The time between two entries of the log. The stamps of all posts in between fit in.
const GAP: u64 = 1_000;

/// An entry of the log that the emitters follow.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Entry {
    /// A commit that sets a status, and opens a ref.
    Commit,
    /// A retirement, at a node that has the artifact.
    Retirement,
}

#[derive(Debug, Clone)]
enum Step {
    /// One of the commits so far is posted.
    Post { node: usize, commit: Index, form: Form },
    /// One node sends another some of its facts.
    Tell { from: usize, to: usize, picks: Vec<Index> },
    /// A node purges at once, however recent the retirement is.
    Purge { node: usize },
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Form {
    Original,
    /// A new id, and no status.
    Callback,
    /// The original with its ref resolved.
    Resolved,
    /// The commit's title, under an id of its own and without a status.
    Title,
}

/// Every second commit changes the title, and every third the URL.
fn title_at(time: u64) -> Option<String> {
    (time / GAP).is_multiple_of(2).then(|| format!("Title {time}"))
}

fn url_at(time: u64) -> Option<String> {
    (time / GAP).is_multiple_of(3).then(|| format!("https://forge.example/{time}"))
}

/// Entries, each with the steps until the next.
fn logs() -> impl Strategy<Value = Vec<(Entry, Vec<Step>)>> {
    let node = || 0..NODES;
    let form = prop_oneof![4 => Just(Form::Original), 1 => Just(Form::Callback), 1 => Just(Form::Resolved), 2 => Just(Form::Title)];
    let step = prop_oneof![
        6 => (node(), any::<Index>(), form).prop_map(|(node, commit, form)| Step::Post { node, commit, form }),
        3 => (node(), node(), picks()).prop_map(|(from, to, picks)| Step::Tell { from, to, picks }),
        1 => node().prop_map(|node| Step::Purge { node }),
    ];
    let entry = prop_oneof![3 => Just(Entry::Commit), 1 => Just(Entry::Retirement)];
    prop::collection::vec((entry, prop::collection::vec(step, 0..12)), 1..10)
}

/// `None` for the title of a commit that changes none.
fn transition(time: u64, form: Form) -> Option<Transition> {
    let resolution = (form != Form::Original).then(|| (time, "u".into(), "2026-04-22T18:04:11Z".into()));
    let refs =
        vec![RefDraft { target_repo: "acme/web".into(), idempotency_key: format!("k-{time}").into(), resolution }];
    let (id, status, refs, metadata) = match form {
        Form::Callback => (format!("callback-{time}"), None, refs, Metadata::parse(None, None)),
        Form::Title => (format!("title-{time}"), None, Vec::new(), Metadata::parse(Some(title_at(time)?), None)),
        _ => (format!("t-{time}"), Some(format!("s-{time}")), refs, Metadata::parse(None, url_at(time))),
    };
    Some(Transition::parse("spec", &id, status.as_deref(), refs, metadata.unwrap()).unwrap())
}

struct Node {
    replica: Replica,
    clock: Clock,
    purged_until: UnixNanos,
}

impl Node {
    fn new(number: usize) -> Self {
        let clock = Clock::resume(NodeId::new(number as u64), UnixNanos::default(), std::time::Duration::MAX);
        Self { replica: Replica::default(), clock, purged_until: UnixNanos::default() }
    }

    /// Posts the commit of a time. A callback can be refused.
    fn post(&mut self, now: UnixNanos, time: u64, form: Form) {
        let Some(transition) = transition(time, form) else { return };
        let occurred_at = (form != Form::Callback).then_some(UnixNanos::new(time));
        let fact = Fact { occurred_at, ..Fact::new(Body::Transition(transition.clone()), self.clock.stamp(now)) };
        let submission = Submission {
            transition,
            occurred_at,
            after: None,
            limits: Limits::Usual,
            expectation: Expectation::Any,
            id_scope: IdScope::Tenant,
            by_person: false,
        };
        let replica = &self.replica;
        match judge(&submission, &replica.projection, replica.known(&fact), &replica.rows(&fact)) {
            Ok(Verdict::Repeat) => {}
            Ok(_) => drop(self.replica.receive(&fact)),
            Err(Refusal::UnknownPendingRef { .. } | Refusal::HiddenRef { .. })
                if matches!(form, Form::Callback | Form::Resolved) => {}
            Err(refusal) => panic!("{submission:?}: {refusal}"),
        }
    }

    fn take(&mut self, fact: &Fact) {
        self.clock.observe(UnixNanos::default(), fact.last).unwrap();
        self.replica.receive_after_purge(fact, self.purged_until);
    }

    fn purge(&mut self, until: UnixNanos) {
        self.purged_until = until;
        self.replica.purge(until);
    }
}

struct World {
    nodes: Vec<Node>,
    now: u64,
    /// The times of the commits so far.
    commits: Vec<u64>,
    /// The times of the commits since the latest retirement.
    current: Vec<u64>,
}

impl World {
    fn tick(&mut self) -> UnixNanos {
        self.now += 1;
        UnixNanos::new(self.now)
    }

    fn append(&mut self, entry: Entry) {
        self.now = (self.now + 1).next_multiple_of(GAP);
        if entry == Entry::Commit {
            self.commits.push(self.now);
            self.current.push(self.now);
        } else if let Some(node) = self.nodes.iter_mut().find(|node| node.replica.projection.is_visible()) {
            node.replica.receive(&Fact::new(Body::Deletion(artifact()), node.clock.stamp(UnixNanos::new(self.now))));
            self.current.clear();
        }
    }

    fn take(&mut self, step: &Step) {
        let now = self.tick();
        match step {
            Step::Post { .. } if self.commits.is_empty() => {}
            Step::Post { node, commit, form } => self.nodes[*node].post(now, *commit.get(&self.commits), *form),
            Step::Tell { from, to, picks } => {
                let facts: Vec<Fact> = self.nodes[*from].replica.facts().cloned().collect();
                if !facts.is_empty() {
                    picks.iter().for_each(|pick| self.nodes[*to].take(pick.get(&facts)));
                }
            }
            Step::Purge { node } => self.nodes[*node].purge(now),
        }
    }

    /// Purges everywhere, and exchanges facts until nothing changes.
    fn settle(&mut self) {
        let now = self.tick();
        for round in 0.. {
            assert!(round < 6, "the nodes do not converge");
            let before: Vec<Replica> = self.nodes.iter().map(|node| node.replica.clone()).collect();
            for node in &mut self.nodes {
                before.iter().flat_map(Replica::facts).for_each(|fact| node.take(fact));
                node.purge(now);
            }
            if self.nodes.iter().map(|node| &node.replica).eq(&before) {
                return;
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(128, 512)))]

    #[test]
    fn status_title_and_url_are_those_of_the_log_however_it_is_posted(log in logs(), last_posts in prop::collection::vec(0..NODES, 10)) {
        let nodes = (0..NODES).map(Node::new).collect();
        let mut world = World { nodes, now: 0, commits: Vec::new(), current: Vec::new() };
        for (entry, steps) in &log {
            world.append(*entry);
            steps.iter().for_each(|step| world.take(step));
        }
        // No commit is lost for good: each is posted once more, the oldest last.
        for (commit, node) in world.commits.clone().into_iter().rev().zip(last_posts) {
            let now = world.tick();
            world.nodes[node].post(now, commit, Form::Title);
            world.nodes[node].post(now, commit, Form::Original);
        }
        world.settle();
        for node in &world.nodes {
            let status = node.replica.projection.winner.as_ref().map(|winner| winner.status.to_string());
            prop_assert_eq!(status, world.current.last().map(|time| format!("s-{time}")));
            let latest = |value_at: fn(u64) -> Option<String>| world.current.iter().rev().find_map(|time| value_at(*time));
            prop_assert_eq!(node.replica.projection.metadata(), Metadata::parse(latest(title_at), latest(url_at)).unwrap());
            prop_assert_eq!(&node.replica, &world.nodes[0].replica);
        }
    }

    #[test]
    fn joining_acceptances_of_one_transition_is_commutative_associative_and_idempotent(
        posts in prop::array::uniform3((prop::array::uniform2(prop::option::of(1..3_u64)), prop::option::of(START - 2..START + 2))),
        stamps in Just([0, 2, 4]).prop_shuffle(),
    ) {
        let [a, b, c] = [0, 1, 2].map(|at| {
            let (numbers, time) = posts[at];
            fact(stamps[at], &Act::Transition { id: 0, variant: 0, refs: (0..).zip(numbers).collect(), time })
        });
        let join = |left: &Fact, right: &Fact| left.join(right).fact;
        prop_assert_eq!(a.join(&b), b.join(&a));
        prop_assert!(!a.join(&b).conflict);
        prop_assert_eq!(join(&join(&a, &b), &c), join(&a, &join(&b, &c)));
        prop_assert_eq!(join(&join(&a, &b), &b), join(&a, &b));
        let all = join(&join(&a, &b), &c);
        prop_assert!([&a, &b, &c].into_iter().all(|fact| all.covers(fact)));
        prop_assert_eq!(all.author().unwrap().as_str(), "author-0");
    }
}

/// Counts the facts that a merge reads.
struct Counting<'a>(Vec<Fact>, &'a std::cell::Cell<usize>);

impl History for Counting<'_> {
    type Error = Infallible;

    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, Infallible>> {
        self.0.between(after, before).inspect(|_| self.1.set(self.1.get() + 1))
    }

    fn after(&self, place: Place) -> impl Iterator<Item = Result<Fact, Infallible>> {
        self.0.after(place).inspect(|_| self.1.set(self.1.get() + 1))
    }
}

#[test]
fn a_replay_reads_the_history_a_few_times_and_not_for_each_transition() {
    const TRANSITIONS: u8 = 100;
    // Each has a ref of its own, and one that all of them repeat. Ids from 10 on have no title, which has a winner of its own.
    let at = |first: usize, id: u8, time| {
        fact(
            first + 2 * usize::from(id),
            &Act::Transition { id: id + 10, variant: 0, refs: vec![(id, Some(1)), (TRANSITIONS, Some(1))], time },
        )
    };
    let earlier_stamps: Vec<Fact> = (0..TRANSITIONS).map(|id| at(400, id, None)).collect();
    let earlier_times: Vec<Fact> =
        (0..TRANSITIONS).map(|id| at(2_000, id, Some(START + 150 + u64::from(id)))).collect();
    let hidden: Vec<Fact> = (0..TRANSITIONS).map(|id| at(2_000, id, Some(u64::from(id)))).collect();
    for replay in [earlier_stamps, earlier_times, hidden] {
        for replay in [replay.clone(), replay.into_iter().rev().collect()] {
            let stored = (0..TRANSITIONS).map(|id| at(1_000, id, None)).chain([fact(0, &Act::Tombstone)]);
            let mut replica = Replica::of(&stored.collect::<Vec<_>>());
            let read = std::cell::Cell::new(0);
            for fact in &replay {
                let history = Counting(replica.facts().cloned().collect(), &read);
                let mut projection = replica.projection.clone();
                let (mut mentions, mut gap) = (replica.mentions.clone(), replica.gap);
                let Ok(_) = projection.merge(
                    (&mut replica.rows(fact), &mut mentions, &mut gap),
                    replica.known(fact),
                    fact,
                    &history,
                );
                replica.receive(fact);
            }
            assert!(read.get() <= 3 * usize::from(TRANSITIONS), "{} facts were read", read.get());
        }
    }
}
