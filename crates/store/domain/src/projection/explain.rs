//! Explains a projection: which fact decided each field, and over which others.

use std::collections::BTreeMap;

use super::attribute::{AttributeName, AttributeValue};
use super::fact::Fact;
use super::metadata::RefMark;
use super::place::Place;
use super::produced_refs::{RefKey, RefState, Resolution};
use super::transition::Transition;
use crate::id::{Author, DocumentUrl, Status, Title, TransitionId};

/// The deciding transition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decider {
    pub transition: TransitionId,
    pub place: Place,
    pub author: Option<Author>,
}

impl Decider {
    /// `None` for a tombstone.
    pub fn of(fact: &Fact) -> Option<Self> {
        Some(Self { transition: fact.transition()?.id.clone(), place: fact.place(), author: fact.author().cloned() })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Why {
    /// No transition disagrees.
    Alone,
    /// Resolved beats pending, always (rule 3).
    Resolved,
    /// Of two different resolutions the one with the greater effective stamp stands (rule 3).
    Later,
}

/// The state of one ref, with its explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DecidedRef {
    pub key: RefKey,
    /// The winning resolution, or `None` while the ref is pending.
    pub resolution: Option<Resolution>,
    /// The deciding transition.
    pub by: Decider,
    pub why: Why,
    /// The conflicting resolutions with their transitions, latest first.
    pub disputed: Vec<(Decider, Resolution)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The status and its source: the visible transition with the greatest place (rule 2). `None` if none is visible.
    pub status: Option<(Status, Decider)>,
    pub title: Option<(Title, Decider)>,
    pub url: Option<(DocumentUrl, Decider)>,
    /// Removed attributes are here too.
    pub attributes: BTreeMap<AttributeName, (Option<AttributeValue>, Decider)>,
    pub ref_marks: BTreeMap<RefKey, (RefMark, Decider)>,
    /// The refs, by key.
    pub refs: Vec<DecidedRef>,
}

impl Explanation {
    /// The mark that decides each ref. It may be that of another ref with the same URL.
    pub fn deciding_marks(&self) -> BTreeMap<RefKey, (RefMark, Decider)> {
        let mut marks = self.ref_marks.clone();
        let resolved = self.refs.iter().filter_map(|decided| Some((&decided.key, decided.resolution.as_ref()?)));
        super::shared_marks::share(&mut marks, resolved, |(mark, by)| (by.place, *mark));
        marks
    }
}

/// The transitions that have one ref, in stamp order.
type Namings<'a> = Vec<(Decider, Option<&'a Resolution>)>;

pub fn explain<'a>(visible: impl IntoIterator<Item = &'a Fact>) -> Explanation {
    let mut transitions: Vec<_> =
        visible.into_iter().filter_map(|fact| Some((Decider::of(fact)?, fact.live_transition()?))).collect();
    transitions.sort_by_key(|(by, _)| by.place.stamp());
    let mut refs: BTreeMap<&RefKey, Namings<'a>> = BTreeMap::new();
    for (by, transition) in &transitions {
        for produced in transition.refs() {
            refs.entry(&produced.key).or_default().push((by.clone(), produced.resolution.as_ref()));
        }
    }
    Explanation {
        status: latest(&transitions, |transition| transition.status.as_ref()),
        title: latest(&transitions, |transition| transition.metadata.title.as_ref()),
        url: latest(&transitions, |transition| transition.metadata.url.as_ref()),
        attributes: latest_of_each(&transitions, |transition| &transition.metadata.attributes),
        ref_marks: latest_of_each(&transitions, |transition| &transition.metadata.ref_marks),
        refs: refs.into_iter().map(|(key, mentions)| decide(key, mentions)).collect(),
    }
}

/// A field of the transition with the greatest place that has it.
fn latest<Value: Clone>(
    transitions: &[(Decider, &Transition)],
    field: fn(&Transition) -> Option<&Value>,
) -> Option<(Value, Decider)> {
    let values = transitions.iter().filter_map(|(by, transition)| Some((field(transition)?, by)));
    values.max_by_key(|(_, by)| by.place).map(|(value, by)| (value.clone(), by.clone()))
}

/// The same for each name in a field.
fn latest_of_each<Name: Ord + Clone, Value: Clone>(
    transitions: &[(Decider, &Transition)],
    field: fn(&Transition) -> &BTreeMap<Name, Value>,
) -> BTreeMap<Name, (Value, Decider)> {
    let mut by_place = Vec::from_iter(transitions);
    by_place.sort_by_key(|(by, _)| by.place);
    let mut latest = BTreeMap::new();
    for (by, transition) in by_place {
        latest.extend(field(transition).iter().map(|(name, value)| (name, (value, by))));
    }
    latest.into_iter().map(|(name, (value, by))| (name.clone(), (value.clone(), by.clone()))).collect()
}

fn decide(key: &RefKey, mentions: Namings<'_>) -> DecidedRef {
    let pending = mentions.iter().any(|(_, resolution)| resolution.is_none());
    let mut resolutions = mentions.iter().rev().filter_map(|(by, resolution)| Some((by, (*resolution)?)));
    let Some((by, winner)) = resolutions.next() else {
        let (by, _) = mentions.into_iter().next().expect("a key is here because a transition has it");
        return DecidedRef { key: key.clone(), resolution: None, by, why: Why::Alone, disputed: Vec::new() };
    };
    let disputed: Vec<_> = resolutions
        .filter(|(_, resolution)| !resolution.agrees_with(winner))
        .map(|(by, resolution)| (by.clone(), resolution.clone()))
        .collect();
    let why = match (disputed.is_empty(), pending) {
        (false, _) => Why::Later,
        (true, true) => Why::Resolved,
        (true, false) => Why::Alone,
    };
    DecidedRef { key: key.clone(), resolution: Some(winner.clone()), by: by.clone(), why, disputed }
}

impl DecidedRef {
    pub fn state(&self) -> RefState {
        match &self.resolution {
            None => RefState::Pending,
            Some(resolution) => RefState::Resolved { resolution: resolution.clone(), stamp: self.by.place.stamp() },
        }
    }
}
