//! Identifiers. Each is parsed once, at the edge, into a type that is always valid.
//!
//! Names that become part of a store's key hold no control characters, so that a zero byte can separate them there.

use thiserror::Error;

use crate::{hex_id, text_newtype};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum TextRule {
    /// Too short or too long, counted in bytes of UTF-8.
    #[error("must be 1 to {max} bytes of UTF-8, and is {actual}")]
    Length { max: usize, actual: usize },
    /// A control character (Unicode category Cc).
    #[error("must not contain control characters; there is U+{code:04X} at byte {at}")]
    Control {
        code: u32,
        /// Its byte offset.
        at: usize,
    },
    /// A character outside printable ASCII (0x20 to 0x7e).
    #[error("must be printable ASCII; there is U+{code:04X} at byte {at}")]
    NotPrintableAscii {
        code: u32,
        /// Its byte offset.
        at: usize,
    },
    /// A character that the name of a tenant, a region or a cluster may not have.
    #[error("must consist of a-z, 0-9, '-', '_' and '.'; there is U+{code:04X} at byte {at}")]
    NotName {
        code: u32,
        /// Its byte offset.
        at: usize,
    },
    #[error("must begin with http:// or https:// and a host, and must not contain spaces")]
    NotWebUrl,
}

fn check_length(text: &str, max: usize) -> Result<(), TextRule> {
    if text.is_empty() || text.len() > max {
        return Err(TextRule::Length { max, actual: text.len() });
    }
    Ok(())
}

/// Checks a text of 1 to `max` bytes without control characters.
pub fn check_plain(text: &str, max: usize) -> Result<(), TextRule> {
    check_length(text, max)?;
    check_no_control(text)
}

/// A quick test, which nearly all texts pass. It does not stop early, so that the compiler can test many bytes at once.
fn is_printable_ascii(text: &str) -> bool {
    text.bytes().fold(true, |is_printable, byte| is_printable & (b' '..=b'~').contains(&byte))
}

pub(crate) fn check_no_control(text: &str) -> Result<(), TextRule> {
    if is_printable_ascii(text) {
        return Ok(());
    }
    match text.char_indices().find(|(_, character)| character.is_control()) {
        Some((at, character)) => Err(TextRule::Control { code: character.into(), at }),
        None => Ok(()),
    }
}

pub fn check_printable_ascii(text: &str, max: usize) -> Result<(), TextRule> {
    check_length(text, max)?;
    if is_printable_ascii(text) {
        return Ok(());
    }
    match text.char_indices().find(|(_, character)| !(' '..='~').contains(character)) {
        Some((at, character)) => Err(TextRule::NotPrintableAscii { code: character.into(), at }),
        None => Ok(()),
    }
}

pub fn check_name(text: &str, max: usize) -> Result<(), TextRule> {
    check_length(text, max)?;
    let allowed = |character: char| matches!(character, 'a'..='z' | '0'..='9' | '-' | '_' | '.');
    match text.char_indices().find(|(_, character)| !allowed(*character)) {
        Some((at, character)) => Err(TextRule::NotName { code: character.into(), at }),
        None => Ok(()),
    }
}

/// Checks a URL that is safe as the target of a link. So `javascript:` is refused.
fn check_web_url(text: &str, max: usize) -> Result<(), TextRule> {
    check_plain(text, max)?;
    let (scheme, rest) = text.split_once("://").ok_or(TextRule::NotWebUrl)?;
    let is_web = scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https");
    let has_host = !rest.is_empty() && !rest.starts_with(['/', '\\', '?', '#']);
    if is_web && has_host && !text.contains(char::is_whitespace) { Ok(()) } else { Err(TextRule::NotWebUrl) }
}

text_newtype! {
    /// Names a thing tracked in git: 1 to 256 bytes of UTF-8, no control characters. It may contain `/`.
    ArtifactId, 256, check_plain
}

text_newtype! {
    /// Names one transition within its tenant, for ever: 1 to 128 bytes of printable ASCII.
    TransitionId, 128, check_printable_ascii
}

/// What the transition ids of `plimsoll artifacts undelete` begin with.
pub const UNDELETE_PREFIX: &str = "undelete-";

text_newtype! {
    /// The status of an artifact, in the client's own vocabulary: 1 to 64 bytes. Stored ones may have control characters, which clients may
    /// no longer send (see [`Submission`](crate::projection::Submission)).
    Status, 64, check_length
}

text_newtype! {
    /// What people call an artifact: 1 to 256 bytes of UTF-8, no control characters.
    Title, 256, check_plain
}

text_newtype! {
    /// Where people read the document of an artifact: an `http` or `https` URL of at most 2,048 bytes.
    DocumentUrl, 2048, check_web_url
}

