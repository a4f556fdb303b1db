//! `DELETE /projections/{artifact_id}`.

use http::StatusCode;
use http::request::Parts;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::Expectation;

use super::accepted_write;
use super::artifact_path::ArtifactPath;
use crate::app::App;
use crate::http::documented_problems::OfRetirement;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, expectation, path};

/// Retire an artifact
///
/// A tombstone hides all earlier transitions, even if they arrive later. A later transition brings the artifact back. Each request adds
/// another tombstone: send `If-Match` if a retry must not retire newer transitions.
#[utoipa::path(
    delete,
    path = "/projections/{artifact_id}",
    tag = "projections",
    params(
        ArtifactPath,
        ("If-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "Retire the artifact only if it has one of these versions on this node, each in double quotes."),
    ),
    responses((status = 204, description = "The artifact is retired, and the tombstone is on the disk of this node."), OfRetirement),
)]
pub(super) async fn delete_projection(app: App, head: Parts) -> Result<StatusCode, ApiError> {
    let read = read(&app, &head).inspect_err(|error| app.metrics.refused(&error.problem))?;
    let (tenant, artifact, expectation) = read;
    let outcome = app.projections.retire(&tenant, artifact, expectation).await;
    accepted_write::count_outcome(&app, outcome)?;
    Ok(StatusCode::NO_CONTENT)
}

fn read(app: &App, head: &Parts) -> Result<(TenantId, ArtifactId, Expectation), ApiError> {
    let tenant = app.authorize_write(&head.headers)?;
    let ArtifactPath { artifact_id } = path(head)?;
    NoQuery::of(&head.uri)?;
    Ok((tenant, artifact_id, expectation(&head.headers)?))
}
