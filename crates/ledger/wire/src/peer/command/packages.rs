//! Commands for packages and uploads.

use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{
    Blob, Command, Content, FileId, Manifest, MediaType, NewFile, PackageId, PackageName, Producer, Reason,
    RelativePath, Retention, RetentionClass, Sha256, Subject, Texts, UploadCommand, UploadId,
};
use plimsoll_ledger_domain::{Sequence, Version};
use plimsoll_wire::peer::{self, FrameError};
use serde::{Deserialize, Serialize};

use super::{TextV6, text};
use crate::canonical::{INTEGER_MAX, Value};

#[derive(Serialize, Deserialize)]
pub(super) struct ContentV6<'a> {
    name: TextV6<'a>,
    producer: TextV6<'a>,
    subject: TextV6<'a>,
    retention_class: TextV6<'a>,
    metadata: TextsV6,
}

pub(super) type TextsV6 = BTreeMap<String, String>;

#[derive(Serialize, Deserialize)]
pub(super) struct NewFileV6<'a> {
    path: TextV6<'a>,
    media_type: TextV6<'a>,
    blob: BlobV6,
}

#[derive(Serialize, Deserialize)]
pub(super) struct BlobV6 {
    digest: [u8; 32],
    sha256: [u8; 32],
    size: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ManifestV6 {
    digest: [u8; 32],
    size: u64,
    whole: Option<peer::Blob>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum PackagesV6<'a> {
    Create {
        id: u64,
        content: ContentV6<'a>,
        expires_at: Option<u64>,
    },
    AddFile {
        package: u64,
        file: NewFileV6<'a>,
        kept_since: u64,
    },
    Finalize {
        package: u64,
        provenance: TextsV6,
        version: u64,
        manifest: ManifestV6,
    },
    ChangeRetention {
        package: u64,
        change: RetentionV6<'a>,
    },
    DropFiles {
        package: u64,
        paths: Vec<TextV6<'a>>,
    },
    Upload(UploadV6),
    /// Since version 7.
    AddExecutable {
        package: u64,
        file: NewFileV6<'a>,
        kept_since: u64,
    },
    /// Since version 7.
    Delete(u64),
}

#[derive(Serialize, Deserialize)]
pub(super) enum RetentionV6<'a> {
    Extended {
        expires_at: u64,
        reason: TextV6<'a>,
    },
    Held(TextV6<'a>),
    Released,
    Expired {
        files_until: u64,
    },
    /// Since version 7.
    Restored {
        expires_at: u64,
        reason: TextV6<'a>,
    },
}

/// A size that events can have.
fn size_of(size: u64) -> Result<u64, FrameError> {
    let is_counted = i64::try_from(size).is_ok_and(|size| size <= INTEGER_MAX);
    is_counted.then_some(size).ok_or_else(|| FrameError::Field { field: "size", rule: "is over 2^53".to_owned() })
}

impl From<&Blob> for BlobV6 {
    fn from(blob: &Blob) -> Self {
        Self { digest: *blob.digest.bytes(), sha256: *blob.sha256.bytes(), size: blob.size }
    }
}

impl TryFrom<BlobV6> for Blob {
    type Error = FrameError;

    fn try_from(blob: BlobV6) -> Result<Self, FrameError> {
        let (digest, sha256) = (Digest::new(blob.digest), Sha256::new(blob.sha256));
        Ok(Self { digest, sha256, size: size_of(blob.size)? })
    }
}

fn read_texts(field: &'static str, texts: TextsV6) -> Result<Texts, FrameError> {
    Texts::recorded(texts).map_err(FrameError::text(field))
}

impl<'a> From<&'a Command> for PackagesV6<'a> {
    fn from(command: &'a Command) -> Self {
        match command {
            Command::Create { id, content, expires_at } => Self::Create {
                id: id.number(),
                content: ContentV6 {
                    name: text(content.name.as_str()),
                    producer: text(content.producer.as_str()),
                    subject: text(content.subject.as_str()),
                    retention_class: text(content.retention_class.as_str()),
                    metadata: content.metadata.to_map(),
                },
                expires_at: expires_at.map(UnixNanos::get),
            },
            Command::AddFile { package, file, kept_since } => {
                let (package, kept_since) = (package.number(), kept_since.number());
                if file.is_executable {
                    Self::AddExecutable { package, file: file.into(), kept_since }
                } else {
                    Self::AddFile { package, file: file.into(), kept_since }
                }
            }
            Command::Finalize { package, provenance, version, manifest } => Self::Finalize {
                package: package.number(),
                provenance: provenance.to_map(),
                version: version.number(),
                manifest: ManifestV6 {
                    digest: *manifest.digest.bytes(),
                    size: manifest.size,
                    whole: manifest.whole.as_ref().map(|whole| peer::Blob(whole.to_vec())),
                },
            },
            Command::ChangeRetention { package, change } => {
                Self::ChangeRetention { package: package.number(), change: change.into() }
            }
            Command::Delete(package) => Self::Delete(package.number()),
            Command::DropFiles { package, paths } => Self::DropFiles {
                package: package.number(),
                paths: paths.iter().map(|path| text(path.as_str())).collect(),
            },
            Command::Upload(command) => Self::Upload(command.into()),
        }
    }
}

