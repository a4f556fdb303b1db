//! The laws of the merge, as properties.
//!
//! A small universe on purpose: six transition ids with two contents each, three refs, three nodes. Almost every run
//! then holds retries from other nodes, content conflicts, resolutions that disagree, repeated statuses and deletions. Half of the transitions have a
//! time, some have a title, a URL, attributes, removals or marks of refs, and some are callbacks.

mod age;
mod attributes;
mod legion;
mod lost;
mod order;
mod repairs;
mod small_repairs;

use std::collections::BTreeMap;
use std::convert::Infallible;

use plimsoll_test_size::small_or_full;
use proptest::prelude::*;
use proptest::sample::Index;

use super::*;
use crate::id::{ArtifactId, Author, NodeId, TransitionId};
use crate::timestamp::{Timestamp, UnixNanos};

/// The operation at one stamp.
#[derive(Debug, Clone)]
enum Act {
    /// A transition with the status `s-{id % 2}-{variant}`, or without one for [`CALLBACK`].
    Transition {
        id: u8,
        variant: u8,
        refs: Vec<(u8, Option<u64>)>,
        time: Option<u64>,
    },
    /// A deletion as earlier releases store it.
    Tombstone,
    Deletion,
}

const CALLBACK: u8 = 2;

/// The time of the first stamp.
const START: u64 = 1_000;

/// A transition without a time.
const fn act(id: u8, refs: Vec<(u8, Option<u64>)>) -> Act {
    Act::Transition { id, variant: 0, refs, time: None }
}

fn deletions() -> impl Strategy<Value = Act> {
    prop_oneof![1 => Just(Act::Tombstone), 2 => Just(Act::Deletion)]
}

/// Acts in which an id can have several contents.
fn acts() -> impl Strategy<Value = Vec<Act>> {
    let refs = prop::collection::btree_map(0..3_u8, prop::option::of(1..3_u64), 0..3)
        .prop_map(|refs| refs.into_iter().collect::<Vec<_>>());
    let time = || prop::option::of(START - 2..START + 8);
    let act = prop_oneof![
        8 => (0..6_u8, 0..2_u8, refs, time()).prop_map(|(id, variant, refs, time)| Act::Transition { id, variant, refs, time }),
        2 => (0..6_u8, 0..3_u8, 1..3_u64, time())
            .prop_map(|(id, key, number, time)| Act::Transition { id, variant: CALLBACK, refs: vec![(key, Some(number))], time }),
        1 => deletions(),
    ];
    prop_oneof![prop::collection::vec(act, 1..16), acts_without_conflicts()]
}

/// Acts in which each id is one transition, however far its refs are resolved and whichever time it has.
fn acts_without_conflicts() -> impl Strategy<Value = Vec<Act>> {
    let numbers = prop::array::uniform2(prop::option::of(1..3_u64));
    let transition = (0..6_u8, numbers, prop::option::of(START - 2..START + 8)).prop_map(|(id, numbers, time)| {
        let variant = if id == 5 { CALLBACK } else { 0 };
        let numbers = numbers.map(|number| number.or((variant == CALLBACK).then_some(1)));
        let refs = [id % 3, (id + 1) % 3].into_iter().zip(numbers).take(usize::from(id % 3)).collect();
        Act::Transition { id, variant, refs, time }
    });
    prop::collection::vec(prop_oneof![8 => transition, 1 => deletions()], 1..16)
}

/// Acts whose result does not depend on their order. An id with several contents gets no time and no callback: those are lost if they
/// meet a third content first.
fn acts_for_any_order() -> impl Strategy<Value = Vec<Act>> {
    let contents = |act| match act {
        Act::Transition { id, variant, refs, .. } if variant != CALLBACK => {
            let number = |key: u8| (key + id + variant).is_multiple_of(2).then_some(u64::from(variant) + 1);
            Act::Transition {
                id,
                variant,
                refs: refs.into_iter().map(|(key, _)| (key, number(key))).collect(),
                time: None,
            }
        }
        Act::Transition { .. } => Act::Deletion,
        deletion => deletion,
    };
    prop_oneof![acts().prop_map(move |acts| acts.into_iter().map(contents).collect()), acts_without_conflicts()]
}

fn artifact() -> ArtifactId {
    ArtifactId::parse("spec").unwrap()
}

