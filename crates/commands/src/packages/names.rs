//! Displays and normalizes file names, and checks their portability.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use plimsoll_client::RelativePath;
use unicode_normalization::UnicodeNormalization as _;

use crate::printer::one_line;

/// A path as people can read it, in one line: with escapes for control characters, and for bytes that are no text.
pub(super) fn shown(path: &Path) -> String {
    path.to_str().map_or_else(|| format!("{path:?}"), one_line)
}

/// A name in Unicode's normal form C. File managers of macOS write letters and their marks apart, in form D.
pub(super) fn composed(name: &OsStr) -> OsString {
    name.to_str().map_or_else(|| name.to_owned(), |name| name.nfc().collect::<String>().into())
}

/// Whether Windows takes no file of this name, or gives it another one: see "Naming Files, Paths, and Namespaces" in its documentation.
pub(super) fn is_refused_by_windows(path: &RelativePath) -> bool {
    path.as_str().split('/').any(|name| {
        let device = name.split('.').next().unwrap_or_default().trim_end().to_ascii_uppercase();
        let port = device.strip_prefix("COM").or_else(|| device.strip_prefix("LPT"));
        let is_port = port
            .is_some_and(|port| matches!(port, "1" | "2" | "3" | "4" | "5" | "6" | "7" | "8" | "9" | "¹" | "²" | "³"));
        is_port
            || matches!(&*device, "CON" | "PRN" | "AUX" | "NUL")
            || name.ends_with(['.', ' '])
            || name.contains(['<', '>', ':', '"', '|', '?', '*'])
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt as _;

    use super::*;

    #[test]
    fn names_that_windows_refuses_are_known() {
        let is_refused = |path: &str| is_refused_by_windows(&RelativePath::parse(path).unwrap());
        for refused in ["nul", "docs/Con.txt", "com1", "LPT³.tar.gz", "a.", "a /b", "what?", "a:b", "<x>", "aux .md"] {
            assert!(is_refused(refused), "{refused}");
        }
        for taken in ["null", "com", "com10", "console.log", ".nul", "a b", "docs/.env", "übersicht"] {
            assert!(!is_refused(taken), "{taken}");
        }
    }

    #[test]
    fn non_utf8_names_are_escaped_and_unicode_names_are_composed() {
        assert_eq!(shown(Path::new(OsStr::from_bytes(b"caf\xe9.txt"))), r#""caf\xE9.txt""#);
        assert_eq!(composed(OsStr::new("U\u{308}")), "Ü");
    }
}
