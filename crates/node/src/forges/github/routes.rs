//! `POST /webhooks/github/{tenant}`: receives GitHub's webhooks about pull requests and pushes.

use axum::body::Body;
use futures_util::future::join_all;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::{CommandId, IdempotencyKey};
use plimsoll_wire::problem::Kind;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::delivery::{GithubDelivery, GithubPush};
use super::records::{record, record_merge};
use super::signature::{Signature, is_signed};
use super::{Secret, webhook_reports};
use crate::app::App;
use crate::http::documented_problems::OfDelivery;
use crate::http::error::ApiError;
use crate::http::extract::{MediaType, check_media_type, from_json, parameters, read_up_to};
use crate::http::ledger::ledger_of;
use crate::validation::ingest::refresh;

static EVENT: HeaderName = HeaderName::from_static("x-github-event");
static DELIVERY: HeaderName = HeaderName::from_static("x-github-delivery");
static SIGNATURE: HeaderName = HeaderName::from_static("x-hub-signature-256");

/// GitHub caps its payloads at this.
const BODY_BYTES_MAX: usize = 25 << 20;

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(post_delivery))
}

parameters! {
    struct TenantPath in Path {
        /// The tenant whose secret signs the delivery.
        #[param(value_type = String)]
        tenant: TenantId = TenantId::parse,
    }
}

/// Receive a GitHub webhook
///
/// The event `pull_request` reports the state of a pull request at its `updated_at`; an older delivery changes nothing. It also reports its merge commit. The event `push`
/// fetches the repository, and ingests the queues with that `repository` and branch. Other events have no effect.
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
    app: App,
    TenantPath { tenant }: TenantPath,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let body = read_signed(&app, &tenant, &headers, body).await?;
    let Some(event) = headers.get(&EVENT) else {
        return Err(ApiError::bad_request("x-github-event", "must name the event"));
    };
    if event == "push" {
        return ingest_push(&app, &tenant, &from_json(&body)?).await;
    }
    if event != "pull_request" {
        return Ok(StatusCode::NO_CONTENT);
    }
    let delivery: GithubDelivery = from_json(&body)?;
    let report = delivery
        .report()
        .map_err(|broken| ApiError::new(Kind::InvalidField, broken.to_string()).in_field(broken.field()))?;
    let Some(report) = report else { return Ok(StatusCode::NO_CONTENT) };
    let ledger = ledger_of(&app)?;
    let reports = webhook_reports::reports(ledger.ledger(), &tenant, &report, delivery.is_of_state())?;
    let merge_commit = delivery.merge_commit();
    if reports.is_empty() && merge_commit.is_none() {
        return Ok(StatusCode::NO_CONTENT);
    }
    let _permit = app.requests.limits.ledger_writes.acquire_for(&tenant)?;
    for (told, news) in reports {
        let key = delivery_key(&headers).filter(|_| told.url == report.url);
        let id = key.map_or_else(|| ledger.draw_command_id(), CommandId::Given);
        record(ledger, &tenant, id, told, news).await?;
    }
    if let Some(commit) = merge_commit {
        for url in webhook_reports::merged_urls(ledger.ledger(), &tenant, &report)? {
            record_merge(ledger, &tenant, url, commit.clone()).await?;
        }
    }
    Ok(StatusCode::NO_CONTENT)
}

/// The head is read from the repository, so the order of deliveries does not matter.
async fn ingest_push(app: &App, tenant: &TenantId, push: &GithubPush) -> Result<StatusCode, ApiError> {
    if let Some(followed) = push.repository().and_then(|name| app.repositories.named(tenant, &name)) {
        followed.pushed();
    }
    let _permit = app.requests.limits.ledger_writes.acquire_for(tenant)?;
    let mut ingests = Vec::new();
    for queue in app.queues.of(tenant) {
        if queue
            .settings
            .repository
            .as_ref()
            .is_some_and(|repository| push.moves(repository, &queue.settings.branch_ref()))
        {
            ingests.push(refresh(queue));
        }
    }
    join_all(ingests).await.into_iter().collect::<Result<(), _>>()?;
    Ok(StatusCode::NO_CONTENT)
}

/// The whole body, if it is signed with a secret of the tenant.
async fn read_signed(app: &App, tenant: &TenantId, headers: &HeaderMap, body: Body) -> Result<bytes::Bytes, ApiError> {
    let secrets = app.github.secrets.iter().filter(|(owner, _)| owner == tenant).map(|(_, secret)| secret);
    let secrets: Vec<&Secret> = secrets.collect();
    if secrets.is_empty() {
        let detail = "this node accepts no webhooks for the tenant: github_secrets has no secret for it";
        return Err(ApiError::new(Kind::NoSuchRoute, detail));
    }
    let signature = headers.get(&SIGNATURE).and_then(|value| Signature::parse(value.as_bytes()));
    let signature =
        signature.ok_or_else(|| unsigned("the header X-Hub-Signature-256 must be `sha256=` and 64 digits"))?;
    check_media_type(headers, MediaType::Json)?;
    // The signature can be checked only once the body is there.
    let body = read_up_to(BODY_BYTES_MAX, app.requests.body_memory.of_anonymous(), headers, body).await?;
    if secrets.iter().any(|secret| is_signed(secret, &body, &signature)) {
        Ok(body)
    } else {
        Err(unsigned("the body is not signed with the tenant's secret in github_secrets"))
    }
}

fn unsigned(detail: &str) -> ApiError {
    let challenge = HeaderValue::from_static("Hub-Signature realm=\"plimsoll\"");
    ApiError::new(Kind::Unauthenticated, detail).header(header::WWW_AUTHENTICATE, challenge)
}

/// GitHub's name for the delivery, which a redelivery has too.
fn delivery_key(headers: &HeaderMap) -> Option<IdempotencyKey> {
    let name = headers.get(&DELIVERY)?.to_str().ok()?;
    IdempotencyKey::parse(format!("github:{name}")).ok()
}
