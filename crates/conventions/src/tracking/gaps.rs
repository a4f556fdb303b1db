//! The times in which a file had lost its status, as by a typing error that a later commit has repaired.

use super::ids;
use super::stored::{StatusTransition, Stored};
use super::timeline::{Change, Timeline, UNKNOWN};

/// Drops each loss after which the same status came back, and its return, unless the store has the loss. They would tell nothing new,
/// and would replace a status that was set by hand.
pub fn close_gaps(timeline: &mut Timeline, stored: &Stored) {
    let mut kept: Vec<Change> = Vec::new();
    for change in std::mem::take(&mut timeline.changes) {
        match kept.as_slice() {
            [.., before, loss] if loss.is_loss && before.status == change.status && !has_gap(stored, loss, &change) => {
                kept.pop();
            }
            _ => kept.push(change),
        }
    }
    timeline.changes = kept;
}

/// A shallow clone may have posted the loss from any commit of the gap.
fn has_gap(stored: &Stored, loss: &Change, back: &Change) -> bool {
    let is_in_gap = |one: &StatusTransition| {
        let times = loss.revision.time()..=back.revision.time();
        ids::commit_digits(&one.id)
            .is_some_and(|digits| loss.revision.commit.starts_with(digits) || times.contains(&one.time))
    };
    stored.statuses().any(|one| one.status == UNKNOWN && is_in_gap(one))
}