text_newtype! {
    /// The author of a transition or a retirement, such as the name of an API token: 1 to 256 bytes of UTF-8, no control characters.
    Author, 256, check_plain
}

text_newtype! {
    /// An isolated namespace: 1 to 64 bytes of `a-z`, `0-9`, `-`, `_` and `.`.
    TenantId, 64, check_name
}

text_newtype! {
    /// Where a node is, as its operator calls it: 1 to 32 bytes of `a-z`, `0-9`, `-`, `_` and `.`. Facts cross from one
    /// region to another as seldom as they can.
    Region, 32, check_name
}

text_newtype! {
    /// The nodes that replicate each other: 1 to 64 bytes of `a-z`, `0-9`, `-`, `_` and `.`. A node of another cluster
    /// is turned away.
    ClusterName, 64, check_name
}

text_newtype! {
    /// The caller: the configured name of an API token. 1 to 64 bytes, no control characters.
    Actor, 64, check_plain
}

impl Actor {
    /// Takes a name of any length. One that is too long keeps its start and its end, and gets a hash of the whole, so that different
    /// names stay different. The end often tells the jobs of one repository apart.
    pub fn shortened(name: &str) -> Result<Self, TextRule> {
        if name.len() <= Self::BYTES_MAX {
            return Self::parse(name);
        }
        let (start, end) = (&name[..name.floor_char_boundary(18)], &name[name.ceil_char_boundary(name.len() - 26)..]);
        Self::parse(format!("{start}…{end}~{:.16}", blake3::hash(name.as_bytes()).to_hex()))
    }
}

impl From<Actor> for Author {
    fn from(actor: Actor) -> Self {
        Self::parse(actor.0).expect("an actor is a plain text, and shorter than the longest author")
    }
}

hex_id! {
    /// A node, for the life of its data directory: the tie-break of every stamp. Its text is 16 hex digits.
    NodeId, NotHex
}

hex_id! {
    /// Distinguishes clusters that have the same name. Its text is 16 hex digits.
    ClusterId, NotHex
}

hex_id! {
    /// The random id that a ledger gets when it is formed. It reveals a second ledger in one cluster. Its text is 16 hex digits.
    LedgerId, NotHex
}

hex_id! {
    /// The id of a seat, which is a Raft server of the ledger. A node draws a new one whenever it joins with an empty disk, so a seat never
    /// forgets its vote. Its text is 16 hex digits.
    SeatId, NotHex
}

/// A text that is not 16 lower-case hex digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be 16 lower-case hex digits")]
pub struct NotHex;

/// Reads exactly 16 lower-case hex digits, so that each number has one text.
pub fn parse_hex(digits: &[u8]) -> Result<u64, NotHex> {
    if digits.len() != 16 {
        return Err(NotHex);
    }
    digits.iter().try_fold(0_u64, |number, digit| {
        let value = match digit {
            b'0'..=b'9' => digit - b'0',
            b'a'..=b'f' => digit - b'a' + 10,
            _ => return Err(NotHex),
        };
        Ok(number << 4 | u64::from(value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn artifact_ids_keep_their_bounds() {
        assert!(ArtifactId::parse("spec/login flow/é").is_ok());
        assert!(ArtifactId::parse("a".repeat(256)).is_ok());
        assert_eq!(ArtifactId::parse(""), Err(TextRule::Length { max: 256, actual: 0 }));
        assert_eq!(ArtifactId::parse("é".repeat(129)), Err(TextRule::Length { max: 256, actual: 258 }));
        assert_eq!(ArtifactId::parse("a\u{0}"), Err(TextRule::Control { code: 0, at: 1 }));
        assert_eq!(ArtifactId::parse("é\u{85}"), Err(TextRule::Control { code: 0x85, at: 2 }));
    }

    #[test]
    fn transition_ids_are_printable_ascii() {
        assert!(TransitionId::parse("a b~").is_ok());
        assert_eq!(TransitionId::parse("aé"), Err(TextRule::NotPrintableAscii { code: 0xe9, at: 1 }));
        assert_eq!(TransitionId::parse("a\u{7f}"), Err(TextRule::NotPrintableAscii { code: 0x7f, at: 1 }));
    }

    #[test]
    fn a_node_id_has_one_text() {
        let node = NodeId::new(0x00c0_ffee_00c0_ffee);
        assert_eq!(node.to_string(), "00c0ffee00c0ffee");
        assert_eq!("00c0ffee00c0ffee".parse(), Ok(node));
        assert_eq!("00C0FFEE00C0FFEE".parse::<NodeId>(), Err(NotHex));
        assert_eq!("c0ffee".parse::<NodeId>(), Err(NotHex));
    }
}
