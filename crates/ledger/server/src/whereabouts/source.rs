//! Which commit a package was built from, or a deployment runs.

use std::sync::Arc;

use plimsoll_conventions::history::{History, Vertex};

use crate::packages::package_index::Source;
use crate::repositories::all::Repositories;
use crate::repositories::followed::Followed;

impl Source {
    /// Whether the subject names this repository, as `acme/web@4f1c2e9` and `web@v1.4.2` name `acme/web`.
    pub(super) fn names(&self, all: &Repositories, followed: &Arc<Followed>) -> bool {
        let name = match self {
            Self::Commit(commit) => commit.named(),
            Self::Tag(tag) => Some(&tag.repository),
        };
        name.and_then(|name| all.named(&followed.settings.tenant, name))
            .is_some_and(|named| Arc::ptr_eq(named, followed))
    }

    /// The commit in the history of a repository. A tag must name that repository, while the id of a commit only must not name another.
    ///
    /// A stub does not count: without its parents, nothing is known of the changes that it contains.
    pub(super) fn commit_in(&self, all: &Repositories, followed: &Arc<Followed>, history: &History) -> Option<Vertex> {
        let commit = match self {
            Self::Commit(commit) if commit.may_be_in(followed.name.as_ref()) || self.names(all, followed) => {
                history.find(commit.digits())
            }
            Self::Tag(tag) if self.names(all, followed) => history.find(history.tagged(&tag.tag)?.as_str()),
            _ => None,
        };
        commit.filter(|commit| !history.is_stub(*commit))
    }
}
