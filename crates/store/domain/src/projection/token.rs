//! The token: the name of one exact state of one projection.

use std::fmt;

use thiserror::Error;

use crate::id::parse_hex;
use crate::timestamp::{Timestamp, UnixNanos, write_hex};

/// `committed_version`: `<time>/<node>/<digest>`, 69 bytes.
///
/// Two states are equal if and only if their tokens are (the digest has 64 bits: by accident, two states of one stamp share it once in
/// 10^19). Only [`Token::is_older_than`] tells which state came first; `Ord` is for sets and maps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token {
    /// The greatest stamp ever seen for the artifact.
    pub stamp: Timestamp,
    /// The digest of the projection's content.
    pub digest: u64,
}

/// A text that is not a token in its fixed form.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be a version as this API gives them: <time>/<node>/<digest>, 69 bytes")]
pub struct NotAToken;

impl Token {
    /// The length of a token's text.
    pub const TEXT_BYTES: usize = Timestamp::TEXT_BYTES + 1 + 16;

    /// Reads a token exactly as [`Token::to_text`] writes it.
    ///
    /// # Errors
    /// [`NotAToken`] for anything else.
    pub fn parse(text: &str) -> Result<Self, NotAToken> {
        if text.len() != Self::TEXT_BYTES || text.as_bytes()[Timestamp::TEXT_BYTES] != b'/' {
            return Err(NotAToken);
        }
        let (stamp, digest) = text.split_at_checked(Timestamp::TEXT_BYTES).ok_or(NotAToken)?;
        Ok(Self {
            stamp: Timestamp::parse(stamp).map_err(|_| NotAToken)?,
            digest: parse_hex(&digest.as_bytes()[1..]).map_err(|_| NotAToken)?,
        })
    }

    pub fn to_text(self) -> String {
        let mut text = Vec::with_capacity(Self::TEXT_BYTES);
        self.stamp.write_text(&mut text);
        text.push(b'/');
        write_hex(&mut text, self.digest);
        String::from_utf8(text).expect("digits and punctuation are ASCII")
    }

    /// Whether its stamp is lower. Of two tokens with one stamp neither is older: an old transition that arrives late changes only the
    /// digest, and that has no order.
    pub fn is_older_than(self, other: Self) -> bool {
        self.stamp < other.stamp
    }

    /// The time of its stamp: `updated_at`.
    pub const fn updated_at(self) -> UnixNanos {
        self.stamp.time
    }
}

impl fmt::Display for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.to_text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::NodeId;

    const EXAMPLE: &str = "2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee/9f86d081884c7d65";

    #[test]
    fn the_example_of_the_contract_is_a_token() {
        let token = Token::parse(EXAMPLE).unwrap();
        assert_eq!(token.stamp.node, NodeId::new(0x00c0_ffee_00c0_ffee));
        assert_eq!(token.digest, 0x9f86_d081_884c_7d65);
        assert_eq!(token.to_text(), EXAMPLE);
        assert_eq!(EXAMPLE.len(), 69);
    }

    #[test]
    fn tokens_are_ordered_by_time_and_node_and_not_by_digest() {
        let token = Token::parse(EXAMPLE).unwrap();
        let with = |from: &str, to: &str| Token::parse(&EXAMPLE.replace(from, to)).unwrap();
        assert!(with("11.000000001", "11.000000000").is_older_than(token));
        assert!(with("/00c0", "/0000").is_older_than(token));
        let changed = with("/9f86", "/0000");
        assert!(!changed.is_older_than(token) && !token.is_older_than(changed));
    }

    #[test]
    fn malformed_tokens_are_refused() {
        for text in ["", "x", &EXAMPLE[1..], &EXAMPLE.replace('/', "-"), &EXAMPLE.to_uppercase(), &"é".repeat(35)] {
            assert_eq!(Token::parse(text), Err(NotAToken), "{text}");
        }
        assert_eq!(Token::parse(&format!("{}é", &EXAMPLE[..67])), Err(NotAToken));
    }
}
