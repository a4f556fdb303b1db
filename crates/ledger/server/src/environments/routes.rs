//! `/environments`: what runs where, and what ran before.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, StatusCode, header};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::environments::{Command, EnvironmentName, Place, ReportId, Source, TieBreak};
use plimsoll_ledger_domain::{Epochs, Expected, Key, Row, Rows as _, Version};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, Query, RESPOND_ASYNC, prefers_async};
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::http::response::json;
use plimsoll_server::{parameters, problems};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::deploying::Deploying;
use super::state::AllEnvironments;
use crate::ledger::documented_problems::OfTaggedRead;
use crate::ledger::errors::entity_tag;
use crate::ledger::event_pages::{after_event, encode_event};
use crate::ledger::headers::expected_version;
use crate::ledger::requests::{Reading, Writing, to_json};
use crate::ledger::tagged_reads::TaggedReading;

const DEPLOYMENTS_LIST: List = List::with_letter(b'y');
const ENVIRONMENTS_LIST: List = List::with_letter(b'e');

const ENVIRONMENT: &str = "environment";

parameters! {
    struct EnvironmentPath in Path {
        /// The name of the environment, percent-encoded.
        #[param(value_type = String, example = "eu-production", min_length = 1, max_length = 128)]
        name: EnvironmentName = EnvironmentName::parse,
    }
}

pub fn router() -> OpenApiRouter<Mounted<AllEnvironments>> {
    OpenApiRouter::new()
        .routes(routes!(list_environments))
        .routes(routes!(get_environment, put_environment, delete_environment))
        .routes(routes!(list_deployments))
}

problems! {
    OfEnvironmentWrite with JSON_BODY: NotFound, PackageOpen, OtherVersion, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority,
        OutcomeUnknown, ProductUnavailable;
    OfDeployment with JSON_BODY: NotFound, PackageOpen, OtherVersion, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority,
        OutcomeUnknown, SourceUnavailable, ClockFenced, DiskFull, ProductUnavailable;
}

/// List the environments
#[utoipa::path(
    get,
    path = "/environments",
    params(Paging, TaggedReading),
    responses((status = 200, description = "A page of the list.", body = v1::EnvironmentPage), OfTaggedRead),
)]
async fn list_environments(
    State(all): State<Arc<AllEnvironments>>,
    reading: TaggedReading,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let limit = paging.limit();
    let after = paging.after(ENVIRONMENTS_LIST, |name| EnvironmentName::parse(name).ok())?;
    let environments = all.of(&reading.ledger, &reading.tenant)?;
    let found = environments.by_name(after, limit + 1).await?;
    let next = (found.len() > limit).then(|| page::encode(ENVIRONMENTS_LIST, found[limit - 1].name.as_str()));
    let epochs = reading.epochs()?;
    let items = found.iter().take(limit).map(|environment| environments.environment_json(environment, &epochs));
    let items = items.collect::<Result<_, _>>()?;
    reading.tagged(&v1::EnvironmentPage { items, next })
}

/// Read an environment
///
/// What runs there, since when, and who reported it. The entity tag is its version.
#[utoipa::path(
    get,
    path = "/environments/{name}",
    params(EnvironmentPath, TaggedReading),
    responses((status = 200, description = "The environment.", body = v1::Environment), OfTaggedRead),
)]
async fn get_environment(
    State(all): State<Arc<AllEnvironments>>,
    reading: TaggedReading,
    EnvironmentPath { name }: EnvironmentPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let environments = all.of(&reading.ledger, &reading.tenant)?;
    let environment = environments.get(&name)?.ok_or_else(|| reading.not_found(ENVIRONMENT))?;
    let shown = environments.environment_json(&environment, &reading.epochs()?)?;
    if shown.current.pending {
        return reading.tagged(&shown);
    }
    if shown.current.doubt.is_some() {
        // A doubt does not change the version, so 304 would hide it.
        let etag = [(header::ETAG, entity_tag(Version::new(shown.current.version)))];
        return Ok((etag, reading.answer(&shown)).into_response());
    }
    reading.with_tag(&shown.current.version.to_string(), to_json(&shown))
}

/// List the deployments of an environment
///
/// What runs there and what ran before, newest first. The history stays when the environment is deleted.
#[utoipa::path(
    get,
    path = "/environments/{name}/history",
    params(EnvironmentPath, Paging, TaggedReading),
    responses((status = 200, description = "A page of the list.", body = v1::DeploymentPage), OfTaggedRead),
)]
async fn list_deployments(
    State(all): State<Arc<AllEnvironments>>,
    reading: TaggedReading,
    EnvironmentPath { name }: EnvironmentPath,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let limit = paging.limit();
    let before = place_before_page(&reading, &name, &paging)?;
    let environments = all.of(&reading.ledger, &reading.tenant)?;
    let found = environments.history(&name, before).take(limit + 1);
    let found = found.collect::<Result<Vec<_>, _>>()?;
    if found.is_empty() && before.is_none() {
        return Err(reading.not_found(ENVIRONMENT));
    }
    let epochs = reading.epochs()?;
    let next = (found.len() > limit).then(|| page_after(found[limit - 1].place(), &epochs));
    let items = found.iter().take(limit).map(|one| environments.deployment_json(one, &epochs)).collect();
    reading.tagged(&v1::DeploymentPage { items, next })
}

