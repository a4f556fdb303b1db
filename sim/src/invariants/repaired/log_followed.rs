//! A follower of the log of writes gets each stored write at least once, and again after each change (part of *Followed*).
//!
//! Two nodes can each deliver one change of a write. So the follower must have received each change, but not all in one entry.

use super::purged;
use crate::history::repairs::{Log, LogFollower, Logged, Repairs, writes_of};
use crate::invariants::Run;

pub(super) fn broken(run: &Run, repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = Vec::new();
    for (near, follower) in repairs.followers.iter().filter(|(_, follower)| follower.has_finished) {
        for (id, write) in log {
            let received = follower.received.get(id).map(Vec::as_slice).unwrap_or_default();
            if let Some(part) = missed_part(write, received)
                && !may_have_been_purged(run, follower, log, write)
            {
                broken.push(format!("missed write: the follower of the log near n{near} lacks {part} of {id}"));
            }
        }
    }
    broken
}

/// A transition that is purged before the follower reads it is not delivered, even if it returns from a member that was cut off.
/// That takes a follower which has reached a later deletion only when that was due for its purge.
fn may_have_been_purged(run: &Run, follower: &LogFollower, log: &Log, write: &Logged) -> bool {
    let is_read_late = |deletion: &Logged| {
        follower.received_at.get(&deletion.id).is_some_and(|time| *time >= purged::due(run, deletion).start)
    };
    let mut later = writes_of(log, &write.id.artifact).into_iter().take_while(|other| other.stamp > write.stamp);
    !write.id.is_deletion && later.any(|other| other.id.is_deletion && is_read_late(other))
}

fn missed_part(write: &Logged, received: &[Logged]) -> Option<String> {
    if !received.iter().any(|form| form.stamp == write.stamp) {
        return Some(format!("the acceptance at {}", write.stamp));
    }
    if let Some(time) = write.marked_at()
        && !received.iter().any(|form| form.undone == write.undone && form.redone == write.redone)
    {
        return Some(format!("the mark at {time}"));
    }
    let is_missed = |field: &&String| !received.iter().any(|form| form.erased.contains_key(*field));
    write.erased.keys().find(is_missed).map(|field| format!("the erasure of {field}"))
}
