//! The orders of a list of artifacts.
//!
//! Each artifact has a [`SortKey`] that rises along the list, whatever its direction. Artifacts with the same key go by ascending id.

use std::cmp::Ordering;
use std::fmt;

use super::attribute::AttributeName;
use super::sort_key::{SortDirection, SortKey, split_attribute_order};
use crate::timestamp::UnixNanos;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListOrder {
    pub key: OrderKey,
    pub direction: SortDirection,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum OrderKey {
    Id,
    Since,
    Title,
    /// The group comes first, so the spellings of one status are neighbours.
    Status,
    Attribute(AttributeName),
}

/// What the orders need to know about an artifact.
pub trait Sortable {
    fn status(&self) -> &str;
    fn since(&self) -> UnixNanos;
    fn title(&self) -> Option<&str>;
    fn attribute_key(&self, name: &AttributeName, direction: SortDirection) -> SortKey;
}

impl ListOrder {
    pub const BY_ID: Self = Self { key: OrderKey::Id, direction: SortDirection::Ascending };

    /// # Errors
    /// The rule that the text breaks.
    pub fn parse(text: &str) -> Result<Self, String> {
        if let Some((name, direction)) = split_attribute_order(text) {
            let name = AttributeName::parse(name).map_err(|rule| rule.to_string())?;
            return Ok(Self { key: OrderKey::Attribute(name), direction });
        }
        let (name, direction) = match text.strip_prefix('-') {
            Some(name) => (name, SortDirection::Descending),
            None => (text, SortDirection::Ascending),
        };
        let key = match name {
            "id" => OrderKey::Id,
            "since" => OrderKey::Since,
            "title" => OrderKey::Title,
            "status" => OrderKey::Status,
            _ => return Err("must be id, since, title, status or attribute:NAME, with a - before it to descend".into()),
        };
        Ok(Self { key, direction })
    }

    /// The key is empty in the order of ids, and never in another.
    pub fn key_of(&self, artifact: &impl Sortable) -> SortKey {
        match &self.key {
            OrderKey::Id => SortKey(Vec::new()),
            OrderKey::Since => SortKey::of_time(artifact.since(), self.direction),
            OrderKey::Title => SortKey::of_texts(artifact.title().as_slice(), self.direction),
            OrderKey::Status => SortKey::of_status(artifact.status(), self.direction),
            OrderKey::Attribute(name) => artifact.attribute_key(name, self.direction),
        }
    }

    /// Compares two artifacts, each given by the bytes of its key and of its id.
    pub fn compare(&self, one: (&[u8], &[u8]), other: (&[u8], &[u8])) -> Ordering {
        self.compare_keys(one.0, other.0, || one.1.cmp(other.1))
    }

    /// The same for a caller that has a quicker way to compare the ids.
    #[inline]
    pub fn compare_keys(&self, one: &[u8], other: &[u8], compare_ids: impl FnOnce() -> Ordering) -> Ordering {
        match (&self.key, self.direction) {
            (OrderKey::Id, SortDirection::Ascending) => compare_ids(),
            (OrderKey::Id, SortDirection::Descending) => compare_ids().reverse(),
            _ => one.cmp(other).then_with(compare_ids),
        }
    }
}

impl fmt::Display for ListOrder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.direction == SortDirection::Descending { "-" } else { "" };
        match &self.key {
            OrderKey::Id => write!(formatter, "{sign}id"),
            OrderKey::Since => write!(formatter, "{sign}since"),
            OrderKey::Title => write!(formatter, "{sign}title"),
            OrderKey::Status => write!(formatter, "{sign}status"),
            OrderKey::Attribute(name) => write!(formatter, "{sign}attribute:{name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_is_written_as_it_is_read() {
        for name in ["id", "since", "title", "status", "attribute:a:b", "attribute:-x"] {
            for text in [name.to_owned(), format!("-{name}")] {
                assert_eq!(ListOrder::parse(&text).unwrap().to_string(), text);
            }
        }
        for wrong in ["", "-", "--id", "Id", "owner", "attribute:", "attribute:a=b"] {
            assert!(ListOrder::parse(wrong).is_err(), "{wrong}");
        }
    }
}
