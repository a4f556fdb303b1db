//! Coverage marks: counters for rare branches that a simulation has to reach.
//!
//! A simulation can only find a fault in code that it runs. A change to its users, its faults or the product can stop it from reaching a
//! rare branch, and every run would still pass. So such a branch calls [`hit`], and `sim/tests/it/coverage.rs` fails if a [`Mark`] is never
//! reached in its runs.
//!
//! As with [planted bugs](crate::planted), the counters exist only with the feature `planted`. Without it, [`hit`] is empty. Nothing in
//! the product reads the counters, so they cannot change a run.

#[cfg(feature = "planted")]
use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! marks {
    ($($(#[$doc:meta])* $mark:ident,)*) => {
        /// A rare branch that a simulation has to reach.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Mark {
            $($(#[$doc])* $mark,)*
        }

        impl Mark {
            /// All marks.
            pub const ALL: [Self; [$(stringify!($mark)),*].len()] = [$(Self::$mark),*];
        }
    };
}

marks! {
    /// A tombstone arrives after a later transition, so the artifact is folded again and stays alive.
    LateTombstone,
    /// A transition arrives after the tombstone that hides it.
    HiddenOnArrival,
    /// A repeat moves a stored transition to an earlier place.
    RepeatMovedEarlier,
    /// A transition that gave the status or a register is withdrawn, so the history is read for the value before it.
    ValueWithdrawn,
    /// A transition that decided a ref is withdrawn, so the ref is computed again.
    RefWithdrawn,
    /// Two nodes have accepted different contents under one transition id.
    TwoContents,
    /// Two nodes have accepted different resolutions of one ref.
    ResolutionDisputed,
    /// A post is refused because its `If-Match` or `If-None-Match` does not hold.
    PreconditionFailed,
    /// A fact of a purged artifact arrives from a peer, and is dropped.
    PurgedFactArrived,
    /// A fact from a peer is refused, and the rest of its page with it.
    DeliveryCutShort,
    /// A change feed reads a segment that was not cached.
    FeedSegmentReloaded,
    /// A block of the change feed is full in the middle of a round.
    FeedBlockCut,
    /// A fact left the log before the change feed read it.
    FeedFactMoved,
    /// A change feed skips a fact that its reader has seen at another member.
    FeedSkipsSeen,
    /// The writer ends a group in the middle of a request.
    RequestSplit,
    /// A stored transition is undone or redone.
    UndoMerged,
    /// A transition arrives with a value that is already erased here.
    ErasedOnArrival,
    /// A deletion that applied is undone.
    DeletionUndone,
    /// Two nodes have accepted one transition id for two artifacts, and both transitions are kept.
    IdKeptTwice,
}

#[cfg(feature = "planted")]
static COUNTS: [AtomicU64; Mark::ALL.len()] = [const { AtomicU64::new(0) }; Mark::ALL.len()];

/// Counts that a branch was reached.
#[cfg(feature = "planted")]
pub fn hit(mark: Mark) {
    COUNTS[mark as usize].fetch_add(1, Ordering::Relaxed);
}

/// Does nothing: this build has no counters.
#[cfg(not(feature = "planted"))]
#[inline]
pub const fn hit(_: Mark) {}

/// How often all nodes of this process have reached a branch.
#[cfg(feature = "planted")]
pub fn count(mark: Mark) -> u64 {
    COUNTS[mark as usize].load(Ordering::Relaxed)
}
