//! The names and numbers of queues, commits, requests and attempts.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use plimsoll_domain::id::check_plain;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::{text_accessors, text_newtype};
use thiserror::Error;
use uuid::{Builder, Uuid};

use crate::numbers::count_newtype;

text_newtype! {
    /// The name of a queue, such as `monorepo/main`: 1 to 255 bytes, no control characters.
    QueueName, 255, check_plain
}

text_newtype! {
    /// The name of a project of a monorepo, such as `checkout`: 1 to 255 bytes, no control characters.
    ProjectName, 255, check_plain
}

count_newtype! {
    /// The number of a request within its queue: 1, 2, 3 and so on, with a gap where an epoch begins.
    RequestNumber
}

count_newtype! {
    /// The position of a commit on the first-parent line: one more than that of its parent.
    LinePosition
}

impl RequestNumber {
    /// The id that clients see: `request/<queue>/<number>`.
    pub fn id(self, queue: &QueueName) -> String {
        format!("request/{queue}/{self}")
    }

    /// Reads a positive decimal number without sign or leading zero that fits into an `i64`.
    pub fn parse(text: &str) -> Option<Self> {
        let number: i64 = text.parse().ok().filter(|_| text.starts_with(|first| matches!(first, '1'..='9')))?;
        Some(Self::new(number.unsigned_abs()))
    }
}

/// The full object id of a git commit: 40 or 64 lower-case hex digits.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommitId(Arc<str>);

text_accessors!(CommitId);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be a full commit id of 40 or 64 hex digits, or a URI that ends in /<commit id>")]
pub struct NotACommit;

impl CommitId {
    /// Reads an object id in any letter case, or a URI that ends in one.
    pub fn parse(text: &str) -> Result<Self, NotACommit> {
        let id = text.rsplit_once('/').map_or(text, |(_, id)| id);
        let is_id = matches!(id.len(), 40 | 64) && id.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_id.then(|| Self(id.to_ascii_lowercase().into())).ok_or(NotACommit)
    }

    /// The first seven digits, for messages.
    pub fn short(&self) -> &str {
        &self.0[..7]
    }
}

/// One line of text from outside, such as the title of a commit or an error of git. It is shortened, never refused: an odd commit must
/// not stop its queue.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Label(Arc<str>);

text_accessors!(Label);

impl Label {
    pub const BYTES_MAX: usize = 512;

    /// Cuts a text to [`Label::BYTES_MAX`], and replaces control characters with spaces.
    pub fn new(text: &str) -> Self {
        Self(text[..text.floor_char_boundary(Self::BYTES_MAX)].replace(char::is_control, " ").trim().into())
    }
}

/// The UUID of an attempt, by which its build can be found at a CI system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mark(Uuid);

impl Mark {
    /// A UUID of version 7.
    pub const fn new(now: UnixNanos, random: &[u8; 10]) -> Self {
        Self(Builder::from_unix_timestamp_millis(now.get() / 1_000_000, random).into_uuid())
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl FromStr for Mark {
    type Err = uuid::Error;

    fn from_str(text: &str) -> Result<Self, uuid::Error> {
        text.parse().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_request_number_has_one_spelling() {
        assert_eq!(RequestNumber::parse("42"), Some(RequestNumber::new(42)));
        for text in ["", "0", "07", "-7", "+7", " 7", "9223372036854775808"] {
            assert_eq!(RequestNumber::parse(text), None, "{text:?}");
        }
    }

    #[test]
    fn a_commit_is_named_by_its_id_or_by_a_uri() {
        let id = "ab".repeat(20);
        for text in [id.clone(), id.to_uppercase(), format!("git://example.com/acme/web/{id}")] {
            assert_eq!(CommitId::parse(&text).unwrap().as_str(), id);
        }
        for text in ["", "main", &id[1..], &format!("{id}/"), &"x".repeat(40)] {
            assert_eq!(CommitId::parse(text), Err(NotACommit), "{text:?}");
        }
    }

    #[test]
    fn a_mark_is_a_uuid_of_version_7() {
        let mark = Mark::new(UnixNanos::new(0x0123_4567_89ab * 1_000_000), &[0; 10]);
        assert_eq!(mark.to_string(), "01234567-89ab-7000-8000-000000000000");
    }

    proptest! {
        /// A stored label is read through `Label::new` again.
        #[test]
        fn a_label_stays_as_it_is(text in "(?s).{0,600}") {
            let label = Label::new(&text);
            prop_assert!(label.as_str().len() <= Label::BYTES_MAX);
            prop_assert_eq!(Label::new(label.as_str()), label);
        }
    }
}
