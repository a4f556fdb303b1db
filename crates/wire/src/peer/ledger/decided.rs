//! The outcomes of forwarded commands.

use plimsoll_domain::ledger::{Digest, Refusal, Sequence, Version};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decided {
    /// This event answers it.
    Done {
        by: Sequence,
        /// The index of the log from which on all of it is seen.
        index: u64,
    },
    Refused {
        refusal: Refusal,
        /// The index of the log that the refusal rests on.
        index: u64,
    },
    /// It has not come into the log, and will not.
    NotTaken,
    /// It is not in the log, as the leader cannot read the rows that it concerns. Nodes of version 6 get [`Decided::NotTaken`].
    Unreadable,
    /// It may be in the log, and may be decided later.
    Unknown,
}

#[derive(Serialize, Deserialize)]
pub(super) enum DecidedV6 {
    Done {
        by: u64,
        index: u64,
    },
    Refused {
        refusal: RefusalV6,
        index: u64,
    },
    NotTaken,
    Unknown,
    /// Since version 7.
    Unreadable,
}

impl From<&Decided> for DecidedV6 {
    fn from(decided: &Decided) -> Self {
        match decided {
            Decided::Done { by, index } => Self::Done { by: by.number(), index: *index },
            Decided::Refused { refusal, index } => Self::Refused { refusal: refusal.into(), index: *index },
            Decided::NotTaken => Self::NotTaken,
            Decided::Unreadable => Self::Unreadable,
            Decided::Unknown => Self::Unknown,
        }
    }
}

impl From<DecidedV6> for Decided {
    fn from(decided: DecidedV6) -> Self {
        match decided {
            DecidedV6::Done { by, index } => Self::Done { by: Sequence::new(by), index },
            DecidedV6::Refused { refusal, index } => Self::Refused { refusal: refusal.into(), index },
            DecidedV6::NotTaken => Self::NotTaken,
            DecidedV6::Unreadable => Self::Unreadable,
            DecidedV6::Unknown => Self::Unknown,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum RefusalV6 {
    KeyReused,
    NotThere,
    Retired,
    OtherVersion(u64),
    Unconditional(u64),
    Merged,
    PullRequestFull,
    BranchAlone,
    Finalized([u8; 32]),
    DuplicatePath,
    PathInOtherCase,
    PathIsFolder,
    FolderIsFile,
    PackageFull,
    IdTaken,
    BytesDropped,
    NotLater(Option<u64>),
    NotDue,
    OtherOffset(u64),
    UploadEnded,
    Held,
    HeadMoved,
    AlreadyBuilding,
    QueueFull,
    LeaseLost,
    NoSuchPackage,
    PackageOpen,
}

impl From<&Refusal> for RefusalV6 {
    fn from(refusal: &Refusal) -> Self {
        match refusal {
            Refusal::KeyReused => Self::KeyReused,
            Refusal::NotThere => Self::NotThere,
            Refusal::Retired => Self::Retired,
            Refusal::OtherVersion { present } => Self::OtherVersion(present.number()),
            Refusal::Unconditional { present } => Self::Unconditional(present.number()),
            Refusal::Merged => Self::Merged,
            Refusal::PullRequestFull => Self::PullRequestFull,
            Refusal::BranchAlone => Self::BranchAlone,
            Refusal::Finalized { manifest } => Self::Finalized(*manifest.bytes()),
            Refusal::DuplicatePath => Self::DuplicatePath,
            Refusal::PathInOtherCase => Self::PathInOtherCase,
            Refusal::PathIsFolder => Self::PathIsFolder,
            Refusal::FolderIsFile => Self::FolderIsFile,
            Refusal::PackageFull => Self::PackageFull,
            Refusal::IdTaken => Self::IdTaken,
            Refusal::BytesDropped => Self::BytesDropped,
            Refusal::NotLater { present } => Self::NotLater(present.map(UnixNanos::get)),
            Refusal::NotDue => Self::NotDue,
            Refusal::Held => Self::Held,
            Refusal::HeadMoved => Self::HeadMoved,
            Refusal::AlreadyBuilding => Self::AlreadyBuilding,
            Refusal::QueueFull => Self::QueueFull,
            Refusal::LeaseLost => Self::LeaseLost,
            Refusal::NoSuchPackage => Self::NoSuchPackage,
            Refusal::PackageOpen => Self::PackageOpen,
            Refusal::UploadEnded => Self::UploadEnded,
            Refusal::OtherOffset { present } => Self::OtherOffset(*present),
        }
    }
}

impl From<RefusalV6> for Refusal {
    fn from(refusal: RefusalV6) -> Self {
        match refusal {
            RefusalV6::KeyReused => Self::KeyReused,
            RefusalV6::NotThere => Self::NotThere,
            RefusalV6::Retired => Self::Retired,
            RefusalV6::OtherVersion(present) => Self::OtherVersion { present: Version::new(present) },
            RefusalV6::Unconditional(present) => Self::Unconditional { present: Version::new(present) },
            RefusalV6::Merged => Self::Merged,
            RefusalV6::PullRequestFull => Self::PullRequestFull,
            RefusalV6::BranchAlone => Self::BranchAlone,
            RefusalV6::Finalized(manifest) => Self::Finalized { manifest: Digest::new(manifest) },
            RefusalV6::DuplicatePath => Self::DuplicatePath,
            RefusalV6::PathInOtherCase => Self::PathInOtherCase,
            RefusalV6::PathIsFolder => Self::PathIsFolder,
            RefusalV6::FolderIsFile => Self::FolderIsFile,
            RefusalV6::PackageFull => Self::PackageFull,
            RefusalV6::IdTaken => Self::IdTaken,
            RefusalV6::BytesDropped => Self::BytesDropped,
            RefusalV6::NotLater(present) => Self::NotLater { present: present.map(UnixNanos::new) },
            RefusalV6::NotDue => Self::NotDue,
            RefusalV6::Held => Self::Held,
            RefusalV6::HeadMoved => Self::HeadMoved,
            RefusalV6::AlreadyBuilding => Self::AlreadyBuilding,
            RefusalV6::QueueFull => Self::QueueFull,
            RefusalV6::LeaseLost => Self::LeaseLost,
            RefusalV6::NoSuchPackage => Self::NoSuchPackage,
            RefusalV6::PackageOpen => Self::PackageOpen,
            RefusalV6::UploadEnded => Self::UploadEnded,
            RefusalV6::OtherOffset(present) => Self::OtherOffset { present },
        }
    }
}
