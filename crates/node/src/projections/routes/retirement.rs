//! `DELETE /projections/{artifact_id}`.

use axum::extract::{Request, State};
use http::StatusCode;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::Expectation;

use super::accepted_write;
use crate::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{Query, artifact_in_path, expectation};
use crate::http::problems::OfRetirement;

/// Retire an artifact
///
/// A tombstone hides all earlier transitions, even if they arrive later. A later transition brings the artifact back. Each request adds
/// another tombstone: send `If-Match` if a retry must not retire newer transitions.
#[utoipa::path(
    delete,
    path = "/projections/{artifact_id}",
    tag = "projections",
    params(
        ("artifact_id" = String, Path, min_length = 1, max_length = 256, description = "The id of the artifact, percent-encoded.",
            example = "spec-login-flow"),
        ("If-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "Retire the artifact only if it has one of these versions on this node, each in double quotes."),
    ),
    responses((status = 204, description = "The artifact is retired, and the tombstone is on the disk of this node."), OfRetirement),
)]
pub(super) async fn delete_projection(State(app): State<App>, request: Request) -> Result<StatusCode, ApiError> {
    let read = read(&app, &request).inspect_err(|error| app.metrics.refused(&error.problem))?;
    let (tenant, artifact, expectation) = read;
    let outcome = app.projections.retire(&tenant, artifact, expectation).await;
    accepted_write::count_outcome(&app, outcome)?;
    Ok(StatusCode::NO_CONTENT)
}

fn read(app: &App, request: &Request) -> Result<(TenantId, ArtifactId, Expectation), ApiError> {
    let (headers, uri) = (request.headers(), request.uri());
    let tenant = app.authorize_write(headers)?;
    let artifact = artifact_in_path(uri)?;
    Query::none(uri)?;
    Ok((tenant, artifact, expectation(headers)?))
}
