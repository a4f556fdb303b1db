//! The fields of a transition that can be erased.

use std::fmt;

use thiserror::Error;

use super::attribute::{AttributeName, AttributeRule, AttributeValue};
use super::metadata::Metadata;
use super::sought_text::SoughtText;
use crate::id::{DocumentUrl, Title};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Title,
    Url,
    Attribute(AttributeName),
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NotAField {
    #[error("must be title, url or attribute:NAME")]
    Unknown,
    #[error(transparent)]
    Attribute(#[from] AttributeRule),
}

impl Field {
    /// Reads a field as [`fmt::Display`] writes it.
    ///
    /// # Errors
    /// The rule that the text breaks.
    pub fn parse(text: &str) -> Result<Self, NotAField> {
        match text {
            "title" => Ok(Self::Title),
            "url" => Ok(Self::Url),
            _ => {
                let name = text.strip_prefix("attribute:").ok_or(NotAField::Unknown)?;
                Ok(Self::Attribute(AttributeName::parse(name)?))
            }
        }
    }

    pub(super) fn attribute_name(&self) -> Option<&str> {
        match self {
            Self::Title | Self::Url => None,
            Self::Attribute(name) => Some(name.as_str()),
        }
    }
}

impl fmt::Display for Field {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Title => formatter.write_str("title"),
            Self::Url => formatter.write_str("url"),
            Self::Attribute(name) => write!(formatter, "attribute:{name}"),
        }
    }
}

impl Metadata {
    /// The fields that it names, including the attributes that it removes.
    pub fn fields(&self) -> impl Iterator<Item = Field> {
        let title = self.title.as_ref().map(|_| Field::Title);
        let url = self.url.as_ref().map(|_| Field::Url);
        title.into_iter().chain(url).chain(self.attributes.keys().cloned().map(Field::Attribute))
    }

    pub fn names(&self, field: &Field) -> bool {
        match field {
            Field::Title => self.title.is_some(),
            Field::Url => self.url.is_some(),
            Field::Attribute(name) => self.attributes.contains_key(name),
        }
    }

    /// Whether the value of a field contains a text.
    pub(super) fn contains(&self, field: &Field, text: &SoughtText) -> bool {
        match field {
            Field::Title | Field::Url => self.texts(field).iter().any(|value| text.is_in(value)),
            Field::Attribute(name) => self.attribute(name).is_some_and(|value| text.is_in_attribute(value)),
        }
    }

    /// The value of a field, or the items of its list.
    pub(super) fn texts(&self, field: &Field) -> Vec<&str> {
        match field {
            Field::Title => self.title.iter().map(Title::as_str).collect(),
            Field::Url => self.url.iter().map(DocumentUrl::as_str).collect(),
            Field::Attribute(name) => self.attribute(name).into_iter().flat_map(AttributeValue::texts).collect(),
        }
    }

    fn attribute(&self, name: &AttributeName) -> Option<&AttributeValue> {
        self.attributes.get(name)?.as_ref()
    }

    pub(super) fn erase(&mut self, field: &Field) {
        match field {
            Field::Title => self.title = None,
            Field::Url => self.url = None,
            Field::Attribute(name) => drop(self.attributes.remove(name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_has_one_text() {
        for text in ["title", "url", "attribute:owner", "attribute:title", "attribute:a:b"] {
            assert_eq!(Field::parse(text).unwrap().to_string(), text);
        }
        for text in ["", "Title", "status", "owner", "attribute:", "attribute:a=b"] {
            assert!(Field::parse(text).is_err(), "{text}");
        }
    }
}
