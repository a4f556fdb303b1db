//! Converts between structs that derive their form, and canonical payloads.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::canonical::Value;

/// A struct of texts and numbers as a payload.
pub(super) fn to_payload(form: impl Serialize) -> Value {
    canonical(serde_json::to_value(form).expect("texts and numbers are JSON")).expect("a payload is an object")
}

/// `None` if a field is missing or has another type.
pub(super) fn from_payload<Form: DeserializeOwned>(payload: &Value) -> Option<Form> {
    serde_json::from_str(&payload.to_json()).ok()
}

/// Canonical values have no `null`: such a field is left out.
fn canonical(json: Json) -> Option<Value> {
    Some(match json {
        Json::Null => return None,
        Json::Bool(flag) => Value::Boolean(flag),
        Json::Number(number) => Value::count(number.as_u64()?),
        Json::String(text) => Value::Text(text),
        Json::Array(values) => Value::List(values.into_iter().filter_map(canonical).collect()),
        Json::Object(fields) => {
            Value::Map(fields.into_iter().filter_map(|(name, value)| Some((name, canonical(value)?))).collect())
        }
    })
}
