//! One node's durable copy of its projections.
//!
//! Other crates hold [`Projections`]: reads go to memory or to the engine, writes to the one thread behind `commit`.
//!
//! | to see | open |
//! |---|---|
//! | what an artifact's state is | `projections` |
//! | lists and counts | `lists` |
//! | an artifact's transitions, also after its retirement | `history` |
//! | which decisions are lost, or were | `lost` |
//! | an artifact at an earlier time | `past` |
//! | who wrote what, and how it is taken back | `write_log`, `repairs`, `undelete` |
//! | what has changed since | `feed` |
//! | how a reader goes on at another node | `bookmark`, `closed_time` |
//! | where replicas differ | `anti_entropy` |
//! | how retired artifacts are purged | `purging` |
//! | whether a purge may have taken a history | `knowledge` |
//! | how a store gets the current format | `upgrade` |
//! | when erased and purged bytes leave the disk | `compaction` |
//! | which rows there are on the disk | `layout`, `packed_facts` |

pub(crate) mod anti_entropy;
mod bookmark;
mod closed_time;
pub(crate) mod commit;
mod compaction;
mod compaction_schedule;
pub(crate) mod conflicts;
mod copies;
mod cursor_cache;
pub(crate) mod feed;
mod health;
mod history;
pub(crate) mod history_walk;
mod horizon;
mod knowledge;
pub(crate) mod layout;
mod lists;
mod lost;
pub(crate) mod notes;
pub(crate) mod packed_facts;
pub(crate) mod pages;
mod past;
pub(crate) mod position;
pub(crate) mod projections;
pub(crate) mod purging;
pub(crate) mod range_fingerprints;
mod recoveries;
mod remainders;
mod repair_notes;
mod repairs;
mod restored;
mod runs;
pub(crate) mod shared;
mod summary;
mod undelete;
mod unknown;
mod upgrade;
mod write_log;

pub use anti_entropy::RangeSummary;
pub use bookmark::{Bookmark, BookmarkWriter, NotABookmark, Portable};
pub use closed_time::{ClosedTime, FormerIds};
pub use commit::request::{Accepted, Delivery, Outcome, RepairOrder, Series};
pub use commit::staging::REUSES_MAX;
pub use commit::writer::{ARTIFACT_REFS_MAX, Writer};
pub use compaction::{CompactionCounts, CompactionState};
pub use cursor_cache::{Cursor, CursorEntry, Presence};
pub use feed::{ArtifactState, Change, Changes, FactPage, Stamps};
pub use history::{Past, Retirement, Undone};
pub use lists::budget::IndexStatistics;
pub use lists::census::{Census, Folder, GroupCount, TextCensus};
pub use lists::listed::Field;
pub use lists::probe::{Finding, Probe};
pub use lists::row_cache::Row;
pub use lists::rows::{ListPage, ListPlace, PageRequest};
pub use lost::{ConflictedArtifacts, Lost};
pub use notes::NOTE_BYTES_MAX;
pub use pages::{PAGE_ROWS_MAX, Page};
pub use past::{AsOf, Then};
pub use position::{NotAPosition, Position};
pub use projections::{Enqueued, Projections, Whole};
pub use remainders::{PurgeNeeds, Remainder};
pub use repairs::{Example, ExampleState, RepairJob, RepairMode, RepairStep};
pub use shared::{ConflictCounts, Progress};
pub use summary::Summary;
pub use undelete::{Undelete, Undeleted};
pub use unknown::UnknownArtifacts;
pub use upgrade::CorrectedAges;
pub use write_log::{LogOrder, LogPage, Logged};
