//! Copies a status that was set by hand from the former names of a moved document to its present one.

use std::collections::BTreeMap;

use plimsoll_domain::command_ids;
use plimsoll_domain::projection::REMOVED;

use super::commits::Line;
use super::ids;
use super::moved_attributes::{SECOND, transitions_of_document};
use super::plan::NANOSECOND;
use super::stored::{StatusTransition, Stored};
use super::timeline::Timeline;

/// The copy to post, if the document would still have that status without its moves. `store` has the artifact and its former names.
pub fn moved_status(timeline: &Timeline, store: &BTreeMap<String, Stored>, line: &Line) -> Option<StatusTransition> {
    let winner = store.get(&timeline.artifact).filter(|_| !timeline.is_gone())?.winner()?;
    let moved_at = timeline.former_names.first()?.left_at;
    let mut former = transitions_of_document(timeline, store, line, |history| &history.statuses, |one| one.time);
    former.retain(|one| !(command_ids::is_repeat_of_set(&one.id) || one.is_tracked() && one.status == REMOVED));
    former.sort_by_key(|transition| transition.time);
    let original = former.last().filter(|last| !last.is_tracked() && last.status != winner.status)?;
    let time = if original.time > winner.time {
        original.time
    } else {
        // A shallow clone, or a move back to a former name, posts the unchanged status of the file at the time of the move.
        let in_file_before = former.iter().rfind(|transition| transition.is_tracked())?;
        let is_at_move = winner.is_tracked() && (moved_at..moved_at.after(SECOND)).contains(&winner.time);
        (is_at_move && in_file_before.status == winner.status).then(|| winner.time.after(NANOSECOND))?
    };
    let (artifact, status) = (timeline.artifact.clone(), original.status.clone());
    Some(StatusTransition { id: ids::of_moved_status(&artifact, &status, time), artifact, status, time })
}
