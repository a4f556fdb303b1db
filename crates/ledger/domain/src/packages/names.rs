//! How packages are named and described.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use plimsoll_domain::id::{TextRule, check_name, check_plain};
use plimsoll_domain::{hex_id, text_accessors, text_newtype};
use thiserror::Error;

use crate::numbers::Sequence;

text_newtype! {
    /// The name of a package, which need not be unique: 1 to 256 bytes of UTF-8, no control characters.
    PackageName, 256, check_plain
}

text_newtype! {
    /// The producer of a package, such as a CI job: 1 to 256 bytes of UTF-8, no control characters.
    Producer, 256, check_plain
}

text_newtype! {
    /// The subject of a package, such as a commit: 1 to 256 bytes of UTF-8, no control characters.
    Subject, 256, check_plain
}

text_newtype! {
    /// How long a package is kept, by a name from the configuration: 1 to 64 bytes of `a-z`, `0-9`, `-`, `_` and `.`.
    RetentionClass, 64, check_name
}

text_newtype! {
    /// Why a package is kept longer: 1 to 1,024 bytes of UTF-8, no control characters.
    Reason, 1_024, check_plain
}

/// A text that names no package, no file, and no upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be an id that this service has returned")]
pub struct NotAnId;

hex_id! {
    /// The permanent, random id of a package within its tenant. Its text is 16 hex digits.
    PackageId, NotAnId
}

hex_id! {
    /// The random id of an upload within its tenant. Its text is 16 hex digits.
    UploadId, NotAnId
}

/// Names a file: its package, and the event that brought it there. Its text is the id of the package, `-`, and a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId {
    pub package: PackageId,
    pub event: Sequence,
}

impl fmt::Display for FileId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.package, self.event)
    }
}

impl FromStr for FileId {
    type Err = NotAnId;

    fn from_str(text: &str) -> Result<Self, NotAnId> {
        let (package, event) = text.split_once('-').ok_or(NotAnId)?;
        let id = Self { package: package.parse()?, event: Sequence::new(event.parse().map_err(|_| NotAnId)?) };
        // A number has one text.
        if id.to_string() == text { Ok(id) } else { Err(NotAnId) }
    }
}

/// The type of a file's bytes, as `text/plain`: a type and a subtype, and parameters. 3 to 255 bytes of printable ASCII.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MediaType(Arc<str>);

text_accessors!(MediaType);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be a media type, as text/plain, of at most {} bytes", MediaType::BYTES_MAX)]
pub struct NotAMediaType;

impl MediaType {
    pub const BYTES_MAX: usize = 255;

    /// Parses it. Type and subtype are kept in small letters.
    pub fn parse(text: &str) -> Result<Self, NotAMediaType> {
        let text = text.trim_matches([' ', '\t']);
        let (essence, parameters) = text.split_once(';').map_or((text, None), |(essence, rest)| (essence, Some(rest)));
        let essence = essence.trim_end_matches([' ', '\t']).to_ascii_lowercase();
        let is_token = |token: &str| {
            let is_part = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
            !token.is_empty() && token.bytes().all(is_part)
        };
        let is_known = essence.split_once('/').is_some_and(|(kind, subtype)| is_token(kind) && is_token(subtype));
        let parameters = parameters.map(|rest| rest.trim_matches([' ', '\t'])).filter(|rest| !rest.is_empty());
        let is_plain = parameters.is_none_or(|rest| rest.bytes().all(|byte| (b' '..=b'~').contains(&byte)));
        let whole = parameters.map_or_else(|| essence.clone(), |rest| format!("{essence}; {rest}"));
        if is_known && is_plain && whole.len() <= Self::BYTES_MAX { Ok(Self(whole.into())) } else { Err(NotAMediaType) }
    }
}

/// A producer's key-value pairs, in the byte order of their names. The service does not interpret them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Texts(Arc<BTreeMap<Arc<str>, Arc<str>>>);

/// A rule that texts by name break.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TextsRule {
    #[error("must have at most {} entries, and has {}", Texts::ENTRIES_MAX, .0)]
    Entries(usize),
    /// They are too long, taken together.
    #[error("must have at most {} bytes in all, and has {}", Texts::BYTES_MAX, .0)]
    Bytes(usize),
    #[error("has an entry whose name {0}")]
    Name(TextRule),
    #[error("has an entry {name:?} whose text {rule}")]
    Text { name: String, rule: TextRule },
}

/// Checks a text of several lines, as the message of a commit is one.
fn check_lines(text: &str) -> Result<(), TextRule> {
    let is_refused = |character: char| character.is_control() && !matches!(character, '\n' | '\r' | '\t');
    match text.char_indices().find(|(_, character)| is_refused(*character)) {
        Some((at, character)) => Err(TextRule::Control { code: character.into(), at }),
        None => Ok(()),
    }
}

