//! The secondary indexes for listing packages.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::digester::Digester;

use super::names::{PackageName, Producer, RetentionClass, Subject};
use super::package::Package;

/// A property that packages can share. A package is indexed under each of its facets, so a listing reads only matching packages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Facet(u128);

impl Facet {
    pub const fn new(digest: u128) -> Self {
        Self(digest)
    }

    /// Its digest. Keys contain it, so it must never change.
    pub const fn digest(self) -> u128 {
        self.0
    }

    fn named(kind: &str, texts: &[&str]) -> Self {
        let mut digester = Digester::new("plimsoll packages facet 1");
        digester.text(kind);
        texts.iter().for_each(|text| digester.text(text));
        Self(digester.finish_128())
    }

    pub fn all() -> Self {
        Self::named("all", &[])
    }

    pub fn name(name: &PackageName) -> Self {
        Self::named("name", &[name.as_str()])
    }

    pub fn producer(producer: &Producer) -> Self {
        Self::named("producer", &[producer.as_str()])
    }

    pub fn subject(subject: &Subject) -> Self {
        Self::named("subject", &[subject.as_str()])
    }

    /// The packages of one retention class.
    pub fn retention_class(class: &RetentionClass) -> Self {
        Self::named("retention_class", &[class.as_str()])
    }

    /// The packages that are finalised, or those that are not.
    pub fn status(is_finalized: bool) -> Self {
        Self::named("status", &[if is_finalized { "finalized" } else { "open" }])
    }

    pub fn manifest(digest: &Digest) -> Self {
        Self::named("manifest", &[&digest.to_string()])
    }

    /// The packages that had this manifest, and were deleted.
    pub fn deleted_manifest(digest: &Digest) -> Self {
        Self::named("deleted manifest", &[&digest.to_string()])
    }

    pub fn metadata(name: &str, text: &str) -> Self {
        Self::named("metadata", &[name, text])
    }

    pub(super) fn of(package: &Package) -> Vec<Self> {
        let mut facets = vec![
            Self::all(),
            Self::name(&package.name),
            Self::producer(&package.producer),
            Self::subject(&package.subject),
            Self::retention_class(&package.retention_class),
            Self::status(package.finalized.is_some()),
        ];
        facets.extend(package.finalized.as_ref().map(|finalized| Self::manifest(&finalized.manifest_digest)));
        facets.extend(package.metadata.iter().map(|(name, text)| Self::metadata(name, text)));
        facets
    }
}
