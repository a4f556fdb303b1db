//! Texts of any length, as events and the state have them.

use std::sync::Arc;

use thiserror::Error;

use crate::newtype::hash_newtype;

/// The longest text that is inline in an event. A longer one is logged in parts before the event, which has only its digest. This bounds
/// the size of log entries.
pub const TEXT_WITHIN_BYTES_MAX: usize = 32 << 10;

hash_newtype! {
    /// A BLAKE3 hash. Its text is `blake3:` and 64 hex digits.
    Digest, "blake3:", NotADigest
}

impl Digest {
    pub fn of(bytes: &[u8]) -> Self {
        Self(*blake3::hash(bytes).as_bytes())
    }

    /// The digest of the concatenation of `parts`.
    pub fn of_parts<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut hasher = blake3::Hasher::new();
        for part in parts {
            hasher.update(part);
        }
        Self(*hasher.finalize().as_bytes())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be blake3: and 64 lower-case hex digits")]
pub struct NotADigest;

/// A text, or where to find it. A text has one form, by its length: equal texts are equal here.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Text {
    /// The text itself.
    Within(Arc<str>),
    /// A text longer than [`TEXT_WITHIN_BYTES_MAX`], which is kept apart.
    Apart { digest: Digest, bytes: u64 },
}

impl Text {
    pub fn of(text: &Arc<str>) -> Self {
        if text.len() > TEXT_WITHIN_BYTES_MAX {
            Self::Apart { digest: Digest::of(text.as_bytes()), bytes: text.len() as u64 }
        } else {
            Self::Within(Arc::clone(text))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_has_one_text() {
        let digest = Digest::of(b"text");
        assert_eq!(digest.to_string().parse(), Ok(digest));
        assert_eq!(digest.to_string().to_uppercase().parse::<Digest>(), Err(NotADigest));
        assert_eq!(digest.to_string()[..70].parse::<Digest>(), Err(NotADigest));
    }

    #[test]
    fn a_digest_does_not_depend_on_how_the_bytes_are_split() {
        assert_eq!(Digest::of_parts(["te", "", "xt"].map(str::as_bytes)), Digest::of(b"text"));
    }

    #[test]
    fn a_long_text_is_stored_separately() {
        let text = |length| Text::of(&"x".repeat(length).into());
        assert!(matches!(text(TEXT_WITHIN_BYTES_MAX), Text::Within(_)));
        assert!(matches!(text(TEXT_WITHIN_BYTES_MAX + 1), Text::Apart { bytes: 32_769, .. }));
    }
}
