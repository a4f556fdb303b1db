//! Replication of the projection plane.
//!
//! Each node streams its log as a feed (`feed_out`), and follows the feeds of others (`feed_in`); `feed_choice` decides which.
//! `following` keeps them running, and `first_copy` fills a new node.
//! `anti_entropy` finds the facts that no feed delivers. `promises` and `bookmarks` let a reader change nodes.

pub mod acknowledging;
pub(crate) mod anti_entropy;
pub mod bookmarks;
pub mod catching_up;
pub mod compaction;
pub(crate) mod data_of_departed;
pub(crate) mod feed_choice;
pub(crate) mod feed_in;
pub(crate) mod feed_out;
mod feed_queue;
mod first_copy;
pub(crate) mod following;
pub(crate) mod freshness;
pub(crate) mod joining;
pub(crate) mod promises;
pub mod read_repair;
pub(crate) mod second_copy;
pub mod tokens_elsewhere;
pub(crate) mod unacknowledged_feed;
