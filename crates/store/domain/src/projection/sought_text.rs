//! The text of an erasure, and the ways in which a stored value can spell it.
//!
//! An erasure is final, so it removes only values that a reader would call the same text. What a search would find besides, such as another
//! letter case, is only *similar*: the erasure names it, and the operator decides.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write as _;

use percent_encoding::percent_decode_str;
use smallvec::SmallVec;
use unicode_normalization::UnicodeNormalization as _;

use super::attribute::AttributeValue;
use super::number::Number;
use super::search::SearchTerm;

/// A URL in a parameter of another URL is encoded twice, and a link that a mail filter has wrapped once more.
const DECODINGS_MAX: usize = 3;

/// It has no `Debug`, because the text is usually a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct SoughtText {
    given: String,
    /// The text, its percent-decoding, and its escapes in JSON, each [as it looks](as_it_looks).
    spellings: BTreeSet<String>,
    /// A number is stored in one spelling, whichever was posted.
    number: Option<Number>,
    search: SearchTerm,
}

impl SoughtText {
    /// `None` if the text has no visible character, because nearly every value would contain it.
    pub fn new(text: &str) -> Option<Self> {
        let looks = as_it_looks(text);
        if looks.trim().is_empty() {
            return None;
        }
        let decoded = percent_decode_str(text).decode_utf8().unwrap_or_default();
        let in_json = in_json(text);
        let spellings = [text, &decoded, &in_json, &in_ascii(&in_json)].map(|text| as_it_looks(text).into_owned());
        Some(Self {
            given: text.to_owned(),
            spellings: spellings.into_iter().filter(|spelling| !spelling.trim().is_empty()).collect(),
            number: Number::parse(looks.trim_start_matches('+')).ok(),
            search: SearchTerm::new(&looks),
        })
    }

    pub fn is_in(&self, value: &str) -> bool {
        value.contains(&self.given) || self.is_in_one_of(&readings([value]))
    }

    fn is_in_one_of(&self, readings: &Readings<'_>) -> bool {
        readings.iter().any(|reading| self.spellings.iter().any(|text| reading.contains(text.as_str())))
    }

    /// A text with commas becomes a list when `track` reads it from a document.
    pub(super) fn is_in_attribute(&self, value: &AttributeValue) -> bool {
        match value {
            AttributeValue::Number(number) if self.number.as_ref() == Some(number) => true,
            AttributeValue::List(items) => [",", ", "].iter().any(|comma| self.is_in(&items.join(comma))),
            _ => value.texts().any(|text| self.is_in(text)),
        }
    }

    /// Whether one of these texts has it, or a search would find it in them together.
    pub(super) fn resembles<'a>(&self, texts: impl IntoIterator<Item = &'a str>) -> bool {
        let mut has_given = false;
        let readings = readings(texts.into_iter().inspect(|text| has_given |= text.contains(&self.given)));
        has_given || self.is_in_one_of(&readings) || self.search.matches(readings.iter().map(AsRef::as_ref))
    }
}

/// An erasure reads every text of every write, and most have a single reading.
type Readings<'a> = SmallVec<[Cow<'a, str>; 2]>;

/// Each value as it looks, and as it looks after each percent-decoding.
fn readings<'a>(values: impl IntoIterator<Item = &'a str>) -> Readings<'a> {
    let mut readings = Readings::new();
    for value in values {
        readings.push(as_it_looks(value));
        if value.bytes().any(|byte| matches!(byte, b'%' | b'+')) {
            add_decodings(value, &mut readings);
        }
    }
    readings
}

/// In the query of a URL, `+` may be a space.
fn add_decodings(value: &str, readings: &mut Readings<'_>) {
    let mut encoded = Cow::Borrowed(value);
    for _ in 0..DECODINGS_MAX {
        if encoded.contains('+') {
            let spaced = encoded.replace('+', " ");
            readings.push(as_it_looks(&percent_decode_str(&spaced).decode_utf8_lossy()).into_owned().into());
        }
        let Cow::Owned(decoded) = percent_decode_str(&encoded).decode_utf8_lossy() else { break };
        readings.push(as_it_looks(&decoded).into_owned().into());
        encoded = decoded.into();
    }
}

/// A text without invisible characters, in Unicode's form NFKC, with plain quotes and dashes, and with one space for any run of them.
pub fn as_it_looks(text: &str) -> Cow<'_, str> {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) && !text.contains("  ") {
        return text.into();
    }
    let mut looks = String::with_capacity(text.len());
    for character in text.chars().filter(|character| !is_invisible(*character)).nfkc() {
        match character {
            '\u{2018}' | '\u{2019}' | '\u{2bc}' => looks.push('\''),
            '\u{201c}'..='\u{201e}' => looks.push('"'),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => looks.push('-'),
            _ if !character.is_whitespace() => looks.push(character),
            _ if !looks.ends_with(' ') => looks.push(' '),
            _ => {}
        }
    }
    looks.into()
}

