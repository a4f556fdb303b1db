//! A package, its manifest and retention, and the tombstone of a deleted one.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;

use super::names::{PackageId, PackageName, Producer, Reason, RetentionClass, Subject, Texts};
use crate::numbers::{Sequence, Version};

pub const PACKAGE_FILES_MAX: u64 = 1_000_000;

/// The longest that a package waits for its expiry after its time is over: a wall clock that is ahead for less than that deletes nothing.
pub const EXPIRY_DELAY_MAX: Duration = Duration::from_secs(3_600);

/// The canonical encoding of a package's contents: see `wire::manifest`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    pub digest: Digest,
    /// In bytes.
    pub size: u64,
    /// The bytes, if they are few. Others are made again from the files.
    pub whole: Option<Arc<[u8]>>,
}

/// A package, as it is after an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Package {
    /// The permanent id.
    pub id: PackageId,
    /// The name, which need not be unique.
    pub name: PackageName,
    pub producer: Producer,
    /// The subject, such as a commit.
    pub subject: Subject,
    pub retention_class: RetentionClass,
    /// Until when it is kept; `None` is for ever.
    pub expires_at: Option<UnixNanos>,
    /// The reason for a hold. A package on hold does not expire.
    pub hold: Option<Reason>,
    /// How many environments keep it from expiring.
    pub environments: u64,
    /// It has expired, and its files are kept until then.
    pub files_until: Option<UnixNanos>,
    /// The producer's metadata.
    pub metadata: Texts,
    pub files: u64,
    /// The total size of its files.
    pub bytes: u64,
    /// How many events it has seen.
    pub version: Version,
    pub created_by: Sequence,
    pub created_at: UnixNanos,
    /// The latest event that changed it.
    pub changed_by: Sequence,
    /// Set once it is finalised.
    pub finalized: Option<Finalized>,
}

impl Package {
    /// Whether it has expired or was deleted, and so is hidden.
    pub const fn is_expired(&self) -> bool {
        self.files_until.is_some()
    }

    /// How long its time has to be over before it expires: as long as it was to be kept, and [`EXPIRY_DELAY_MAX`] at most.
    pub fn expires_after(&self) -> Duration {
        let kept = self.expires_at.map_or(0, |until| until.get().saturating_sub(self.created_at.get()));
        // It was made while the clock was ahead.
        if kept == 0 { EXPIRY_DELAY_MAX } else { Duration::from_nanos(kept).min(EXPIRY_DELAY_MAX) }
    }

    /// The time at which it expires or, after that, loses its files.
    pub const fn due_at(&self) -> Option<UnixNanos> {
        match self.files_until {
            Some(files_until) => Some(files_until),
            None if self.hold.is_some() || self.environments > 0 => None,
            None => self.expires_at,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finalized {
    pub manifest_digest: Digest,
    /// In bytes.
    pub manifest_size: u64,
    /// The provenance that the producer states.
    pub provenance: Texts,
    /// When it was closed.
    pub at: UnixNanos,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Retention {
    /// It is kept until later.
    Extended { expires_at: UnixNanos, reason: Reason },
    /// It is put on hold, and does not expire.
    Held(Reason),
    /// The hold is released, and the expiry time applies again.
    Released,
    /// The package has expired.
    Expired {
        /// Its files are still kept until this time.
        files_until: UnixNanos,
    },
    /// It had expired, and is kept again.
    Restored { expires_at: UnixNanos, reason: Reason },
}

/// The tombstone of a deleted package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedPackage {
    /// The permanent id.
    pub id: PackageId,
    pub name: PackageName,
    /// The digest of its manifest, if it was closed.
    pub manifest: Option<Digest>,
    pub deleted_by: Sequence,
    pub deleted_at: UnixNanos,
}
