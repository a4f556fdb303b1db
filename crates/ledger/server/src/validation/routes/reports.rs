//! Takes the verdicts of a team's own CI.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use http::Uri;
use plimsoll_ledger_domain::validation::{Action, BuildId, CheckResult, Colour, CommitId, Label};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::NoQuery;
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use plimsoll_wire::problem::Kind;

use super::commits::find_commit;
use super::{NamedQueue, QueuePath};
use crate::ledger::errors::submit_error;
use crate::ledger::requests::Writing;
use crate::reports::fields::{SenderTime, web_link};
use crate::validation::ingest::refresh;
use crate::validation::queue_handle::QueueHandle;
use crate::validation::results::{self, Origin, RESULTS_BODY_BYTES_MAX};
use crate::validation::state::Validation;
use crate::validation::views;

problems! {
    OfVerdict with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, KeyReused, BranchNotFound,
        SourceUnavailable, OtherRunner, ProductUnavailable;
}

/// Report the verdict of your own CI
///
/// For a queue with the runner `external`, and any commit of its first-parent line. The newest report of a commit counts, so green can
/// turn red. Each change of the verdict is a new request.
#[utoipa::path(
    post,
    path = "/validation/queues/{queue}/requests",
    params(
        QueuePath,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request for 7 days: a repeated request, at any node, changes nothing."),
    ),
    request_body = v1::VerdictReport,
    responses((status = 200, description = "The state of the commit afterwards.", body = v1::ValidationWhy), OfVerdict),
)]
pub(super) async fn post_report(
    mut writing: Writing,
    named: NamedQueue,
    _: NoQuery,
    uri: Uri,
    request: Request,
) -> Result<Response, ApiError> {
    let queue = named.find(&writing.tenant)?;
    let report: v1::VerdictReport = writing.receive_json_up_to(RESULTS_BODY_BYTES_MAX, request).await?;
    if !queue.settings.is_external {
        let detail = format!(
            "the queue {} has the runner {}: only one with runner = \"external\" takes reports",
            queue.settings.name,
            queue.runner_name()
        );
        return Err(ApiError::new(Kind::OtherRunner, detail));
    }
    let colour = Colour::parse(&report.colour).ok_or_else(|| invalid("colour", "must be green or red"))?;
    let link = report.link.as_deref().map(link).transpose()?;
    writing.ledger.catch_up_with_latest().await.map_err(submit_error)?;
    let commit = commit_on_line(&named.validation, queue, &report.commit).await?;
    // It arrives after all results that are known, also if the clocks differ.
    let known = queue.read(|state| state.checks(&commit)).await?.unwrap_or_default().results;
    let arrival =
        known.iter().map(|result| result.at.after(Duration::from_nanos(1))).fold(writing.ledger.now(), Ord::max);
    let at = SenderTime::parse("finished_at", report.finished_at.as_deref(), arrival, writing.ledger.now())?.at;
    // Of two reports with one time, the second counts if it brings results. But green does not replace red.
    let tied = known.iter().find(|known| known.is_whole_verdict() && known.at == at);
    let replaced = tied.filter(|tied| report.results.is_some() && (colour == Colour::Red || tied.colour == colour));
    let id = replaced.map_or(0, |tied| tied.id + 1);
    let result = CheckResult::whole_verdict(colour, at, id, link);
    // The results come first, so that no reader sees the verdict without them.
    if let Some(file) = &report.results {
        let origin = Origin { build: BuildId::of_report(&commit, &result), commit: &commit, base: None };
        results::record(queue, &writing.actor, &origin, file).await?;
    }
    let required = queue.settings.checks.clone();
    let verdict = queue.command(Action::Report { commit: commit.clone(), result, required });
    if report.results.is_some() {
        writing.submit_next(writing.id.clone(), verdict).await?;
    } else {
        writing.submit(verdict).await?;
    }
    let queue_path = uri.path().strip_suffix("/requests").unwrap_or_default();
    let why = queue.read_verdicts(None, |verdicts| views::why(verdicts, &commit, queue_path)).await?;
    Ok(json(&why))
}

fn link(text: &str) -> Result<Label, ApiError> {
    let link = Label::new(web_link("link", text.trim())?);
    if link.as_str() != text.trim() {
        return Err(invalid(
            "link",
            format_args!("must have at most {} bytes, and no control characters", Label::BYTES_MAX),
        ));
    }
    Ok(link)
}

/// A build can be faster than the poller, so the branch is read if the commit is not known.
async fn commit_on_line(validation: &Validation, queue: &Arc<QueueHandle>, text: &str) -> Result<CommitId, ApiError> {
    if let Some(commit) = known_on_line(validation, queue, text).await? {
        return Ok(commit);
    }
    refresh(queue).await?;
    known_on_line(validation, queue, text).await?.ok_or_else(|| {
        let detail = format!(
            "the commit is not on the first-parent line of {}: report only builds of that branch, not of pull requests",
            queue.settings.branch
        );
        ApiError::new(Kind::NotFound, detail).in_field("commit")
    })
}

async fn known_on_line(validation: &Validation, queue: &QueueHandle, text: &str) -> Result<Option<CommitId>, ApiError> {
    let Some(commit) = find_commit(validation, queue, "commit", text).await? else { return Ok(None) };
    Ok(queue.read(|state| state.position(&commit)).await?.map(|_| commit))
}
