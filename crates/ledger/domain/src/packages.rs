//! Packages: sets of files that a producer hands on as one thing.
//!
//! A package is created, filled, and finalised. It then has a *manifest*: a canonical encoding of its contents, whose digest identifies the
//! package permanently. The contents of files are blobs outside the ledger, which are durable before an event refers to them.
//!
//! When its time is over a package expires, and later its files go. It can be deleted before.
//!
//! Bytes of a file may come in parts, as an upload.

mod blob_uses;
mod command;
mod deletion;
mod dropping;
mod facet;
mod file;
mod fold;
mod judge;
mod link;
mod names;
mod package;
mod path_collisions;
mod relative_path;
mod retention;
mod upload;
mod upload_rules;

pub use command::{Command, Content, CreateDraft, Invalid, NewFile, Rule};
pub use dropping::DROPPED_AT_ONCE;
pub use facet::Facet;
pub use file::{Blob, File, NotASha256, Sha256};
pub use judge::refusal_of_file;
pub use link::{LINK_TARGET_BYTES_MAX, SYMBOLIC_LINK, link_target};
pub use names::{
    FileId, MediaType, NotAMediaType, NotAnId, PackageId, PackageName, Producer, Reason, RetentionClass, Subject,
    Texts, TextsRule, UploadId,
};
pub use package::{DeletedPackage, EXPIRY_DELAY_MAX, Finalized, Manifest, PACKAGE_FILES_MAX, Package, Retention};
pub use relative_path::{ComparedPath, PathRule, RelativePath};
pub use upload::{Upload, UploadCommand, UploadEvent};

use plimsoll_domain::digest::Digest;

pub(super) use fold::fold;
pub(super) use judge::judge;
pub(super) use retention::replaced;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    Created(Box<Package>),
    FileIngested(Box<File>),
    /// The package was finalised, and accepts no more files.
    Finalized {
        package: PackageId,
        manifest: Manifest,
        /// The provenance that the producer states.
        provenance: Texts,
    },
    /// It is kept longer than before, or not any more.
    RetentionChanged {
        package: PackageId,
        change: Retention,
    },
    /// Files of an expired package are gone; with the last of them, the package.
    FilesDropped {
        package: PackageId,
        /// The paths of the dropped files.
        paths: Vec<RelativePath>,
        /// The blobs that have lost their last reference.
        bytes: Vec<Digest>,
    },
    /// It was deleted: it is hidden, and its files will be dropped.
    Deleted(Box<DeletedPackage>),
    Upload(UploadEvent),
}

#[cfg(test)]
mod tests;
