//! A follower of the log of writes gets each stored write at least once, and again after each change (part of *Followed*).
//!
//! Two nodes can each deliver one change of a write. So the follower must have received each change, but not all in one entry.

use crate::history::repairs::{Log, Logged, Repairs};

pub(super) fn broken(repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = Vec::new();
    for (near, follower) in repairs.followers.iter().filter(|(_, follower)| follower.has_finished) {
        for (id, write) in log {
            let received = follower.received.get(id).map(Vec::as_slice).unwrap_or_default();
            if let Some(part) = missed_part(write, received) {
                broken.push(format!("missed write: the follower of the log near n{near} lacks {part} of {id}"));
            }
        }
    }
    broken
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
