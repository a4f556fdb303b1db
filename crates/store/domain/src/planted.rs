//! Planted bugs: faults that are put into the product on purpose, to show that the simulation finds them.
//!
//! A simulation that finds nothing may be blind. So each guarantee of the product has bugs that break it, of the kind that passes a review
//! and single-node tests. The simulation switches one on for a run, and then has to report a violation. Each [`Bug`] says which invariant
//! it breaks, and what a run needs to expose it. `sim/tests/it/planted.rs` has a scenario for each.
//!
//! None can be in a release. The switch, and the code behind it, are compiled in only with the feature `planted`, which is
//! no default and which no crate but the simulation may turn on: a test reads the manifests. Without the feature [`has`] is
//! a constant `false`, so a call site needs no `cfg` and leaves nothing behind. With it, nothing is planted until a program
//! calls `plant`: no file, argument or environment of a node can.

use std::fmt;
use std::str::FromStr;
#[cfg(feature = "planted")]
use std::sync::atomic::{AtomicU8, Ordering};

use thiserror::Error;

macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident = $name:literal,)*) => {
        /// A fault that can be planted.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Bug {
            $($(#[$doc])* $bug,)*
        }

        impl Bug {
            /// All bugs.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$bug),*];

            /// The bug's stable name.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$bug => $name,)*
                }
            }
        }
    };
}

