//! `POST /projections/cursors`.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::response::Response;
use http::HeaderMap;
use plimsoll_domain::id::ArtifactId;
use plimsoll_storage::projection::CursorEntry;
use plimsoll_wire::http::v1::{CursorsAnswer, CursorsRequest, TokenAndTime};

use super::accepted_write::updated_at;
use super::position::{AtLeast, PreferWait};
use crate::http::app::App;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{ProjectionReader, Query, from_json, read_whole};
use crate::http::prefix_access::Reader;
use crate::http::response::cacheable_json;
use crate::problems;

/// The most artifacts of one request.
const ARTIFACTS_MAX: usize = 1_000;

problems! {
    OfCursors with JSON_BODY: PositionGone, NotYetReplicated;
}

/// Read the versions of many artifacts
///
/// For up to 1,000 artifacts at once. Artifacts that this node does not have, or that the token cannot read, are `null`.
#[utoipa::path(
    post,
    path = "/projections/cursors",
    tag = "projections",
    params(
        AtLeast,
        PreferWait,
    ),
    request_body(content = CursorsRequest, content_type = "application/json", description = "At most 1 MiB."),
    responses((status = 200, description = "The versions.", body = CursorsAnswer), OfCursors),
)]
pub(super) async fn post_cursors(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query(at_least): Query<AtLeast>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    let text = read_whole(app.requests.body_memory.of(&reader.caller), &headers, body).await?;
    let CursorsRequest { artifact_ids } = from_json(&text)?;

    if artifact_ids.len() > ARTIFACTS_MAX {
        let rule = format!("must have at most {ARTIFACTS_MAX} items, and has {}", artifact_ids.len());
        return Err(invalid("artifact_ids", rule));
    }
    let parse = |(index, text): (usize, String)| {
        ArtifactId::parse(text).map_err(|rule| invalid(&format!("artifact_ids[{index}]"), rule))
    };
    let artifacts: Vec<ArtifactId> = artifact_ids.into_iter().enumerate().map(parse).collect::<Result<_, _>>()?;
    at_least.then(&app, (&reader.caller, &headers), read(&app, &reader, artifacts)).await
}

async fn read(
    app: &App,
    Reader { caller, readable }: &Reader,
    artifacts: Vec<ArtifactId>,
) -> Result<Response, ApiError> {
    let mut answer = CursorsAnswer { cursors: BTreeMap::new(), retired_versions: BTreeMap::new() };
    for artifact in artifacts {
        let is_readable = readable.covers(artifact.as_str());
        let entry = if is_readable { app.projections.version(&caller.tenant, &artifact).await? } else { None };
        if let Some(version) = entry.and_then(CursorEntry::retired_version) {
            answer.retired_versions.insert(artifact.to_string(), version.to_text());
        }
        let cursor = entry.and_then(|entry| entry.cursor(artifact.clone())).map(|cursor| TokenAndTime {
            committed_version: cursor.text.to_string(),
            updated_at: updated_at(&cursor.text).to_owned(),
        });
        answer.cursors.insert(artifact.into(), cursor);
    }
    Ok(cacheable_json(&answer))
}
