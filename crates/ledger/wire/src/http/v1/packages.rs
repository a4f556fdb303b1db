//! Packages and their files.

use std::collections::BTreeMap;

use plimsoll_ledger_domain::packages::CreateDraft;
use plimsoll_wire::problem::Problem;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A new package.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PostPackage {
    /// The name: 1 to 256 bytes, no control characters. Several packages can have the same name.
    #[schema(min_length = 1, max_length = 256, example = "site")]
    pub name: String,
    /// The producer, such as a CI job: 1 to 256 bytes, no control characters.
    #[schema(min_length = 1, max_length = 256, example = "ci/build")]
    pub producer: String,
    /// The subject, such as a commit: 1 to 256 bytes, no control characters.
    #[schema(min_length = 1, max_length = 256, example = "acme/web@4f1c2e9")]
    pub subject: String,
    /// How long the package is kept: the name of a configured retention class. By default, these are `transient` for 7 days, `raw-evidence`
    /// for 90 days, `summary-evidence` for 1 year, `release-evidence` for 5 years, and `permanent-record` forever.
    #[schema(min_length = 1, max_length = 64, example = "transient")]
    pub retention_class: String,
    /// Up to 64 texts by name, at most 16 KiB in all, without control characters except line ends and tabs. Packages can be filtered by
    /// them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = json!({"branch": "main"}))]
    pub metadata: Option<BTreeMap<String, String>>,
}

impl From<PostPackage> for CreateDraft {
    fn from(post: PostPackage) -> Self {
        Self {
            name: Some(post.name),
            producer: Some(post.producer),
            subject: Some(post.subject),
            retention_class: Some(post.retention_class),
            metadata: post.metadata,
        }
    }
}

/// Whether files can be added to a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PackageStatus {
    /// They can.
    Open,
    /// It is closed for ever, and has a manifest.
    Finalized,
}

/// How long a package is kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackageRetention {
    /// The expiry time; `null` if it is kept forever.
    #[schema(required = true, format = DateTime)]
    pub expires_at: Option<String>,
    /// The reason for a hold; `null` if there is none. A package on hold does not expire.
    #[serde(default)]
    #[schema(required = true)]
    pub hold: Option<String>,
}

/// Keeps a package longer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExtendRetention {
    /// The new expiry time, later than the current one, in RFC 3339.
    #[schema(format = DateTime, example = "2027-01-31T00:00:00Z")]
    pub new_expires_at: String,
    /// The reason: 1 to 1,024 bytes, no control characters.
    #[schema(min_length = 1, max_length = 1024, example = "the release is still in use")]
    pub reason: String,
}

/// Puts a package on hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldPackage {
    /// The reason: 1 to 1,024 bytes, no control characters.
    #[schema(min_length = 1, max_length = 1024, example = "evidence of an audit")]
    pub reason: String,
}

/// A package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Package {
    /// Its id: 16 hex digits.
    #[schema(example = "7c1e9a530d2f6f6f")]
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its producer.
    pub producer: String,
    /// Its subject.
    pub subject: String,
    /// The retention class.
    pub retention_class: String,
    /// Texts by name.
    pub metadata: BTreeMap<String, String>,
    /// Whether it is finalized.
    pub status: PackageStatus,
    /// The time at which it was created.
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The time at which it was finalized.
    #[schema(required = true, format = DateTime)]
    pub finalized_at: Option<String>,
    /// The digest of its manifest, which identifies the content: `blake3:` and 64 hex digits.
    #[schema(required = true)]
    pub manifest_digest: Option<String>,
    /// The number of files.
    pub file_count: u64,
    /// The size of all files in bytes.
    pub byte_count: u64,
    /// The number of the last event that changed it.
    pub last_event_sequence: u64,
    /// How long it is kept.
    pub retention: PackageRetention,
    /// The number of events that have changed it.
    #[schema(minimum = 1)]
    pub version: u64,
}

/// A page of packages, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackagePage {
    /// The packages of this page.
    pub items: Vec<Package>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// Whether a flag is left out of JSON, as it is where it is not set.
const fn is_unset(flag: &bool) -> bool {
    !*flag
}

/// A new file whose bytes the tenant has already stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewPackageFile {
    /// Its path in the package: at most 1,024 bytes of UTF-8 in normal form C, with `/` between its parts. Parts cannot be empty, `.` or
    /// `..`, and backslashes and control characters are not allowed.
    #[schema(min_length = 1, max_length = 1024, example = "docs/index.html")]
    pub relative_path: String,
    /// The media type. `inode/symlink` is a symbolic link, whose data is its target.
    #[schema(min_length = 3, max_length = 255, example = "text/html")]
    pub media_type: String,
    /// The BLAKE3 hash of the file: `blake3:` and 64 hex digits.
    #[schema(min_length = 71, max_length = 71, pattern = "^blake3:[0-9a-f]{64}$")]
    pub content_address: String,
    /// Whether the file is executable after a pull.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub executable: bool,
}

