//! The age of a status, compared with the rule as the manual gives it.

use std::cell::Cell;

use super::repairs::signed;
use super::*;

/// What happens next. Statuses and times are few, so that runs form and late posts fall into them.
#[derive(Debug, Clone, Copy)]
enum Step {
    Post {
        status: Option<u8>,
        time: Option<u64>,
        since: Option<u64>,
    },
    Delete,
    /// Undoes or redoes the write with this number.
    Toggle(usize),
    /// Repeats it with an earlier time.
    Backdate(usize, u64),
}

const fn post(status: u8) -> Step {
    Step::Post { status: Some(status), time: None, since: None }
}

/// Every version of every write, in the order in which they were made.
fn versions(steps: &[Step]) -> Vec<Fact> {
    let (mut writes, mut made): (Vec<Fact>, Vec<Fact>) = Default::default();
    for (at, step) in steps.iter().enumerate() {
        let stamp = Timestamp { time: UnixNanos::new(START + at as u64), node: NodeId::new(1) };
        let dated = |time: Option<u64>, body| Fact {
            occurred_at: Place::new(time.map(UnixNanos::new), stamp).occurred_at(),
            ..Fact::new(body, stamp)
        };
        let count = writes.len();
        match *step {
            Step::Post { status, time, since } => {
                let status = status.map(|status| format!("s-{status}"));
                let title = Metadata::parse(status.is_none().then(|| "Title".to_owned()), None).unwrap();
                let transition = Transition::parse("spec", &format!("t-{at}"), status.as_deref(), Vec::new(), title);
                let since = since.filter(|_| status.is_some()).map(UnixNanos::new);
                writes.push(dated(time, Body::Transition(transition.unwrap().with_since(since).unwrap())));
            }
            Step::Delete => writes.push(Fact::new(Body::Deletion(artifact()), stamp)),
            Step::Toggle(write) if count > 0 => {
                let write = &mut writes[write % count];
                *write = signed(write, if write.is_undone() { &Repair::Redo } else { &Repair::Undo }, stamp);
                made.push(write.clone());
            }
            Step::Backdate(write, time) if count > 0 && writes[write % count].transition().is_some() => {
                made.push(dated(Some(time), writes[write % count].body.clone()));
            }
            Step::Toggle(_) | Step::Backdate(..) => {}
        }
        made.extend(writes.get(count).cloned());
    }
    made
}

/// Goes back from the winner, and stops after a `since`, or before another status or a deletion.
fn age_by_the_rule(replica: &Replica) -> Option<UnixNanos> {
    let mut facts = Vec::from_iter(replica.facts().filter(|fact| !fact.is_undone()));
    facts.sort_by_key(|fact| fact.place());
    let life = facts.iter().rev().map_while(|fact| Some((fact.place().time(), fact.transition()?)));
    let statuses = Vec::from_iter(life.filter(|(_, transition)| transition.status.is_some()));
    let mut age = None;
    for (time, transition) in statuses.iter().take_while(|(_, transition)| transition.status == statuses[0].1.status) {
        age = Some(*time);
        if let Some(since) = transition.since {
            return Some(since.min(*time));
        }
    }
    age
}

/// Checks each state on the way.
fn merged(arrivals: &[Fact]) -> Replica {
    let mut replica = Replica::default();
    for fact in arrivals {
        replica.receive(fact);
        assert_eq!(replica.projection.winner.as_ref().map(Winner::since), age_by_the_rule(&replica), "{arrivals:#?}");
        assert_eq!(replica.projection, Projection::fold(replica.facts()).0, "{arrivals:#?}");
    }
    replica
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let time = || START - 5..START + 30;
    let status = prop_oneof![5 => Just(Some(0)), 2 => Just(Some(1)), 6 => Just(None)];
    let step = prop_oneof![
        20 => (status, prop::option::of(time()), prop::option::weighted(0.1, time()))
            .prop_map(|(status, time, since)| Step::Post { status, time, since }),
        1 => Just(Step::Delete),
        12 => (0..40_usize).prop_map(Step::Toggle),
        3 => (0..40_usize, time()).prop_map(|(write, time)| Step::Backdate(write, time)),
    ];
    prop::collection::vec(step, 1..60).prop_map(|steps| [vec![post(0)], steps].concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(128, 1_024)))]

    #[test]
    fn any_order_and_any_repetition_give_the_age_of_the_rule_and_one_version(steps in steps(), picks in picks()) {
        let made = versions(&steps);
        let reversed = Vec::from_iter(made.iter().rev().cloned());
        let [in_order, reversed, shuffled] = [&made, &reversed, &arrivals(&made, &picks)].map(|facts| merged(facts));
        prop_assert_eq!([in_order.token(), in_order.token()], [reversed.token(), shuffled.token()]);
        prop_assert_eq!(in_order, shuffled);
    }

    /// The exception is an undated winner whose first acceptance arrives after its retry. The digests of all releases leave that time out.
    #[test]
    fn the_version_changes_whenever_the_age_does(steps in steps(), picks in picks()) {
        let mut replica = Replica::default();
        for fact in arrivals(&versions(&steps), &picks) {
            let before = (age_by_the_rule(&replica), replica.token());
            let is_first_acceptance = replica.known(&fact).is_some_and(|known| fact.first < known.first);
            replica.receive(&fact);
            let winner = replica.projection.winner.as_ref().map(|winner| winner.place);
            let is_exception = is_first_acceptance && winner == Some(fact.first.into());
            prop_assert!(is_exception || before.0 == age_by_the_rule(&replica) || before.1 != replica.token());
        }
    }
}