/// The fact of the act at place `at`: each place has a stamp of its own.
fn fact(at: usize, act: &Act) -> Fact {
    let at = at as u64;
    let stamp = Timestamp { time: UnixNanos::new(START + at / 2), node: NodeId::new(at % 3) };
    let Act::Transition { id, variant, refs, time } = act else {
        let kind = if matches!(act, Act::Tombstone) { Body::Tombstone } else { Body::Deletion };
        return Fact::new(kind(artifact()), stamp);
    };
    let refs = refs.iter().map(|(key, number)| RefDraft {
        target_repo: "acme/web".into(),
        idempotency_key: format!("k-{key}").into(),
        resolution: number.map(|number| (number, "u".into(), "2026-04-22T18:04:11Z".into())),
    });
    let status = (*variant != CALLBACK).then(|| format!("s-{}-{variant}", id % 2));
    let title = matches!(id, 2 | 3 | 5).then(|| format!("Title {}", id % 3 + variant));
    let metadata = Metadata::parse(title, matches!(id, 4 | 5).then(|| format!("https://forge.example/{id}"))).unwrap();
    let metadata = attributes::added_to(metadata, *id, *variant);
    let since = (*id == 4 && status.is_some()).then(|| UnixNanos::new(START + u64::from(*variant)));
    let transition = Transition::parse("spec", &format!("t-{id}"), status.as_deref(), refs.collect(), metadata)
        .unwrap()
        .with_since(since)
        .unwrap();
    let author = Author::parse(format!("author-{at}")).unwrap();
    Fact {
        occurred_at: Place::new(time.map(UnixNanos::new), stamp).occurred_at(),
        provenance: Some(Provenance { author, previous_tombstone: None }),
        ..Fact::new(Body::Transition(transition), stamp)
    }
}

fn placed<Value>((value, by): (Value, Decider)) -> Placed<Value> {
    Placed { place: by.place, value }
}

fn facts(acts: &[Act]) -> Vec<Fact> {
    acts.iter().enumerate().map(|(at, act)| fact(at, act)).collect()
}

/// The facts in another order, some of them several times.
fn arrivals(facts: &[Fact], picks: &[Index]) -> Vec<Fact> {
    let mut arrivals: Vec<Fact> = picks.iter().map(|pick| pick.get(facts).clone()).collect();
    let missing: Vec<Fact> = facts.iter().filter(|fact| !arrivals.contains(fact)).cloned().collect();
    arrivals.extend(missing);
    arrivals
}

fn picks() -> impl Strategy<Value = Vec<Index>> {
    prop::collection::vec(any::<Index>(), 0..24)
}

/// A replica as a store keeps it: facts, state, rows of refs.
#[derive(Debug, Clone, Default)]
struct Replica {
    transitions: BTreeMap<TransitionId, Fact>,
    /// By [`slot_of`].
    deletions: BTreeMap<Option<Timestamp>, Fact>,
    projection: Projection,
    refs: BTreeMap<RefKey, RefState>,
    mentions: Mentions,
    gap: Option<Gap>,
}

/// Each deletion has a key of its own, and all tombstones share one.
fn slot_of(deletion: &Fact) -> Option<Timestamp> {
    matches!(deletion.body, Body::Deletion(_)).then_some(deletion.first)
}

impl PartialEq for Replica {
    fn eq(&self, other: &Self) -> bool {
        let [own, theirs] = [self, other].map(|of| (&of.transitions, &of.deletions, &of.projection, &of.refs));
        own == theirs
    }
}

impl History for Vec<Fact> {
    type Error = Infallible;

    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, Infallible>> {
        let mut facts = self.clone();
        facts.retain(|fact| Some(fact.place()) > after && before.is_none_or(|before| fact.place() < before));
        facts.sort_by_key(Fact::place);
        facts.into_iter().rev().map(Ok)
    }

    fn after(&self, place: Place) -> impl Iterator<Item = Result<Fact, Infallible>> {
        Vec::from_iter(self.between(Some(place), None)).into_iter().rev()
    }
}

impl Replica {
    fn of(arrivals: &[Fact]) -> Self {
        let mut replica = Self::default();
        for fact in arrivals {
            replica.receive(fact);
        }
        replica
    }

    fn facts(&self) -> impl Iterator<Item = &Fact> + Clone {
        self.transitions.values().chain(self.deletions.values())
    }

    fn known(&self, fact: &Fact) -> Option<&Fact> {
        fact.transition()
            .map_or_else(|| self.deletions.get(&slot_of(fact)), |transition| self.transitions.get(&transition.id))
    }