impl<'a> From<&'a NewFile> for NewFileV6<'a> {
    fn from(file: &'a NewFile) -> Self {
        Self { path: text(file.path.as_str()), media_type: text(file.media_type.as_str()), blob: (&file.blob).into() }
    }
}

impl<'a> From<&'a Retention> for RetentionV6<'a> {
    fn from(change: &'a Retention) -> Self {
        match change {
            Retention::Extended { expires_at, reason } => {
                Self::Extended { expires_at: expires_at.get(), reason: text(reason.as_str()) }
            }
            Retention::Held(reason) => Self::Held(text(reason.as_str())),
            Retention::Released => Self::Released,
            Retention::Expired { files_until } => Self::Expired { files_until: files_until.get() },
            Retention::Restored { expires_at, reason } => {
                Self::Restored { expires_at: expires_at.get(), reason: text(reason.as_str()) }
            }
        }
    }
}

impl TryFrom<RetentionV6<'_>> for Retention {
    type Error = FrameError;

    fn try_from(change: RetentionV6<'_>) -> Result<Self, FrameError> {
        let read = |reason: TextV6<'_>| Reason::parse(reason.into_owned()).map_err(FrameError::text("reason"));
        Ok(match change {
            RetentionV6::Extended { expires_at, reason } => {
                Self::Extended { expires_at: UnixNanos::new(expires_at), reason: read(reason)? }
            }
            RetentionV6::Held(reason) => Self::Held(read(reason)?),
            RetentionV6::Released => Self::Released,
            RetentionV6::Expired { files_until } => Self::Expired { files_until: UnixNanos::new(files_until) },
            RetentionV6::Restored { expires_at, reason } => {
                Self::Restored { expires_at: UnixNanos::new(expires_at), reason: read(reason)? }
            }
        })
    }
}

fn path(path: TextV6<'_>) -> Result<RelativePath, FrameError> {
    RelativePath::recorded(path.into_owned()).map_err(FrameError::text("relative_path"))
}

impl TryFrom<NewFileV6<'_>> for NewFile {
    type Error = FrameError;

    fn try_from(file: NewFileV6<'_>) -> Result<Self, FrameError> {
        let media_type = MediaType::parse(&file.media_type).map_err(FrameError::text("media_type"))?;
        Ok(Self { path: path(file.path)?, media_type, is_executable: false, blob: file.blob.try_into()? })
    }
}

