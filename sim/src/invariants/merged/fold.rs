//! The rules of the merge in `docs/concepts.md`, applied to all transitions of an artifact at once.
//!
//! This must share no code with the product's merge, or a fault would be in both.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::edits::{ProducedRef, RefName, State, Transition};

/// The time of a stamp, without its node.
pub(super) fn time_of(stamp: &str) -> &str {
    stamp.split('/').next().unwrap_or_default()
}

/// Rules 1 and 2: transitions are ordered by their time, and then by their stamp.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place<'a> {
    time: &'a str,
    stamp: &'a str,
}

fn place_of(transition: &Transition) -> Place<'_> {
    let stamp = &transition.stamp;
    Place { time: transition.occurred_at.as_deref().unwrap_or(time_of(stamp)), stamp }
}

/// Rule 4: the transitions that a tombstone does not hide, the latest first.
pub(crate) fn visible(mut transitions: Vec<Transition>, tombstone: Option<&str>) -> Vec<Transition> {
    if let Some(stamp) = tombstone {
        transitions.retain(|transition| place_of(transition) > Place { time: time_of(stamp), stamp });
    }
    transitions.sort_by(|one, other| place_of(other).cmp(&place_of(one)));
    transitions
}

/// The state that the visible transitions give. `None` if none of them has a status.
pub(crate) fn state(history: &[Transition]) -> Option<State> {
    let winner = history.iter().find(|transition| transition.content.status.is_some())?;
    let mut state = State {
        transition_id: winner.id.clone(),
        status: winner.content.status.clone()?,
        since: since(history, winner)?.to_owned(),
        title: history.iter().find_map(|transition| transition.content.title.clone()),
        url: history.iter().find_map(|transition| transition.content.url.clone()),
        produced_refs: refs(history),
        ..State::default()
    };
    let mut removed = BTreeSet::new();
    for Transition { content, .. } in history.iter().rev() {
        state.attributes.extend(content.attributes.clone());
        for name in content.restored_refs.iter().flat_map(|name| with_same_url(name, &state.produced_refs)) {
            removed.remove(&name);
        }
        removed.extend(content.removed_refs.iter().flat_map(|name| with_same_url(name, &state.produced_refs)));
    }
    state.attributes.retain(|_, value| !value.is_null());
    state.removed_refs = removed.into_iter().collect();
    Some(state)
}

/// The age of the status. It goes back over the repeats of the winner's status, as far as the latest one with a `since` of its own.
fn since<'a>(history: &'a [Transition], winner: &Transition) -> Option<&'a str> {
    let with_status = history.iter().filter(|transition| transition.content.status.is_some());
    let repeats = with_status.take_while(|transition| transition.content.status == winner.content.status);
    let repeats = Vec::from_iter(repeats);
    let start = repeats.iter().find(|transition| transition.content.since.is_some()).or(repeats.last())?;
    let time = place_of(start).time;
    Some(start.content.since.as_deref().map_or(time, |since| since.min(time)))
}

/// A name, and those of the other refs to the same pull request.
fn with_same_url(name: &RefName, refs: &[ProducedRef]) -> Vec<RefName> {
    let number = refs.iter().find(|produced| produced.name == *name).and_then(ProducedRef::number);
    let is_same = |other: &&ProducedRef| {
        number.is_some() && other.number() == number && other.name.target_repo == name.target_repo
    };
    refs.iter().filter(is_same).map(|other| other.name.clone()).chain([name.clone()]).collect()
}

/// Rule 3: a resolved ref beats a pending one. Of two resolutions, the later stamp wins, whatever the places are.
fn refs(history: &[Transition]) -> Vec<ProducedRef> {
    let mut by_stamp: Vec<&Transition> = history.iter().collect();
    by_stamp.sort_by_key(|transition| &transition.stamp);
    let mut refs: BTreeMap<&RefName, &ProducedRef> = BTreeMap::new();
    for produced in by_stamp.into_iter().flat_map(|transition| &transition.content.produced_refs) {
        if produced.number().is_some() || !refs.contains_key(&produced.name) {
            refs.insert(&produced.name, produced);
        }
    }
    refs.into_values().cloned().collect()
}