    /// The rows that a store loads for a fact.
    fn rows(&self, fact: &Fact) -> RefRows {
        let mut rows = RefRows::default();
        for produced in fact.refs().iter().chain(self.known(fact).map(Fact::refs).unwrap_or_default()) {
            if let Some(state) = self.refs.get(&produced.key) {
                rows.load(produced.key.clone(), state.clone());
            }
        }
        rows
    }

    fn receive(&mut self, fact: &Fact) -> Merge {
        let known = self.known(fact).cloned();
        let mut rows = self.rows(fact);
        let history: Vec<Fact> = self.facts().cloned().collect();
        let Ok(merged) =
            self.projection.merge((&mut rows, &mut self.mentions, &mut self.gap), known.as_ref(), fact, &history);
        if rows.is_replaced() {
            self.refs.clear();
        }
        self.refs.retain(|key, _| rows.removed().all(|removed| removed != key));
        self.refs.extend(rows.changed().map(|(key, state)| (key.clone(), state.clone())));
        if merged.merge != Merge::Duplicate {
            match merged.fact.transition() {
                Some(transition) => drop(self.transitions.insert(transition.id.clone(), Fact::clone(&merged.fact))),
                None => drop(self.deletions.insert(slot_of(fact), merged.fact.into_owned())),
            }
        }
        merged.merge
    }

    /// Receives a fact as a store does that has purged up to a time.
    fn receive_after_purge(&mut self, fact: &Fact, until: UnixNanos) {
        if let Some(part) = self.projection.unpurged_part(self.known(fact), fact, until) {
            self.receive(&part);
        }
    }

    fn purge(&mut self, until: UnixNanos) {
        let Self { transitions, projection, .. } = self;
        let before = transitions.clone();
        transitions.retain(|_, fact| {
            let purge = projection.purge_of(fact, until);
            if purge == Purge::Reduce {
                *fact = fact.reduced();
            }
            purge != Purge::Remove
        });
        if *transitions != before {
            projection.decisions.forget_purged();
        }
    }

    fn token(&self) -> Option<Token> {
        self.projection.token(&artifact())
    }

    /// The state as a client sees it.
    fn visible(&self) -> Visible {
        let content = |state: &RefState| match state {
            RefState::Pending => None,
            RefState::Resolved { resolution, .. } => Some(resolution.clone()),
        };
        Visible {
            seen: self.projection.seen,
            winner: self.projection.winner.as_ref().map(|winner| {
                (winner.transition.clone(), winner.status.as_str().to_owned(), winner.place.occurred_at())
            }),
            inherited_since: self.projection.winner.as_ref().and_then(Winner::inherited_since),
            refs: self.refs.iter().map(|(key, state)| (key.clone(), content(state))).collect(),
            metadata: self.projection.metadata(),
        }
    }
}

