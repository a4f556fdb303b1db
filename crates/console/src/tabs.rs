//! Finds the sections of the console that have no data, and so need no tab.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_wire::problem::Kind;
use serde_json::Value;
use tokio::time::timeout;

use crate::api::Api;
use crate::links::{self, Url};

/// A node that has just started may need a quorum to read its ledger. No page waits for that because of its tabs.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// The addresses of the sections that may be unused, each with the list of the API that tells.
const OPTIONAL: [(&str, &str); 4] = [
    (links::ENVIRONMENTS, "/environments"),
    (links::TRUNK, "/validation/queues"),
    (links::DIRECTIVES, "/directives"),
    (links::PACKAGES, "/packages"),
];

/// The addresses of the sections that are known to be empty. One that cannot be read keeps its tab, and its page says why.
pub(crate) async fn unused(api: &Api) -> Vec<&'static str> {
    let empty = join_all(OPTIONAL.map(|(_, list)| is_empty(api, list))).await;
    OPTIONAL.into_iter().zip(empty).filter_map(|((address, _), is_empty)| is_empty.then_some(address)).collect()
}

/// Whether only the sections for artifacts and for the cluster have data.
pub(crate) const fn are_all_unused(unused: &[&str]) -> bool {
    unused.len() == OPTIONAL.len()
}

async fn is_empty(api: &Api, list: &str) -> bool {
    match timeout(WAIT_MAX, api.get::<Value>(Url::new(list).with("limit", 1))).await {
        Ok(Ok(page)) => page["items"][0].is_null() && page["next"].is_null(),
        Ok(Err(problem)) => problem.known_kind() == Some(Kind::LedgerNotFormed),
        Err(_) => false,
    }
}
