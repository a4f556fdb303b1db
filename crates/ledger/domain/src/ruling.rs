//! The result of judging a command by the rules of its product, and all reasons for a refusal.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use super::event::EventBody;
use super::numbers::{Expected, Sequence, Version};
use super::{directives, packages, validation};

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refusal {
    /// A different command has used the same id.
    #[error("the idempotency key was used for something else")]
    KeyReused,
    #[error("it does not exist")]
    NotThere,
    #[error("it was deleted")]
    Retired,
    /// The precondition does not hold.
    #[error("it has version {present}")]
    OtherVersion { present: Version },
    /// The write would overwrite other content, and has no precondition.
    #[error("it exists with version {present} and other content")]
    Unconditional { present: Version },
    /// The pull request was merged, which is final.
    #[error("the pull request was merged")]
    Merged,
    /// Too many directives have the pull request.
    #[error(
        "the pull request has revisions of {} directives already, which is the limit",
        directives::PULL_REQUEST_REVISIONS_MAX
    )]
    PullRequestFull,
    /// A branch is that of a pull request, and the directive has none.
    #[error("pr_branch is the branch of a pull request: give pr_url, too")]
    BranchAlone,
    /// The package is closed.
    #[error("the package is finalised: its manifest is {manifest}")]
    Finalized { manifest: Digest },
    /// The package has a file there.
    #[error("the package has a file with this relative_path")]
    DuplicatePath,
    /// The package has a file whose path differs in letter case only: not every system could hold both.
    #[error("the package has a file whose relative_path differs in letter case only")]
    PathInOtherCase,
    /// Other files are below the path.
    #[error("relative_path is a folder of other files of the package")]
    PathIsFolder,
    /// A part of the path is a file.
    #[error("relative_path has a file of the package as a folder")]
    FolderIsFile,
    /// The package has as many files as it may have.
    #[error("the package has {} files, and may have no more", packages::PACKAGE_FILES_MAX)]
    PackageFull,
    /// The blob has no reference, and blobs were dropped since it was stored.
    #[error("the bytes may have been deleted since they were stored")]
    BytesDropped,
    /// The new expiry time is not later than the present one.
    #[error("the package is kept until {} already", .present.map_or_else(|| "the end of time".to_owned(), UnixNanos::to_text))]
    NotLater {
        /// Until when it is kept; `None` is for ever.
        present: Option<UnixNanos>,
    },
    #[error("the package is held: release it first")]
    Held,
    /// The time of the package, or of its files, has not come.
    #[error("it is not due yet")]
    NotDue,
    /// The upload has become a file, or was given up.
    #[error("the upload has ended: start a new one")]
    UploadEnded,
    /// The part does not start at the end of the upload.
    #[error("the upload has {present} bytes: continue there")]
    OtherOffset {
        /// How many it has.
        present: u64,
    },
    /// The random id is already in use.
    #[error("the id is taken")]
    IdTaken,
    /// The queue's line has changed since the branch was read. Read it again.
    #[error("the branch has moved meanwhile")]
    HeadMoved,
    /// A full build was asked for a head that has a slot already.
    #[error("force_full cannot change a request that is being built: repeat it when the request has finished")]
    AlreadyBuilding,
    /// Too many forced requests wait.
    #[error("{} forced requests wait in this queue already, which is the limit", validation::WAITING_MAX)]
    QueueFull,
    /// The attempt has ended, or another runner has it.
    #[error("the attempt has ended, or another worker has its lease")]
    LeaseLost,
    /// The package of a deployment does not exist, has expired, or was deleted.
    #[error("there is no such package")]
    NoSuchPackage,
    /// The package of a deployment can still change.
    #[error("the package is not finalised yet")]
    PackageOpen,
}

impl Refusal {
    /// The refusal if a precondition does not hold for an object that has this version, or does not exist.
    pub(super) fn of_precondition(expected: &Expected, version: Option<Version>) -> Option<Self> {
        let holds = match expected {
            Expected::Unsaid => true,
            Expected::Absent => version.is_none(),
            Expected::Present => version.is_some(),
            Expected::OneOf(versions) => version.is_some_and(|version| versions.contains(&version)),
        };
        (!holds).then(|| version.map_or(Self::NotThere, |present| Self::OtherVersion { present }))
    }
}

/// The times of a command. They differ if earlier events were stamped by a clock that was ahead. Deadlines are compared with `clock`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Times {
    /// When the event happens.
    pub(super) event: UnixNanos,
    /// The leader's clock, which is never after `event`.
    pub(super) clock: UnixNanos,
}

/// A product's ruling on a command.
pub(super) enum Ruling {
    Event(EventBody),
    /// The state has been as requested since this event.
    AlreadyDone(Sequence),
    Refused(Refusal),
}
