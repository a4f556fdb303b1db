//! Gitea's commit statuses. Gitea Actions reports its jobs as statuses too.

use plimsoll_ledger_domain::validation::CommitId;

use crate::forge_api::poll_error::PollError;
use crate::forges::commit_status::Status;
use crate::forges::listing::Listing;
use crate::forges::report::Check;

/// Listings number the statuses of a commit, and webhooks those of the whole server. With this added to their ids, listings decide
/// between statuses of the same second.
const LISTED: u64 = 1 << 52;

pub(crate) async fn list(listing: &mut Listing, commit: &CommitId) -> Result<Vec<Check>, PollError> {
    // Despite its name, this order has the newest first. Without `page`, Gitea ignores `limit`.
    let path = format!("/commits/{commit}/statuses?sort=leastindex&page=1&limit=50");
    let mut statuses: Vec<Status> = listing.all(&path).await?;
    for status in &mut statuses {
        status.id |= LISTED;
    }
    Ok(statuses.iter().filter_map(|status| status.report(commit.clone())).collect())
}
