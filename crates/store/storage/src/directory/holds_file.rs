//! The file `HOLDS`: how far the store had come, for the next start to compare.
//!
//! | version | text | what it says |
//! |---|---|---|
//! | 1 | `17` | the store had committed change 17. On a disk that failed then, the latest changes may never have come to it |
//! | 2 | `2 17 open`, `2 17 closed` | change 17 was on the disk; whether the store was closed in good order since |
//!
//! Version 1 is read, and takes a mark of version 2 for none.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

/// The file, and its name while it is written.
pub(super) const HOLDS: &str = "HOLDS";
const FRESH_HOLDS: &str = "HOLDS.new";

/// The most changes that a mark of version 1 may count and that never came to the disk: those of three groups, of which the
/// largest is a page of a peer's feed. None of them was acknowledged.
const UNSYNCED_MAX: u64 = 3 * 16_384;

/// How the store was closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// It was closed in good order.
    Closed,
    /// It was not closed cleanly, or is still open.
    Open,
    /// Version 1 of the file does not record it.
    Unknown,
}

/// The content of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) sequence: u64,
    pub(super) end: End,
}

impl Mark {
    /// The mark of a data directory. One that cannot be read is none.
    pub(super) fn read(path: &Path) -> Option<Self> {
        Self::parse(&fs::read_to_string(path.join(HOLDS)).ok()?)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let (first, second, third) = (words.next()?, words.next(), words.next());
        let (sequence, end) = match (first, second, third, words.next()) {
            (sequence, None, None, None) => (sequence, End::Unknown),
            ("2", Some(sequence), Some("open"), None) => (sequence, End::Open),
            ("2", Some(sequence), Some("closed"), None) => (sequence, End::Closed),
            _ => return None,
        };
        Some(Self { sequence: sequence.parse().ok()?, end })
    }

    /// Writes the mark, durably. Without it a later loss is not noticed; the data is as safe.
    pub(super) fn write(self, path: &Path) {
        if let Err(error) = self.try_write(path) {
            tracing::warn!(%error, "cannot store the position of the latest change");
        }
    }

    pub(super) fn try_write(self, path: &Path) -> io::Result<()> {
        let fresh = path.join(FRESH_HOLDS);
        let mut file = File::create(&fresh)?;
        let end = if self.end == End::Closed { "closed" } else { "open" };
        writeln!(file, "2 {} {end}", self.sequence)?;
        file.sync_all()?;
        fs::rename(&fresh, path.join(HOLDS))?;
        File::open(path)?.sync_all()
    }

    /// Whether a store that comes so far has lost something that was on the disk.
    pub(super) fn exceeds(self, reached: Option<u64>) -> bool {
        match (self.end, reached) {
            (_, None) => true,
            (End::Unknown, Some(reached)) => reached.saturating_add(UNSYNCED_MAX) < self.sequence,
            (_, Some(reached)) => reached < self.sequence,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_of_both_versions_are_read() {
        let mark = |sequence, end| Some(Mark { sequence, end });
        assert_eq!(Mark::parse("17\n"), mark(17, End::Unknown));
        assert_eq!(Mark::parse("2\n"), mark(2, End::Unknown));
        assert_eq!(Mark::parse("2 17 open\n"), mark(17, End::Open));
        assert_eq!(Mark::parse("2 17 closed\n"), mark(17, End::Closed));
        for unreadable in ["", "x", "2 17", "2 17 ajar", "3 17 open", "2 17 open now"] {
            assert_eq!(Mark::parse(unreadable), None, "{unreadable:?}");
        }
    }

    #[test]
    fn a_mark_is_read_as_it_was_written() {
        let folder = tempfile::tempdir().unwrap();
        for end in [End::Open, End::Closed] {
            let mark = Mark { sequence: 17, end };
            mark.write(folder.path());
            assert_eq!(Mark::read(folder.path()), Some(mark));
        }
        assert_eq!(fs::read_to_string(folder.path().join(HOLDS)).unwrap(), "2 17 closed\n");
    }

    #[test]
    fn a_mark_reports_loss_only_for_data_that_was_certainly_synced() {
        let mark = |end| Mark { sequence: 100_000, end };
        assert!(mark(End::Open).exceeds(Some(99_999)) && mark(End::Closed).exceeds(Some(99_999)));
        assert!(!mark(End::Open).exceeds(Some(100_000)));
        assert!(!mark(End::Unknown).exceeds(Some(99_999)), "that may have been committed and never synced");
        assert!(mark(End::Unknown).exceeds(Some(1)) && mark(End::Unknown).exceeds(None));
    }
}
