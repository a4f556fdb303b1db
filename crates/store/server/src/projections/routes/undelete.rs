//! `POST /projections/{artifact_id}/undelete`.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use plimsoll_domain::projection::Repair;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{Undelete, Undeleted};
use plimsoll_wire::http::v1::{self, UndeleteOutcome, UndeleteRequest};

use super::artifact_path::ArtifactPath;
use super::replication::{Replication, Written};
use super::retirement::retirement;
use super::writes::author_named;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{NoQuery, from_json, path, read_whole, wanted_ack};
use crate::http::prefix_access::Repairer;
use crate::http::response::json;
use crate::problems;
use crate::projections::plane::ProjectionPlane;

problems! {
    OfUndelete with JSON_BODY: NoSuchRoute, NotProjected, ClockFenced, UnderReplicated, DiskFull;
}

/// Bring back a deleted artifact
///
/// Undoes the deletions since its last status, so it has its values, refs, age and history again. An artifact that has a status stays as it
/// is, so a retry is safe. It needs the scope `write` or `projections:repair`, or the right to read the artifact and to post to it.
#[utoipa::path(
    post,
    path = "/projections/{artifact_id}/undelete",
    tag = "projections",
    params(
        ArtifactPath,
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the change must be on disk before the response, as for a post."),
    ),
    request_body(content = UndeleteRequest, content_type = "application/json"),
    responses(
        (status = 200, description = "`outcome` says whether the artifact is back.", body = v1::Undeleted,
            headers(("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the change. A dry run omits it."))),
        OfUndelete,
    ),
)]
pub(super) async fn undelete_projection(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let (head, body) = request.into_parts();
    let grant = plane.authorize_undelete(&head.headers)?;
    let ArtifactPath { artifact_id: artifact } = path(&head)?;
    let repairer = Repairer::for_undelete(grant, &artifact);
    repairer.check(&artifact)?;
    let may_read = repairer.can_read(&artifact);
    let Repairer { tenant, author, .. } = repairer;
    NoQuery::of(&head.uri)?;
    let ack = wanted_ack(&head.headers)?;
    let text = read_whole(plane.app.requests.body_memory.of_tenant(&tenant), &head.headers, body).await?;
    let UndeleteRequest { since, author: deleted_by, dry_run: is_dry_run, .. } = from_json(&text)?;
    let time = |text: String| UnixNanos::from_rfc3339(&text).ok_or("must be a time, such as 2027-01-31T00:00:00Z");
    let since = since.map(time).transpose().map_err(|rule| invalid("since", rule))?;
    let deleted_by = deleted_by.as_deref().map(author_named).transpose().map_err(|rule| invalid("author", rule))?;

    let replication = (!is_dry_run).then(|| Replication::begin(&plane, ack, Written::Repair));
    let projections = &plane.app.projections;
    plane.clock_checked().await;
    let request = Undelete { artifact: artifact.clone(), author: author.clone(), since, deleted_by, is_dry_run };
    let undeleted = projections.undelete(&tenant, request).await?;
    let body = body_of(&undeleted)?;
    let body = if may_read { body } else { v1::Undeleted { status: None, refs: None, retirement: None, ..body } };
    let copies = match (replication, undeleted) {
        (None, _) => None,
        (Some(replication), Undeleted::Restored { stored: Some((accepted, key)), .. }) => {
            plane.writes.repaired(&Repair::Undo, 1);
            tracing::info!(%tenant, %author, %artifact, "undeleted an artifact");
            Some(replication.of_write(&accepted, || key).await?)
        }
        // It may be the retry of a request whose response was lost.
        (Some(replication), _) => Some(replication.of_feed(projections.own_facts_up_to(), 0).await?),
    };
    Ok((copies, json(&body)).into_response())
}

fn body_of(undeleted: &Undeleted) -> Result<v1::Undeleted, ApiError> {
    let (outcome, deletion, restored) = match undeleted {
        Undeleted::Unknown => return Err(ApiError::not_projected()),
        Undeleted::Restored { retirement, projection, .. } => {
            (UndeleteOutcome::Restored, Some(retirement), Some(projection))
        }
        Undeleted::NotDeleted(retirement) => (UndeleteOutcome::NotRetired, retirement.as_ref(), None),
        Undeleted::StatusesUndone => (UndeleteOutcome::Undone, None, None),
        Undeleted::Purged(retirement) => (UndeleteOutcome::Purged, Some(retirement), None),
        Undeleted::NotSelected(retirement) => (UndeleteOutcome::NotSelected, Some(retirement), None),
    };
    Ok(v1::Undeleted {
        outcome: outcome.to_string(),
        status: restored.and_then(|projection| Some(projection.winner.as_ref()?.status.to_string())),
        refs: restored.map(|projection| projection.refs.count),
        retirement: deletion.map(retirement),
    })
}