#[derive(Debug, PartialEq)]
struct Visible {
    seen: Option<Timestamp>,
    winner: Option<(TransitionId, String, Option<UnixNanos>)>,
    inherited_since: Option<UnixNanos>,
    refs: Vec<(RefKey, Option<Resolution>)>,
    metadata: Metadata,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(128, 512)))]

    #[test]
    fn joining_is_commutative_associative_and_idempotent(acts in prop::collection::vec((0..3_usize, 0..2_u8), 3)) {
        // One transition id, two contents, three stamps: one stamp with two contents is among them.
        let of = |(at, variant): (usize, u8)| fact(at, &Act::Transition { id: 0, variant, refs: vec![], time: None });
        let facts: Vec<Fact> = acts.into_iter().map(of).collect();
        let join = |left: &Fact, right: &Fact| left.join(right).fact;
        let a = &facts[0];
        let b = &facts[1];
        let c = &facts[2];
        prop_assert_eq!(a.join(b), b.join(a));
        prop_assert_eq!(join(&join(a, b), c), join(a, &join(b, c)));
        prop_assert_eq!(join(a, a), a.clone());
        prop_assert_eq!(join(&join(a, b), b), join(a, b));
    }

    #[test]
    fn the_order_and_number_of_arrivals_do_not_matter(acts in acts_for_any_order(), left in picks(), right in picks()) {
        let facts = facts(&acts);
        let left = Replica::of(&arrivals(&facts, &left));
        let right = Replica::of(&arrivals(&facts, &right));
        prop_assert_eq!(left.token(), right.token());
        prop_assert_eq!(left, right);
    }

    /// Also where an id has several contents, times and resolutions.
    #[test]
    fn replicas_that_exchange_their_facts_converge(acts in acts(), left in picks(), right in picks()) {
        let facts = facts(&acts);
        let [left, right] = [left, right].map(|picks| Replica::of(&arrivals(&facts, &picks)));
        let [left, right] = [(&left, &right), (&right, &left)].map(|(own, theirs)| {
            Replica::of(&own.facts().chain(theirs.facts()).cloned().collect::<Vec<_>>())
        });
        prop_assert_eq!(left, right);
    }

    /// The explanation agrees with the fold, and names the conflicting transitions.
    #[test]
    fn the_explanation_agrees_with_the_fold(acts in acts(), picks in picks()) {
        let replica = Replica::of(&arrivals(&facts(&acts), &picks));
        let visible = replica.facts().filter(|fact| Some(fact.place()) > replica.projection.floor());
        let explanation = explain(visible.clone());
        let winner = explanation.status.map(|(status, by)| (by.place, by.transition, status));
        prop_assert_eq!(winner, replica.projection.winner.clone().map(|winner| (winner.place, winner.transition, winner.status)));
        let registers = Registers {
            title: explanation.title.map(placed),
            url: explanation.url.map(placed),
            attributes: explanation.attributes.into_iter().map(|(name, decided)| (name, placed(decided))).collect(),
            ref_marks: explanation.ref_marks.into_iter().map(|(key, decided)| (key, placed(decided))).collect(),
        };
        prop_assert_eq!(&registers, &replica.projection.registers);
        let explained: BTreeMap<_, _> =
            explanation.refs.iter().map(|decided| (decided.key.clone(), decided.state())).collect();
        let content = |refs: &BTreeMap<RefKey, RefState>| {
            refs.iter().map(|(key, state)| match state {
                RefState::Pending => (key.clone(), None),
                RefState::Resolved { resolution, stamp } => (key.clone(), Some((resolution.clone(), *stamp))),
            }).collect::<Vec<_>>()
        };
        prop_assert_eq!(content(&explained), content(&replica.refs));
        for decided in explanation.refs {
            let said = |resolution: &Resolution| visible.clone().any(|fact| {
                let refs = fact.transition().map(Transition::refs).unwrap_or_default();
                refs.iter().any(|produced| produced.key == decided.key && produced.resolution.as_ref() == Some(resolution))
            });
            let standing = decided.resolution.as_ref();
            for (by, resolution) in &decided.disputed {
                prop_assert!(said(resolution) && by.place.stamp() < decided.by.place.stamp());
                prop_assert!(!resolution.agrees_with(standing.unwrap()));
            }
            let numbers = [1, 2].map(|number| said(&Resolution { number, url: "u".into(), created_at: "2026-04-22T18:04:11Z".into() }));
            prop_assert_eq!(numbers == [true, true], !decided.disputed.is_empty());
        }
    }

    #[test]
    fn merging_one_by_one_equals_folding_from_scratch(acts in acts(), picks in picks()) {
        let mut replica = Replica::default();
        for fact in arrivals(&facts(&acts), &picks) {
            replica.receive(&fact);
            let (projection, rows) = Projection::fold(replica.facts());
            let refs: BTreeMap<_, _> = rows.changed().map(|(key, state)| (key.clone(), state.clone())).collect();
            prop_assert_eq!(&projection, &replica.projection);
            prop_assert_eq!(&refs, &replica.refs);
        }
    }

    #[test]
    fn tokens_are_equal_if_and_only_if_states_are(acts in acts(), left in picks(), right in picks()) {
        let facts = facts(&acts);
        let some = |picks: &[Index]| -> Vec<Fact> { picks.iter().map(|pick| pick.get(&facts).clone()).collect() };
        let left = Replica::of(&some(&left));
        let right = Replica::of(&some(&right));
        prop_assert_eq!(left.token() == right.token(), left.visible() == right.visible());
    }

    #[test]
    fn the_merge_outcome_matches_the_change_of_state(acts in acts(), picks in picks()) {
        let mut replica = Replica::default();
        for fact in arrivals(&facts(&acts), &picks) {
            let before = replica.clone();
            match replica.receive(&fact) {
                Merge::Advanced => prop_assert_ne!(before.token(), replica.token()),
                Merge::Absorbed => {
                    prop_assert_eq!(before.token(), replica.token());
                    prop_assert!(before != replica);
                }
                Merge::Duplicate => prop_assert_eq!(&before, &replica),
            }
        }
    }

    #[test]
    fn the_stamp_of_the_token_never_goes_back(acts in acts(), picks in picks()) {
        let mut replica = Replica::default();
        for fact in arrivals(&facts(&acts), &picks) {
            let before = replica.token().map(|token| token.stamp);
            replica.receive(&fact);
            prop_assert!(replica.token().map(|token| token.stamp) >= before);
            prop_assert!(replica.token().is_some_and(|token| token.stamp >= fact.last));
        }
    }

    #[test]
    fn a_late_retry_never_wins(acts in acts_for_any_order(), retried in any::<Index>()) {
        let facts = facts(&acts);
        let mut replica = Replica::of(&facts);
        let mut retry = retried.get(&facts).clone();
        let late = Timestamp { time: UnixNanos::new(1_000_000), node: NodeId::new(2) };
        (retry.first, retry.last) = (late, late);
        let Some(transition) = retry.transition() else { return Ok(()) };
        let stands = replica.transitions[&transition.id].body.clone();
        let before = replica.visible();
        replica.receive(&retry);
        let after = replica.visible();
        prop_assert_eq!(before.winner, after.winner);
        prop_assert_eq!(before.refs, after.refs);
        prop_assert_eq!(after.seen, Some(late));
        prop_assert_eq!(&replica.transitions[&transition.id].body, &stands);
    }

    #[test]
    fn a_resolved_ref_never_becomes_pending(acts in acts(), picks in picks()) {
        // Each id once: a content conflict may rightly take back the resolution that lost.
        let once = |acts: Vec<Act>| -> Vec<Act> {
            let no_tombstone = acts.into_iter().filter(|act| matches!(act, Act::Transition { .. }));
            let renumber = |(at, act)| match act {
                Act::Transition { variant, refs, time, .. } => Act::Transition { id: u8::try_from(at).unwrap(), variant, refs, time },
                deletion => deletion,
            };
            no_tombstone.enumerate().map(renumber).collect()
        };
        let facts = facts(&once(acts));
        prop_assume!(!facts.is_empty());
        let mut replica = Replica::default();
        for fact in arrivals(&facts, &picks) {
            let before = replica.refs.clone();
            replica.receive(&fact);
            for (key, state) in before {
                if let RefState::Resolved { stamp, .. } = state {
                    let Some(RefState::Resolved { stamp: after, .. }) = replica.refs.get(&key) else {
                        return Err(TestCaseError::fail(format!("{key:?} went back to pending")));
                    };
                    prop_assert!(*after >= stamp);
                }
            }
        }
    }

    #[test]
    fn a_tombstone_hides_what_is_older_and_nothing_else(acts in acts(), picks in picks()) {
        let replica = Replica::of(&arrivals(&facts(&acts), &picks));
        let statuses = replica.transitions.values().filter(|fact| fact.transition().unwrap().status.is_some());
        let expected = statuses.max_by_key(|fact| fact.place()).filter(|fact| Some(fact.place()) > replica.projection.floor());
        prop_assert_eq!(
            replica.projection.winner.as_ref().map(|winner| &winner.transition),
            expected.and_then(Fact::transition).map(|transition| &transition.id),
        );
    }
}

