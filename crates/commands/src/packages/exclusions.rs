//! Excludes files from a push, by `--exclude` and `.gitignore` files.
//!
//! Names are compared in Unicode's normal form C, whatever form the folder and the patterns have.

use std::io::ErrorKind;
use std::path::Path;

use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use ignore::overrides::{Override, OverrideBuilder};
use unicode_normalization::UnicodeNormalization as _;

use super::folder::cannot_read;
use crate::failure::Failure;
use crate::input::read_text;

/// Which files count.
#[derive(Debug, Default)]
pub(super) struct Chosen<'a> {
    /// Patterns of those that do not, as in a `.gitignore`.
    pub(super) excluded: &'a [String],
    /// Whether the `.gitignore` files of the folder count.
    pub(super) heeds_gitignore: bool,
}

/// The exclusion rules at the current point of a walk through the folder.
pub(super) struct Exclusions {
    excluded: Override,
    heeds_gitignore: bool,
    /// The `.gitignore` files of this folder and of those around it, the innermost last.
    ignores: Vec<Gitignore>,
    /// Where those of this repository begin: one within another has its own.
    repository: usize,
}

/// The state outside of a folder.
pub(super) struct Outside {
    ignores: usize,
    repository: usize,
}

impl Exclusions {
    pub(super) fn new(chosen: &Chosen<'_>) -> Result<Self, Failure> {
        let mut excluded = OverrideBuilder::new("");
        for pattern in chosen.excluded {
            let added = excluded.add(&format!("!{}", pattern.nfc()));
            added.map_err(|error| Failure::Config { detail: format!("--exclude {pattern:?}: {error}") })?;
        }
        let excluded = excluded.build().map_err(|error| Failure::Config { detail: format!("--exclude: {error}") })?;
        Ok(Self { excluded, heeds_gitignore: chosen.heeds_gitignore, ignores: Vec::new(), repository: 0 })
    }

    /// Goes into the folder at `place`, which is `within` the one that is pushed.
    pub(super) fn enter(&mut self, place: &Path, within: &Path) -> Result<Outside, Failure> {
        let outside = Outside { ignores: self.ignores.len(), repository: self.repository };
        if self.heeds_gitignore {
            if place.join(".git").exists() {
                self.repository = self.ignores.len();
            }
            self.ignores.extend(read(&place.join(".gitignore"), within)?);
        }
        Ok(outside)
    }

    /// Goes out of the folder that was entered last.
    pub(super) fn leave(&mut self, outside: &Outside) {
        self.ignores.truncate(outside.ignores);
        self.repository = outside.repository;
    }

    /// Whether a file or folder is left out.
    pub(super) fn has(&self, within: &Path, is_folder: bool) -> bool {
        if self.excluded.matched(within, is_folder).is_ignore() {
            return true;
        }
        // No .gitignore names the history, and it may hold a token.
        let is_history = within.file_name().is_some_and(|name| name == ".git");
        let mut ignores = self.ignores[self.repository..].iter().rev();
        let says = ignores.find_map(|ignore| match ignore.matched(within, is_folder) {
            Match::None => None,
            Match::Ignore(_) => Some(true),
            Match::Whitelist(_) => Some(false),
        });
        self.heeds_gitignore && (is_history || says == Some(true))
    }
}

/// Reads a `.gitignore` file, if there is one. A pattern that cannot be read would leave nothing out, and so is an error.
fn read(file: &Path, within: &Path) -> Result<Option<Gitignore>, Failure> {
    let text = match read_text(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| cannot_read(file, &error))?,
    };
    // Some editors end lines with a carriage return alone. All would be one pattern, which leaves nothing out.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut patterns = GitignoreBuilder::new(within);
    for (number, line) in (1..).zip(text.lines()) {
        let added = patterns.add_line(None, &line.nfc().collect::<String>());
        added.map_err(|error| cannot_read(file, &format!("line {number}: {error}")))?;
    }
    patterns.build().map(Some).map_err(|error| cannot_read(file, &error))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn gitignore_works_with_any_line_ending_a_bom_or_decomposed_unicode() {
        let folder = tempfile::tempdir().unwrap();
        let names = "*.log\n/dist/\ngehälter.csv\n!keep.log\n";
        for text in [
            names.to_owned(),
            names.replace('\n', "\r\n"),
            names.replace('\n', "\r"),
            format!("\u{feff}{names}"),
            names.nfd().collect(),
        ] {
            fs::write(folder.path().join(".gitignore"), &text).unwrap();
            let mut left_out = Exclusions::new(&Chosen { excluded: &[], heeds_gitignore: true }).unwrap();
            let outside = left_out.enter(folder.path(), Path::new("")).unwrap();
            let has = |path: &str, is_folder| left_out.has(Path::new(path), is_folder);
            assert!(
                has("a.log", false) && has("docs/b.log", false) && has("dist", true) && has("gehälter.csv", false),
                "{text:?}"
            );
            assert!(!has("keep.log", false) && !has("docs/dist", true) && !has("index.html", false), "{text:?}");
            left_out.leave(&outside);
            assert!(!left_out.has(Path::new("a.log"), false));
        }
    }

    #[test]
    fn a_repository_within_another_has_patterns_of_its_own() {
        let folder = tempfile::tempdir().unwrap();
        let inner = folder.path().join("inner");
        fs::create_dir_all(inner.join(".git")).unwrap();
        fs::write(folder.path().join(".gitignore"), "*.log").unwrap();
        let mut left_out = Exclusions::new(&Chosen { excluded: &[], heeds_gitignore: true }).unwrap();
        left_out.enter(folder.path(), Path::new("")).unwrap();
        let outside = left_out.enter(&inner, Path::new("inner")).unwrap();
        assert!(!left_out.has(Path::new("inner/a.log"), false) && left_out.has(Path::new("inner/.git"), true));
        left_out.leave(&outside);
        assert!(left_out.has(Path::new("a.log"), false));
    }
}