fn for_each_order(facts: &mut [Fact], from: usize, check: &mut impl FnMut(&[Fact])) {
    if from == facts.len() {
        return check(facts);
    }
    for next in from..facts.len() {
        facts.swap(from, next);
        for_each_order(facts, from + 1, check);
        facts.swap(from, next);
    }
}

#[test]
fn every_short_history_has_one_age_and_version_in_every_order() {
    let with_since = Step::Post { status: Some(0), time: None, since: Some(START - 1) };
    let choices = [post(0), post(1), with_since, Step::Delete, Step::Toggle(0), Step::Toggle(1)];
    let length: u32 = small_or_full(3, 4);
    for number in 0..choices.len().pow(length) {
        let steps = (0..length).map(|at| choices[number / choices.len().pow(at) % choices.len()]);
        let mut made = versions(&Vec::from_iter([post(0)].into_iter().chain(steps)));
        let expected = merged(&made);
        for_each_order(&mut made, 0, &mut |order| assert_eq!(merged(order), expected));
    }
}

#[test]
fn a_status_that_is_not_repeated_keeps_the_version_of_earlier_releases() {
    for (statuses, is_changed) in [([0, 1], false), ([0, 0], true)] {
        let replica = Replica::of(&versions(&statuses.map(post)));
        let mut earlier = replica.projection.clone();
        earlier.winner.iter_mut().for_each(|winner| winner.run_start = None);
        assert_eq!(earlier.token(&artifact()) != replica.token(), is_changed);
    }
}

/// A history that counts the facts that are read.
#[derive(Default)]
struct Counted {
    facts: BTreeMap<Place, Fact>,
    reads: Cell<usize>,
}

impl Counted {
    fn read(&self, fact: &Fact) -> Fact {
        self.reads.set(self.reads.get() + 1);
        fact.clone()
    }
}

impl History for Counted {
    type Error = Infallible;

    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, Infallible>> {
        let earlier = self.facts.range(..before.unwrap_or(Place::first_after(UnixNanos::new(u64::MAX)))).rev();
        earlier.take_while(move |(place, _)| Some(**place) > after).map(|(_, fact)| Ok(self.read(fact)))
    }

    fn after(&self, place: Place) -> impl Iterator<Item = Result<Fact, Infallible>> {
        self.facts.range(place.successor()..).map(|(_, fact)| Ok(self.read(fact)))
    }
}

fn reads_of(steps: &[Step]) -> usize {
    let (mut history, mut projection, mut gap) = (Counted::default(), Projection::default(), None);
    for fact in versions(steps) {
        let state = (&mut RefRows::default(), &mut Mentions::default(), &mut gap);
        let Ok(merged) = projection.merge(state, history.facts.get(&fact.place()), &fact, &history);
        history.facts.insert(fact.place(), merged.fact.into_owned());
    }
    history.reads.get()
}

#[test]
fn an_ordinary_post_reads_no_history() {
    assert_eq!(reads_of(&[0, 0, 0, 1, 1, 0].map(post)), 0);
}

#[test]
fn an_undo_and_a_redo_read_a_few_facts_for_each_write() {
    const WRITES: usize = 300;
    for job in [[post(0), post(0)], [post(0), post(1)], [post(1), post(0)], [post(0), Step::Delete]] {
        for later in [None, Some(post(0)), Some(post(2))] {
            for is_reversed in [false, true] {
                // Each undo of the latest deletion shows more of the history, and folds all that shows.
                if is_reversed && matches!(job[1], Step::Delete) {
                    continue;
                }
                let posts = job.into_iter().cycle().take(WRITES).chain(later);
                let toggles = (0..WRITES).map(|at| Step::Toggle(if is_reversed { WRITES - 1 - at } else { at }));
                let reads = reads_of(&Vec::from_iter(posts.chain(toggles.clone()).chain(toggles)));
                assert!(reads <= 10 * WRITES, "{job:?}, then {later:?}, reversed: {is_reversed}: {reads} reads");
            }
        }
    }
}
