//! The repositories whose history a node follows.

use plimsoll_ledger_wire::http::v1::RepositoryPage;

use crate::call::{Call, Client};
use crate::error::Error;
use crate::projections::PageQuery;

impl Client {
    /// A page of the repositories that the node follows, by name. Each node reads them by itself, so their states are those at one node.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn repositories(&self, query: &PageQuery) -> Result<RepositoryPage, Error> {
        let mut path = "/repositories".to_owned();
        query.push_to(&mut path);
        self.call_json(&Call::get(path)).await
    }
}
