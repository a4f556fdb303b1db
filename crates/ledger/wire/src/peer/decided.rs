//! The outcomes of forwarded commands. The order of the variants and fields here is the format.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::{Refusal, Sequence, Version};
use plimsoll_wire::compact;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decided {
    /// This event answers it.
    Done {
        #[serde(with = "compact")]
        by: Sequence,
        /// The index of the log from which on all of it is seen.
        index: u64,
    },
    Refused {
        #[serde(with = "RefusalV6")]
        refusal: Refusal,
        /// The index of the log that the refusal rests on.
        index: u64,
    },
    /// It has not come into the log, and will not.
    NotTaken,
    /// It may be in the log, and may be decided later.
    Unknown,
    /// It is not in the log, as the leader cannot read the rows that it concerns. Nodes of version 6 get [`Decided::NotTaken`].
    Unreadable,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Refusal")]
enum RefusalV6 {
    KeyReused,
    NotThere,
    Retired,
    OtherVersion {
        #[serde(with = "compact")]
        present: Version,
    },
    Unconditional {
        #[serde(with = "compact")]
        present: Version,
    },
    Merged,
    PullRequestFull,
    BranchAlone,
    Finalized {
        #[serde(with = "compact")]
        manifest: Digest,
    },
    DuplicatePath,
    PathInOtherCase,
    PathIsFolder,
    FolderIsFile,
    PackageFull,
    IdTaken,
    BytesDropped,
    NotLater {
        #[serde(with = "compact")]
        present: Option<UnixNanos>,
    },
    NotDue,
    OtherOffset {
        present: u64,
    },
    UploadEnded,
    Held,
    HeadMoved,
    AlreadyBuilding,
    QueueFull,
    LeaseLost,
    NoSuchPackage,
    PackageOpen,
}
