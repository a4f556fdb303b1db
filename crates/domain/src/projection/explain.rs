//! Explains a projection: which fact decided each field, and over which others.

use std::collections::BTreeMap;

use super::fact::{Body, Fact};
use super::produced_refs::{RefKey, RefState, Resolution};
use super::transition::Transition;
use crate::id::{Status, TransitionId};
use crate::timestamp::Timestamp;

/// The deciding transition, and when any node first accepted it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decider {
    pub transition: TransitionId,
    /// Its effective stamp.
    pub stamp: Timestamp,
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
    /// The status and its source: the visible transition with the greatest effective stamp (rule 2). `None` if none is visible.
    pub status: Option<(Status, Decider)>,
    /// The refs, by key.
    pub refs: Vec<DecidedRef>,
}

/// The transitions that have one ref, in stamp order.
type Mentions<'a> = Vec<(Decider, Option<&'a Resolution>)>;

pub fn explain<'a>(visible: impl IntoIterator<Item = &'a Fact>) -> Explanation {
    let mut transitions: Vec<(Timestamp, &Transition)> = visible
        .into_iter()
        .filter_map(|fact| match &fact.body {
            Body::Transition(transition) => Some((fact.first, transition)),
            Body::Tombstone(_) => None,
        })
        .collect();
    transitions.sort_by_key(|(stamp, _)| *stamp);
    let mut refs: BTreeMap<&RefKey, Mentions<'a>> = BTreeMap::new();
    for (stamp, transition) in &transitions {
        for produced in transition.refs() {
            let mention = (decider(*stamp, transition), produced.resolution.as_ref());
            refs.entry(&produced.key).or_default().push(mention);
        }
    }
    Explanation {
        status: transitions.last().map(|(stamp, winner)| (winner.status.clone(), decider(*stamp, winner))),
        refs: refs.into_iter().map(|(key, mentions)| decide(key, mentions)).collect(),
    }
}

fn decider(stamp: Timestamp, transition: &Transition) -> Decider {
    Decider { transition: transition.id.clone(), stamp }
}

fn decide(key: &RefKey, mentions: Mentions<'_>) -> DecidedRef {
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
            Some(resolution) => RefState::Resolved { resolution: resolution.clone(), stamp: self.by.stamp },
        }
    }
}
