//! What a transition says about its artifact beside the status and the refs. [`super::registers`] merges it.

use std::collections::BTreeMap;

use serde_json::Value;

use super::attribute::{ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, AttributeName, AttributeValue};
use super::invalid::{Invalid, Rule};
use super::produced_refs::RefKey;
use crate::digester::Digester;
use crate::id::{DocumentUrl, Title};
use crate::timestamp::UnixNanos;

/// The most refs that one transition removes or restores.
pub const REF_MARKS_MAX: usize = 64;

/// An error repeats this much of a name that is too long.
const NAME_CHARACTERS_SHOWN: usize = 80;

/// What a transition says about its document, or what readers see of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Metadata {
    pub title: Option<Title>,
    pub url: Option<DocumentUrl>,
    /// `None` removes an attribute. Readers see only those with values.
    pub attributes: BTreeMap<AttributeName, Option<AttributeValue>>,
    /// Readers see only the refs that are removed.
    pub ref_marks: BTreeMap<RefKey, RefMark>,
}

/// Whether a ref counts for `where`. One without a mark does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RefMark {
    Removed,
    Restored,
}

impl Metadata {
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(title: Option<String>, url: Option<String>) -> Result<Self, Invalid> {
        let title = title.map(Title::parse).transpose().map_err(|rule| Invalid::new("title", rule))?;
        let url = url.map(DocumentUrl::parse).transpose().map_err(|rule| Invalid::new("url", rule))?;
        Ok(Self { title, url, ..Self::default() })
    }

    /// Adds the attributes of a post.
    ///
    /// # Errors
    /// The first one that breaks its rule, or they exceed the limits of a transition.
    pub fn with_attributes(mut self, attributes: BTreeMap<String, Value>) -> Result<Self, Invalid> {
        Invalid::check_limit("attributes", attributes.len(), ATTRIBUTES_MAX, "names")?;
        for (name, value) in attributes {
            let invalid = |rule| Invalid::new(format_args!("attributes.{name:.NAME_CHARACTERS_SHOWN$}"), rule);
            self.attributes
                .insert(AttributeName::parse(&name).map_err(invalid)?, AttributeValue::parse(value).map_err(invalid)?);
        }
        Invalid::check_limit("attributes", self.attributes_bytes(), ATTRIBUTES_BYTES_MAX, "bytes of names and values")?;
        Ok(self)
    }

    /// Marks refs, each given by its repository and its idempotency key.
    ///
    /// # Errors
    /// The first one that breaks its rule or has a mark already, or there are too many.
    pub fn with_marks(mut self, mark: RefMark, refs: Vec<(String, String)>) -> Result<Self, Invalid> {
        let field = match mark {
            RefMark::Removed => "removed_refs",
            RefMark::Restored => "restored_refs",
        };
        Invalid::check_limit(
            field,
            self.ref_marks.len() + refs.len(),
            REF_MARKS_MAX,
            "removed and restored refs together",
        )?;
        for (index, (target_repo, idempotency_key)) in refs.into_iter().enumerate() {
            let item = format_args!("{field}[{index}]");
            if self.ref_marks.insert(RefKey::parse(item, target_repo.into(), idempotency_key.into())?, mark).is_some() {
                return Err(Invalid::new(item, Rule::MarkedTwice));
            }
        }
        Ok(self)
    }

    pub fn is_empty(&self) -> bool {
        self.title.is_none() && self.url.is_none() && self.attributes.is_empty() && self.ref_marks.is_empty()
    }

    pub fn text_bytes(&self) -> usize {
        let title = self.title.as_ref().map_or(0, |title| title.as_str().len());
        let url = self.url.as_ref().map_or(0, |url| url.as_str().len());
        title + url + self.named_bytes()
    }

    /// The size of the attributes and marks.
    pub fn named_bytes(&self) -> usize {
        self.attributes_bytes() + self.ref_marks.keys().map(RefKey::text_bytes).sum::<usize>()
    }

    /// A removal is `null`.
    pub fn attributes_json(&self) -> BTreeMap<String, Value> {
        let json = |value: Option<&AttributeValue>| value.map_or(Value::Null, AttributeValue::to_json);
        self.attributes.iter().map(|(name, value)| (name.as_str().to_owned(), json(value.as_ref()))).collect()
    }

    pub fn refs_marked(&self, wanted: RefMark) -> impl Iterator<Item = &RefKey> {
        self.ref_marks.iter().filter(move |(_, mark)| **mark == wanted).map(|(key, _)| key)
    }

    pub(super) fn add_to(&self, digester: &mut Digester) {
        digest_texts(digester, self.title.as_ref(), self.url.as_ref());
        self.attributes.iter().for_each(|(name, value)| digest_attribute(digester, name, value.as_ref()));
        self.ref_marks.iter().for_each(|(key, mark)| digest_mark(digester, key, *mark));
    }

    fn attributes_bytes(&self) -> usize {
        self.attributes.iter().map(|(name, value)| name.bytes_with(value.as_ref())).sum()
    }
}

/// Begins each optional field of a digest. A missing field adds nothing, so versions and fingerprints from before it stay the same.
///
/// The numbers count down from the greatest, which no time and no length of a text can be.
#[derive(Clone, Copy)]
pub(super) enum Tag {
    Attribute = 0,
    RemovedRef = 1,
    RestoredRef = 2,
    Since = 3,
    UndoMark = 4,
    Erasure = 5,
    IdOfArtifact = 6,
    InheritedSince = 7,
    Remainder = 8,
    Acceptance = 9,
    LostDecision = 10,
}

impl Tag {
    pub(super) fn add_to(self, digester: &mut Digester) {
        digester.number(u64::MAX - self as u64);
    }
}

pub(super) fn digest_texts(digester: &mut Digester, title: Option<&Title>, url: Option<&DocumentUrl>) {
    if title.is_some() || url.is_some() {
        digester.text(title.map_or("", Title::as_str));
        digester.text(url.map_or("", DocumentUrl::as_str));
    }
}

pub(super) fn digest_attribute(digester: &mut Digester, name: &AttributeName, value: Option<&AttributeValue>) {
    Tag::Attribute.add_to(digester);
    digester.text(name.as_str());
    match value {
        Some(value) => value.add_to(digester),
        None => digester.number(0),
    }
}

pub(super) fn digest_mark(digester: &mut Digester, key: &RefKey, mark: RefMark) {
    match mark {
        RefMark::Removed => Tag::RemovedRef.add_to(digester),
        RefMark::Restored => Tag::RestoredRef.add_to(digester),
    }
    digester.text(&key.target_repo);
    digester.text(&key.idempotency_key);
}

pub(super) fn digest_since(digester: &mut Digester, since: Option<UnixNanos>) {
    if let Some(since) = since {
        Tag::Since.add_to(digester);
        digester.number(since.get());
    }
}