bugs! {
    /// Of two stamps of one transition the greater is kept: a late retry puts an old status back. Breaks *forward*.
    /// Needs a post sent to two nodes, and another post of the artifact in between.
    GreaterStampKept = "greater-stamp-kept",
    /// A write is answered once it is committed, and synced after that. Breaks *keep*.
    /// Needs a power cut during a slow sync, with at most one batch kept.
    AckBeforeSync = "ack-before-sync",
    /// A member counts as having a write once the write is sent to it. Breaks *keep*.
    /// Needs a link that loses the write, and then the loss of the disk that has it.
    CopyCountedWhenSent = "copy-counted-when-sent",
    /// A ref that is unknown here is refused with 409, without asking the other members. Breaks *honest*.
    /// Needs a ref resolved at a node that the opening fact has not reached.
    ConflictWithoutAsking = "conflict-without-asking",
    /// A pending ref that arrives late takes the place of the resolved one. Breaks *forward* and *converge*.
    /// Needs a third node that receives the resolution before the opening.
    PendingOverResolved = "pending-over-resolved",
    /// The digest in a token leaves the refs out: states that differ in them have one token. Breaks *honest*.
    /// Needs an older fact with refs that arrives late, and a reader that compares.
    DigestLeftOut = "digest-left-out",
    /// The clock's high-water mark is not stored: a clock set back takes stamps back at the next start. Breaks *forward*.
    /// Needs a clock set back in a crash; the standard scenario misses it, because a node compares its clock with
    /// others before it takes writes.
    HighWaterNotPersisted = "high-water-not-persisted",
    /// A stamp is observed however far ahead it is: one wrong clock drags all others along. Breaks *fenced*.
    /// Needs a node that starts over `max_drift_ms` ahead, and is not fenced.
    DriftBoundOff = "drift-bound-off",
    /// A retired artifact is purged at once, and not after the retention. Breaks *gone* and *once*.
    /// Needs retirements, a minute with all members equal, then an old post; set `retention_s` to the length of the
    /// run.
    TombstoneCollectedEarly = "tombstone-collected-early",
    /// Of sixteen ranges anti-entropy compares fifteen. Breaks *converge*.
    /// Needs a restored backup of over 64 facts, of a node that stamped dozens since.
    BucketSkipped = "bucket-skipped",
    /// The heads of artifacts are committed apart from their facts: a crash may come in between. Breaks *converge*, *keep* or *live*.
    /// Needs a power cut during a slow sync, with one batch or three kept.
    BatchHalfApplied = "batch-half-applied",
    /// A new relay does not get the earlier facts, as if its predecessor had passed them all on. Breaks *honest*: answers are older than
    /// they say; and *keep* where members' disks are waited for.
    /// Needs posts while regions are cut off or a relay is down, and reads before anti-entropy has repaired the loss.
    RelayLoses = "relay-loses",
    /// A transition is said to be visible once it is committed, before the state is that has it, and before it is synced.
    /// Breaks *honest*.
    /// Needs slow disks, and frequent reads with `contains`.
    ContainsTooEarly = "contains-too-early",
    /// The watermark of a feed goes past facts that were not taken over. Breaks *honest*: answers are older than they say; and
    /// *keep* where members' disks are waited for.
    /// Needs a clock too far ahead or a low disk, and reads before anti-entropy has repaired the loss.
    WatermarkBeforeFacts = "watermark-before-facts",
    /// A tombstone does not hide older transitions that arrive after it. Breaks *gone* and *converge*.
    /// Needs an artifact retired at a node that a post has not reached.
    RetiredComesBack = "retired-comes-back",
    /// A node whose clock is off does not fence itself. Breaks *fenced*.
    /// Needs one node of three that starts with a wrong clock, and posts there.
    FenceOff = "fence-off",
    /// The feed of changes tells a tenant of the artifacts of all others. Breaks *private*.
    /// Needs two tenants: one posts, the other listens.
    TenantLeftOut = "tenant-left-out",
    /// Staleness ignores a departed member, although its facts may only be on other nodes. Breaks *honest*.
    /// Needs a node that leaves while another is cut off or stalled.
    DepartedUncounted = "departed-uncounted",
    /// A voter grants its vote before syncing it, and can vote again after a crash. Breaks *linear*.
    /// Needs power cuts during elections.
    VoteUnsynced = "vote-unsynced",
    /// A follower acknowledges log entries before syncing them. Breaks *linear*.
    /// Needs a power cut, and a write just before.
    LogUnsynced = "log-unsynced",
    /// The leader announces a commit index that its own disk has not synced. Breaks *linear*.
    /// Needs a power cut of the leader, and another leader without the follower that has the entry.
    DecidedUnsynced = "decided-unsynced",
    /// The leader serves a read index without confirming its leadership. Breaks *linear*.
    /// Needs a leader that is cut off, and reads there.
    ReadUnconfirmed = "read-unconfirmed",
    /// The leader refuses a command without confirming its leadership. Breaks *linear*.
    /// Needs a new leader that has not applied all entries yet.
    RefusalUnconfirmed = "refusal-unconfirmed",
    /// A new leader of the ledger does not know the keys of commands that another one decided. Breaks *linear*.
    /// Needs a lost answer, and a repeat elsewhere.
    KeyForgotten = "key-forgotten",
    /// A node that was away for long fetches all events of the ledger but the last one. Breaks *linear* and *live*.
    /// Needs a node behind the kept log.
    SnapshotCutShort = "snapshot-cut-short",
    /// A directive is frozen each time that a pull request is named. Breaks *linear*.
    /// Needs a directive with a pull request that is written again.
    ClaimedTwice = "claimed-twice",
    /// A ledger is formed though some members cannot be asked. Breaks *linear* and *live*.
    /// Needs two members, and a cut while the ledger is formed.
    SecondLedger = "second-ledger",
    /// The bytes of a file are said to be on the disk before they are synced. Breaks *whole*.
    /// Needs power cuts of all nodes that have them.
    BlobUnsynced = "blob-unsynced",
    /// A file can name bytes that were dropped after a node had said to have them, and they go all the same. Breaks *whole*.
    /// Needs packages that expire while others send equal files.
    DropOvertakes = "drop-overtakes",
    /// Bytes of a file, or the end of an upload, are acknowledged though no other node has them. Breaks *whole*.
    /// Needs a disk that is lost soon after.
    HeldOnce = "held-once",
    /// A request that is given up keeps its slot. Breaks *green*.
    /// Needs four attempts without a result.
    SlotLeaked = "slot-leaked",
    /// The late result of an attempt is taken for the request's newest attempt. Breaks *green*.
    /// Needs a worker that reports after another has taken over.
    LateResultTaken = "late-result-taken",
    /// A cancelled build makes its commit green. Breaks *green*.
    /// Needs a cancelled build.
    CancelledIsGreen = "cancelled-is-green",
    /// A later green verdict for an older commit moves the last green commit back. Breaks *green*.
    /// Needs several slots, and a slow build.
    GreenMovesBack = "green-moves-back",
    /// Each poll makes a new request for a red head. Breaks *green*.
    /// Needs a head that stays after its red verdict.
    RedRebuilt = "red-rebuilt",
    /// A build is started again if the answer of the CI system was lost. Breaks *green*.
    /// Needs a CI system that loses answers.
    BuildStartedTwice = "build-started-twice",
    /// A report that a node without a quorum has accepted is only in its memory. Breaks *reported*.
    /// Needs a node that crashes while it is cut off.
    BacklogInMemory = "backlog-in-memory",
    /// Such a report counts from when it reaches the ledger. Breaks *reported*.
    /// Needs deployments on both sides of a partition.
    BacklogLosesTime = "backlog-loses-time",
    /// A project that the results of a red build leave out counts as green. Breaks *green*.
    /// Needs a red commit whose file lacks a project, and a green base.
    LeftOutIsGreen = "left-out-is-green",
    /// `occurred_at` is ignored: the transition that arrives last gives the status. Breaks *ordered*.
    /// Needs a commit that is posted after a later one.
    ArrivalWins = "arrival-wins",
    /// A callback under the id of its transition makes that the latest one, and so brings its status back. Breaks *ordered*.
    /// Needs such a callback without a time, after a later commit and after the last replay.
    CallbackSetsStatus = "callback-sets-status",
    /// A transition with attributes replaces all earlier ones, instead of only those that it names. Breaks *ordered*. Needs two posts that name
    /// different attributes of one artifact.
    AttributesAsWhole = "attributes-as-whole",
    /// A node closes the time of its own latest fact, without the promises of the other members: a reader that changes nodes misses what was
    /// on its way. Breaks *followed*.
    /// Needs a reader that leaves a node while an older post is on its way there.
    ClosedTooEarly = "closed-too-early",
    /// A step of the wall clock reaches the stamps at once. Breaks *timely*.
    /// Needs a step, and posts of one artifact at two nodes.
    StepUnchecked = "step-unchecked",
    /// Nothing goes around a link that is down: neither facts nor requests of the ledger. Breaks *available*.
    /// Needs one link that is down for over 25 s.
    NoDetour = "no-detour",
    /// A voter that waits for its disk counts as lost. Breaks *available*.
    /// Needs one voter down, and syncs that outlast two election timeouts.
    SlowVoterLost = "slow-voter-lost",
    /// A retry's refusal is passed on, although the first attempt is still on its way. Breaks *refused*.
    /// Needs a forwarded creation that arrives after a deletion.
    RefusalOvertaken = "refusal-overtaken",
    /// No member notices a voter that was started on an old copy of its disk. Breaks *live*.
    /// Needs a follower on such a copy, and the same leader as before.
    RollbackUnnoticed = "rollback-unnoticed",
    /// A member that is down may become the only voter. Breaks *ready*.
    /// Needs a voter that leaves while another is down.
    DeadVoterChosen = "dead-voter-chosen",
    /// The vote of a dead voter moves to a region that has a voter already. Breaks *spread*.
    /// Needs a region whose nodes are all down for longer than the grace period.
    VoteLeavesRegion = "vote-leaves-region",
    /// Each small correction of the wall clock restarts the wait for a minute without a step. Breaks *timely*.
    /// Needs wall clocks that all drift from the monotonic clocks for minutes.
    CorrectionsIgnored = "corrections-ignored",
    /// The time of a single member is taken for the truth. Breaks *fenced*.
    /// Needs two members, of which one starts with a slow clock.
    SinglePeerFences = "single-peer-fences",
    /// A pre-vote waits for the silent leader, and then starts an election although there is a successor. Breaks *available*.
    /// Needs distant regions, and a leader that falls silent.
    LatePreVote = "late-pre-vote",
    /// `cluster init` goes on without the seeds that do not answer. Breaks *single*.
    /// Needs waiting nodes on both sides of a partition, and a call on each side.
    SilentSeedIgnored = "silent-seed-ignored",
    /// The revocation of a managed token is not written to the disk. Breaks *revoked*.
    /// Needs a restart of a node that is cut off.
    RevocationInMemory = "revocation-in-memory",
    /// A deleted artifact whose latest fact is a post without a status gets no event in the change feed. Breaks *followed*.
    /// Needs such a post soon after the deletion, and a reader that pauses or reconnects over both.
    DeletionSkipped = "deletion-skipped",
    /// A transition loses its erasures when it is joined with a retry that another node has accepted as new. Breaks *erased*.
    /// Needs a retry at a node that has neither the transition nor the erasure.
    ErasedComesBack = "erased-comes-back",
    /// A transition with an undo mark or an erasure is purged like any other. Breaks *undone*, and *erased* after a retry.
    /// Needs such a transition in an artifact that stays deleted for twice the retention.
    MarkPurged = "mark-purged",
    /// A dead member counts like a living one for ever. Breaks *untended*. Needs members that die and are never forgotten.
    DeadMemberCounts = "dead-member-counts",
    /// A full roster ignores a departure that is new to it. Breaks *followed*.
    /// Needs a full roster, and a member that joins and leaves while another is cut off.
    DepartureDropped = "departure-dropped",
    /// A late post of another status does not shorten the age of a repeated one. Breaks *merged* and *converge*.
    /// Needs a status that is repeated, and another one between the repeats that reaches some node after them.
    LateStatusKeepsAge = "late-status-keeps-age",
    /// An undo of one deletion takes back all others before it. Breaks *deleted* and *converge*.
    /// Needs two deletions of one artifact, of which only one is undone.
    UndoCoversOtherDeletions = "undo-covers-other-deletions",
    /// A remainder lacks the names of its erased fields. Breaks *erased*.
    /// Needs an erased transition that is purged, and a full copy that returns when its artifact is back.
    RemainderLosesErasures = "remainder-loses-erasures",
    /// A purge leaves undone and erased transitions as they are. Breaks *purged*.
    /// Needs such a transition in an artifact that stays deleted for twice the retention.
    PurgeKeepsValues = "purge-keeps-values",
    /// The index of lists keeps an artifact under its old status. Breaks *listed*.
    /// Needs a filtered list or a count, then a change of a status, and then another such read at the same node.
    IndexKeepsOldStatus = "index-keeps-old-status",
    /// A decision counts as knowing all that are older than the latest one that its node had, so a lost one is not reported. Breaks *lost*.
    /// Needs a decision on one side of a partition, and then two on the other.
    ConflictOverlooked = "conflict-overlooked",
    /// A decision names only one predecessor, and no report waits for a missing write, so a settled decision is reported. Breaks *lost*.
    /// Needs a conflict that is settled, or a node that gets a write before the one that it follows.
    ConflictInvented = "conflict-invented",
}