#[test]
fn two_regions_with_the_same_state_hand_out_the_same_token() {
    let facts = facts(&[act(0, vec![(0, None)]), act(1, vec![(0, Some(7))])]);
    let here = Replica::of(&facts);
    let there = Replica::of(&[facts[1].clone(), facts[0].clone()]);
    assert_eq!(here.token().unwrap().to_text(), there.token().unwrap().to_text());
}

#[test]
fn a_late_older_fact_changes_the_token_and_not_its_stamp() {
    let facts = facts(&[act(0, vec![(0, None)]), act(1, vec![])]);
    let mut replica = Replica::of(&facts[1..]);
    let before = replica.token().unwrap();
    assert_eq!(replica.receive(&facts[0]), Merge::Advanced);
    let after = replica.token().unwrap();
    assert_eq!(before.stamp, after.stamp);
    assert_ne!(before.digest, after.digest);
}

/// The bytes that go into a digest are part of the contract: two versions in one cluster have to agree on them.
#[test]
fn the_digest_of_a_known_state_is_stable() {
    let replica = Replica::of(&facts(&[act(0, vec![(0, None), (1, None)]), act(1, vec![(1, Some(2))])]));
    assert_eq!(
        replica.token().unwrap().to_text(),
        "1970-01-01T00:00:00.000001000+00:00/0000000000000001/6949767353ae8536",
    );
}
