//! The fields of a header that become attributes.

use std::collections::BTreeMap;

use plimsoll_domain::projection::{ATTRIBUTE_VALUE_BYTES_MAX, ATTRIBUTES_BYTES_MAX, AttributeName, AttributeValue};
use thiserror::Error;

use super::header::Header;
use super::lists;
use super::written::Written;

/// The fields that become attributes, by their names in lower case.
pub type WantedFields = BTreeMap<AttributeName, Shape>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    AsWritten,
    /// A text is split at its commas.
    List,
}

/// What a document has for one name. `Ok(None)` if the field is missing or empty.
pub type Reading = Result<Option<AttributeValue>, Unusable>;

/// Why the value of a field cannot be an attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Unusable {
    #[error("its value is nested, and must be a text or a list of texts")]
    Nested,
    #[error("its value has a YAML alias, and must be written out")]
    Alias,
    #[error("its value has {bytes} bytes as JSON, and may have at most {ATTRIBUTE_VALUE_BYTES_MAX}")]
    TooLong { bytes: usize },
    #[error("the attributes of a document may have at most {ATTRIBUTES_BYTES_MAX} bytes together")]
    NoRoom,
}

/// A reading for each name. Together they fit into one transition, because the longest values give way.
pub(super) fn select(mut header: Header, wanted: &WantedFields) -> BTreeMap<AttributeName, Reading> {
    let read = |(name, shape): (&AttributeName, &Shape)| {
        (name.clone(), header.remove(name.as_str()).map_or(Ok(None), |written| reading(shaped(written, *shape))))
    };
    let mut readings: Vec<_> = wanted.iter().map(read).collect();
    let bytes = |reading: &Reading| reading.iter().flatten().map(AttributeValue::json_bytes).sum::<usize>();
    readings.sort_by_key(|(_, reading)| bytes(reading));
    let mut total: usize = wanted.keys().map(|name| name.bytes_with(None)).sum();
    for (_, reading) in &mut readings {
        total += bytes(reading);
        if total > ATTRIBUTES_BYTES_MAX {
            *reading = Err(Unusable::NoRoom);
        }
    }
    readings.into_iter().collect()
}

fn shaped(written: Written, shape: Shape) -> Written {
    match (written, shape) {
        (Written::Text(text), Shape::List) => {
            let items = lists::split(&text);
            if items.is_empty() { Written::Empty } else { Written::List(items) }
        }
        (Written::List(items), Shape::List) => {
            Written::List(items.iter().map(|item| lists::without_address(item).to_owned()).collect())
        }
        (written, _) => written,
    }
}

fn reading(written: Written) -> Reading {
    let value = match written {
        Written::Empty => return Ok(None),
        Written::Nested => return Err(Unusable::Nested),
        Written::Alias => return Err(Unusable::Alias),
        Written::Text(text) => AttributeValue::Text(text.into()),
        Written::List(items) => AttributeValue::List(items.into_iter().map(Into::into).collect()),
    };
    let bytes = value.json_bytes();
    if bytes > ATTRIBUTE_VALUE_BYTES_MAX { Err(Unusable::TooLong { bytes }) } else { Ok(Some(value)) }
}
