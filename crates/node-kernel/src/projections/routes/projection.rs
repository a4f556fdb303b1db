//! `GET /projections/{artifact_id}`.

use axum::response::{IntoResponse, Response};
use http::{HeaderMap, header};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{ProducedRef, RefMark};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1;

use super::accepted_write::updated_at;
use super::artifact_path::ArtifactPath;
use super::cursor;
use super::position::{AtLeast, PreferWait};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, check_none_match, matches_none};
use crate::http::response::{cacheable_json, entity_tag};
use crate::projections::routes::cursor::OfCursor;

/// Read the status of an artifact
///
/// Returns the status, the transition that set it, title, URL, attributes and all refs, as of one version.
///
/// If the id of an artifact is also a route, such as `changes`, percent-encode one of its letters.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}",
    tag = "projections",
    params(
        ArtifactPath,
        AtLeast,
        PreferWait,
        ("If-None-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "The version that the client already has, in double quotes."),
    ),
    responses(
        (status = 200, description = "The artifact.", body = v1::Projection,
            headers(("ETag" = String, description = "The version, in double quotes."))),
        (status = 304, description = "The client already has the current version.",
            headers(("ETag" = String, description = "The version, in double quotes."))),
        OfCursor,
    ),
)]
pub(super) async fn get_projection(
    app: App,
    ProjectionReader(caller): ProjectionReader,
    ArtifactPath { artifact_id: artifact }: ArtifactPath,
    Query(at_least): Query<AtLeast>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    check_none_match(&headers)?;
    at_least.then(&app, (&caller, &headers), read(&app, &caller, artifact, &headers)).await
}

async fn read(app: &App, caller: &Caller, artifact: ArtifactId, headers: &HeaderMap) -> Result<Response, ApiError> {
    let tenant = &caller.tenant;
    if let Some(cursor) = app.projections.cursor(tenant, &artifact).await?
        && matches_none(headers, &cursor.text)?
    {
        return Ok(cursor::not_modified(&cursor.text));
    }
    let read = || app.projections.projection(tenant, &artifact);
    let Some(whole) = app.requests.turns.run(caller, read).await?? else {
        return Err(cursor::not_found(app, tenant, &artifact).await);
    };
    let token = whole.token.to_text();
    let entity_tag = entity_tag(&token);
    let body = v1::Projection {
        artifact_id: artifact.into(),
        since: Some(whole.winner.since().to_text()),
        status: whole.winner.status.into(),
        transition_id: whole.winner.transition.into(),
        occurred_at: whole.winner.place.occurred_at().map(UnixNanos::to_text),
        attributes: whole.metadata.attributes_json(),
        removed_refs: v1::RefName::marked(&whole.metadata, RefMark::Removed),
        title: whole.metadata.title.map(String::from),
        url: whole.metadata.url.map(String::from),
        produced_refs: produced_refs(&whole.refs),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
    };
    Ok(([(header::ETAG, entity_tag)], cacheable_json(&body)).into_response())
}

/// Refs in the form they are posted in.
pub(super) fn produced_refs(refs: &[ProducedRef]) -> Vec<v1::ProducedRef> {
    refs.iter().map(|produced| v1::ProducedRef::from_parts(&produced.key, produced.resolution.as_ref())).collect()
}
