//! Where is my change?

use plimsoll_wire::http::v1::{Comparison, Whereabouts};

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

    /// How far a change has come, and what it waits for. `of` is a pull request as its URL or `acme/web#7`, a commit, a tag as
    /// `acme/web@v1.4.2`, an artifact, a directive, or a package. If several things match, the answer lists them.
    /// For an artifact, or the path of its document, [`Whereabouts::refs()`] has a row for each pull request.
    ///
    /// # Errors
    /// `not-found` if nothing matches, `not-ready` while its repository is read for the first time, or the retries are exhausted.
    pub async fn whereabouts(&self, of: &str, consistency: Consistency) -> Result<Whereabouts, Error> {
        let mut path = "/where".to_owned();
        push_query(&mut path, "of", of);
        self.read(path, consistency).await
    }

    /// Like [`Client::whereabouts`] for an artifact, with only its refs in one repository.
    ///
    /// # Errors
    /// Also `bad-request` if the text names something else, or the node has release 0.1.6 or older.
    pub async fn whereabouts_in(
        &self,
        artifact: &str,
        repository: &str,
        consistency: Consistency,
    ) -> Result<Whereabouts, Error> {
        let mut path = "/where".to_owned();
        push_query(&mut path, "of", artifact);
        push_query(&mut path, "repository", repository);
        self.read(path, consistency).await
    }
}
