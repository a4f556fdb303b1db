//! Undo, redo and erasure, at nodes that have seen different parts of the history.

use std::collections::BTreeSet;

use super::*;

const NODES: usize = 3;

#[derive(Debug, Clone)]
enum Step {
    /// The next act happens at this node.
    Act(usize),
    /// A node repairs one of its facts.
    Repair(usize, Repair, Index),
    /// A node gets any version of any fact.
    Receive(usize, Index),
}

fn erasure(fields: &[&str]) -> Repair {
    let fields = fields.iter().map(|text| Field::parse(text).unwrap()).collect();
    Repair::Erase(Erasure { fields, containing: None })
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let repairs = vec![
        Repair::Undo,
        Repair::Undo,
        Repair::Redo,
        erasure(&["title"]),
        erasure(&["url", "attribute:owner"]),
        erasure(&[]),
    ];
    let step = prop_oneof![
        3 => (0..NODES).prop_map(Step::Act),
        3 => (0..NODES, prop::sample::select(repairs), any::<Index>()).prop_map(|(node, repair, pick)| Step::Repair(node, repair, pick)),
        4 => (0..NODES, any::<Index>()).prop_map(|(node, pick)| Step::Receive(node, pick)),
    ];
    prop::collection::vec(step, 1..50)
}

pub(super) fn signed(fact: &Fact, repair: &Repair, stamp: Timestamp) -> Fact {
    repair.apply(fact, Signature { stamp, author: Author::parse("operator").unwrap() })
}

pub(super) fn deletion(stamp: Timestamp) -> Fact {
    let provenance = Provenance { author: Author::parse("cleaner").unwrap(), previous_tombstone: None };
    Fact { provenance: Some(provenance), ..Fact::new(Body::Deletion(artifact()), stamp) }
}

/// The deletion that a replica of an earlier release makes. It knows only other tombstones.
fn tombstone(replica: &Replica, stamp: Timestamp) -> Fact {
    let previous_tombstone = replica.deletions.get(&None).and_then(Fact::deleted_at);
    let provenance = Provenance { author: Author::parse("cleaner").unwrap(), previous_tombstone };
    Fact { provenance: Some(provenance), ..Fact::new(Body::Tombstone(artifact()), stamp) }
}

/// Every fact that some node has stamped.
fn history(acts: &[Act], steps: &[Step]) -> Vec<Fact> {
    let mut replicas = vec![Replica::default(); NODES];
    let mut acts = acts.iter();
    let mut made: Vec<Fact> = Vec::new();
    for step in [Step::Act(0)].iter().chain(steps) {
        let at = made.len();
        let stamp = fact(at, &Act::Tombstone).first;
        let (node, new) = match step {
            Step::Act(node) => match acts.next() {
                None => continue,
                Some(Act::Tombstone) => (node, tombstone(&replicas[*node], stamp)),
                Some(act) => (node, fact(at, act)),
            },
            Step::Repair(node, repair, pick) => {
                let known = Vec::from_iter(replicas[*node].facts().filter(|fact| fact.last < stamp));
                if known.is_empty() || repair.effect_on(known[pick.index(known.len())], stamp.time) == Effect::None {
                    continue;
                }
                (node, signed(known[pick.index(known.len())], repair, stamp))
            }
            Step::Receive(node, pick) => {
                replicas[*node].receive(pick.get(&made));
                continue;
            }
        };
        // A clock never gives a stamp before one that its node has seen.
        if replicas[*node].projection.seen < Some(stamp) {
            replicas[*node].receive(&new);
            made.push(new);
        } else {
            made.push(made[0].clone());
        }
    }
    made
}

fn id_of(fact: &Fact) -> Option<&TransitionId> {
    fact.transition().map(|transition| &transition.id)
}

fn have_one_key(one: &Fact, other: &Fact) -> bool {
    id_of(one) == id_of(other) && slot_of(one) == slot_of(other)
}

