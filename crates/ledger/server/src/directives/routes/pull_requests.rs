//! `PUT /pull-requests/state`.

use axum::extract::Request;
use axum::response::Response;
use plimsoll_ledger_domain::directives::{Command, PullRequestState, PullRequestUrl, Report};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_wire::http::v1::PutPullRequestState;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::NoQuery;
use plimsoll_server::http::response::json;

use crate::directives::routes::directive::OfLedgerWrite;
use crate::ledger::requests::Writing;

/// Report the state of a pull request
///
/// Reporting a known state again changes nothing, and a merged pull request stays merged. You can report a pull request before a directive
/// has it: the state is stored, and applies later. With `merge_commit`, `GET /where` finds the change on its branch even if the commit's
/// title lacks the number. A later `merge_commit` corrects an earlier one.
#[utoipa::path(
    put,
    path = "/pull-requests/state",
    params(Writing),
    request_body = PutPullRequestState,
    responses((status = 200, description = "The state is stored.", body = PutPullRequestState), OfLedgerWrite),
)]
pub(super) async fn put_state(mut writing: Writing, _: NoQuery, request: Request) -> Result<Response, ApiError> {
    let report: PutPullRequestState = writing.receive_json(request).await?;

    let url = PullRequestUrl::parse_typed(&report.pr_url).map_err(|rule| invalid("pr_url", rule))?;
    let state: PullRequestState = report.pr_state.parse().map_err(|rule| invalid("pr_state", rule))?;
    let merge_commit = report.merge_commit.as_deref().map(|commit| merge_commit(commit, state)).transpose()?;
    let known = PutPullRequestState {
        pr_url: url.to_string(),
        pr_state: state.name().to_owned(),
        merge_commit: merge_commit.as_ref().map(ToString::to_string),
    };
    let told = Report { url: url.clone(), state, updated_at: None, repository: None };
    writing.submit(Command::RecordPullRequest(told)).await?;
    if let Some(commit) = merge_commit {
        writing.submit_next(writing.id.next(), Command::RecordMerge { url, commit }).await?;
    }
    Ok(json(&known))
}

fn merge_commit(text: &str, state: PullRequestState) -> Result<CommitId, ApiError> {
    if state != PullRequestState::Merged {
        return Err(invalid("merge_commit", "needs the pr_state merged"));
    }
    CommitId::parse(text).map_err(|rule| invalid("merge_commit", rule))
}
