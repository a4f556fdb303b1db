//! The part of a member's report that says what it cannot do.

use serde::{Deserialize, Serialize};

/// What a node that is up cannot do. Other members only show it to operators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// Why it refuses posts, if it does.
    pub refuses_posts: Option<PostsRefused>,
    /// Whether it could not vote, as with `--only projections` or a full disk.
    pub is_out_of_ledger: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PostsRefused {
    WrongClock,
    StampsAhead,
    /// Another process has its id, or it was removed from the cluster.
    NoMember,
    Disk,
}
