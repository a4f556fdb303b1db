//! The positions that readers hold: a place in one node's feed, and what other members need to make sense of it.

use std::fmt;
use std::str::FromStr;

use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use crate::projection::closed_time::ClosedTime;
use crate::projection::position::Position;

/// The `id` of an event of the change feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bookmark {
    pub position: Position,
    /// `None` from a node alone.
    pub portable: Option<Portable>,
}

/// Two bounds: the reader has seen at least `seen`, and at most what its node had when it sent the event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Portable {
    pub seen: ClosedTime,
    /// The sequence at which the feed ended. An event has the present version of its artifact, which may be ahead of its position.
    pub end: u64,
    /// No fact up to `end` has a later stamp. The greatest time if `seen` does not name all members.
    pub latest: UnixNanos,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be the id of an event of the change feed")]
pub struct NotABookmark;

impl Bookmark {
    /// The place in its node's feed that a read has to wait for.
    pub fn end(&self) -> Position {
        let sequence = self.portable.as_ref().map_or(self.position.sequence, |portable| portable.end);
        Position { sequence, ..self.position }
    }
}

/// Writes many bookmarks that differ only in their sequence, and formats the rest once.
///
/// The text is `<position>`, or `<position>-<end less sequence>-<latest><closed time><tags of members>`.
#[derive(Debug)]
pub struct BookmarkWriter {
    start: String,
    /// The `end` of the portable part.
    end: Option<u64>,
    rest: String,
}

impl BookmarkWriter {
    pub fn new(Bookmark { position, portable }: &Bookmark) -> Self {
        let mut rest = String::new();
        if let Some(Portable { seen, latest, .. }) = portable {
            rest = format!("-{:016x}{:016x}", latest.get(), seen.time.get());
            rest.extend(seen.tags().iter().map(|tag| format!("{tag:04x}")));
        }
        Self { start: position.text_before_sequence(), end: portable.as_ref().map(|portable| portable.end), rest }
    }

    /// Appends the bookmark with this sequence.
    pub fn write(&self, sequence: u64, text: &mut String) {
        let mut digits = itoa::Buffer::new();
        text.push_str(&self.start);
        text.push_str(digits.format(sequence));
        if let Some(end) = self.end {
            text.push('-');
            text.push_str(digits.format(end - sequence));
            text.push_str(&self.rest);
        }
    }
}

impl fmt::Display for Bookmark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        BookmarkWriter::new(self).write(self.position.sequence, &mut text);
        formatter.write_str(&text)
    }
}

impl FromStr for Bookmark {
    type Err = NotABookmark;

    fn from_str(text: &str) -> Result<Self, NotABookmark> {
        let plain = || Some(Self { position: text.parse().ok()?, portable: None });
        plain().or_else(|| portable(text)).filter(|bookmark| bookmark.to_string() == text).ok_or(NotABookmark)
    }
}

fn portable(text: &str) -> Option<Bookmark> {
    let mut parts = text.rsplitn(3, '-');
    let (digits, ahead, position): (_, u64, Position) =
        (parts.next()?, parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    let time = |at: usize| u64::from_str_radix(digits.get(at..at + 16)?, 16).ok().map(UnixNanos::new);
    let tags = (32..digits.len()).step_by(4).map(|at| u16::from_str_radix(digits.get(at..at + 4)?, 16).ok());
    let seen = ClosedTime::of_tags(time(16)?, tags.collect::<Option<_>>()?);
    let portable = Portable { seen, end: position.sequence.checked_add(ahead)?, latest: time(0)? };
    Some(Bookmark { position, portable: Some(portable) })
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::NodeId;
    use proptest::prelude::*;

    use super::*;

    const PLAIN: &str = "0000000000000001-0000000000000002-3";
    const PORTABLE: &str = "0000000000000001-0000000000000002-3-4-00000000000000ff00000000000000100001beef";

    /// Readers keep these texts in files of their own.
    #[test]
    fn the_texts_of_bookmarks_are_stable() {
        let position = Position { node: NodeId::new(1), incarnation: 2, sequence: 3 };
        let seen = ClosedTime::new(UnixNanos::new(16), [0xdead_beef, 1].map(NodeId::new));
        let portable = Portable { seen, end: 7, latest: UnixNanos::new(255) };
        for (text, portable) in [(PLAIN, None), (PORTABLE, Some(portable))] {
            let bookmark = Bookmark { position, portable };
            assert_eq!(bookmark.to_string(), text);
            assert_eq!(text.parse(), Ok(bookmark));
        }
    }

    #[test]
    fn damaged_texts_are_refused() {
        let overflowing = PORTABLE.replace("-4-", &format!("-{}-", u64::MAX));
        let unordered = PORTABLE.replace("0001beef", "beef0001");
        for text in
            ["", &PORTABLE[..PORTABLE.len() - 1], &PORTABLE[..50], &PORTABLE.to_uppercase(), &overflowing, &unordered]
        {
            assert_eq!(text.parse::<Bookmark>(), Err(NotABookmark), "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_ending_is_refused_or_read_as_it_is(ending in "[-0-9a-fé+]{0,48}") {
            let text = format!("{PLAIN}-0-{ending}");
            prop_assert!(text.parse::<Bookmark>().ok().is_none_or(|bookmark| bookmark.to_string() == text));
        }
    }
}
