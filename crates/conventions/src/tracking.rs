//! The rules of `plimsoll track`: from the history of files in git to transitions.
//!
//! A run keeps no state. It derives all transitions from the history, with ids and times that every run derives alike, and posts them again.
//! The node recognises the repeats and orders by time, so runs may come in any order, or at once.
//!
//! 1. [`Timelines`] replays the commits: the changes of each artifact's status, through moves.
//!    [`ownership()`] tells whether an artifact in the store is from another repository, and [`close_gaps`] drops the losses of a status
//!    that were repaired before a run saw them.
//! 2. [`transitions`] gives each change its id and its time.
//! 3. [`settle`] compares what the node has then with the files, and corrects what earlier runs have got wrong.
//! 4. [`metadata_transition`] brings title and URL up to date, and [`attribute_transitions`] the attributes.
//!    [`repository_transition`] records the repository where no link tells it.
//! 5. [`moved_refs()`] copies the refs that a document has under its former names, and [`moved_status()`] and [`moved_attributes()`] what
//!    people have set there. [`moved_past()`] takes the former names out of lists of the past.

mod commits;
mod former_names;
mod gaps;
mod ids;
mod links;
mod metadata;
mod moved_attributes;
mod moved_past;
mod moved_refs;
mod moved_status;
mod moves;
mod naming;
mod ownership;
mod plan;
mod remote_mark;
mod stored;
#[cfg(test)]
mod tests;
mod timeline;

pub use self::commits::{BlobId, FileChange, FileCommit, Line, current_files};
pub use self::former_names::FormerName;
pub use self::gaps::close_gaps;
pub use self::links::Links;
pub use self::metadata::{attribute_transitions, erased_fields, metadata_transition, needs_hidden_history};
pub use self::moved_attributes::moved_attributes;
pub use self::moved_past::moved_past;
pub use self::moved_refs::{MovedRefs, moved_refs};
pub use self::moved_status::moved_status;
pub use self::naming::Naming;
pub use self::ownership::{Evidence, Ownership, Verdict, ownership, verdicts};
pub use self::plan::{Cause, Difference, Force, Settlement, settle, statuses_lost_before_clone, transitions};
pub use self::remote_mark::repository_transition;
pub use self::stored::{
    Erased, History, MarkTransition, MetadataTransition, RefTransition, Retired, StatusTransition, Stored,
};
pub use self::timeline::{Documents, Skipped, Timeline, Timelines};
