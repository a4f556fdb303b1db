//! Warnings about the files of a folder, before they are sent.

use std::path::PathBuf;

use plimsoll_client::RelativePath;
use serde::Serialize;

use super::folder::Folder;
use super::names::{is_refused_by_windows, shown};

/// More names than this are counted, and not told.
const EXAMPLES_MAX: usize = 10;

/// Something that the user should know of some files.
#[derive(Debug, Serialize)]
pub(crate) struct Warning {
    detail: &'static str,
    /// How many files it is about.
    count: usize,
    /// The first of them.
    examples: Vec<String>,
}

impl Warning {
    /// A warning about some files; `None` where there are none.
    pub(super) fn about(detail: &'static str, names: impl IntoIterator<Item = String>) -> Option<Self> {
        let mut names = names.into_iter();
        let examples: Vec<String> = names.by_ref().take(EXAMPLES_MAX).collect();
        let count = examples.len() + names.count();
        (count > 0).then_some(Self { detail, count, examples })
    }

    pub(super) fn text(&self) -> String {
        let Self { detail, count, examples } = self;
        let more = match count - examples.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!("{detail}: {}{more}", examples.join(", "))
    }
}

/// What is to be said of a folder.
pub(super) fn warnings(found: &Folder) -> Vec<Warning> {
    let private = "these files may be private; leave them out with --exclude or --gitignore, because only an operator can delete a package";
    let places = |places: &[PathBuf]| places.iter().map(|place| shown(place)).collect::<Vec<_>>();
    let those =
        |is_so: fn(&RelativePath) -> bool| found.files.keys().filter(move |path| is_so(path)).map(ToString::to_string);
    let warnings = [
        Warning::about("left out, because these links lead out of the folder", places(&found.links_out)),
        Warning::about("left out, because these are not regular files", places(&found.special)),
        Warning::about("Windows does not support these names, or changes them", those(is_refused_by_windows)),
        Warning::about(private, those(is_private)),
    ];
    warnings.into_iter().flatten().collect()
}

/// Whether a file is one that people do not mean to hand on: the history of the folder, or its secrets.
fn is_private(path: &RelativePath) -> bool {
    let name = path.as_str().rsplit('/').next().unwrap_or_default();
    path.as_str().split('/').any(|part| part == ".git") || name == ".env" || name.starts_with(".env.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_lists_ten_files_and_counts_the_rest() {
        let warning = Warning::about("these are odd", (0..10_000).map(|number| number.to_string())).unwrap();
        assert_eq!(warning.text(), "these are odd: 0, 1, 2, 3, 4, 5, 6, 7, 8, 9 and 9990 more");
        assert!(Warning::about("these are odd", []).is_none());
    }
}