/// The facts that a store would have got if the undone writes and the erased fields had never been posted.
fn without_mistakes(made: &[Fact]) -> Vec<Fact> {
    let mut remaining = Vec::new();
    let is_tombstone = |fact: &Fact| matches!(fact.body, Body::Tombstone(_));
    for fact in made.iter().filter(|fact| is_tombstone(fact) || fact.amendments.is_empty()) {
        let versions = || made.iter().filter(|other| !is_tombstone(fact) && have_one_key(other, fact));
        let latest_mark =
            versions().filter_map(|other| other.amendments.undo_mark()).max_by_key(|mark| mark.signature.stamp);
        if latest_mark.is_some_and(|mark| mark.is_undone) {
            continue;
        }
        let mut fact = fact.clone();
        let erased =
            BTreeSet::from_iter(versions().flat_map(|other| other.amendments.erased()).map(|(field, _)| field));
        if let Body::Transition(transition) = &mut fact.body {
            erased.into_iter().for_each(|field| transition.metadata.erase(field));
        }
        remaining.push(fact);
    }
    remaining
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(64, 512)))]

    #[test]
    fn joining_repaired_facts_is_commutative_associative_and_idempotent(
        acts in acts_without_conflicts(),
        steps in steps(),
        picks in prop::array::uniform3(any::<Index>()),
        are_reduced in prop::array::uniform3(prop::bool::weighted(0.3)),
    ) {
        let made = history(&acts, &steps);
        let versions = Vec::from_iter(made.iter().filter(|fact| have_one_key(fact, picks[0].get(&made))));
        let [a, b, c] = &[0, 1, 2].map(|at| {
            let version = *picks[at].get(&versions);
            if are_reduced[at] { version.reduced() } else { version.clone() }
        });
        let join = |left: &Fact, right: &Fact| left.join(right).fact;
        prop_assert_eq!(join(a, b), join(b, a));
        prop_assert_eq!(join(&join(a, b), c), join(a, &join(b, c)));
        prop_assert_eq!(&join(a, a), a);
        prop_assert!(join(a, b).covers(a) && join(a, b).covers(b));
    }

    #[test]
    fn the_order_and_number_of_repairs_do_not_matter(
        acts in acts_without_conflicts(),
        steps in steps(),
        left in picks(),
        right in picks(),
    ) {
        let made = history(&acts, &steps);
        let [left, right] = [left, right].map(|picks| Replica::of(&arrivals(&made, &picks)));
        prop_assert_eq!(left.token(), right.token());
        prop_assert_eq!(left, right);
    }

    #[test]
    fn replicas_converge_and_keep_all_erasures_even_if_an_id_has_several_contents(
        acts in acts(),
        steps in steps(),
        left in picks(),
        right in picks(),
    ) {
        let made = history(&acts, &steps);
        let [left, right] = [left, right].map(|picks| Replica::of(&arrivals(&made, &picks)));
        let [left, right] = [(&left, &right), (&right, &left)].map(|(own, theirs)| {
            Replica::of(&own.facts().chain(theirs.facts()).cloned().collect::<Vec<_>>())
        });
        for fact in &made {
            for (field, _) in fact.amendments.erased() {
                let stands = left.known(fact).and_then(Fact::transition).unwrap();
                prop_assert!(!stands.metadata.names(field), "{field} is back in {stands:?}");
            }
        }
        prop_assert_eq!(left, right);
    }

    #[test]
    fn merging_repairs_one_by_one_equals_folding_from_scratch(acts in acts(), steps in steps(), picks in picks()) {
        let mut replica = Replica::default();
        for fact in arrivals(&history(&acts, &steps), &picks) {
            let before = replica.token();
            let merge = replica.receive(&fact);
            let (projection, rows) = Projection::fold(replica.facts());
            let refs: BTreeMap<_, _> = rows.changed().map(|(key, state)| (key.clone(), state.clone())).collect();
            prop_assert_eq!(&projection, &replica.projection);
            prop_assert_eq!(&refs, &replica.refs);
            prop_assert_eq!(merge == Merge::Advanced, replica.token() != before);
            prop_assert!(replica.projection.seen >= before.map(|token| token.stamp).max(Some(fact.last)));
        }
    }

    #[test]
    fn the_values_are_those_of_a_store_that_never_got_what_is_undone_or_erased(
        acts in acts_without_conflicts(),
        steps in steps(),
        picks in picks(),
    ) {
        let made = history(&acts, &steps);
        let repaired = Replica::of(&arrivals(&made, &picks));
        let untouched = Replica::of(&without_mistakes(&made));
        prop_assert_eq!(&repaired.projection.winner, &untouched.projection.winner);
        prop_assert_eq!(&repaired.projection.registers, &untouched.projection.registers);
        prop_assert_eq!(&repaired.refs, &untouched.refs);
    }

    /// The old disk has any of the versions, and each of the two may have purged or not when they meet.
    #[test]
    fn a_purge_changes_no_version_and_an_old_disk_brings_back_nothing_that_is_undone_or_erased(
        acts in acts_without_conflicts(),
        steps in steps(),
        old in picks(),
        comes_back in any::<bool>(),
    ) {
        let stamp = |time| Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) };
        let made = history(&acts, &steps);
        let mut never_purged = Replica::of(&made);
        never_purged.receive(&deletion(stamp(5_000)));
        let mut replica = never_purged.clone();
        replica.purge(stamp(5_000).time);
        prop_assert_eq!(Projection::fold(replica.facts()).0, never_purged.projection.clone());
        prop_assert!(replica.transitions.values().all(|fact| fact.is_remainder && !fact.amendments.is_empty()));
        let purged = replica.clone();
        if comes_back {
            let post = Fact { first: stamp(6_000), last: stamp(6_000), ..fact(0, &act(9, Vec::new())) };
            replica.receive(&post);
            never_purged.receive(&post);
        }
        for pick in &old {
            replica.receive_after_purge(pick.get(&made), stamp(5_000).time);
        }
        prop_assert_eq!(&replica.projection, &never_purged.projection);
        prop_assert!(comes_back || replica == purged);
        for (id, fact) in &replica.transitions {
            prop_assert_eq!(&fact.amendments, &never_purged.transitions[id].amendments);
            let metadata = &fact.transition().unwrap().metadata;
            prop_assert!(fact.amendments.erased().all(|(field, _)| !metadata.names(field)));
        }
    }

    #[test]
    fn undoing_a_deletion_gives_the_values_without_it_and_redoing_it_those_with_it(
        acts in acts_without_conflicts(),
        deleted_after in any::<Index>(),
        is_tombstone in any::<bool>(),
    ) {
        let mut replica = Replica::default();
        let mut never_deleted = Replica::default();
        let mut slot = None;
        let last_deletion = deleted_after.index(acts.len());
        for (at, act) in acts.iter().enumerate() {
            let fact = fact(2 * at, act);
            let fact = match act {
                Act::Transition { .. } if at != last_deletion => fact,
                Act::Tombstone if is_tombstone && at > last_deletion => continue,
                _ if is_tombstone && at == last_deletion => tombstone(&replica, fact.first),
                Act::Tombstone if at != last_deletion => tombstone(&replica, fact.first),
                _ => deletion(fact.first),
            };
            if at == last_deletion {
                slot = slot_of(&fact);
            }
            replica.receive(&fact);
            if at != last_deletion {
                never_deleted.receive(&fact);
            }
        }
        let deleted = replica.clone();
        for (time, repair, expected) in [(5_000, Repair::Undo, &never_deleted), (5_001, Repair::Redo, &deleted)] {
            let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) };
            replica.receive(&signed(&replica.deletions[&slot].clone(), &repair, stamp));
            prop_assert_eq!(&replica.projection, &Projection { seen: Some(stamp), has_undo_marks: !is_tombstone, ..expected.projection.clone() });
            prop_assert_eq!(&replica.refs, &expected.refs);
        }
    }
}

#[test]
fn the_undo_of_a_tombstone_covers_concurrent_ones_and_loses_to_a_later_one() {
    let stamp = |time| Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) };
    let posted = Replica::of(&facts(&[act(0, Vec::new())]));
    let [own, concurrent, later] = [2_000, 2_001, 2_003].map(|time| tombstone(&posted, stamp(time)));
    let undone = signed(&own, &Repair::Undo, stamp(2_002));
    for (arrivals, is_visible) in [
        ([&own, &undone, &concurrent], true),
        ([&concurrent, &undone, &own], true),
        ([&own, &undone, &later], false),
        ([&later, &own, &undone], false),
    ] {
        let mut replica = posted.clone();
        for fact in arrivals {
            replica.receive(fact);
        }
        assert_eq!(replica.projection.is_visible(), is_visible, "{arrivals:?}");
    }
}
