//! The cluster key: one shared secret, from which each node derives the CA for the peer port and the operator token.
//!
//! Its text is `plimsoll_key_`, 64 hex digits, and a checksum of 8 more. The key itself is never sent or stored.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::{fmt, iter};

use plimsoll_domain::text::{decode, decode_lossy};
use ring::hkdf::{HKDF_SHA256, Salt};
use thiserror::Error;

const PREFIX: &str = "plimsoll_key_";
pub const OPERATOR_TOKEN_PREFIX: &str = "plimsoll_operator_";

const KEY_DIGITS: usize = 64;
const CHECKSUM_DIGITS: usize = 8;
const TEXT_LENGTH: usize = PREFIX.len() + KEY_DIGITS + CHECKSUM_DIGITS;

/// A rotation needs two keys. A handshake may check a signature with each.
const KEYS_MAX: usize = 8;
const FILE_BYTES_MAX: u64 = 64 << 10;

#[derive(Clone, PartialEq, Eq)]
pub struct ClusterKey([u8; 32]);

/// The keys of a key file. The first signs, and all are trusted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterKeys {
    first: ClusterKey,
    others: Vec<ClusterKey>,
}

/// A key file cannot be used. The text never has a key.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum KeyError {
    #[error("the cluster key file {} cannot be read: {cause}", path.display())]
    Unreadable { path: PathBuf, cause: io::Error },
    #[error("the cluster key was given in place of a path: put it into a file, and give the path of that file")]
    KeyAsPath,
    #[error("the cluster key file is not a short text in UTF-8: copy it again, or save it as UTF-8")]
    NotText,
    #[error("the cluster key file is empty: copy it from a member, or create one with `plimsoll cluster key`")]
    Empty,
    #[error("the cluster key file has more than {KEYS_MAX} keys")]
    TooMany,
    #[error("line {line} of the cluster key file is not a key from `plimsoll cluster key`, which begins with {PREFIX}")]
    NotAKey { line: usize },
    #[error("line {line} of the cluster key file has several keys: put a line break between them")]
    Joined { line: usize },
    #[error(
        "the key in line {line} of the cluster key file has {length} characters instead of {TEXT_LENGTH}: copy it again"
    )]
    Length { line: usize, length: usize },
    #[error("the key in line {line} of the cluster key file has a wrong checksum: copy it again")]
    Checksum { line: usize },
}

impl ClusterKey {
    /// The bytes must come from the operating system's source of random numbers.
    pub const fn new(random: [u8; 32]) -> Self {
        Self(random)
    }

    /// Whether a text seems to have a key or a part of one, so that it must not be shown or sent.
    pub fn may_be_in(text: &str) -> bool {
        let has_digits = |rest: &str| rest.bytes().take_while(u8::is_ascii_hexdigit).count() >= CHECKSUM_DIGITS;
        text.split(PREFIX).skip(1).any(has_digits)
    }

    /// The line for a key file.
    pub fn reveal(&self) -> String {
        format!("{PREFIX}{}{:.CHECKSUM_DIGITS$}", hex(self.0), hex(self.derive("checksum")))
    }

    /// The bearer token of operators. The key cannot be recovered from it.
    pub fn operator_token(&self) -> String {
        format!("{OPERATOR_TOKEN_PREFIX}{}", hex(self.derive("operator token")))
    }

    /// The seed of the CA's Ed25519 key.
    pub(super) fn ca_seed(&self) -> [u8; 32] {
        self.derive("peer ca")
    }

    fn derive(&self, purpose: &str) -> [u8; 32] {
        let mut derived = [0; 32];
        Salt::new(HKDF_SHA256, b"plimsoll cluster key 1")
            .extract(&self.0)
            .expand(&[purpose.as_bytes()], HKDF_SHA256)
            .and_then(|output| output.fill(&mut derived))
            .expect("SHA-256 gives 32 bytes");
        derived
    }

