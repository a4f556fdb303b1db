//! Decides whether a node accepts a transition, before it is stamped.

use thiserror::Error;

use super::fact::Fact;
use super::fold::Projection;
use super::invalid::Invalid;
use super::place::Place;
use super::produced_refs::{RefKey, RefRows, RefState, Resolution};
use super::submission::Submission;
use super::token::Token;
use super::transition::Transition;
use crate::coverage::{self, Mark};

/// A transition that is not refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It is new: stamp it.
    Accept,
    /// It was accepted before, and now resolves refs that were pending: stamp it, and join the two.
    Resolve,
    /// It was accepted before, and now has an earlier time: stamp it, and join the two.
    Backdate,
    /// It was accepted before: nothing changes.
    Repeat,
}

/// Why a transition is refused. Nothing was stored; the same request gets the same answer until the state changes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refusal {
    /// The transition id was used with different content.
    #[error("the transition id was used before, with different content")]
    TransitionConflict,
    /// The emitter's expectation does not hold.
    #[error("the artifact's version is not the one that the request expects")]
    Moved {
        /// The token as it stands; `None` where the artifact is not projected.
        token: Option<Token>,
    },
    /// No pending ref with this key is known to this node.
    #[error("no transition opened {:?} in {:?} as pending, or a deletion hides it", key.idempotency_key, key.target_repo)]
    UnknownPendingRef { key: RefKey },
    /// A tombstone hides the callback, by its own time or by the transition whose id it has. No other member can know better.
    #[error("the callback for {:?} in {:?} belongs to the time before a deletion. If the artifact is back with that ref, post it with a new \
             transition_id, and without status and occurred_at", key.idempotency_key, key.target_repo)]
    HiddenRef { key: RefKey },
    /// The ref is resolved to something else.
    #[error("{:?} in {:?} is resolved to number {} at {}", key.idempotency_key, key.target_repo, standing.number, standing.url)]
    ResolvedRefConflict {
        key: RefKey,
        /// Its current resolution.
        standing: Resolution,
    },
    /// The artifact would exceed a limit.
    #[error(transparent)]
    TooLarge(Invalid),
}

/// Judges a post against the local state. `known` is the fact with the same transition id, if any, and `rows` has loaded each ref of
/// the transition.
///
/// A repetition is seen before the expectation is looked at: a retry whose first answer was lost would otherwise be
/// told that the artifact moved, by itself (RFC 9110, section 13.1.1, allows it).
///
/// # Errors
/// The first reason to refuse it.
pub fn judge(
    submission: &Submission,
    projection: &Projection,
    known: Option<&Fact>,
    rows: &RefRows,
) -> Result<Verdict, Refusal> {
    let Submission { transition, occurred_at, expectation, .. } = submission;
    let mut resolved: Vec<_> = transition.resolutions().collect();
    if let Some(known) = known {
        // Its content is gone, so there is nothing to compare or to add to.
        if known.is_remainder && *known.artifact() == transition.artifact {
            return Ok(Verdict::Repeat);
        }
        let stored = same_transition(&transition.without_erased(&known.amendments), known)?;
        resolved = transition.resolved_beyond(stored).collect();
        let Some((key, _)) = resolved.first() else {
            let is_earlier = occurred_at.is_some_and(|time| time < known.place().time());
            return Ok(if is_earlier { Verdict::Backdate } else { Verdict::Repeat });
        };
        if projection.hides(known.place()) {
            return Err(Refusal::HiddenRef { key: (*key).clone() });
        }
    }
    let is_before_retirement =
        occurred_at.zip(projection.tombstone).is_some_and(|(time, tombstone)| time < tombstone.time);
    if is_before_retirement
        && transition.status.is_none()
        && let Some((key, _)) = resolved.first()
    {
        return Err(Refusal::HiddenRef { key: (*key).clone() });
    }
    if !expectation.holds(projection, &transition.artifact) {
        coverage::hit(Mark::PreconditionFailed);
        let token = if projection.is_visible() { projection.token(&transition.artifact) } else { None };
        return Err(Refusal::Moved { token });
    }
    // Its refs have no rows to check against. It keeps the resolutions, so that they are there after a redo.
    if known.is_some_and(Fact::is_undone) {
        return Ok(Verdict::Resolve);
    }
    for (key, resolution) in resolved {
        // Without a status, a resolved row may be that of a callback whose ref nothing has opened.
        let row = rows.get(key).filter(|row| projection.is_visible() || **row == RefState::Pending);
        judge_resolution(transition, key, resolution, row)?;
    }
    if known.is_some() {
        return Ok(Verdict::Resolve);
    }
    let place = Place::before_stamping(*occurred_at);
    if !projection.hides(place) {
        submission.limits.check(&projection.registers, place, &transition.metadata).map_err(Refusal::TooLarge)?;
    }
    Ok(Verdict::Accept)
}

/// The transition of `known`, if `posted` contradicts nothing in it.
fn same_transition<'a>(posted: &Transition, known: &'a Fact) -> Result<&'a Transition, Refusal> {
    let stored = known.transition().filter(|stored| stored.merge(posted).is_some());
    let stored = stored.ok_or(Refusal::TransitionConflict)?;
    for (key, resolution) in posted.resolutions() {
        let Some(standing) = stored.resolution_of(key).filter(|standing| !standing.means(resolution)) else { continue };
        // With a single stamp, the resolution is part of the first post, and not that of a callback.
        if !known.has_several_stamps() || standing.agrees_with(resolution) {
            return Err(Refusal::TransitionConflict);
        }
        return Err(Refusal::ResolvedRefConflict { key: key.clone(), standing: standing.clone() });
    }
    Ok(stored)
}

fn judge_resolution(
    transition: &Transition,
    key: &RefKey,
    resolution: &Resolution,
    current: Option<&RefState>,
) -> Result<(), Refusal> {
    let opened_here = || transition.refs().iter().any(|other| other.key == *key && other.resolution.is_none());
    match current {
        Some(RefState::Resolved { resolution: standing, .. }) if !standing.agrees_with(resolution) => {
            Err(Refusal::ResolvedRefConflict { key: key.clone(), standing: standing.clone() })
        }
        Some(_) => Ok(()),
        None if opened_here() => Ok(()),
        None => Err(Refusal::UnknownPendingRef { key: key.clone() }),
    }
}
