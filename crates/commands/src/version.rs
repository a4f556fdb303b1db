//! The version of this program.

/// The commit that it was built from, if the build knew it.
pub(crate) const COMMIT: Option<&str> = option_env!("BUILD_COMMIT");

/// As `--version` prints it: `0.1.5 (8ca6af44)`.
pub(crate) fn text() -> String {
    let number = env!("CARGO_PKG_VERSION");
    COMMIT.map_or_else(|| number.to_owned(), |commit| format!("{number} ({commit})"))
}