    fn parse(text: &str, line: usize) -> Result<Self, KeyError> {
        let text = text.to_ascii_lowercase();
        let digits = text.strip_prefix(PREFIX).ok_or(KeyError::NotAKey { line })?;
        if digits.contains(PREFIX) {
            return Err(KeyError::Joined { line });
        }
        let length = text.chars().count();
        if length != TEXT_LENGTH {
            return Err(KeyError::Length { line, length });
        }
        let bytes = blake3::Hash::from_hex(&digits.as_bytes()[..KEY_DIGITS]).ok();
        let key = bytes.map(|bytes| Self(bytes.into()));
        key.filter(|key| key.reveal() == text).ok_or(KeyError::Checksum { line })
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ClusterKey(..)")
    }
}

impl ClusterKeys {
    pub fn read(path: &Path) -> Result<Self, KeyError> {
        let unreadable = |cause| {
            if ClusterKey::may_be_in(&path.to_string_lossy()) {
                return KeyError::KeyAsPath;
            }
            KeyError::Unreadable { path: path.to_path_buf(), cause }
        };
        let mut bytes = Vec::new();
        let mut file = File::open(path).map_err(unreadable)?.take(FILE_BYTES_MAX);
        file.read_to_end(&mut bytes).map_err(unreadable)?;
        match decode(&bytes) {
            Ok(text) if file.limit() > 0 && !text.contains('\0') => Self::parse(&text),
            _ => Err(KeyError::NotText),
        }
    }

    /// Reads one key from each line. Empty lines, and lines that begin with `#`, are ignored.
    pub fn parse(text: &str) -> Result<Self, KeyError> {
        let mut keys = Vec::new();
        for (number, line) in (1..).zip(text.replace("\r\n", "\n").split(['\n', '\r'])) {
            // Files that were joined may have a byte order mark in any line.
            let decoded = decode_lossy(line.as_bytes());
            let line = decoded.text.trim();
            if !line.is_empty() && !line.starts_with('#') {
                keys.push(ClusterKey::parse(line, number)?);
            }
        }
        match keys.len() {
            0 => Err(KeyError::Empty),
            1..=KEYS_MAX => Ok(Self { first: keys.remove(0), others: keys }),
            _ => Err(KeyError::TooMany),
        }
    }

    pub const fn first(&self) -> &ClusterKey {
        &self.first
    }

    pub fn all(&self) -> impl Iterator<Item = &ClusterKey> {
        iter::once(&self.first).chain(&self.others)
    }

    pub(super) fn includes(&self, other: &Self) -> bool {
        other.all().all(|key| self.all().any(|own| own == key))
    }
}

fn hex(bytes: [u8; 32]) -> String {
    blake3::Hash::from(bytes).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: ClusterKey = ClusterKey::new([1; 32]);

    /// The values were computed with Python's `hmac`. If they change, existing clusters stop working.
    #[test]
    fn the_derivations_match_their_test_vectors() {
        assert_eq!(KEY.reveal(), format!("plimsoll_key_{}8162df21", "01".repeat(32)));
        assert_eq!(
            KEY.operator_token(),
            "plimsoll_operator_b86d67edaf4db1f73a1f945d7c2b9a1599bde457103285505df94d9b94f8da40"
        );
    }

    #[test]
    fn a_file_may_have_whitespace_comments_and_byte_order_marks() {
        let other = ClusterKey::new([0xab; 32]);
        let text =
            format!("\u{feff} {} \r\n\r\n# the old key\r\u{feff}{}", KEY.reveal(), other.reveal().to_uppercase());
        assert_eq!(ClusterKeys::parse(&text).unwrap(), ClusterKeys { first: KEY, others: vec![other] });
    }

    #[test]
    fn each_mistake_is_named_without_showing_the_key() {
        let key = KEY.reveal();
        let cases = [
            (String::new(), "is empty"),
            ("my passphrase".to_owned(), "line 1 of the cluster key file is not a key"),
            (KEY.operator_token(), "is not a key"),
            (format!("{key}\n{key:.70}"), "line 2 of the cluster key file has 70 characters instead of 85"),
            (key.replacen('1', "2", 1), "wrong checksum"),
            (key.replacen('1', "é", 1), "wrong checksum"),
            (format!("{key}\n").repeat(9), "more than 8 keys"),
        ];
        for (text, expected) in cases {
            let error = ClusterKeys::parse(&text).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
            assert!(!error.contains("0101"), "{error}");
        }
        assert!(matches!(ClusterKeys::read(Path::new(&key)), Err(KeyError::KeyAsPath)));
    }
}
