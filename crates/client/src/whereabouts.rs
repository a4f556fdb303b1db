//! Where is my change?

use plimsoll_ledger_wire::http::v1::{Comparison, Whereabouts};

use crate::call::Client;
use crate::directives::Consistency;
use crate::endpoint::push_query;
use crate::error::Error;
use crate::projections::PageQuery;

/// The two sides of a comparison. Each is an environment, `green`, a tag, a branch or a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompareQuery {
    /// The old side.
    pub from: String,
    /// The new side. The default is what comes before the old one.
    pub to: Option<String>,
    /// The repository, if several have both sides.
    pub repository: Option<String>,
}

impl CompareQuery {
    /// Compares a side with what comes before it.
    #[must_use]
    pub fn new(from: impl Into<String>) -> Self {
        Self { from: from.into(), to: None, repository: None }
    }
}

/// The change to look up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WhereQuery {
    /// A pull request as its URL or `acme/web#7`, a commit, a tag as `acme/web@v1.4.2`, an artifact, a directive, or a package.
    pub of: String,
    /// For an artifact: only its refs in this repository.
    pub repository: Option<String>,
}

impl WhereQuery {
    /// Looks a change up in all repositories.
    #[must_use]
    pub fn new(of: impl Into<String>) -> Self {
        Self { of: of.into(), repository: None }
    }
}

impl Client {
    /// A page of the changes that one side contains, and the other does not.
    ///
    /// # Errors
    /// `not-found` for a side, or the retries are exhausted.
    pub async fn compare(
        &self,
        sides: &CompareQuery,
        page: &PageQuery,
        consistency: Consistency,
    ) -> Result<Comparison, Error> {
        let mut path = "/compare".to_owned();
        push_query(&mut path, "from", &sides.from);
        for (name, value) in [("to", &sides.to), ("repository", &sides.repository)] {
            if let Some(value) = value {
                push_query(&mut path, name, value);
            }
        }
        page.push_to(&mut path);
        self.read(path, consistency).await
    }

    /// How far a change has come, and what it waits for. If several things match, the answer lists them.
    /// For an artifact, or the path of its document, [`Whereabouts::refs`] has a row for each pull request.
    ///
    /// # Errors
    /// `not-found` if nothing matches, `not-ready` while its repository is read for the first time, `bad-request` for a repository
    /// without an artifact, or the retries are exhausted.
    pub async fn whereabouts(&self, query: &WhereQuery, consistency: Consistency) -> Result<Whereabouts, Error> {
        let mut path = "/where".to_owned();
        push_query(&mut path, "of", &query.of);
        if let Some(repository) = &query.repository {
            push_query(&mut path, "repository", repository);
        }
        self.read(path, consistency).await
    }
}
