//! The commands of packages, and their validation.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::digester::Digester;
use plimsoll_domain::id::TextRule;
use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use super::file::Blob;
use super::names::{
    MediaType, NotAMediaType, PackageId, PackageName, Producer, Reason, RetentionClass, Subject, Texts, TextsRule,
};
use super::package::{Manifest, Retention};
use super::relative_path::{PathRule, RelativePath};
use super::upload::UploadCommand;
use crate::numbers::{Sequence, Version};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    Create {
        /// A new, unused id.
        id: PackageId,
        content: Content,
        /// Until when it is kept.
        expires_at: Option<UnixNanos>,
    },
    /// Adds a file, whose bytes are on disks.
    AddFile {
        package: PackageId,
        file: NewFile,
        /// The GC watermark of a new blob: the event up to which its replicas' nodes had already deleted dropped blobs.
        kept_since: Sequence,
    },
    /// Closes a package.
    Finalize {
        package: PackageId,
        /// The provenance that the producer states.
        provenance: Texts,
        /// The version of the package that the manifest describes.
        version: Version,
        manifest: Manifest,
    },
    ChangeRetention {
        package: PackageId,
        change: Retention,
    },
    /// Deletes a package, regardless of its expiry time.
    Delete(PackageId),
    /// Drops files of an expired package.
    DropFiles {
        package: PackageId,
        /// Where they are; none where the package has none any more. At most [`super::DROPPED_AT_ONCE`].
        paths: BTreeSet<RelativePath>,
    },
    Upload(UploadCommand),
}

/// The length of a content address.
const ADDRESS_BYTES: usize = 71;

/// The producer's description of a new package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    /// The name, which need not be unique.
    pub name: PackageName,
    pub producer: Producer,
    /// The subject, such as a commit.
    pub subject: Subject,
    pub retention_class: RetentionClass,
    pub metadata: Texts,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewFile {
    pub path: RelativePath,
    /// The type of its bytes.
    pub media_type: MediaType,
    pub is_executable: bool,
    pub blob: Blob,
}

/// A client's unvalidated input for a new package.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CreateDraft {
    pub name: Option<String>,
    pub producer: Option<String>,
    pub subject: Option<String>,
    pub retention_class: Option<String>,
    pub metadata: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field} {rule}")]
pub struct Invalid {
    pub field: &'static str,
    pub rule: Rule,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Rule {
    #[error(transparent)]
    Text(#[from] TextRule),
    /// A rule of texts by name.
    #[error(transparent)]
    Texts(#[from] TextsRule),
    #[error(transparent)]
    Path(#[from] PathRule),
    /// A rule of media types.
    #[error(transparent)]
    MediaType(#[from] NotAMediaType),
    #[error("is missing")]
    Missing,
}

impl CreateDraft {
    /// Checks all rules.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn into_content(self) -> Result<Content, Invalid> {
        let metadata = self.metadata.unwrap_or_default();
        Ok(Content {
            name: required("name", self.name, PackageName::parse)?,
            producer: required("producer", self.producer, Producer::parse)?,
            subject: required("subject", self.subject, Subject::parse)?,
            retention_class: required("retention_class", self.retention_class, RetentionClass::parse)?,
            metadata: Texts::parse(metadata).map_err(|rule| Invalid { field: "metadata", rule: rule.into() })?,
        })
    }
}

fn required<Value>(
    field: &'static str,
    input: Option<String>,
    parse: impl Fn(String) -> Result<Value, TextRule>,
) -> Result<Value, Invalid> {
    let input = input.ok_or(Invalid { field, rule: Rule::Missing })?;
    parse(input).map_err(|rule| Invalid { field, rule: rule.into() })
}

impl Command {
    /// About how many bytes its event has.
    pub fn event_bytes(&self) -> usize {
        match self {
            Self::Create { content, .. } => content.metadata.bytes(),
            Self::AddFile { file, .. } => 2 * file.path.as_str().len(),
            Self::Finalize { provenance, manifest, .. } => {
                manifest.whole.as_ref().map_or_else(|| provenance.bytes(), |whole| whole.len())
            }
            Self::ChangeRetention { .. } => Reason::BYTES_MAX,
            Self::Delete(_) => PackageName::BYTES_MAX + ADDRESS_BYTES,
            Self::DropFiles { paths, .. } => paths.iter().map(|path| path.as_str().len() + ADDRESS_BYTES).sum(),
            Self::Upload(command) => ADDRESS_BYTES * (1 + command.dropped()),
        }
    }

    /// See [`crate::CommandBody::digest`]. It omits the fields that the receiving node adds, because they differ in a retry.
    pub(crate) fn digest(&self) -> u128 {
        let mut digester = Digester::new("plimsoll packages command 1");
        match self {
            Self::Create { id: _, content, expires_at: _ } => {
                digester.text("create");
                digester.text(content.name.as_str());
                digester.text(content.producer.as_str());
                digester.text(content.subject.as_str());
                digester.text(content.retention_class.as_str());
                add(&mut digester, &content.metadata);
            }
            Self::AddFile { package, file: NewFile { path, media_type, is_executable, blob }, kept_since: _ } => {
                digester.text("add file");
                digester.number(package.number());
                digester.text(path.as_str());
                digester.text(media_type.as_str());
                digester.text(&blob.digest.to_string());
                if *is_executable {
                    digester.text("executable");
                }
            }
            Self::Finalize { package, provenance, version: _, manifest: _ } => {
                digester.text("finalize");
                digester.number(package.number());
                add(&mut digester, provenance);
            }
            Self::ChangeRetention { package, change } => {
                change.add_to(&mut digester);
                digester.number(package.number());
            }
            Self::Delete(package) => {
                digester.text("delete");
                digester.number(package.number());
            }
            Self::DropFiles { package, paths } => {
                digester.text("drop files");
                digester.number(package.number());
                paths.iter().for_each(|path| digester.text(path.as_str()));
            }
            Self::Upload(command) => command.add_to(&mut digester),
        }
        digester.finish_128()
    }
}

fn add(digester: &mut Digester, texts: &Texts) {
    digester.number(texts.iter().len() as u64);
    texts.iter().for_each(|(name, text)| {
        digester.text(name);
        digester.text(text);
    });
}

impl Retention {
    fn add_to(&self, digester: &mut Digester) {
        match self {
            // To the client both are one: it cannot know whether the package has expired.
            Self::Extended { expires_at, reason } | Self::Restored { expires_at, reason } => {
                digester.text("extend");
                digester.number(expires_at.get());
                digester.text(reason.as_str());
            }
            Self::Held(reason) => {
                digester.text("hold");
                digester.text(reason.as_str());
            }
            Self::Released => digester.text("release"),
            Self::Expired { .. } => digester.text("expire"),
        }
    }
}
