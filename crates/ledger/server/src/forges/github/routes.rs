//! `POST /webhooks/github/{tenant}`: receives GitHub's webhooks.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use futures_util::future::{try_join_all, try_join3};
use http::{HeaderMap, StatusCode};
use plimsoll_ledger_domain::{CommandId, IdempotencyKey};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::from_json;
use plimsoll_server::http::mounted::Mounted;
use serde::Deserialize;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::checks::{CheckRunEvent, of_one_bearer};
use super::delivery::GithubDelivery;
use super::deployments::DeploymentStatusEvent;
use super::pulls::Details;
use super::webhook_reports;
use super::workflow_runs::WorkflowRunEvent;
use crate::forge_api::forge::Forge;
use crate::forges::commit_status::StatusEvent;
use crate::forges::report::Report;
use crate::forges::state::Forges;
use crate::forges::webhook::{OfDelivery, TenantPath, Webhook, event_name};

pub fn router() -> OpenApiRouter<Mounted<Forges>> {
    OpenApiRouter::new().routes(routes!(post_delivery))
}

/// Receive a GitHub webhook
///
/// The event `pull_request` reports the state of a pull request at its `updated_at`; an older delivery changes nothing. It also reports its merge commit. The event `push`
/// fetches the repository, and ingests the queues with that `repository` and branch. The events `workflow_run`, `check_run` and `status`
/// report checks, and `deployment_status` reports a deployment. Other events have no effect.
#[utoipa::path(
    post,
    path = "/webhooks/github/{tenant}",
    tag = "directives",
    params(
        TenantPath,
        ("X-GitHub-Event" = String, Header, description = "The type of the event."),
        ("X-GitHub-Delivery" = Option<String>, Header,
            description = "The id of the delivery: a second delivery with the same id changes nothing."),
        ("X-Hub-Signature-256" = String, Header, description = "`sha256=` and the HMAC-SHA256 of the body, in hex."),
    ),
    request_body = GithubDelivery,
    responses((status = 204, description = "The delivery was accepted."), OfDelivery),
    security(())
)]
async fn post_delivery(
    State(forges): State<Arc<Forges>>,
    TenantPath { tenant }: TenantPath,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let webhook = Webhook::of(&forges, &tenant, Forge::Github)?;
    let body = webhook.read_hub_signed(&headers, body).await?;
    webhook.answer(receive(&webhook, &headers, &body).await)
}

#[derive(Deserialize)]
struct Envelope {
    #[serde(default)]
    repository: Repository,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Repository {
    full_name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PushEvent {
    r#ref: String,
    deleted: bool,
}

#[derive(Deserialize)]
struct PullRequestEvent {
    pull_request: Details,
}

async fn receive(webhook: &Webhook<'_>, headers: &HeaderMap, body: &[u8]) -> Result<(), ApiError> {
    let report = match event_name(headers, "x-github-event")? {
        "pull_request" => return receive_pull_request(webhook, headers, body).await,
        "push" => {
            let push: PushEvent = from_json(body)?;
            Some(Report::Push { moved: (!push.deleted).then_some(push.r#ref) })
        }
        "workflow_run" => from_json::<WorkflowRunEvent>(body)?.workflow_run.report().map(Report::Check),
        "check_run" => from_json::<CheckRunEvent>(body)?.report().map(of_one_bearer),
        "status" => from_json::<StatusEvent>(body)?.report().map(of_one_bearer),
        "deployment_status" => from_json::<DeploymentStatusEvent>(body)?.report().map(Report::Deployment),
        _ => None,
    };
    let Some(report) = report else { return Ok(()) };
    webhook.record(&from_json::<Envelope>(body)?.repository.full_name, report).await
}

/// Beyond the rule for all forges, this follows renamed repositories, and records states before a directive names the pull request.
async fn receive_pull_request(webhook: &Webhook<'_>, headers: &HeaderMap, body: &[u8]) -> Result<(), ApiError> {
    let delivery: GithubDelivery = from_json(body)?;
    let Some(report) = delivery.report()? else { return Ok(()) };
    let recorder = webhook.recorder()?;
    let (ledger, tenant) = (recorder.ledger, recorder.tenant);
    let reports = webhook_reports::reports(ledger.ledger(), tenant, &report, delivery.is_of_state())?;
    let (mut merges, mut descriptions) = (Vec::new(), Vec::new());
    if let Some(commit) = delivery.merge_commit() {
        let urls = webhook_reports::merged_urls(ledger.ledger(), tenant, &report)?;
        // The description is an extra, so a body in which it cannot be read is not refused.
        if let Ok(PullRequestEvent { pull_request }) = from_json(body) {
            descriptions
                .extend(urls.iter().filter_map(|url| Some(recorder.description(pull_request.description(url)?))));
        }
        merges.extend(urls.into_iter().map(|url| recorder.merge(url, commit.clone())));
    }
    if reports.is_empty() && merges.is_empty() {
        return Ok(());
    }
    let _permit = webhook.permit()?;
    let states = reports.into_iter().map(|told| {
        let key = delivery_key(headers).filter(|_| told.url == report.url);
        recorder.state(key.map_or_else(|| ledger.draw_command_id(), CommandId::Given), told)
    });
    try_join3(try_join_all(states), try_join_all(merges), try_join_all(descriptions)).await?;
    Ok(())
}

/// GitHub's id of the delivery, which a redelivery has too.
fn delivery_key(headers: &HeaderMap) -> Option<IdempotencyKey> {
    let name = headers.get("x-github-delivery")?.to_str().ok()?;
    IdempotencyKey::parse(format!("github:{name}")).ok()
}