impl TryFrom<PackagesV6<'_>> for Command {
    type Error = FrameError;

    fn try_from(command: PackagesV6<'_>) -> Result<Self, FrameError> {
        Ok(match command {
            PackagesV6::Create { id, content, expires_at } => Self::Create {
                id: PackageId::new(id),
                content: Content {
                    name: PackageName::parse(content.name.into_owned()).map_err(FrameError::text("name"))?,
                    producer: Producer::parse(content.producer.into_owned()).map_err(FrameError::text("producer"))?,
                    subject: Subject::parse(content.subject.into_owned()).map_err(FrameError::text("subject"))?,
                    retention_class: RetentionClass::parse(content.retention_class.into_owned())
                        .map_err(FrameError::text("retention_class"))?,
                    metadata: read_texts("metadata", content.metadata)?,
                },
                expires_at: expires_at.map(UnixNanos::new),
            },
            PackagesV6::AddFile { package, file, kept_since } => {
                let (package, kept_since) = (PackageId::new(package), Sequence::new(kept_since));
                Self::AddFile { package, file: file.try_into()?, kept_since }
            }
            PackagesV6::AddExecutable { package, file, kept_since } => {
                let (package, kept_since) = (PackageId::new(package), Sequence::new(kept_since));
                Self::AddFile { package, file: NewFile { is_executable: true, ..file.try_into()? }, kept_since }
            }
            PackagesV6::Delete(package) => Self::Delete(PackageId::new(package)),
            PackagesV6::Finalize { package, provenance, version, manifest } => Self::Finalize {
                package: PackageId::new(package),
                provenance: read_texts("provenance", provenance)?,
                version: Version::new(version),
                manifest: manifest.try_into()?,
            },
            PackagesV6::ChangeRetention { package, change } => {
                Self::ChangeRetention { package: PackageId::new(package), change: change.try_into()? }
            }
            PackagesV6::DropFiles { package, paths } => Self::DropFiles {
                package: PackageId::new(package),
                paths: paths.into_iter().map(path).collect::<Result<_, _>>()?,
            },
            PackagesV6::Upload(command) => Self::Upload(command.try_into()?),
        })
    }
}

impl TryFrom<ManifestV6> for Manifest {
    type Error = FrameError;

    fn try_from(manifest: ManifestV6) -> Result<Self, FrameError> {
        let digest = Digest::new(manifest.digest);
        let whole = manifest.whole.map(|peer::Blob(whole)| whole);
        if whole.as_ref().is_some_and(|whole| Digest::of(whole) != digest || Value::from_cbor(whole).is_err()) {
            return Err(FrameError::Field { field: "manifest", rule: "is not what its digest names".to_owned() });
        }
        Ok(Self { digest, size: size_of(manifest.size)?, whole: whole.map(Into::into) })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum UploadV6 {
    Begin { id: u64, length: Option<u64>, expires_at: u64 },
    AddPart { upload: u64, offset: u64, blob: BlobV6, expires_at: u64, kept_since: u64 },
    End { upload: u64, file: Option<(u64, u64)>, expires_at: u64 },
    DropParts { upload: u64, parts: Vec<u64> },
}

impl From<&UploadCommand> for UploadV6 {
    fn from(command: &UploadCommand) -> Self {
        match command {
            UploadCommand::Begin { id, length, expires_at } => {
                Self::Begin { id: id.number(), length: *length, expires_at: expires_at.get() }
            }
            UploadCommand::AddPart { upload, offset, blob, expires_at, kept_since } => Self::AddPart {
                upload: upload.number(),
                offset: *offset,
                blob: blob.into(),
                expires_at: expires_at.get(),
                kept_since: kept_since.number(),
            },
            UploadCommand::End { upload, file, expires_at } => Self::End {
                upload: upload.number(),
                file: file.map(|file| (file.package.number(), file.event.number())),
                expires_at: expires_at.get(),
            },
            UploadCommand::DropParts { upload, parts } => {
                Self::DropParts { upload: upload.number(), parts: parts.clone() }
            }
        }
    }
}

impl TryFrom<UploadV6> for UploadCommand {
    type Error = FrameError;

    fn try_from(command: UploadV6) -> Result<Self, FrameError> {
        let file = |(package, event)| FileId { package: PackageId::new(package), event: Sequence::new(event) };
        Ok(match command {
            UploadV6::Begin { id, length, expires_at } => Self::Begin {
                id: UploadId::new(id),
                length: length.map(size_of).transpose()?,
                expires_at: UnixNanos::new(expires_at),
            },
            UploadV6::AddPart { upload, offset, blob, expires_at, kept_since } => Self::AddPart {
                upload: UploadId::new(upload),
                offset: size_of(offset)?,
                blob: blob.try_into()?,
                expires_at: UnixNanos::new(expires_at),
                kept_since: Sequence::new(kept_since),
            },
            UploadV6::End { upload, file: ended, expires_at } => Self::End {
                upload: UploadId::new(upload),
                file: ended.map(file),
                expires_at: UnixNanos::new(expires_at),
            },
            UploadV6::DropParts { upload, parts } => Self::DropParts { upload: UploadId::new(upload), parts },
        })
    }
}
