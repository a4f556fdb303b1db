//! Removes the fields in which an export says who sent a write, and when. A node refuses them: it takes the author from the API token.

use std::fmt;

use bytes::Bytes;
use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

const FIELDS: [&str; 2] = ["author", "accepted_at"];

/// The line without those fields. `None` if it has none of them, or is no JSON object.
///
/// All other values keep their bytes and their repetitions, so that they are checked as they were written.
pub(super) fn removed_from(line: &[u8]) -> Option<Bytes> {
    let line = std::str::from_utf8(line).ok()?;
    if !FIELDS.iter().any(|field| line.contains(field)) {
        return None;
    }
    let mut json = serde_json::Deserializer::from_str(line);
    let mut members = json.deserialize_map(Members).ok()?;
    json.end().ok()?;
    let count = members.len();
    members.retain(|(name, _)| !FIELDS.contains(&name.get().trim_matches('"')));
    if members.len() == count {
        return None;
    }
    let members: Vec<String> = members.iter().map(|(name, value)| format!("{name}:{value}")).collect();
    Some(format!("{{{}}}", members.join(",")).into())
}

/// Reads the names and values of an object as they are written.
struct Members;

impl<'de> Visitor<'de> for Members {
    type Value = Vec<(&'de RawValue, &'de RawValue)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<Map: MapAccess<'de>>(self, mut map: Map) -> Result<Self::Value, Map::Error> {
        let mut members = Vec::new();
        while let Some(member) = map.next_entry()? {
            members.push(member);
        }
        Ok(members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_two_fields_at_the_top_are_removed() {
        for (line, expected) in [
            (r#"{"a":1,"author":"ann","accepted_at":"2026"}"#, Some(r#"{"a":1}"#)),
            (r#" { "author" : null , "a" : 9007199254740993, "a": 1.0 } "#, Some(r#"{"a":9007199254740993,"a":1.0}"#)),
            (r#"{"attributes":{"author":"bo"},"author":"ann"}"#, Some(r#"{"attributes":{"author":"bo"}}"#)),
            (r#"{"attributes":{"author":"bo"},"title":"author"}"#, None),
            (r#"{"author":"ann"} x"#, None),
            (r#"{"author":"ann","#, None),
            (r#"["author"]"#, None),
        ] {
            assert_eq!(removed_from(line.as_bytes()), expected.map(Bytes::from), "{line}");
        }
    }
}