/// Report what runs in an environment
///
/// Without `deployed_at`, this replaces what ran before, or creates the environment. With it, the newest deployment runs, and a late
/// report only goes into the history. A repeat of what runs adds no version. The package, and the two before it, do not expire.
///
/// A tag is looked up in the repository itself, and the commit that it has now is stored. A repeated request with the same
/// `Idempotency-Key` gets the first response, also if the tag has moved since.
#[utoipa::path(
    put,
    path = "/environments/{name}",
    params(
        EnvironmentPath,
        ("If-Match" = Option<String>, Header, description = "The version that the environment must have, in double quotes, or `*` for any."),
        ("Prefer" = Option<String>, Header, description = "With `respond-async`, a node without a quorum keeps the report, and hands it \
            on later. It cannot be combined with a precondition."),
        Writing,
    ),
    request_body = v1::DeploymentReport,
    responses(
        (status = 200, description = "The environment.", body = v1::DeploymentReceipt, headers(
            ("ETag" = String, description = "The version, in double quotes."),
        )),
        (status = 202, description = "The report is on this node's disk. Other nodes show it once this one has a quorum again.",
            body = v1::DeploymentReceipt),
        OfDeployment,
    ),
)]
async fn put_environment(
    State(all): State<Arc<AllEnvironments>>,
    mut writing: Writing,
    EnvironmentPath { name }: EnvironmentPath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let expected = expected_version(request.headers())?;
    let may_wait = prefers_async(request.headers());
    if may_wait && expected != Expected::Unsaid {
        return Err(ApiError::bad_request(
            "prefer",
            "respond-async cannot be combined with If-Match or If-None-Match, which need a quorum",
        ));
    }
    let report = writing.receive_json(request).await?;
    let receipt = Deploying { all: &all, writing: &writing, name, expected, may_wait }.run(report).await?;
    let running = &receipt.environment.current;
    Ok(if running.pending {
        (StatusCode::ACCEPTED, [("preference-applied", RESPOND_ASYNC)], json(&receipt)).into_response()
    } else {
        ([(header::ETAG, entity_tag(Version::new(running.version)))], json(&receipt)).into_response()
    })
}

/// Delete an environment
///
/// For one that is gone, such as a preview. Its packages can expire again, and its history stays.
#[utoipa::path(
    delete,
    path = "/environments/{name}",
    params(
        EnvironmentPath,
        ("If-Match" = Option<String>, Header, description = "The version that the environment must have, in double quotes, or `*` for any."),
        Writing,
    ),
    responses((status = 204, description = "The environment is deleted."), OfEnvironmentWrite),
)]
async fn delete_environment(
    writing: Writing,
    EnvironmentPath { name }: EnvironmentPath,
    _: NoQuery,
    headers: HeaderMap,
) -> Result<StatusCode, ApiError> {
    let expected = expected_version(&headers)?;
    writing.submit(Command::Delete { name, expected, keeps_time: true }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// After a deployment without a time, it is a page that older nodes know too.
fn page_after(Place { at, tie_break }: Place, epochs: &Epochs) -> String {
    match tie_break {
        TieBreak::Untimed(event) => encode_event(DEPLOYMENTS_LIST, event, epochs),
        TieBreak::Timed(ReportId { source, number }) => {
            page::encode(DEPLOYMENTS_LIST, &format!("{}/{}/{number}", at.get(), source.name()))
        }
    }
}

fn place_before_page(reading: &Reading, name: &EnvironmentName, paging: &Paging) -> Result<Option<Place>, ApiError> {
    let timed = |text: &str| {
        let mut parts = text.split('/');
        let at = UnixNanos::new(parts.next()?.parse().ok()?);
        let report = ReportId { source: Source::parse(parts.next()?)?, number: parts.next()?.parse().ok()? };
        Some(Place { at, tie_break: TieBreak::Timed(report) })
    };
    if let Ok(Some(place)) = paging.after(DEPLOYMENTS_LIST, timed) {
        return Ok(Some(place));
    }
    let Some(event) = after_event(paging, DEPLOYMENTS_LIST, &reading.epochs()?)? else { return Ok(None) };
    let row = reading.ledger.ledger().tenant(&reading.tenant).row(&Key::Deployment(name.clone(), event))?;
    // A replica that lags has only older ones.
    let at = row.and_then(Row::into_deployment).map_or(UnixNanos::new(u64::MAX), |last| last.deployed_at);
    Ok(Some(Place { at, tie_break: TieBreak::Untimed(event) }))
}
