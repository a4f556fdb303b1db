//! Commit statuses, whose JSON is the same at GitHub and Gitea.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{CheckResult, Colour, CommitId, Label};
use serde::Deserialize;

use super::report::{Check, link};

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
pub(super) struct Status {
    pub(super) id: u64,
    pub(super) context: String,
    /// Gitea's listings call it `status`.
    #[serde(alias = "status")]
    state: String,
    created_at: String,
    target_url: Option<String>,
}

impl Status {
    pub(super) fn report(&self, commit: CommitId) -> Option<Check> {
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
        Some(Check { commit, branch: None, result, needs_listing: false })
    }
}
