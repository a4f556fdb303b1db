//! The path of a document as a name of its artifact, whose id is a prefix and that path without its extension.

/// Other endings may be part of an id: `billing.refunds` must not find `billing`.
const EXTENSIONS: [&str; 16] = [
    "md",
    "markdown",
    "mdx",
    "rst",
    "txt",
    "adoc",
    "asciidoc",
    "asc",
    "org",
    "mediawiki",
    "html",
    "yaml",
    "yml",
    "toml",
    "json",
    "xml",
];

/// A path such as `specs/queue-jobs.md`.
#[derive(Debug, Clone, Copy)]
pub struct DocumentPath<'a> {
    /// The path without its extension.
    pub stem: &'a str,
}

impl<'a> DocumentPath<'a> {
    /// What the prefix before a path ends with.
    pub const SEPARATORS: [char; 2] = ['/', ':'];

    /// `None` unless the text ends with the extension of a document.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (stem, extension) = text.trim_start_matches("./").rsplit_once('.')?;
        let is_document = EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known));
        (is_document && !stem.is_empty()).then_some(Self { stem })
    }

    /// Whether an id is this path behind a prefix, such as `web/` or `web:`.
    pub fn is_end_of(self, id: &str) -> bool {
        id.strip_suffix(self.stem).is_some_and(|prefix| prefix.ends_with(Self::SEPARATORS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_document_loses_its_extension() {
        let stem = |text| DocumentPath::parse(text).map(|path| path.stem);
        assert_eq!(stem("./.kiro/v1.2/tasks.MD"), Some(".kiro/v1.2/tasks"));
        assert_eq!(["billing.refunds", "v1.2", ".md", "queue"].map(stem), [None; 4]);
    }

    #[test]
    fn a_prefix_does_not_end_within_a_name() {
        let path = DocumentPath::parse("queue.md").unwrap();
        assert_eq!(["web/queue", "web:queue", "job-queue"].map(|id| path.is_end_of(id)), [true, true, false]);
    }
}
