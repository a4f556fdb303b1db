//! Attributes: the named values of an artifact, and the filter for them. [`super::metadata`] merges them.
//!
//! Each post decodes and copies all attributes of its artifact. Most names and values are short, and [`SmolStr`] keeps those inline.

use std::fmt;

use serde_json::Value;
use smol_str::SmolStr;
use thiserror::Error;

use super::number::{LosesDigits, Number};
use crate::digester::Digester;
use crate::id::{TextRule, check_plain};

const NAME_BYTES_MAX: usize = 64;

/// Of one value, as JSON.
pub const ATTRIBUTE_VALUE_BYTES_MAX: usize = 4 << 10;

/// For one transition, and for the names of an artifact that have values. Every row of a list and every event has all of them.
pub const ATTRIBUTES_MAX: usize = 64;
pub const ATTRIBUTES_BYTES_MAX: usize = 16 << 10;

/// 1 to 64 bytes, without control characters or `=`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AttributeName(SmolStr);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AttributeValue {
    Text(SmolStr),
    Number(Number),
    Boolean(bool),
    List(Box<[SmolStr]>),
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AttributeRule {
    #[error("has a name that {0}")]
    Name(#[from] TextRule),
    #[error("has a name with `=`, which separates the name from the value in a filter")]
    EqualsSign,
    #[error(
        "must be a string, a number, a boolean, a list of strings, or null. In place of an object, use several names"
    )]
    Object,
    #[error("must have only strings in its list")]
    Item,
    #[error(transparent)]
    Number(#[from] LosesDigits),
    #[error("must have at most {ATTRIBUTE_VALUE_BYTES_MAX} bytes as JSON, and has {actual}")]
    TooLong { actual: usize },
    #[error("must be NAME=VALUE, such as owner=ann")]
    NotAFilter,
}

impl AttributeName {
    /// # Errors
    /// The rule that the name breaks.
    pub fn parse(text: &str) -> Result<Self, AttributeRule> {
        check_plain(text, NAME_BYTES_MAX)?;
        if text.contains('=') {
            return Err(AttributeRule::EqualsSign);
        }
        Ok(Self(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// What this name with a value, or its removal, counts against [`ATTRIBUTES_BYTES_MAX`].
    pub fn bytes_with(&self, value: Option<&AttributeValue>) -> usize {
        self.0.len() + value.map_or(0, AttributeValue::json_bytes)
    }
}

impl fmt::Display for AttributeName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl AttributeValue {
    /// Returns `None` for `null`, which removes an attribute.
    ///
    /// # Errors
    /// The rule that the value breaks.
    pub fn parse(json: Value) -> Result<Option<Self>, AttributeRule> {
        let item = |item: Value| match item {
            Value::String(text) => Ok(SmolStr::from(text)),
            _ => Err(AttributeRule::Item),
        };
        let value = match json {
            Value::Null => return Ok(None),
            Value::String(text) => Self::Text(text.into()),
            Value::Number(number) => Self::Number(Number::parse(&number.to_string())?),
            Value::Bool(truth) => Self::Boolean(truth),
            Value::Array(items) => Self::List(items.into_iter().map(item).collect::<Result<_, _>>()?),
            Value::Object(_) => return Err(AttributeRule::Object),
        };
        let actual = value.json_bytes();
        if actual > ATTRIBUTE_VALUE_BYTES_MAX {
            return Err(AttributeRule::TooLong { actual });
        }
        Ok(Some(value))
    }

    pub fn to_json(&self) -> Value {
        match self {
            Self::Text(text) => Value::from(&**text),
            Self::Number(number) => Value::Number(number.to_json()),
            Self::Boolean(truth) => Value::Bool(*truth),
            Self::List(_) => self.texts().collect(),
        }
    }

    /// What filters and searches look at: each item of a list, and the JSON of a number or a boolean.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        let (single, items): (_, &[SmolStr]) = match self {
            Self::Text(text) => (Some(&**text), &[]),
            Self::Number(number) => (Some(number.as_str()), &[]),
            Self::Boolean(truth) => (Some(if *truth { "true" } else { "false" }), &[]),
            Self::List(items) => (None, items),
        };
        single.into_iter().chain(items.iter().map(|item| &**item))
    }

    /// The length of its canonical JSON.
    pub fn json_bytes(&self) -> usize {
        match self {
            Self::Text(text) => quoted_bytes(text),
            Self::Number(_) | Self::Boolean(_) => self.texts().map(str::len).sum(),
            Self::List(items) => {
                let commas = items.len().saturating_sub(1);
                "[]".len() + commas + self.texts().map(quoted_bytes).sum::<usize>()
            }
        }
    }

    /// The kind 0 is left for a removal.
    pub(super) fn add_to(&self, digester: &mut Digester) {
        match self {
            Self::Text(_) => digester.number(1),
            Self::Number(_) => digester.number(2),
            Self::Boolean(_) => digester.number(3),
            Self::List(items) => {
                digester.number(4);
                digester.number(items.len() as u64);
            }
        }
        self.texts().for_each(|text| digester.text(text));
    }
}

fn quoted_bytes(text: &str) -> usize {
    let escaped = |byte: u8| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' | 0x08 | 0x0c => 2,
        byte if byte < 0x20 => 6,
        _ => 1,
    };
    2 + text.bytes().map(escaped).sum::<usize>()
}

/// `NAME=VALUE`: the artifacts whose attribute is that value, or is a list with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttributeFilter {
    pub name: AttributeName,
    pub value: String,
}

impl AttributeFilter {
    /// # Errors
    /// There is no `=`, or no valid name before it.
    pub fn parse(text: &str) -> Result<Self, AttributeRule> {
        let (name, value) = text.split_once('=').ok_or(AttributeRule::NotAFilter)?;
        Ok(Self { name: AttributeName::parse(name)?, value: value.to_owned() })
    }

    /// Takes the name with each of the [texts](AttributeValue::texts) of an artifact's attributes.
    pub fn matches<'a>(&self, mut texts: impl Iterator<Item = (&'a str, &'a str)>) -> bool {
        texts.any(|(name, text)| name == self.name.as_str() && text == self.value)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_filter_matches_whole_values_and_items_byte_for_byte() {
        for (filter, value, is_match) in [
            ("a=ann", json!("ann"), true),
            ("a=ann", json!("Ann"), false),
            ("a=ann", json!(["anna", "ann,bob"]), false),
            ("a=x=y", json!(["w", "x=y"]), true),
            ("a=2", json!(2.0), true),
            ("a=2.0", json!(2), false),
            ("a=false", json!(false), true),
            ("a=", json!(""), true),
            ("a=", json!([]), false),
        ] {
            let parsed = AttributeValue::parse(value.clone()).unwrap().unwrap();
            assert_eq!(
                AttributeFilter::parse(filter).unwrap().matches(parsed.texts().map(|text| ("a", text))),
                is_match,
                "{filter} and {value}"
            );
        }
    }

    proptest! {
        #[test]
        fn a_value_comes_back_as_it_was_and_knows_its_size(items in prop::collection::vec("[\\x00-\\xff]{0,9}", 0..4)) {
            for json in [json!(items.concat()), json!(items), json!(items.len()), json!(items.is_empty())] {
                let value = AttributeValue::parse(json.clone()).unwrap().unwrap();
                prop_assert_eq!((value.json_bytes(), value.to_json()), (json.to_string().len(), json));
            }
        }
    }
}
