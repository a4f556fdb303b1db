//! The JSON of attributes, and of refs that no longer count.

use std::collections::BTreeMap;
use std::fmt;

use plimsoll_domain::projection::{Metadata, Number, RefKey, RefMark};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{AnyOfBuilder, Object, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use super::ProducedRef;

/// Named values: each is a string, a number, a boolean, or a list of strings. In a transition, `null` removes one.
pub type Attributes = BTreeMap<String, Value>;

/// A type that an attribute can have. Floats are left out, because [`Value`] turns NaN into `null`, which is a removal: convert
/// them with [`serde_json::Number::from_f64`].
pub trait IntoAttribute: Into<Value> {}

impl IntoAttribute for &str {}
impl IntoAttribute for String {}
impl IntoAttribute for bool {}
impl IntoAttribute for i32 {}
impl IntoAttribute for i64 {}
impl IntoAttribute for u32 {}
impl IntoAttribute for u64 {}
impl IntoAttribute for serde_json::Number {}
impl IntoAttribute for Vec<String> {}
impl IntoAttribute for Vec<&str> {}
impl IntoAttribute for &[&str] {}
impl<const COUNT: usize> IntoAttribute for [&str; COUNT] {}

/// The value of an attribute: at most 4 KiB as JSON. A list is merged as one value.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it only describes the JSON")]
pub(super) enum AttributeValue {
    Text(String),
    Number(f64),
    Boolean(bool),
    List(Vec<String>),
}

/// Only describes the JSON. It lists the kinds in `anyOf`: OpenAPI Generator makes an empty object of a reference beside `null`, and its
/// clients find several matches for `null` in `oneOf`.
pub(super) struct AttributeChange;

impl PartialSchema for AttributeChange {
    fn schema() -> RefOr<Schema> {
        let kinds = AnyOfBuilder::new()
            .description(Some("The new value of an attribute, or `null` for its removal."))
            .item(String::schema())
            .item(f64::schema())
            .item(bool::schema())
            .item(Vec::<String>::schema())
            .item(Object::with_type(Type::Null));
        kinds.into()
    }
}

impl ToSchema for AttributeChange {}

/// Names one of the `produced_refs` of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RefName {
    /// The `target_repo` of the ref.
    #[schema(min_length = 1, max_length = 256)]
    pub target_repo: String,
    /// The `idempotency_key` of the ref.
    #[schema(min_length = 1, max_length = 256)]
    pub idempotency_key: String,
}

impl RefName {
    /// The name of the ref with this repository and key.
    pub fn new(target_repo: impl Into<String>, idempotency_key: impl Into<String>) -> Self {
        Self { target_repo: target_repo.into(), idempotency_key: idempotency_key.into() }
    }

    /// The refs that have one mark.
    #[doc(hidden)]
    pub fn marked(metadata: &Metadata, mark: RefMark) -> Vec<Self> {
        metadata.refs_marked(mark).map(Self::from).collect()
    }

    pub(super) fn into_parts(self) -> (String, String) {
        (self.target_repo, self.idempotency_key)
    }
}

impl From<&RefKey> for RefName {
    fn from(key: &RefKey) -> Self {
        Self::new(&*key.target_repo, &*key.idempotency_key)
    }
}

impl From<&ProducedRef> for RefName {
    fn from(produced: &ProducedRef) -> Self {
        let (ProducedRef::Pending { target_repo, idempotency_key }
        | ProducedRef::Resolved { target_repo, idempotency_key, .. }) = produced;
        Self::new(target_repo, idempotency_key)
    }
}

/// Reads the attributes of a post. It refuses what a plain map would lose in silence: a repeated name, and the digits of a long integer.
pub(super) fn read_posted<'de, Source: Deserializer<'de>>(source: Source) -> Result<Attributes, Source::Error> {
    source.deserialize_any(Posted)
}

struct Posted;

impl<'de> Visitor<'de> for Posted {
    type Value = Attributes;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object with names and their values")
    }

    /// As for the other optional fields, `null` is the same as leaving it out.
    fn visit_unit<Error: de::Error>(self) -> Result<Attributes, Error> {
        Ok(Attributes::new())
    }

    fn visit_map<Entries: MapAccess<'de>>(self, mut entries: Entries) -> Result<Attributes, Entries::Error> {
        let mut attributes = Attributes::new();
        while let Some(name) = entries.next_key::<String>()? {
            let value = entries.next_value_seed(PostedValue { is_repeated: attributes.contains_key(&name) })?;
            attributes.insert(name, value);
        }
        Ok(attributes)
    }
}

/// Errors are raised while the value is read, so that their path has its name.
struct PostedValue {
    is_repeated: bool,
}

impl<'de> DeserializeSeed<'de> for PostedValue {
    type Value = Value;

    fn deserialize<Source: Deserializer<'de>>(self, source: Source) -> Result<Value, Source::Error> {
        let json = Box::<RawValue>::deserialize(source)?;
        let json = json.get();
        if self.is_repeated {
            return Err(de::Error::custom("the name occurs twice. For several values, send a list"));
        }
        if json.starts_with(|first: char| first == '-' || first.is_ascii_digit()) {
            Number::parse(json).map_err(de::Error::custom)?;
        }
        serde_json::from_str(json).map_err(de::Error::custom)
    }
}
