//! `/packages/{id}/retention/…`: how long a package is kept.

use axum::extract::Request;
use axum::response::Response;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::Refusal;
use plimsoll_ledger_domain::packages::{Command, PackageId, Reason, Retention};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::NoQuery;
use plimsoll_server::http::response::json;
use plimsoll_server::problems;

use super::package::{PackagePath, known_package, shown};
use crate::ledger::requests::Writing;

problems! {
    OfRetentionWrite with JSON_BODY: NotFound, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown,
        ProductUnavailable;
}

/// Keep a package longer
///
/// The new time must be later than the current one. A package that is kept forever cannot be extended. An expired package comes back if its
/// files still exist.
#[utoipa::path(
    post,
    path = "/packages/{id}/retention/extensions",
    params(PackagePath, Writing),
    request_body = v1::ExtendRetention,
    responses((status = 200, description = "The package is kept until then.", body = v1::Package), OfRetentionWrite),
)]
pub(super) async fn post_extension(
    mut writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let told: v1::ExtendRetention = writing.receive_json(request).await?;
    let expires_at = UnixNanos::from_rfc3339(&told.new_expires_at)
        .ok_or_else(|| invalid("new_expires_at", "must be a time, as 2027-01-31T00:00:00Z"))?;
    let reason = reason(told.reason)?;
    let extended = Retention::Extended { expires_at, reason: reason.clone() };
    match writing.try_to_submit(Command::ChangeRetention { package: id, change: extended }).await {
        Err(SubmitError::Refused(Refusal::NotThere)) if has_expired(&writing, id)? => {
            change(&writing, id, Retention::Restored { expires_at, reason }).await
        }
        outcome => {
            outcome.map_err(|error| writing.api_error(error))?;
            present(&writing, id).await
        }
    }
}

/// Whether a package has expired, and there is something left of it.
fn has_expired(writing: &Writing, id: PackageId) -> Result<bool, ApiError> {
    let package = writing.ledger.ledger().any_package(&writing.tenant, id)?;
    Ok(package.is_some_and(|package| package.is_expired()))
}

/// Put a package on hold
///
/// The package does not expire until it is released.
#[utoipa::path(
    put,
    path = "/packages/{id}/retention/hold",
    params(PackagePath, Writing),
    request_body = v1::HoldPackage,
    responses((status = 200, description = "The package is on hold.", body = v1::Package), OfRetentionWrite),
)]
pub(super) async fn put_hold(
    mut writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let told: v1::HoldPackage = writing.receive_json(request).await?;
    change(&writing, id, Retention::Held(reason(told.reason)?)).await
}

/// Release a package from its hold
///
/// If its expiry time has passed, the package expires.
#[utoipa::path(
    delete,
    path = "/packages/{id}/retention/hold",
    params(PackagePath, Writing),
    responses((status = 200, description = "The package is not on hold.", body = v1::Package), OfRetentionWrite),
)]
pub(super) async fn delete_hold(
    writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    change(&writing, id, Retention::Released).await
}

async fn change(writing: &Writing, id: PackageId, change: Retention) -> Result<Response, ApiError> {
    writing.submit(Command::ChangeRetention { package: id, change }).await?;
    present(writing, id).await
}

async fn present(writing: &Writing, id: PackageId) -> Result<Response, ApiError> {
    Ok(json(&shown(&known_package(writing, id).await?)))
}

fn reason(text: String) -> Result<Reason, ApiError> {
    Reason::parse(text).map_err(|rule| invalid("reason", rule))
}
