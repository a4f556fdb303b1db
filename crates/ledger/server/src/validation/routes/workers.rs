//! The routes of workers: take, renew, finish, and the results for projects.

use std::time::Duration;

use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use http::{StatusCode, Uri};
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_domain::validation::{AttemptEnd, AttemptOutcome, Label, Run};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{NoQuery, Wait, preferred_wait};
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use plimsoll_wire::problem::Kind;

use super::{AttemptPath, NamedQueue, QueuePath};
use crate::ledger::requests::Writing;
use crate::validation::results::RESULTS_BODY_BYTES_MAX;
use crate::validation::views;
use crate::validation::worker_protocol::{Renewal, Worker};

/// Room for a MiB of output in which JSON escapes every byte.
const BODY_BYTES_MAX: usize = 8 << 20;

problems! {
    OfWorker with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, LeaseLost, OtherRunner,
        ProductUnavailable;
}

/// Take an attempt
///
/// Grants the lease on the next build of the queue. Renew it several times within `lease_s`, and then finish the attempt.
#[utoipa::path(
    post,
    path = "/validation/queues/{queue}/take",
    params(
        QueuePath,
        ("Prefer" = Option<String>, Header, example = "wait=30", description = "`wait=<seconds>` delays a 204 until there is work, for up to 50 seconds."),
    ),
    request_body = v1::TakeAttempt,
    responses(
        (status = 200, description = "The worker has the lease.", body = v1::Assignment),
        (status = 204, description = "There was nothing to build. Ask again."),
        OfWorker,
    ),
)]
pub(super) async fn take_attempt(
    mut writing: Writing,
    named: NamedQueue,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let wait = preferred_wait(request.headers()).map_or(Duration::ZERO, Wait::duration);
    let take: v1::TakeAttempt = writing.receive_json_up_to(BODY_BYTES_MAX, request).await?;
    // An idle worker counts as a request that waits, not as a write.
    writing.permit = Some(named.validation.app.requests.limits.waits.acquire_for(&writing.tenant)?);
    let worker = worker(&writing, &named, &take.lease)?;
    let name = Label::new(&take.worker);
    if !(1..=255).contains(&name.as_str().len()) {
        return Err(invalid("worker", "must be a name of 1 to 255 bytes"));
    }
    let Some(build) = worker.take(&name, wait).await? else { return Ok(StatusCode::NO_CONTENT.into_response()) };
    let settings = &worker.queue.settings;
    Ok(json(&v1::Assignment {
        queue: build.queue.into(),
        request: build.request.number(),
        attempt: build.attempt,
        git: worker.queue.source.location().to_owned(),
        branch: settings.branch.clone(),
        head: build.head.to_string(),
        base: build.base.map(|base| base.to_string()),
        metadata: build.metadata,
        lease_s: settings.lease.as_secs(),
        deadline_s: settings.deadline.as_secs(),
    }))
}

/// Renew the lease on an attempt
///
/// The worker's heartbeat, with new output of the build. After `lease-lost`, stop the build. After any other error, continue and retry.
#[utoipa::path(
    post,
    path = "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/renew",
    params(QueuePath, AttemptPath),
    request_body = v1::RenewLease,
    responses((status = 204, description = "The lease is renewed."), OfWorker),
)]
pub(super) async fn renew_lease(
    mut writing: Writing,
    named: NamedQueue,
    attempt: AttemptPath,
    _: NoQuery,
    request: Request,
) -> Result<StatusCode, ApiError> {
    let renew: v1::RenewLease = writing.receive_json_up_to(BODY_BYTES_MAX, request).await?;
    let worker = worker(&writing, &named, &renew.lease)?;
    let run = renew.url.as_deref().map(run_at).transpose()?;
    let renewal =
        Renewal { has_started: !renew.preparing, run, output: &renew.output, output_offset: renew.output_offset };
    worker.renew(attempt.named(), renewal).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Finish an attempt
///
/// Reports the outcome, and ends the lease. The same report may be repeated.
#[utoipa::path(
    post,
    path = "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/finish",
    params(QueuePath, AttemptPath),
    request_body = v1::FinishAttempt,
    responses((status = 200, description = "The request, with the outcome.", body = v1::ValidationRequest), OfWorker),
)]
pub(super) async fn finish_attempt(
    mut writing: Writing,
    named: NamedQueue,
    attempt: AttemptPath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let finish: v1::FinishAttempt = writing.receive_json_up_to(BODY_BYTES_MAX, request).await?;
    let worker = worker(&writing, &named, &finish.lease)?;
    let Some(outcome) = AttemptOutcome::parse(&finish.outcome) else {
        return Err(invalid(
            "outcome",
            format_args!("must be one of: {}", AttemptOutcome::ALL.map(AttemptOutcome::name).join(", ")),
        ));
    };
    worker.finish(attempt.named(), AttemptEnd::new(outcome, &finish.detail), &finish.output).await?;
    Ok(json(&worker.queue.read(|state| views::request(state, &state.known_request(attempt.request)?)).await?))
}

/// Report the results of an attempt for projects
///
/// Send them before the attempt is finished, or at any time afterwards. The first file that can be read counts.
#[utoipa::path(
    post,
    path = "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/results",
    params(QueuePath, AttemptPath),
    request_body = v1::AttemptResults,
    responses((status = 200, description = "What was recorded.", body = v1::ResultsSummary), OfWorker),
)]
pub(super) async fn post_results(
    mut writing: Writing,
    named: NamedQueue,
    attempt: AttemptPath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let report: v1::AttemptResults = writing.receive_json_up_to(RESULTS_BODY_BYTES_MAX, request).await?;
    let worker = worker(&writing, &named, &report.lease)?;
    Ok(json(&views::results(&worker.record_results(attempt.named(), &report.results).await?)))
}

fn worker<'a>(writing: &'a Writing, named: &'a NamedQueue, secret: &str) -> Result<Worker<'a>, ApiError> {
    let queue = named.find(&writing.tenant)?;
    if queue.runner.is_some() || queue.settings.is_external {
        let detail =
            format!("the queue {} has the runner {}, and takes no workers", queue.settings.name, queue.runner_name());
        return Err(ApiError::new(Kind::OtherRunner, detail));
    }
    if named.validation.app.is_drill {
        return Err(ApiError::new(Kind::OtherRunner, "this node was restored for a drill, and takes no workers"));
    }
    if !(16..=128).contains(&secret.len()) {
        return Err(invalid("lease", "must be a random text of 16 to 128 bytes, such as a UUID"));
    }
    Ok(Worker { queue, actor: &writing.actor, lease: Digest::of(secret.as_bytes()) })
}

fn run_at(url: &str) -> Result<Run, ApiError> {
    let is_web_page = url.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    if !is_web_page || url.len() > Label::BYTES_MAX {
        return Err(invalid("url", format_args!("must be an http or https URL of at most {} bytes", Label::BYTES_MAX)));
    }
    Ok(Run { id: Label::default(), url: Some(Label::new(url)) })
}
