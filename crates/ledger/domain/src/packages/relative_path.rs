//! Where a file is within its package.

use std::sync::Arc;

use plimsoll_domain::text_accessors;
use thiserror::Error;
use unicode_normalization::is_nfc;

/// The path of a file in its package: UTF-8 in normal form C, 1 to 1,024 bytes, with `/` between its parts. Every such path can be created
/// below a folder on any system, and none leads out of the folder.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RelativePath(Arc<str>);

text_accessors!(RelativePath);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PathRule {
    /// Too short or too long.
    #[error("must be 1 to {} bytes of UTF-8, and is {}", RelativePath::BYTES_MAX, .0)]
    Length(usize),
    /// A part that is too long for a name.
    #[error("must have at most {} bytes in each part between its slashes, and one has {}", RelativePath::PART_BYTES_MAX, .0)]
    PartLength(usize),
    /// A part that names no file.
    #[error("must not have an empty part, \".\" or \"..\" between its slashes")]
    Part,
    /// A character that some systems do not take in names.
    #[error("must not contain control characters or backslashes; there is U+{code:04X} at byte {at}")]
    Character {
        code: u32,
        /// Its byte offset.
        at: usize,
    },
    /// The same text has several forms in bytes.
    #[error("must be in Unicode normal form C (NFC)")]
    Form,
}

impl RelativePath {
    pub const BYTES_MAX: usize = 1_024;

    /// The most bytes of a part: no usual file system takes more.
    pub const PART_BYTES_MAX: usize = 255;

    /// Parses it.
    ///
    /// # Errors
    /// The first rule it breaks.
    pub fn parse(text: impl Into<Arc<str>>) -> Result<Self, PathRule> {
        let path = Self::recorded(text)?;
        if let Some(long) = path.0.split('/').map(str::len).find(|length| *length > Self::PART_BYTES_MAX) {
            return Err(PathRule::PartLength(long));
        }
        if is_nfc(&path.0) { Ok(path) } else { Err(PathRule::Form) }
    }

    /// Parses a stored path. It stays valid even if another version of Unicode has another normal form.
    ///
    /// # Errors
    /// The first other rule it breaks.
    pub fn recorded(text: impl Into<Arc<str>>) -> Result<Self, PathRule> {
        let text = text.into();
        if text.is_empty() || text.len() > Self::BYTES_MAX {
            return Err(PathRule::Length(text.len()));
        }
        if let Some((at, character)) = text.char_indices().find(|(_, found)| found.is_control() || *found == '\\') {
            return Err(PathRule::Character { code: character.into(), at });
        }
        if text.split('/').any(|part| matches!(part, "" | "." | "..")) {
            return Err(PathRule::Part);
        }
        Ok(Self(text))
    }

    /// The form by which it is compared.
    pub fn compared(&self) -> ComparedPath {
        let folded: String = self.0.chars().flat_map(folded).collect();
        ComparedPath(if *folded == *self.0 { Arc::clone(&self.0) } else { folded.into() })
    }
}

/// A path as it is compared: two that differ only in letter case have one.
///
/// The standard library's case tables change with its version. So events carry this form, and it is never recomputed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ComparedPath(Arc<str>);

text_accessors!(ComparedPath);

impl ComparedPath {
    /// Wraps a text that [`RelativePath::compared`] has produced.
    pub fn new(text: impl Into<Arc<str>>) -> Self {
        Self(text.into())
    }

    /// The folders it is in, the innermost first.
    pub fn folders(&self) -> impl Iterator<Item = Self> {
        std::iter::successors(self.folder(), Self::folder)
    }

    fn folder(&self) -> Option<Self> {
        self.0.rfind('/').map(|end| Self(self.0[..end].into()))
    }
}

/// A letter without its case. One that has no single other form keeps its own.
fn folded(character: char) -> impl Iterator<Item = char> {
    let mut upper = character.to_uppercase();
    let single = if upper.len() == 1 { upper.next() } else { None };
    single.unwrap_or(character).to_lowercase()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_path_stays_in_its_folder_and_can_be_made_anywhere() {
        for good in ["a", "bin/tool", "файл.txt", "..a/.b", "日本/語", "a b"] {
            assert!(RelativePath::parse(good).is_ok(), "{good}");
        }
        for bad in ["/etc/passwd", "../x", "a/../b", "a//b", "a/", ".", "./a"] {
            assert_eq!(RelativePath::parse(bad), Err(PathRule::Part), "{bad}");
        }
        assert_eq!(RelativePath::parse(""), Err(PathRule::Length(0)));
        assert_eq!(RelativePath::parse("a".repeat(1_025)), Err(PathRule::Length(1_025)));
        assert!(RelativePath::parse(["a"; 4].map(|part| part.repeat(255)).join("/")).is_ok());
        assert_eq!(RelativePath::parse(format!("a/{}", "é".repeat(128))), Err(PathRule::PartLength(256)));
        assert_eq!(RelativePath::parse("a\\b"), Err(PathRule::Character { code: 0x5c, at: 1 }));
        assert_eq!(RelativePath::parse("a\nb"), Err(PathRule::Character { code: 10, at: 1 }));
        assert_eq!(RelativePath::parse("e\u{301}"), Err(PathRule::Form));
    }

    #[test]
    fn letter_case_does_not_count() {
        let compared = |path: &str| RelativePath::parse(path).unwrap().compared().as_str().to_owned();
        assert_eq!(compared("README.md"), "readme.md");
        assert_eq!(compared("ΟΔΟΣ"), compared("οδος"));
        assert_eq!(compared("Straße"), "straße");
        assert_eq!(compared("ÉTÉ/Ж"), "été/ж");
    }

    #[test]
    fn folders_are_listed_innermost_first() {
        let folders: Vec<_> = ComparedPath::new("a/b/c").folders().collect();
        assert_eq!(folders, ["a/b", "a"].map(ComparedPath::new));
    }

    proptest! {
        #[test]
        fn paths_that_differ_in_case_are_compared_as_equal(path in "[a-zà-öα-ωа-я0-9/._]{1,40}") {
            if let (Ok(small), Ok(large)) = (RelativePath::parse(&*path), RelativePath::parse(path.to_uppercase())) {
                prop_assert_eq!(small.compared(), large.compared());
            }
        }
    }
}
