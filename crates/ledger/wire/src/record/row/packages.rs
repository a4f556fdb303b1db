//! Rows of packages.

use std::borrow::Cow;
use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{
    Blob, ComparedPath, DeletedPackage, File, FileId, Finalized, MediaType, Package, PackageId, PackageName, Producer,
    Reason, RelativePath, RetentionClass, Sha256, Subject, Texts, Upload, UploadId,
};
use plimsoll_ledger_domain::{Sequence, Version};
use plimsoll_wire::record::RecordError;
use serde::{Deserialize, Serialize};

use super::super::{DigestV1, TextV1};

#[derive(Serialize, Deserialize)]
pub(super) struct PackageV1<'a> {
    id: u64,
    name: TextV1<'a>,
    producer: TextV1<'a>,
    subject: TextV1<'a>,
    retention_class: TextV1<'a>,
    expires_at: Option<u64>,
    metadata: TextsV1,
    files: u64,
    bytes: u64,
    version: u64,
    created_by: u64,
    created_at: u64,
    changed_by: u64,
    finalized: Option<FinalizedV1>,
    hold: Option<TextV1<'a>>,
    files_until: Option<u64>,
}

type TextsV1 = BTreeMap<String, String>;

#[derive(Serialize, Deserialize)]
struct FinalizedV1 {
    manifest_digest: DigestV1,
    manifest_size: u64,
    provenance: TextsV1,
    at: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct FileV1<'a> {
    package: u64,
    path: TextV1<'a>,
    /// `None` where it is the path.
    compared_path: Option<TextV1<'a>>,
    media_type: TextV1<'a>,
    blob: BlobV1,
    ingested_by: u64,
    ingested_at: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct BlobV1 {
    digest: DigestV1,
    sha256: [u8; 32],
    size: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct UploadV1 {
    id: u64,
    length: Option<u64>,
    offset: u64,
    parts: u64,
    expires_at: u64,
    ended_at: Option<u64>,
    file: Option<(u64, u64)>,
    changed_by: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct DeletedPackageV1<'a> {
    id: u64,
    name: TextV1<'a>,
    manifest: Option<DigestV1>,
    deleted_by: u64,
    deleted_at: u64,
}

impl<'a> From<&'a DeletedPackage> for DeletedPackageV1<'a> {
    fn from(deleted: &'a DeletedPackage) -> Self {
        Self {
            id: deleted.id.number(),
            name: Cow::Borrowed(deleted.name.as_str()),
            manifest: deleted.manifest.map(Into::into),
            deleted_by: deleted.deleted_by.number(),
            deleted_at: deleted.deleted_at.get(),
        }
    }
}

impl TryFrom<DeletedPackageV1<'_>> for DeletedPackage {
    type Error = RecordError;

    fn try_from(deleted: DeletedPackageV1<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            id: PackageId::new(deleted.id),
            name: PackageName::parse(deleted.name.into_owned())?,
            manifest: deleted.manifest.map(Into::into),
            deleted_by: Sequence::new(deleted.deleted_by),
            deleted_at: UnixNanos::new(deleted.deleted_at),
        })
    }
}

impl From<&Upload> for UploadV1 {
    fn from(upload: &Upload) -> Self {
        Self {
            id: upload.id.number(),
            length: upload.length,
            offset: upload.offset,
            parts: upload.parts,
            expires_at: upload.expires_at.get(),
            ended_at: upload.ended_at.map(UnixNanos::get),
            file: upload.file.map(|file| (file.package.number(), file.event.number())),
            changed_by: upload.changed_by.number(),
        }
    }
}

impl From<UploadV1> for Upload {
    fn from(upload: UploadV1) -> Self {
        let file = |(package, event)| FileId { package: PackageId::new(package), event: Sequence::new(event) };
        Self {
            id: UploadId::new(upload.id),
            length: upload.length,
            offset: upload.offset,
            parts: upload.parts,
            expires_at: UnixNanos::new(upload.expires_at),
            ended_at: upload.ended_at.map(UnixNanos::new),
            file: upload.file.map(file),
            changed_by: Sequence::new(upload.changed_by),
        }
    }
}

fn read_texts(texts: TextsV1) -> Result<Texts, RecordError> {
    Texts::recorded(texts).map_err(|_| RecordError::Name("list of texts"))
}

