//! `POST /webhooks/gitea/{tenant}`: receives Gitea's webhooks.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use http::{HeaderMap, StatusCode};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::from_json;
use plimsoll_server::http::mounted::Mounted;
use serde::Deserialize;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::pulls::PullRequestEvent;
use crate::forge_api::forge::Forge;
use crate::forges::commit_status::StatusEvent;
use crate::forges::report::Report;
use crate::forges::state::Forges;
use crate::forges::webhook::{OfDelivery, PushEvent, TenantPath, Webhook, event_name};

pub fn router() -> OpenApiRouter<Mounted<Forges>> {
    OpenApiRouter::new().routes(routes!(post_gitea_delivery))
}

/// Receive a Gitea webhook
///
/// The event `push` fetches the repository. `pull_request` reports a merge, and `status` a check. Other events have no effect.
#[utoipa::path(
    post,
    path = "/webhooks/gitea/{tenant}",
    tag = "directives",
    params(
        TenantPath,
        ("X-Gitea-Event" = String, Header, description = "The type of the event."),
        ("X-Hub-Signature-256" = String, Header, description = "`sha256=` and the HMAC-SHA256 of the body, in hex."),
    ),
    request_body(content = Object, content_type = "application/json", description = "The event, as Gitea documents it."),
    responses((status = 204, description = "The delivery was accepted."), OfDelivery),
    security(())
)]
async fn post_gitea_delivery(
    State(forges): State<Arc<Forges>>,
    TenantPath { tenant }: TenantPath,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let webhook = Webhook::of(&forges, &tenant, Forge::Gitea)?;
    let body = webhook.read_hub_signed(&headers, body).await?;
    webhook.answer(receive(&webhook, &headers, &body).await)
}

#[derive(Deserialize)]
struct Envelope {
    repository: Repository,
}

#[derive(Deserialize)]
struct Repository {
    full_name: String,
}

async fn receive(webhook: &Webhook<'_>, headers: &HeaderMap, body: &[u8]) -> Result<(), ApiError> {
    let report = match event_name(headers, "x-gitea-event")? {
        "push" => Some(from_json::<PushEvent>(body)?.report()),
        "pull_request" => from_json::<PullRequestEvent>(body)?.pull_request.report().map(Report::PullRequest),
        "status" => from_json::<StatusEvent>(body)?.report().map(Report::Check),
        _ => None,
    };
    let Some(report) = report else { return Ok(()) };
    webhook.record(&from_json::<Envelope>(body)?.repository.full_name, report).await
}
