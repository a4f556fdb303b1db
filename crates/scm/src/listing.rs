//! The refs of a repository, as `git ls-remote` and `git show-ref` print them.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_conventions::history::{Refs, TagTarget};
use plimsoll_ledger_domain::validation::CommitId;

const BRANCHES: &str = "refs/heads/";
const ORIGIN_BRANCHES: &str = "refs/remotes/origin/";
const TAGS: &str = "refs/tags/";

/// Ends the second line of an annotated tag, which has the object that it leads to in the end.
const PEELED: &str = "^{}";

const USUAL_DEFAULT_BRANCHES: [&str; 2] = ["main", "master"];

/// Branches, those of `origin`, and tags, by their full names. It does not tell which tags are of commits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Listing(BTreeMap<String, CommitId>);

impl Listing {
    pub(crate) fn parse(output: &str) -> Self {
        let is_followed = |name: &str| [BRANCHES, ORIGIN_BRANCHES, TAGS].iter().any(|prefix| name.starts_with(prefix));
        let refs = output.lines().filter_map(|line| line.split_once(['\t', ' '])).filter(|(_, name)| is_followed(name));
        Self(refs.filter_map(|(id, name)| Some((name.to_owned(), CommitId::parse(id).ok()?))).collect())
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &CommitId> {
        self.0.values()
    }

    /// The values of those of `names` that exist.
    pub(crate) fn values_of(&self, names: &[&str]) -> BTreeMap<String, CommitId> {
        names.iter().filter_map(|name| Some(((*name).to_owned(), self.0.get(*name)?.clone()))).collect()
    }

    /// The objects that the refs point to directly.
    pub(crate) fn unpeeled_ids(&self) -> impl Iterator<Item = &CommitId> {
        self.0.iter().filter(|(name, _)| !name.ends_with(PEELED)).map(|(_, id)| id)
    }

    /// The object that a tag leads to in the end.
    pub(crate) fn tagged(&self, name: &str) -> Option<&CommitId> {
        let id = self.0.get(&format!("{TAGS}{name}")).filter(|_| !name.ends_with(PEELED))?;
        Some(self.0.get(&format!("{TAGS}{name}{PEELED}")).unwrap_or(id))
    }

    /// The refs that lead to one of `commits`. The default branch and the shallow commits are left to the caller.
    pub(crate) fn to_refs(&self, commits: &BTreeSet<&str>) -> Refs {
        let branches = |prefix| {
            let branches = self.under(prefix).filter(|(name, id)| *name != "HEAD" && commits.contains(id.as_str()));
            branches.map(|(name, id)| (name.to_owned(), id.clone())).collect()
        };
        let tags = self.under(TAGS).filter_map(|(name, id)| {
            let commit = self.tagged(name).filter(|target| commits.contains(target.as_str()))?;
            Some((
                name.to_owned(),
                TagTarget { commit: commit.clone(), annotation: (id != commit).then(|| id.clone()) },
            ))
        });
        Refs {
            branches: branches(BRANCHES),
            origin_branches: branches(ORIGIN_BRANCHES),
            tags: tags.collect(),
            ..Refs::default()
        }
    }

    fn under(&self, prefix: &'static str) -> impl Iterator<Item = (&str, &CommitId)> {
        self.0.iter().filter_map(move |(name, id)| Some((name.strip_prefix(prefix)?, id)))
    }
}

/// What tells the default branch.
#[derive(Debug)]
pub(crate) struct Heads {
    own: Option<String>,
    of_origin: Option<String>,
    has_work_tree: bool,
}

impl Heads {
    /// Reads the output of `git ls-remote --symref`.
    pub(crate) fn parse(output: &str, has_work_tree: bool) -> Self {
        let target = |symref: &str, prefix: &str| {
            let mut symrefs = output.lines().filter_map(|line| line.strip_prefix("ref: ")?.split_once('\t'));
            Some(symrefs.find(|(_, name)| *name == symref)?.0.strip_prefix(prefix)?.to_owned())
        };
        Self {
            own: target("HEAD", BRANCHES),
            of_origin: target("refs/remotes/origin/HEAD", ORIGIN_BRANCHES),
            has_work_tree,
        }
    }

    /// In a work tree, `HEAD` is only the branch that somebody works on, so the usual names go first.
    pub(crate) fn default_branch(&self, refs: &Refs) -> Option<String> {
        let preferred = USUAL_DEFAULT_BRANCHES.into_iter().filter(|_| self.has_work_tree);
        let names = self.of_origin.as_deref().into_iter().chain(preferred).chain(self.own.as_deref());
        names.chain(USUAL_DEFAULT_BRANCHES).find(|name| has_branch(refs, name)).map(str::to_owned)
    }
}

pub(crate) fn has_branch(refs: &Refs, name: &str) -> bool {
    refs.branches.contains_key(name) || refs.origin_branches.contains_key(name)
}