/// Unicode's property `Default_Ignorable_Code_Point`: soft hyphens, joiners, direction marks, variation selectors, fillers and tags.
const fn is_invisible(character: char) -> bool {
    matches!(
        character as u32,
        0xad | 0x34f
            | 0x61c
            | 0x115f..=0x1160
            | 0x17b4..=0x17b5
            | 0x180b..=0x180f
            | 0x200b..=0x200f
            | 0x202a..=0x202e
            | 0x2060..=0x206f
            | 0x3164
            | 0xfe00..=0xfe0f
            | 0xfeff
            | 0xffa0
            | 0xfff0..=0xfff8
            | 0x1_bca0..=0x1_bca3
            | 0x1_d173..=0x1_d17a
            | 0xe_0000..=0xe_0fff
    )
}

/// A text as it is within a string of JSON, which a job may have put into an attribute.
fn in_json(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

/// JSON with the escapes that Python writes by default.
fn in_ascii(json: &str) -> String {
    let mut escaped = String::new();
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => escaped.push(byte.into()),
            _ => drop(write!(escaped, "\\u{unit:04x}")),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NAME: &str = "Zoé Quénard";

    fn sought(text: &str) -> SoughtText {
        SoughtText::new(text).unwrap()
    }

    #[test]
    fn a_text_that_looks_the_same_is_found_whichever_side_has_the_odd_form() {
        for (plain, odd) in [
            (NAME, "Zoe\u{301} Que\u{301}nard"),
            (NAME, "Zoé\u{a0}Quénard"),
            (NAME, "Zoé \u{202f}\tQuénard"),
            (NAME, "\u{202a}Zoé Qué\u{ad}nard\u{202c}"),
            (NAME, "Zoe\u{200d}\u{301} \u{200b} Quénard"),
            (NAME, "Zo%C3%A9%20Qu%c3%a9nard"),
            ("O'Neil-Lee", "O\u{2019}Neil\u{2011}Lee"),
            ("office 42", "o\u{fb03}ce \u{ff14}\u{ff12}"),
        ] {
            assert!(sought(plain).is_in(&format!("Call {odd}!")), "{odd:?} in the value");
            assert!(sought(odd).is_in(&format!("Call {plain}!")), "{odd:?} in the text");
        }
    }

    #[test]
    fn a_text_is_found_in_the_escapes_of_urls_and_json() {
        for (text, value) in [
            (NAME, "https://example.com/?q=Zo%C3%A9+Qu%C3%A9nard"),
            (NAME, "https://example.com/Zoe%CC%81%C2%A0Que%CC%81nard%FF"),
            (NAME, r#"{"name": "Zo\u00e9 Qu\u00e9nard"}"#),
            ("p@ss+word", "https://ann:p%40ss+word@example.com"),
            ("p@ss+ word", "https://example.com/?next=%2F%3Fkey%3Dp%2540ss%252B%2Bword"),
            ("100%41", "https://example.com/100%2541"),
            (r#"a"b\c"#, r#"{"key": "a\"b\\c"}"#),
            ("Zoe", "Zoe\u{301}"),
        ] {
            assert!(sought(text).is_in(value), "{text} in {value}");
        }
    }

    #[test]
    fn a_text_is_found_in_lists_and_numbers() {
        for (text, value, is_found) in [
            ("Quénard, Zoé", json!(["Ann", "Quénard", "Zoé"]), true),
            ("a,b", json!(["a", "b"]), true),
            ("ab", json!(["a", "b"]), false),
            ("4711", json!(1_047_110), true),
            ("+4915112345678", json!(4_915_112_345_678_u64), true),
            ("004711", json!(4711), true),
            ("1234.50", json!(1234.5), true),
            ("004711", json!(47110), false),
        ] {
            let parsed = AttributeValue::parse(value.clone()).unwrap().unwrap();
            assert_eq!(sought(text).is_in_attribute(&parsed), is_found, "{text} in {value}");
        }
    }

    #[test]
    fn what_only_a_search_finds_is_similar_but_not_the_same() {
        for value in ["ZOÉ QUÉNARD", "Quénard, Zoé", "people/zoé-quénard", "https://example.com/zo%C3%A9_qu%C3%A9nard"]
        {
            assert!(!sought(NAME).is_in(value) && sought(NAME).resembles([value]), "{value}");
        }
        assert!(!sought(NAME).resembles(["Zoé Martin"]));
        assert!(!sought("Zoe").is_in("Zoé"));
    }

    #[test]
    fn no_text_matches_every_value() {
        for text in ["", " ", "\u{200b}", "\u{202a}\u{a0}\u{202c}"] {
            assert!(SoughtText::new(text).is_none(), "{text:?}");
        }
        for text in ["%20", "%E2%80%8B", "%FF", "+", "\"", ","] {
            assert!(!sought(text).is_in("two words") && !sought(text).resembles(["two words"]), "{text}");
        }
    }
}
