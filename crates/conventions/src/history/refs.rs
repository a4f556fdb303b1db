//! The branches and tags of a repository at one time.

use std::collections::BTreeMap;

use plimsoll_ledger_domain::validation::CommitId;

/// All names are short: `main`, `v1.2.0`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Refs {
    pub default_branch: Option<String>,
    pub branches: BTreeMap<String, CommitId>,
    /// In an ordinary clone, the branches of `origin`.
    pub origin_branches: BTreeMap<String, CommitId>,
    pub tags: BTreeMap<String, TagTarget>,
    /// In a shallow clone, the commits whose parents are left out.
    pub shallow: Vec<CommitId>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagTarget {
    /// What it leads to in the end. A tag of anything but a commit is ignored.
    pub commit: CommitId,
    /// The id of an annotated tag.
    pub annotation: Option<CommitId>,
}

impl Refs {
    /// The commits that they point to, the default branch first.
    pub fn tips(&self) -> impl Iterator<Item = &CommitId> {
        let default =
            self.default_branch.as_ref().and_then(|name| self.origin_branches.get(name).or(self.branches.get(name)));
        let branches = default.into_iter().chain(self.origin_branches.values()).chain(self.branches.values());
        branches.chain(self.tags.values().map(|tag| &tag.commit))
    }
}

/// Whether the name of a branch or a tag matches a pattern, in which `*` stands for any text.
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| name.strip_prefix(first)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text() {
        for (pattern, name) in [("main", "main"), ("v*", "v"), ("release-*", "release-1/2"), ("*-*.x", "a-1.x.x")] {
            assert!(matches_pattern(pattern, name), "{pattern}");
        }
        for (pattern, name) in [("main", "main2"), ("v*", "api/v1"), ("a*a", "a"), ("*-*.x", "a.x-")] {
            assert!(!matches_pattern(pattern, name), "{pattern}");
        }
    }
}
