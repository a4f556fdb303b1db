//! The title and the URL of an artifact. Each is merged by itself, by the rule that the status has.

use super::fact::Fact;
use super::place::Place;
use super::transition::Invalid;
use crate::digester::Digester;
use crate::id::{DocumentUrl, Title};

/// What a transition says about its document, or what readers see of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Metadata {
    pub title: Option<Title>,
    pub url: Option<DocumentUrl>,
}

/// A value, with the place of the transition that gives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed<Value> {
    pub place: Place,
    pub value: Value,
}

impl Metadata {
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(title: Option<String>, url: Option<String>) -> Result<Self, Invalid> {
        let title = title.map(Title::parse).transpose().map_err(|rule| Invalid::new("title", rule))?;
        let url = url.map(DocumentUrl::parse).transpose().map_err(|rule| Invalid::new("url", rule))?;
        Ok(Self { title, url })
    }

    pub const fn is_empty(&self) -> bool {
        self.title.is_none() && self.url.is_none()
    }

    pub fn text_bytes(&self) -> usize {
        self.title_text().len() + self.url_text().len()
    }

    /// Empty metadata adds nothing, so versions and fingerprints from before titles stay the same.
    pub(super) fn add_to(&self, digester: &mut Digester) {
        if !self.is_empty() {
            digester.text(self.title_text());
            digester.text(self.url_text());
        }
    }

    fn title_text(&self) -> &str {
        self.title.as_ref().map_or("", Title::as_str)
    }

    fn url_text(&self) -> &str {
        self.url.as_ref().map_or("", DocumentUrl::as_str)
    }
}

impl Placed<Title> {
    pub(super) fn title_of(fact: &Fact) -> Option<Self> {
        Some(Self { value: fact.transition()?.metadata.title.clone()?, place: fact.place() })
    }
}

impl Placed<DocumentUrl> {
    pub(super) fn url_of(fact: &Fact) -> Option<Self> {
        Some(Self { value: fact.transition()?.metadata.url.clone()?, place: fact.place() })
    }
}

impl<Value> Placed<Value> {
    /// Puts the value into `current`, unless that has a greater place.
    pub(super) fn merge_into(self, current: &mut Option<Self>) {
        if current.as_ref().is_none_or(|current| current.place < self.place) {
            *current = Some(self);
        }
    }
}
