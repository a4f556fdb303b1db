//! A repair never makes data permanent, and what survives a purge is never taken for the whole history (*Purged*).

use std::ops::Range;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;

use super::are_clocks_right;
use crate::history::edits::may_be_stored;
use crate::history::repairs::{
    Decided, Decision, Log, Logged, Past, Quota, Repairs, hiding_deletions, time_in, writes_of,
};
use crate::invariants::Run;

/// The clocks of two hosts advance in steps, so they may differ by this much although both are right.
const GRAIN: Duration = Duration::from_millis(50);

/// The period in which a deletion becomes due for its purge.
pub(super) fn due(run: &Run, deletion: &Logged) -> Range<UnixNanos> {
    let due = time_in(&deletion.accepted_at).after(run.retention * 2);
    due.before(GRAIN)..due.after(run.retention / 8 + GRAIN)
}

pub(super) fn broken(run: &Run, repairs: &Repairs, log: &Log) -> Vec<String> {
    if !repairs.is_purge_over || !are_clocks_right(run, repairs) {
        return Vec::new();
    }
    let kept = log.values().filter(|write| is_overdue(repairs, log, write));
    let mut broken = Vec::from_iter(kept.map(|write| format!("never purged: the log still has {write:?}")));
    for Past { artifact, time, state, .. } in repairs.pasts.iter().filter(|past| is_guessed(run, log, past)) {
        broken.push(format!("past guessed: {artifact} is {state:?} as of {time}, although it was purged later"));
    }
    for Quota { node, counted, live } in repairs.quotas.iter().filter(|quota| quota.counted != quota.live) {
        broken.push(format!("wrong quota: n{node} counts {counted} transitions, and logs {live} that are not undone"));
    }
    broken
}

/// Whether a write is a hidden transition of an artifact that has stayed deleted.
fn is_overdue(repairs: &Repairs, log: &Log, write: &Logged) -> bool {
    let Some(posts) = repairs.posts.get(&write.id) else { return false };
    // Unless it is repaired, a transition stays if a node has accepted it again after the deletion.
    let may_be_accepted_twice = posts.attempts.iter().filter(|attempt| may_be_stored(attempt)).count() > 1;
    let writes = writes_of(log, &write.id.artifact);
    let is_deciding = |other: &&Logged| other.is_live_deletion() || has_live_status(other);
    let is_hidden =
        writes.into_iter().find(is_deciding).is_some_and(|last| last.id.is_deletion && last.stamp > write.stamp);
    is_hidden && (write.is_amended() || !may_be_accepted_twice)
}

/// Whether a node shows a state from before a deletion that has lasted until its purge.
fn is_guessed(run: &Run, log: &Log, past: &Past) -> bool {
    let mut later = writes_of(log, &past.artifact);
    later.retain(|write| write.accepted_at > past.time);
    let has_lasted = |deletion: &&Logged| {
        let is_revival = |write: &&Logged| write.stamp > deletion.stamp && has_live_status(write);
        // A later deletion postpones the purge.
        let is_postponing = |write: &&Logged| write.stamp > deletion.stamp && write.is_live_deletion();
        let mut ends = later.iter().filter(|write| is_revival(write) || is_postponing(write));
        deletion.is_live_deletion() && ends.all(|write| time_in(&write.accepted_at) > due(run, deletion).end)
    };
    past.state.is_some() && later.iter().any(has_lasted)
}

const fn has_live_status(write: &Logged) -> bool {
    write.undone.is_none() && write.content.status.is_some()
}

/// Artifacts that `undelete` has restored although they were due for their purge.
pub(super) fn restored_too_late(run: &Run, repairs: &Repairs) -> Vec<String> {
    let is_late = |Decision { artifact, asked, log, decided, .. }: &&Decision| {
        let hiding = hiding_deletions(log, artifact).unwrap_or_default();
        *decided == Decided::Restored && hiding.first().is_some_and(|deletion| *asked > due(run, deletion).end)
    };
    let late = repairs.decisions.iter().filter(is_late).filter(|_| are_clocks_right(run, repairs));
    late.map(|Decision { node, artifact, .. }| format!("n{node} has restored {artifact} after its purge")).collect()
}