/// The most bytes of a [`SmallPackageFile`], before they are encoded.
pub const SMALL_FILE_BYTES_MAX: u64 = 64 << 10;

/// The most [`SmallPackageFile`]s in one request.
pub const SMALL_FILES_MAX: usize = 256;

/// A new file with its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SmallPackageFile {
    /// Its path, type and digest.
    pub file: NewPackageFile,
    /// Its bytes, in Base64 with padding.
    pub content: String,
}

impl SmallPackageFile {
    /// A file with its bytes in Base64.
    #[must_use]
    pub const fn new(file: NewPackageFile, content: String) -> Self {
        Self { file, content }
    }
}

/// A new upload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PostUpload {
    /// The total number of bytes, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 9007199254740991_u64, example = 5368709120_u64)]
    pub length: Option<u64>,
}

/// An upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Upload {
    /// Its id: 16 hex digits.
    #[schema(example = "91b7d2c04e6a3f58")]
    pub id: String,
    /// The URL for the data, valid at any node.
    #[schema(example = "/uploads/91b7d2c04e6a3f58")]
    pub upload_url: String,
    /// The number of stored bytes, which is the offset of the next part.
    pub offset: u64,
    /// The total number of bytes, if known.
    #[schema(required = true)]
    pub length: Option<u64>,
    /// The time at which it expires if no more data arrives.
    #[schema(format = DateTime)]
    pub expires_at: String,
}

/// Turns an upload into a file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CompleteUpload {
    /// The package for the file.
    #[schema(example = "7c1e9a530d2f6f6f")]
    pub package_id: String,
    /// Its path in the package: see `NewPackageFile`.
    #[schema(min_length = 1, max_length = 1024, example = "disk.img")]
    pub relative_path: String,
    /// The media type.
    #[schema(min_length = 3, max_length = 255, example = "application/octet-stream")]
    pub media_type: String,
    /// The expected BLAKE3 hash of the bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 71, max_length = 71, pattern = "^blake3:[0-9a-f]{64}$")]
    pub content_address: Option<String>,
    /// The expected SHA-256 hash of the bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 64, max_length = 64, pattern = "^[0-9a-f]{64}$")]
    pub digest_sha256: Option<String>,
    /// Whether the file is executable after a pull.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub executable: bool,
}

/// A file of a package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackageFile {
    /// Its id.
    #[schema(example = "7c1e9a530d2f6f6f-18")]
    pub id: String,
    /// The id of its package.
    pub package_id: String,
    /// Its path in the package.
    pub relative_path: String,
    /// The media type.
    pub media_type: String,
    /// Its size in bytes.
    pub size: u64,
    /// The BLAKE3 hash of the file: `blake3:` and 64 hex digits.
    pub content_address: String,
    /// The SHA-256 hash of the file: 64 hex digits.
    pub digest_sha256: String,
    /// Whether it is executable.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub executable: bool,
    /// The time at which it was added.
    #[schema(format = DateTime)]
    pub created_at: String,
}

/// A page of the files of a package, sorted by the bytes of their paths.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackageFilePage {
    /// The files of this page.
    pub items: Vec<PackageFile>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// The manifest of a package: its files and metadata. Missing values are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackageManifest {
    /// The version of this format: 1.
    pub manifest_version: u64,
    /// The metadata from the creation of the package.
    pub package: ManifestPackage,
    /// The files, sorted by the bytes of their paths.
    pub files: Vec<ManifestFile>,
    /// The origin of the package, from its finalization: texts by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provenance: Option<BTreeMap<String, String>>,
}

/// The metadata of a package in its manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ManifestPackage {
    /// Its name.
    pub name: String,
    /// Its producer.
    pub producer: String,
    /// Its subject.
    pub subject: String,
    /// Texts by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<BTreeMap<String, String>>,
}

/// A file in a manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ManifestFile {
    /// Its path in the package.
    pub relative_path: String,
    /// The media type.
    pub media_type: String,
    /// Its size in bytes.
    pub size: u64,
    /// The BLAKE3 hash of the file: 64 hex digits.
    pub blake3: String,
    /// The SHA-256 hash of the file: 64 hex digits.
    pub sha256: String,
    /// Whether it is executable.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub executable: bool,
}

/// What has become of a line of a batch of files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PackageFileLine {
    /// The status that the single request would have had.
    pub status: u16,
    /// The file, if it is there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<PackageFile>,
    /// Why it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<Problem>,
}

/// Closes a package.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FinalizePackage {
    /// The origin of the package, for its manifest: up to 64 texts by name, at most 16 KiB in all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = json!({"run": "https://ci.example/runs/7"}))]
    pub provenance: Option<BTreeMap<String, String>>,
}