impl Texts {
    pub const ENTRIES_MAX: usize = 64;

    /// The most bytes of names and texts, taken together.
    pub const BYTES_MAX: usize = 16 << 10;

    pub const NAME_BYTES_MAX: usize = 128;

    /// Checks texts by name.
    ///
    /// # Errors
    /// The first rule they break.
    pub fn parse(texts: BTreeMap<String, String>) -> Result<Self, TextsRule> {
        let texts = Self::recorded(texts)?;
        for (name, text) in texts.iter() {
            check_lines(text).map_err(|rule| TextsRule::Text { name: name.to_owned(), rule })?;
        }
        Ok(texts)
    }

    /// Parses texts from the disk or from a peer. It allows control characters, which older versions accepted.
    ///
    /// # Errors
    /// The first other rule they break.
    pub fn recorded(texts: BTreeMap<String, String>) -> Result<Self, TextsRule> {
        if texts.len() > Self::ENTRIES_MAX {
            return Err(TextsRule::Entries(texts.len()));
        }
        let bytes = texts.iter().map(|(name, text)| name.len() + text.len()).sum();
        if bytes > Self::BYTES_MAX {
            return Err(TextsRule::Bytes(bytes));
        }
        for name in texts.keys() {
            check_plain(name, Self::NAME_BYTES_MAX).map_err(TextsRule::Name)?;
        }
        Ok(Self(Arc::new(texts.into_iter().map(|(name, text)| (name.into(), text.into())).collect())))
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, text)| (&**name, &**text))
    }

    /// A copy, for serialization.
    pub fn to_map(&self) -> BTreeMap<String, String> {
        self.iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect()
    }

    /// The bytes of names and texts, taken together.
    pub fn bytes(&self) -> usize {
        self.iter().map(|(name, text)| name.len() + text.len()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_refused_in_new_texts_but_read_from_stored_ones() {
        let texts = |text: &str| BTreeMap::from([("note".to_owned(), text.to_owned())]);
        assert!(Texts::parse(texts("Fix the login\n\n\tIt failed.\r\n")).is_ok(), "the message of a commit");
        let texts = texts("one\0two");
        let told = Texts::parse(texts.clone()).unwrap_err().to_string();
        assert!(told.contains("\"note\"") && told.contains("U+0000 at byte 3"), "{told}");
        assert_eq!(Texts::recorded(texts.clone()).unwrap().to_map(), texts);
    }

    #[test]
    fn ids_have_one_text() {
        let file = FileId { package: PackageId::new(0xc0ffee), event: Sequence::new(17) };
        assert_eq!(file.to_string(), "0000000000c0ffee-17");
        assert_eq!("0000000000c0ffee-17".parse(), Ok(file));
        for other in
            ["c0ffee-17", "0000000000C0FFEE-17", "0000000000c0ffee-017", "0000000000c0ffee-+17", "0000000000c0ffee"]
        {
            assert_eq!(other.parse::<FileId>(), Err(NotAnId), "{other}");
        }
    }

    #[test]
    fn a_media_type_is_read_as_it_is_written() {
        let read = |text: &str| MediaType::parse(text).map(|read| read.as_str().to_owned());
        assert_eq!(read("Text/Plain;charset=UTF-8"), Ok("text/plain; charset=UTF-8".into()));
        assert_eq!(read(" application/x-tar "), Ok("application/x-tar".into()));
        assert_eq!(read("image/png;"), Ok("image/png".into()));
        for wrong in ["", "text", "text/", "/plain", "te xt/plain", "text/plain/x", "text/plain; a=\r\nb"] {
            assert_eq!(read(wrong), Err(NotAMediaType), "{wrong:?}");
        }
    }

    #[test]
    fn texts_keep_their_bounds() {
        let of = |count: usize, length: usize| {
            Texts::parse((0..count).map(|name| (format!("name-{name}"), "x".repeat(length))).collect())
        };
        assert_eq!(of(64, 10).unwrap().iter().len(), 64);
        assert_eq!(of(65, 10), Err(TextsRule::Entries(65)));
        assert_eq!(of(1, 16 << 10), Err(TextsRule::Bytes((16 << 10) + 6)));
        let unnamed = Texts::parse([(String::new(), "text".to_owned())].into());
        assert_eq!(
            unnamed.unwrap_err().to_string(),
            "has an entry whose name must be 1 to 128 bytes of UTF-8, and is 0"
        );
    }
}
