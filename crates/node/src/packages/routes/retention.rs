//! `/packages/{id}/retention/…`: how long a package is kept.

use axum::extract::{Request, State};
use axum::response::Response;
use http::request::Parts;
use plimsoll_cluster::consensus::SubmitError;
use plimsoll_domain::ledger::Refusal;
use plimsoll_domain::ledger::packages::{Command, PackageId, Reason, Retention};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1;

use super::package::{known_package, package_in_path, shown};
use crate::app::App;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::Query;
use crate::http::ledger::Writing;
use crate::http::problems::OfRetentionWrite;
use crate::http::response::json;

/// Keep a package longer
///
/// The new time must be later than the current one. A package that is kept forever cannot be extended. An expired package comes back if its
/// files still exist.
#[utoipa::path(
    post,
    path = "/packages/{id}/retention/extensions",
    tag = "packages",
    params(
        ("id" = String, Path, description = "The package.", example = "7c1e9a530d2f6f6f"),
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request for 7 days: a repeated request, at any node, gets the first response and changes nothing."),
    ),
    request_body = v1::ExtendRetention,
    responses((status = 200, description = "The package is kept until then.", body = v1::Package), OfRetentionWrite),
)]
pub(super) async fn post_extension(State(app): State<App>, request: Request) -> Result<Response, ApiError> {
    let (head, body) = request.into_parts();
    let (mut writing, id) = begin(&app, &head)?;
    let told: v1::ExtendRetention = writing.receive_json(&app, &head, body).await?;
    let expires_at = UnixNanos::from_rfc3339(&told.new_expires_at)
        .ok_or_else(|| invalid("new_expires_at", "must be a time, as 2027-01-31T00:00:00Z"))?;
    let reason = reason(told.reason)?;
    let extended = Retention::Extended { expires_at, reason: reason.clone() };
    match writing.try_to_submit(Command::ChangeRetention { package: id, change: extended }).await {
        Err(SubmitError::Refused(Refusal::NotThere)) if has_expired(&writing, id)? => {
            change((writing, id), Retention::Restored { expires_at, reason }).await
        }
        outcome => {
            outcome.map_err(|error| writing.api_error(error))?;
            present(&writing, id).await
        }
    }
}

/// Whether a package has expired, and there is something left of it.
fn has_expired(writing: &Writing<'_>, id: PackageId) -> Result<bool, ApiError> {
    let package = writing.ledger.ledger().any_package(&writing.tenant, id)?;
    Ok(package.is_some_and(|package| package.is_expired()))
}

/// Put a package on hold
///
/// The package does not expire until it is released.
#[utoipa::path(
    put,
    path = "/packages/{id}/retention/hold",
    tag = "packages",
    params(
        ("id" = String, Path, description = "The package.", example = "7c1e9a530d2f6f6f"),
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request for 7 days: a repeated request, at any node, gets the first response and changes nothing."),
    ),
    request_body = v1::HoldPackage,
    responses((status = 200, description = "The package is on hold.", body = v1::Package), OfRetentionWrite),
)]
pub(super) async fn put_hold(State(app): State<App>, request: Request) -> Result<Response, ApiError> {
    let (head, body) = request.into_parts();
    let (mut writing, id) = begin(&app, &head)?;
    let told: v1::HoldPackage = writing.receive_json(&app, &head, body).await?;
    change((writing, id), Retention::Held(reason(told.reason)?)).await
}

/// Release a package from its hold
///
/// If its expiry time has passed, the package expires.
#[utoipa::path(
    delete,
    path = "/packages/{id}/retention/hold",
    tag = "packages",
    params(
        ("id" = String, Path, description = "The package.", example = "7c1e9a530d2f6f6f"),
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request for 7 days: a repeated request, at any node, gets the first response and changes nothing."),
    ),
    responses((status = 200, description = "The package is not on hold.", body = v1::Package), OfRetentionWrite),
)]
pub(super) async fn delete_hold(State(app): State<App>, request: Request) -> Result<Response, ApiError> {
    let (head, _) = request.into_parts();
    change(begin(&app, &head)?, Retention::Released).await
}

/// Authorizes the write, and parses the package's id.
fn begin<'a>(app: &'a App, head: &Parts) -> Result<(Writing<'a>, PackageId), ApiError> {
    let writing = Writing::begin(app, &head.headers)?;
    let id = package_in_path(&head.uri)?;
    Query::none(&head.uri)?;
    Ok((writing, id))
}

async fn change((writing, id): (Writing<'_>, PackageId), change: Retention) -> Result<Response, ApiError> {
    writing.submit(Command::ChangeRetention { package: id, change }).await?;
    present(&writing, id).await
}

async fn present(writing: &Writing<'_>, id: PackageId) -> Result<Response, ApiError> {
    Ok(json(&shown(&known_package(writing, id).await?)))
}

fn reason(text: String) -> Result<Reason, ApiError> {
    Reason::parse(text).map_err(|rule| invalid("reason", rule))
}
