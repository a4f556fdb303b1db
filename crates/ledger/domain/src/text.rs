//! Texts of any length, as events and the state have them.

use std::sync::Arc;

use plimsoll_domain::digest::Digest;

/// The longest text that is inline in an event. A longer one is logged in parts before the event, which has only its digest. This bounds
/// the size of log entries.
pub const TEXT_WITHIN_BYTES_MAX: usize = 32 << 10;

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
    fn a_long_text_is_stored_separately() {
        let text = |length| Text::of(&"x".repeat(length).into());
        assert!(matches!(text(TEXT_WITHIN_BYTES_MAX), Text::Within(_)));
        assert!(matches!(text(TEXT_WITHIN_BYTES_MAX + 1), Text::Apart { bytes: 32_769, .. }));
    }
}
