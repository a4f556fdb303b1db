//! Gitea's commit statuses. Gitea Actions reports its jobs as statuses too.

use std::convert::identity;

use plimsoll_domain::ledger::validation::{CheckResult, Colour, CommitId, Label};
use plimsoll_domain::timestamp::UnixNanos;
use serde::Deserialize;

use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::{Check, link};

/// Listings number the statuses of a commit, and webhooks those of the whole server. With this added to their ids, listings decide
/// between statuses of the same second.
const LISTED: u64 = 1 << 52;

pub(crate) async fn list(listing: &mut Listing, commit: &CommitId) -> Result<Vec<Check>, PollError> {
    // Despite its name, this order has the newest first. Without `page`, Gitea ignores `limit`.
    let path = format!("/commits/{commit}/statuses?sort=leastindex&page=1&limit=50");
    let statuses: Vec<Status> = listing.all(&path, identity).await?;
    Ok(statuses
        .into_iter()
        .filter_map(|status| Status { id: LISTED | status.id, ..status }.report(commit.clone()))
        .collect())
}

#[derive(Deserialize)]
pub(super) struct StatusEvent {
    sha: String,
    #[serde(flatten)]
    status: Status,
}

impl StatusEvent {
    pub(super) fn report(&self) -> Option<Check> {
        self.status.report(CommitId::parse(&self.sha).ok()?)
    }
}

#[derive(Clone, Deserialize)]
struct Status {
    id: u64,
    context: String,
    #[serde(alias = "status")]
    state: String,
    created_at: String,
    target_url: Option<String>,
}

impl Status {
    fn report(&self, commit: CommitId) -> Option<Check> {
        let colour = match self.state.as_str() {
            "success" => Colour::Green,
            "failure" | "error" => Colour::Red,
            _ => return None,
        };
        let result = CheckResult {
            check: Label::new(&self.context),
            colour,
            at: UnixNanos::from_rfc3339(&self.created_at)?,
            id: self.id,
            link: link(self.target_url.as_deref()),
        };
        Some(Check { commit, branch: None, result })
    }
}
