//! `POST /webhooks/gitlab/{tenant}`: receives GitLab's webhooks.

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

use super::deployments::DeploymentEvent;
use super::merge_requests::MergeRequest;
use super::pipelines::Pipeline;
use super::proof::Proof;
use crate::forge_api::forge::Forge;
use crate::forges::report::Report;
use crate::forges::state::Forges;
use crate::forges::webhook::{OfDelivery, PushEvent, TenantPath, Webhook};

pub fn router() -> OpenApiRouter<Mounted<Forges>> {
    OpenApiRouter::new().routes(routes!(post_gitlab_delivery))
}

/// Receive a GitLab webhook
///
/// The kinds `push` and `tag_push` fetch the repository. `merge_request` reports a merge, `pipeline` a check, and `deployment` a deployment.
/// Other kinds have no effect. A delivery needs the secret token or a signature.
#[utoipa::path(
    post,
    path = "/webhooks/gitlab/{tenant}",
    tag = "directives",
    params(
        TenantPath,
        ("X-Gitlab-Token" = Option<String>, Header, description = "The secret token."),
        ("webhook-signature" = Option<String>, Header,
            description = "The signature of `webhook-id`, `webhook-timestamp` and the body, as Standard Webhooks defines it."),
    ),
    request_body(content = Object, content_type = "application/json", description = "The event, as GitLab documents it."),
    responses((status = 204, description = "The delivery was accepted."), OfDelivery),
    security(())
)]
async fn post_gitlab_delivery(
    State(forges): State<Arc<Forges>>,
    TenantPath { tenant }: TenantPath,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let webhook = Webhook::of(&forges, &tenant, Forge::Gitlab)?;
    let proof = Proof::of(&headers)
        .ok_or_else(|| webhook.unsigned("the header X-Gitlab-Token or webhook-signature must be set"))?;
    let body = webhook.read(&headers, body, |secret, body| proof.holds(secret, body)).await?;
    webhook.answer(receive(&webhook, &body).await)
}

#[derive(Deserialize)]
struct Kind {
    #[serde(default)]
    object_kind: String,
}

#[derive(Deserialize)]
struct Envelope {
    project: Project,
}

#[derive(Deserialize)]
struct Project {
    path_with_namespace: String,
}

#[derive(Deserialize)]
struct Event<Attributes> {
    object_attributes: Attributes,
}

async fn receive(webhook: &Webhook<'_>, body: &[u8]) -> Result<(), ApiError> {
    let report = match from_json::<Kind>(body)?.object_kind.as_str() {
        "push" | "tag_push" => Some(from_json::<PushEvent>(body)?.report()),
        "merge_request" => from_json::<Event<MergeRequest>>(body)?.object_attributes.report().map(Report::PullRequest),
        "pipeline" => from_json::<Event<Pipeline>>(body)?.object_attributes.report().map(Report::Check),
        "deployment" => from_json::<DeploymentEvent>(body)?.report().map(Report::Deployment),
        _ => None,
    };
    let Some(report) = report else { return Ok(()) };
    webhook.record(&from_json::<Envelope>(body)?.project.path_with_namespace, report).await
}
