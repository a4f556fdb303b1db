//! `GET /projections/{artifact_id}`.

use axum::response::{IntoResponse, Response};
use http::{HeaderMap, header};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{ProducedRef, RefMark};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{AsOf, Then, Whole};
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;

use super::accepted_write::updated_at;
use super::artifact_path::{ArtifactPath, ArtifactReader};
use super::cursor;
use super::past::PastTime;
use super::position::{AtLeast, PreferWait};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{Query, check_none_match, matches_none};
use crate::http::prefix_access::Reader;
use crate::http::response::{cacheable_json, entity_tag};
use crate::problems;
use crate::projections::lost::{self, Authors};

problems! {
    OfProjection: NoSuchRoute, NotProjected, InvalidField, PositionGone, PastUnknown, NotYetReplicated;
}

/// Read the status of an artifact
///
/// Returns the status, the transition that set it, title, URL, attributes, all refs and the lost decisions, as of one version.
///
/// If the id of an artifact is also a route, such as `changes`, percent-encode one of its letters.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}",
    tag = "projections",
    params(
        ArtifactPath,
        PastTime,
        AtLeast,
        PreferWait,
        ("If-None-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "The version that the client already has, in double quotes."),
    ),
    responses(
        (status = 200, description = "The artifact.", body = v1::Projection,
            headers(("ETag" = String, description = "The version, in double quotes. Absent with `as_of`."))),
        (status = 304, description = "The client already has the current version.",
            headers(("ETag" = String, description = "The version, in double quotes."))),
        OfProjection,
    ),
)]
pub(super) async fn get_projection(
    app: App,
    ArtifactReader(Reader { caller, .. }, artifact): ArtifactReader,
    Query((past, at_least)): Query<(PastTime, AtLeast)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    check_none_match(&headers)?;
    let reader = (&caller, &headers);
    match past.authorized(&app, reader)? {
        None => at_least.then(&app, reader, read(&app, &caller, artifact, &headers)).await,
        // Boxed, so that reads of the present need no room for it.
        Some(as_of) => Box::pin(at_least.then(&app, reader, read_past(&app, &caller, artifact, as_of))).await,
    }
}

/// It has no entity tag, because a version names the present state.
async fn read_past(app: &App, caller: &Caller, artifact: ArtifactId, as_of: AsOf) -> Result<Response, ApiError> {
    let read = || app.projections.projection_as_of(&caller.tenant, &artifact, as_of);
    match app.requests.turns.run(caller, read).await?? {
        Then::Known(whole) => Ok(cacheable_json(&body(artifact, whole, caller))),
        Then::Absent => Err(ApiError::new(Kind::NotProjected, "the artifact had no status at that time")),
        Then::Unknown => {
            let detail = "the state at that time is unknown, because the artifact was deleted and purged since then";
            Err(ApiError::new(Kind::PastUnknown, detail))
        }
    }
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
    let body = body(artifact, whole, caller);
    Ok(([(header::ETAG, entity_tag(&body.committed_version))], cacheable_json(&body)).into_response())
}

fn body(artifact: ArtifactId, whole: Whole, caller: &Caller) -> v1::Projection {
    let token = whole.token.to_text();
    v1::Projection {
        artifact_id: artifact.into(),
        since: whole.winner.since().to_text(),
        status: whole.winner.status.into(),
        transition_id: whole.winner.transition.into(),
        occurred_at: whole.winner.place.occurred_at().map(UnixNanos::to_text),
        attributes: whole.metadata.attributes_json(),
        removed_refs: v1::RefName::marked(&whole.metadata, RefMark::Removed),
        title: whole.metadata.title.map(String::from),
        url: whole.metadata.url.map(String::from),
        produced_refs: produced_refs(&whole.refs),
        lost: lost::decisions(&whole.lost, Authors::for_caller(caller)),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
    }
}

/// Refs in the form they are posted in.
pub(super) fn produced_refs(refs: &[ProducedRef]) -> Vec<v1::ProducedRef> {
    refs.iter().map(|produced| v1::ProducedRef::from_parts(&produced.key, produced.resolution.as_ref())).collect()
}
