//! The fields of a transition that can be erased.

use std::fmt;

use thiserror::Error;

use super::attribute::{AttributeName, AttributeRule};
use super::metadata::Metadata;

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

    /// Whether the value of a field, or an item of its list, contains a text.
    pub(super) fn contains(&self, field: &Field, text: &str) -> bool {
        match field {
            Field::Title => self.title.as_ref().is_some_and(|title| title.as_str().contains(text)),
            Field::Url => self.url.as_ref().is_some_and(|url| url.as_str().contains(text)),
            Field::Attribute(name) => {
                let value = self.attributes.get(name).and_then(Option::as_ref);
                value.is_some_and(|value| value.texts().any(|item| item.contains(text)))
            }
        }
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
