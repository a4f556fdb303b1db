//! The name of the repository that a ref or a URL points to.

use std::sync::Arc;

use crate::text_accessors;

/// People leave out the scheme before these. Another first part with a dot may as well be a group of GitLab.
const PUBLIC_FORGES: [&str; 5] = ["github.com/", "gitlab.com/", "bitbucket.org/", "codeberg.org/", "dev.azure.com/"];

/// The path of a repository at its forge, such as `acme/web`, in lower case.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RepositoryName(Arc<str>);

text_accessors!(RepositoryName);

impl RepositoryName {
    /// Reads a name, or the URL of a repository. Any text is accepted: one that names no repository equals no other.
    pub fn new(text: &str) -> Self {
        let text = text.trim().to_ascii_lowercase();
        let has_port =
            |rest: &str| rest.split_once('/').is_some_and(|(port, path)| number(port).is_some() && path.contains('/'));
        let path = match text.split_once("://").or_else(|| text.split_once(':').filter(|(_, rest)| has_port(rest))) {
            Some((_, address)) => address.split_once('/').map_or("", |(_, path)| path),
            // The short form of ssh: `git@github.com:acme/web.git`.
            None if text.contains(':') => text.rsplit(':').next().unwrap_or_default(),
            None => {
                let address = text.trim_start_matches("www.");
                PUBLIC_FORGES.iter().find_map(|forge| address.strip_prefix(forge)).unwrap_or(&text)
            }
        };
        let path = path.trim_matches('/');
        // Azure DevOps has `_git` before the last part of a URL.
        Self(path.strip_suffix(".git").unwrap_or(path).replace("/_git/", "/").into())
    }

    /// Whether this is `other`, perhaps with a host before it: `git.example/acme/web`.
    pub fn may_mean(&self, other: &Self) -> bool {
        self == other || self.0.split_once('/').is_some_and(|(host, path)| host.contains('.') && path == other.as_str())
    }
}

/// Digits without a sign.
pub fn number(digits: &str) -> Option<u64> {
    digits.parse().ok().filter(|_| !digits.starts_with('+'))
}