impl From<&Blob> for BlobV1 {
    fn from(blob: &Blob) -> Self {
        Self { digest: blob.digest.into(), sha256: *blob.sha256.bytes(), size: blob.size }
    }
}

impl From<BlobV1> for Blob {
    fn from(blob: BlobV1) -> Self {
        Self { digest: Digest::from(blob.digest), sha256: Sha256::new(blob.sha256), size: blob.size }
    }
}

impl<'a> From<&'a Package> for PackageV1<'a> {
    fn from(package: &'a Package) -> Self {
        Self {
            id: package.id.number(),
            name: Cow::Borrowed(package.name.as_str()),
            producer: Cow::Borrowed(package.producer.as_str()),
            subject: Cow::Borrowed(package.subject.as_str()),
            retention_class: Cow::Borrowed(package.retention_class.as_str()),
            expires_at: package.expires_at.map(UnixNanos::get),
            metadata: package.metadata.to_map(),
            files: package.files,
            bytes: package.bytes,
            version: package.version.number(),
            created_by: package.created_by.number(),
            created_at: package.created_at.get(),
            changed_by: package.changed_by.number(),
            finalized: package.finalized.as_ref().map(|finalized| FinalizedV1 {
                manifest_digest: finalized.manifest_digest.into(),
                manifest_size: finalized.manifest_size,
                provenance: finalized.provenance.to_map(),
                at: finalized.at.get(),
            }),
            hold: package.hold.as_ref().map(|reason| Cow::Borrowed(reason.as_str())),
            files_until: package.files_until.map(UnixNanos::get),
        }
    }
}

impl TryFrom<PackageV1<'_>> for Package {
    type Error = RecordError;

    fn try_from(package: PackageV1<'_>) -> Result<Self, RecordError> {
        let finalized = package.finalized.map(|finalized| {
            Ok::<_, RecordError>(Finalized {
                manifest_digest: finalized.manifest_digest.into(),
                manifest_size: finalized.manifest_size,
                provenance: read_texts(finalized.provenance)?,
                at: UnixNanos::new(finalized.at),
            })
        });
        Ok(Self {
            id: PackageId::new(package.id),
            name: PackageName::parse(package.name.into_owned())?,
            producer: Producer::parse(package.producer.into_owned())?,
            subject: Subject::parse(package.subject.into_owned())?,
            retention_class: RetentionClass::parse(package.retention_class.into_owned())?,
            expires_at: package.expires_at.map(UnixNanos::new),
            metadata: read_texts(package.metadata)?,
            files: package.files,
            bytes: package.bytes,
            version: Version::new(package.version),
            created_by: Sequence::new(package.created_by),
            created_at: UnixNanos::new(package.created_at),
            changed_by: Sequence::new(package.changed_by),
            finalized: finalized.transpose()?,
            environments: 0,
            hold: package.hold.map(|reason| Reason::parse(reason.into_owned())).transpose()?,
            files_until: package.files_until.map(UnixNanos::new),
        })
    }
}

impl<'a> From<&'a File> for FileV1<'a> {
    fn from(file: &'a File) -> Self {
        let compared_path = file.compared_path.as_str();
        Self {
            package: file.package.number(),
            path: Cow::Borrowed(file.path.as_str()),
            compared_path: (compared_path != file.path.as_str()).then_some(Cow::Borrowed(compared_path)),
            media_type: Cow::Borrowed(file.media_type.as_str()),
            blob: (&file.blob).into(),
            ingested_by: file.ingested_by.number(),
            ingested_at: file.ingested_at.get(),
        }
    }
}

impl TryFrom<FileV1<'_>> for File {
    type Error = RecordError;

    fn try_from(file: FileV1<'_>) -> Result<Self, RecordError> {
        let path = RelativePath::recorded(file.path.into_owned()).map_err(|_| RecordError::Name("path"))?;
        let compared_path = file.compared_path.as_deref().unwrap_or_else(|| path.as_str());
        Ok(Self {
            package: PackageId::new(file.package),
            compared_path: ComparedPath::new(compared_path),
            media_type: MediaType::parse(&file.media_type).map_err(|_| RecordError::Name("media type"))?,
            is_executable: false,
            blob: file.blob.into(),
            ingested_by: Sequence::new(file.ingested_by),
            ingested_at: UnixNanos::new(file.ingested_at),
            path,
        })
    }
}
