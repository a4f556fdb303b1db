//! The beginnings of the transition ids that the commands make. They tell which command has posted a transition, and why.

use crate::id::UNDELETE_PREFIX;

pub const TRACK_PREFIX: &str = "track-";

/// What the ids begin with when `plimsoll set` repeats the status just below the winner, as it must to add a ref before release 0.2.0.
pub const SET_REPEAT_PREFIX: &str = "set-repeat-";

/// The copies that `track` makes after a move. Before release 0.2.0, the copy of a ref is such a repeat too.
pub const MOVED_REF_PREFIX: &str = "set-repeat-moved-";

/// The copy of a status that was set by hand must count as another writer's, so it has none of the other prefixes.
pub const MOVED_STATUS_PREFIX: &str = "moved-status-";

/// Whether `track` has copied it from the former name of a moved document.
pub fn is_copy_of_track(id: &str) -> bool {
    is_of_moved_ref(id) || id.starts_with(MOVED_STATUS_PREFIX)
}

pub fn is_of_moved_ref(id: &str) -> bool {
    id.starts_with(MOVED_REF_PREFIX)
}

pub fn is_of_track(id: &str) -> bool {
    id.starts_with(TRACK_PREFIX)
}

pub fn is_of_undelete(id: &str) -> bool {
    id.starts_with(UNDELETE_PREFIX)
}

pub fn is_repeat_of_set(id: &str) -> bool {
    id.starts_with(SET_REPEAT_PREFIX)
}
