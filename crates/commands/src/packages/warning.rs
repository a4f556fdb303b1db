//! Warnings and refusals that name files of a folder.

use serde::Serialize;

use super::folder::Folder;
use super::names::{is_refused_by_windows, shown};
use crate::failure::Failure;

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
    let for_windows = found.files.keys().filter(|path| is_refused_by_windows(path)).map(ToString::to_string);
    let warnings = [
        Warning::about("left out, because these are not regular files", found.special.iter().map(|place| shown(place))),
        Warning::about("Windows does not support these names, or changes them", for_windows),
    ];
    warnings.into_iter().flatten().collect()
}

/// Fails if there are any names. `detail` is the reason, and `advice` says what to do.
pub(super) fn refuse_any(
    detail: &'static str,
    names: impl IntoIterator<Item = String>,
    advice: &str,
) -> Result<(), Failure> {
    let refusal = |found: Warning| Failure::Refused { detail: format!("{}. {advice}", found.text()) };
    Warning::about(detail, names).map(refusal).map_or(Ok(()), Err)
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
