//! Values that have one form in bytes, so that a digest of the bytes names the value.
//!
//! The form is CBOR with deterministic encoding (RFC 8949, section 4.2.1), and for people JSON as of JCS (RFC 8785). Both can write
//! all of a [`Value`], because there are neither fractions nor numbers that JSON readers round.
//!
//! Libraries for CBOR sort by the length of keys first, or not at all, and accept input that is not canonical. So the little that is
//! needed is here.

mod cbor;
mod json;

use std::collections::BTreeMap;

use thiserror::Error;

/// The greatest integer, and with a minus the least: JSON readers with 64-bit floats hold all between them exactly (RFC 8259, section
/// 6).
pub const INTEGER_MAX: i64 = (1 << 53) - 1;

/// How deep values may stand within each other.
const DEPTH_MAX: usize = 16;

/// A value with exactly one encoding in CBOR, and one in JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    Boolean(bool),
    /// At most [`INTEGER_MAX`] from 0.
    Integer(i64),
    Text(String),
    List(Vec<Value>),
    Map(BTreeMap<String, Value>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotCanonical {
    #[error("the bytes end within a value")]
    CutShort,
    /// Of a kind that values have not: a fraction, bytes, a tag.
    #[error("there is a value of another kind at byte {at}")]
    Kind {
        /// The byte offset.
        at: usize,
    },
    /// The value has a shorter form, or the keys of a map are not in order.
    #[error("the value at byte {at} is not in its one form")]
    Form {
        /// The byte offset.
        at: usize,
    },
    /// Deeper than any value is.
    #[error("the values stand too deep in each other at byte {at}")]
    Depth {
        /// The byte offset.
        at: usize,
    },
    #[error("{0} bytes follow the value")]
    Trailing(usize),
}

impl Value {
    pub fn map<const FIELDS: usize>(fields: [(&str, Option<Self>); FIELDS]) -> Self {
        let fields = fields.into_iter();
        Self::Map(fields.filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
    }

    /// A count, as an integer.
    ///
    /// # Panics
    /// If it is over [`INTEGER_MAX`]: nothing was counted that far.
    pub fn count(number: u64) -> Self {
        let integer = i64::try_from(number).ok().filter(|integer| *integer <= INTEGER_MAX);
        Self::Integer(integer.expect("a count is below 2^53"))
    }

    pub fn to_cbor(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        cbor::write(self, &mut bytes);
        bytes
    }

    /// The CBOR header of a list: its values follow one by one.
    pub fn list_head(values: u64) -> Vec<u8> {
        cbor::head(cbor::LIST, values)
    }

    /// The CBOR header of a map: each name is followed by its value, and shorter names come first.
    pub fn map_head(fields: u64) -> Vec<u8> {
        cbor::head(cbor::MAP, fields)
    }

    /// Reads CBOR in its one form.
    pub fn from_cbor(bytes: &[u8]) -> Result<Self, NotCanonical> {
        cbor::read(bytes)
    }

    pub fn to_json(&self) -> String {
        let mut text = String::new();
        json::write(self, &mut text);
        text
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::digest::Digest;
    use proptest::prelude::*;

    use super::*;

    fn text(text: &str) -> Value {
        Value::Text(text.to_owned())
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// The vector that the contract of packages gives.
    #[test]
    fn a_known_value_has_its_known_bytes_and_digest() {
        let value = Value::map([
            ("manifest_version", Some(Value::Integer(1))),
            ("package", Some(Value::map([("name", Some(text("a")))]))),
            ("files", Some(Value::List(Vec::new()))),
            ("provenance", None),
        ]);
        let bytes = value.to_cbor();
        let expected = "a36566696c657380677061636b616765a1646e616d656161706d616e69666573745f76657273696f6e01";
        assert_eq!(hex(&bytes), expected);
        let digest = "blake3:013cf3a9fce56fbbfd27b36ad0286894ac355e4bb5d6cbaa56aa00a3f9216c7c";
        assert_eq!(Digest::of(&bytes).to_string(), digest);
        assert_eq!(value.to_json(), r#"{"files":[],"manifest_version":1,"package":{"name":"a"}}"#);
    }

    /// Appendix A of RFC 8949, as far as there are such values.
    #[test]
    fn the_examples_of_the_standard_read_and_write_alike() {
        for (bytes, value) in [
            ("00", Value::Integer(0)),
            ("17", Value::Integer(23)),
            ("1818", Value::Integer(24)),
            ("1903e8", Value::Integer(1_000)),
            ("1a000f4240", Value::Integer(1_000_000)),
            ("1b000000e8d4a51000", Value::Integer(1_000_000_000_000)),
            ("20", Value::Integer(-1)),
            ("3903e7", Value::Integer(-1_000)),
            ("f4", Value::Boolean(false)),
            ("f5", Value::Boolean(true)),
            ("62c3bc", text("\u{fc}")),
            ("64f0908591", text("\u{10151}")),
            ("8301820203820405", {
                let pair = |left, right| Value::List(vec![Value::Integer(left), Value::Integer(right)]);
                Value::List(vec![Value::Integer(1), pair(2, 3), pair(4, 5)])
            }),
        ] {
            assert_eq!(hex(&value.to_cbor()), bytes);
            assert_eq!(Value::from_cbor(&unhex(bytes)), Ok(value));
        }
    }

    fn unhex(text: &str) -> Vec<u8> {
        (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
    }

    #[test]
    fn another_form_of_a_value_is_refused() {
        for (bytes, error) in [
            ("1817", NotCanonical::Form { at: 0 }),               // 23 in two bytes
            ("190018", NotCanonical::Form { at: 0 }),             // 24 in three
            ("1b0020000000000000", NotCanonical::Form { at: 0 }), // 2^53
            ("9f01ff", NotCanonical::Kind { at: 0 }),             // a list without a length
            ("f93c00", NotCanonical::Kind { at: 0 }),             // 1.0
            ("4101", NotCanonical::Kind { at: 0 }),               // bytes
            ("f6", NotCanonical::Kind { at: 0 }),                 // null
            ("a2616201616101", NotCanonical::Form { at: 4 }),     // b before a
            ("a2616101616102", NotCanonical::Form { at: 4 }),     // a twice
            ("a10101", NotCanonical::Kind { at: 1 }),             // a number as a key
            ("61ff", NotCanonical::Kind { at: 0 }),               // not UTF-8
            ("6261", NotCanonical::CutShort),
            ("9affffffff", NotCanonical::CutShort),
            ("", NotCanonical::CutShort),
            ("0000", NotCanonical::Trailing(1)),
        ] {
            assert_eq!(Value::from_cbor(&unhex(bytes)), Err(error), "{bytes}");
        }
        let deep = [vec![0x81; 40], vec![0]].concat();
        assert_eq!(Value::from_cbor(&deep), Err(NotCanonical::Depth { at: DEPTH_MAX }));
    }

    /// The examples of RFC 8785, sections 3.2.2 and 3.2.3.
    #[test]
    fn json_output_follows_rfc_8785() {
        let value = text("\u{20ac}$\u{f}\nA'B\"\\\\\"/\u{7f}");
        assert_eq!(value.to_json(), "\"\u{20ac}$\\u000f\\nA'B\\\"\\\\\\\\\\\"/\u{7f}\"");
        let names = ["\u{20ac}", "\r", "\u{fb33}", "1", "\u{1f600}", "\u{80}", "\u{f6}"];
        let value = Value::Map(names.iter().map(|name| ((*name).to_owned(), Value::Integer(0))).collect());
        let order = ["\\r", "1", "\u{80}", "\u{f6}", "\u{20ac}", "\u{1f600}", "\u{fb33}"];
        let expected = order.map(|name| format!("\"{name}\":0")).join(",");
        assert_eq!(value.to_json(), format!("{{{expected}}}"));
    }

    fn values() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            any::<bool>().prop_map(Value::Boolean),
            (-INTEGER_MAX..=INTEGER_MAX).prop_map(Value::Integer),
            ".{0,40}".prop_map(Value::Text),
        ];
        leaf.prop_recursive(4, 64, 8, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..8).prop_map(Value::List),
                prop::collection::btree_map(".{0,30}", inner, 0..8).prop_map(Value::Map),
            ]
        })
    }

    proptest! {
        #[test]
        fn any_value_round_trips_through_cbor(value in values()) {
            prop_assert_eq!(Value::from_cbor(&value.to_cbor()), Ok(value.clone()));
            let read: serde_json::Value = serde_json::from_str(&value.to_json()).unwrap();
            prop_assert_eq!(serde_json::to_string(&read).unwrap().len(), value.to_json().len());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        /// Random bytes hardly ever decode, so this tries every value of one byte of an encoding, and every byte inserted there.
        #[test]
        fn only_the_canonical_encoding_decodes(value in values(), at in any::<prop::sample::Index>()) {
            let bytes = value.to_cbor();
            let at = at.index(bytes.len());
            for (byte, rest) in (0..=u8::MAX).flat_map(|byte| [(byte, at), (byte, at + 1)]) {
                let changed = [&bytes[..at], &[byte], &bytes[rest..]].concat();
                if let Ok(read) = Value::from_cbor(&changed) {
                    prop_assert_eq!(read.to_cbor(), changed);
                }
            }
        }
    }
}