impl fmt::Display for Bug {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}

/// A name that is no bug's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be one of {}", Bug::ALL.map(Bug::name).join(", "))]
pub struct NoSuchBug;

impl FromStr for Bug {
    type Err = NoSuchBug;

    fn from_str(text: &str) -> Result<Self, NoSuchBug> {
        Self::ALL.into_iter().find(|bug| bug.name() == text).ok_or(NoSuchBug)
    }
}

/// Whether a bug is planted.
#[cfg(feature = "planted")]
pub fn has(bug: Bug) -> bool {
    PLANTED.has(bug)
}

/// Whether a bug is planted: none ever is.
#[cfg(not(feature = "planted"))]
pub const fn has(_: Bug) -> bool {
    false
}

/// Plants a bug in all nodes of this process, replacing the previous one; `None` removes it. Call it before a run: switching during a run
/// would model no real bug.
#[cfg(feature = "planted")]
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
}

#[cfg(feature = "planted")]
static PLANTED: Switch = Switch::new();

/// Holds the place of the bug among all, counted from 1; 0 for none.
#[cfg(feature = "planted")]
#[derive(Debug)]
struct Switch(AtomicU8);

#[cfg(feature = "planted")]
impl Switch {
    const fn new() -> Self {
        Self(AtomicU8::new(0))
    }

