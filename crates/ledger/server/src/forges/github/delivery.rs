//! The payload of GitHub's event `pull_request`, with the fields that the ledger needs.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{PullRequestState, PullRequestUrl, Report, RepositoryId};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_server::http::error::{ApiError, invalid};
use serde::Deserialize;
use utoipa::ToSchema;

/// A delivery of the event `pull_request`. Other fields are ignored.
#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct GithubDelivery {
    /// The action: `opened`, `reopened` and `closed` change the state.
    #[schema(example = "closed")]
    pub(crate) action: String,
    /// The pull request at that time.
    pub(crate) pull_request: GithubPullRequest,
    /// The repository of the pull request.
    #[serde(default)]
    pub(crate) repository: Option<GithubRepository>,
}

/// A pull request of a delivery.
#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct GithubPullRequest {
    /// Its URL.
    #[schema(max_length = 2048, example = "https://github.com/acme/web/pull/7")]
    pub(crate) html_url: String,
    /// `open` or `closed`.
    #[serde(default)]
    pub(crate) state: Option<String>,
    /// Whether it was merged.
    #[serde(default)]
    pub(crate) merged: Option<bool>,
    /// The commit that has merged it.
    #[serde(default)]
    pub(crate) merge_commit_sha: Option<String>,
    /// The time of its last change. A delivery that is older than the stored state changes nothing.
    #[serde(default)]
    #[schema(example = "2026-04-22T18:04:11Z")]
    pub(crate) updated_at: Option<String>,
}

/// A repository of a delivery.
#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct GithubRepository {
    /// Its id, which does not change when it is renamed.
    #[serde(default)]
    pub(crate) id: Option<u64>,
}

impl GithubDelivery {
    /// Whether the action has changed the state of the pull request.
    pub(crate) fn is_of_state(&self) -> bool {
        matches!(self.action.as_str(), "opened" | "reopened" | "closed")
    }

    /// The report for the ledger; `None` if the payload does not show the state.
    pub(crate) fn report(&self) -> Result<Option<Report>, ApiError> {
        let Some(state) = self.state() else { return Ok(None) };
        let bad_time = || invalid("pull_request.updated_at", "must be an RFC 3339 time, such as 2026-04-22T18:04:11Z");
        let bad_id = || invalid("repository.id", format_args!("must be at most {}", RepositoryId::MAX));
        let time = |text: &String| UnixNanos::from_rfc3339(text).ok_or_else(bad_time);
        let number = self.repository.as_ref().and_then(|repository| repository.id);
        let id = |number| RepositoryId::parse(number).ok_or_else(bad_id);
        Ok(Some(Report {
            url: PullRequestUrl::parse(&self.pull_request.html_url)
                .map_err(|rule| invalid("pull_request.html_url", rule))?,
            state,
            updated_at: self.pull_request.updated_at.as_ref().map(time).transpose()?,
            repository: number.map(id).transpose()?,
        }))
    }

    /// The commit that has merged the pull request. Before the merge, GitHub has a test merge in the same field.
    pub(crate) fn merge_commit(&self) -> Option<CommitId> {
        let commit = self.pull_request.merge_commit_sha.as_deref()?;
        CommitId::parse(commit).ok().filter(|_| self.state() == Some(PullRequestState::Merged))
    }

    fn state(&self) -> Option<PullRequestState> {
        let GithubPullRequest { state, merged, .. } = &self.pull_request;
        match (self.action.as_str(), state.as_deref(), merged) {
            ("opened" | "reopened", ..) => Some(PullRequestState::Open),
            ("closed", _, Some(true)) => Some(PullRequestState::Merged),
            ("closed", ..) => Some(PullRequestState::Closed),
            (_, Some("open"), _) => Some(PullRequestState::Open),
            (_, Some("closed"), Some(true)) => Some(PullRequestState::Merged),
            (_, Some("closed"), Some(false)) => Some(PullRequestState::Closed),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(action: &str, more: &str) -> Result<Option<Report>, ApiError> {
        let url = "https://github.com/acme/web/pull/7";
        let text = format!(
            r#"{{"action":"{action}","number":7,"pull_request":{{"html_url":"{url}"{more}}},"repository":{{"id":4711}}}}"#
        );
        serde_json::from_str::<GithubDelivery>(&text).unwrap().report()
    }

    #[test]
    fn a_delivery_maps_to_a_pull_request_state_if_it_has_one() {
        let state = |action, more| read(action, more).unwrap().map(|report| report.state);
        assert_eq!(state("opened", r#","merged":false"#), Some(PullRequestState::Open));
        assert_eq!(state("reopened", r#","merged":null"#), Some(PullRequestState::Open));
        assert_eq!(state("closed", r#","merged":false"#), Some(PullRequestState::Closed));
        assert_eq!(state("closed", r#","merged":true"#), Some(PullRequestState::Merged));
        assert_eq!(state("synchronize", r#","merged":false"#), None);
        assert_eq!(state("synchronize", r#","merged":false,"state":"open""#), Some(PullRequestState::Open));
        assert_eq!(state("labeled", r#","merged":true,"state":"closed""#), Some(PullRequestState::Merged));
        assert_eq!(state("labeled", r#","state":"closed""#), None, "it may have been merged");
    }

    #[test]
    fn a_delivery_carries_its_update_time_and_repository_id() {
        let report = read("opened", r#","updated_at":"2026-04-22T18:04:11Z""#).unwrap().unwrap();
        assert_eq!(report.updated_at.unwrap().to_text(), "2026-04-22T18:04:11.000000000+00:00");
        assert_eq!(report.repository, Some(RepositoryId::new(4_711)));
        let field = |error: ApiError| error.problem.field.unwrap();
        assert_eq!(field(read("opened", r#","updated_at":"yesterday""#).unwrap_err()), "pull_request.updated_at");
        let text = r#"{"action":"opened","pull_request":{"html_url":"https://github.com/a/b/pull/7"},"repository":{"id":9007199254740992}}"#;
        let delivery: GithubDelivery = serde_json::from_str(text).unwrap();
        assert_eq!(field(delivery.report().unwrap_err()), "repository.id");
    }
}
