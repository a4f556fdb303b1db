//! Which files are documents, and which ids they get.

use plimsoll_domain::id::ArtifactId;

use crate::documents::is_template;

/// Which files are documents, and what their ids begin with.
#[derive(Debug, Clone, Copy)]
pub struct Naming<'a> {
    pub prefix: &'a str,
    pub pathspecs: &'a [String],
}

impl Naming<'_> {
    /// A template is no document, unless a pathspec names it without a wildcard.
    pub fn is_document(&self, path: &[u8]) -> bool {
        let path = String::from_utf8_lossy(path);
        !is_template(&path) || self.pathspecs.iter().any(|pathspec| Self::spells_out(pathspec, &path))
    }

    /// Whether a pathspec is the end of a path. It is relative to a folder of the clone.
    pub fn spells_out(pathspec: &str, path: &str) -> bool {
        let mut name = pathspec.trim_start_matches(":(literal)").trim_start_matches(":(top)").trim_start_matches(":/");
        while let Some(rest) = name.strip_prefix("./").or_else(|| name.strip_prefix("../")) {
            name = rest;
        }
        path.strip_suffix(name).is_some_and(|folder| folder.is_empty() || folder.ends_with('/'))
    }

    /// The id for the `files` that have this stem, or why they get none.
    pub(super) fn artifact_id(&self, stem: &[u8], files: usize) -> Result<String, String> {
        let id = self.prefix.to_owned() + str::from_utf8(stem).map_err(|_| "its path is not UTF-8")?;
        match ArtifactId::parse(id.as_str()) {
            Err(rule) => Err(format!("its id {rule}")),
            Ok(_) if files > 1 => Err(format!("{files} files have the id {id}")),
            Ok(_) => Ok(id),
        }
    }
}