    fn set(&self, bug: Option<Bug>) {
        self.0.store(bug.map_or(0, Self::place), Ordering::Relaxed);
    }

    fn has(&self, bug: Bug) -> bool {
        self.0.load(Ordering::Relaxed) == Self::place(bug)
    }

    const fn place(bug: Bug) -> u8 {
        bug as u8 + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bug_names_round_trip() {
        for bug in Bug::ALL {
            assert_eq!(bug.to_string().parse(), Ok(bug));
            let is_plain = |letter: char| letter.is_ascii_lowercase() || letter == '-';
            assert!(bug.name().chars().all(is_plain), "{bug}");
        }
        assert_eq!("acked-before-sync".parse::<Bug>(), Err(NoSuchBug));
        assert_eq!("".parse::<Bug>(), Err(NoSuchBug));
    }

    #[test]
    fn all_lists_each_bug_once_in_declaration_order() {
        for (place, bug) in Bug::ALL.into_iter().enumerate() {
            assert_eq!(bug as usize, place, "{bug}");
        }
    }

    #[test]
    fn the_error_for_an_unknown_bug_lists_all_names() {
        let told = NoSuchBug.to_string();
        assert!(Bug::ALL.into_iter().all(|bug| told.contains(bug.name())), "{told}");
    }

    #[test]
    fn nothing_is_planted_at_first() {
        assert!(!Bug::ALL.into_iter().any(has));
    }

    // The process-wide one is left alone: other tests run beside this one.
    #[cfg(feature = "planted")]
    #[test]
    fn one_is_planted_at_a_time() {
        let switch = Switch::new();
        let planted = || Bug::ALL.into_iter().filter(|bug| switch.has(*bug)).collect::<Vec<_>>();
        for bug in Bug::ALL {
            switch.set(Some(bug));
            assert_eq!(planted(), [bug]);
        }
        switch.set(None);
        assert_eq!(planted(), []);
    }
}
