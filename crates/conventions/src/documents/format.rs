//! The syntaxes that documents are written in.

/// The syntax of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// Markdown, or anything that has no format of its own.
    Text,
    ReStructuredText,
    /// Markdown in a file `tasks.md`.
    TaskList,
    AsciiDoc,
    Yaml,
    Toml,
    Json,
    Xml,
}

impl Format {
    /// By the name and the extension of a file.
    pub fn of(path: &[u8]) -> Self {
        if path.rsplit(|byte| *byte == b'/').next().is_some_and(|name| name.eq_ignore_ascii_case(b"tasks.md")) {
            return Self::TaskList;
        }
        let extension = path.rsplit(|byte| *byte == b'.').next().unwrap_or_default();
        match extension.to_ascii_lowercase().as_slice() {
            b"adoc" | b"asciidoc" | b"asc" => Self::AsciiDoc,
            b"rst" | b"rest" => Self::ReStructuredText,
            b"yaml" | b"yml" => Self::Yaml,
            b"toml" => Self::Toml,
            b"json" => Self::Json,
            b"xml" => Self::Xml,
            _ => Self::Text,
        }
    }
}
