//! Where is my change?

use plimsoll_wire::http::v1::Whereabouts;

use crate::call::Client;
use crate::directives::Consistency;
use crate::endpoint::push_query;
use crate::error::Error;

impl Client {
    /// How far a change has come, and what it waits for. `of` is a pull request as its URL or `acme/web#7`, a commit, a tag as
    /// `acme/web@v1.4.2`, an artifact, a directive, or a package. If several things match, the answer lists them.
    ///
    /// # Errors
    /// `not-found` if nothing matches, `not-ready` while its repository is read for the first time, or the retries are exhausted.
    pub async fn whereabouts(&self, of: &str, consistency: Consistency) -> Result<Whereabouts, Error> {
        let mut path = "/where".to_owned();
        push_query(&mut path, "of", of);
        self.read(path, consistency).await
    }
}
