//! `GET /projections/{artifact_id}/transitions`.

use axum::response::Response;
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_store::projection::Past;
use plimsoll_wire::http::v1::{HistoryEntry, HistoryPage};

use super::artifact_path::ArtifactPath;
use super::projection;
use crate::app::App;
use crate::http::access::Caller;
use crate::http::documented_problems::OfArtifact;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query};
use crate::http::page::{self, List, Paging};
use crate::http::response::cacheable_json;

/// Transitions that are read at a time: sixteen of the largest are some megabytes.
const STEP: usize = 16;

/// A page ends with the step that reaches this many refs: some megabytes at most.
const PAGE_REFS: usize = 2_048;

/// Read the history of an artifact
///
/// The transitions, sorted by the time of their first acceptance, newest first. A page can have fewer than `limit` items and still have a
/// next one.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}/transitions",
    tag = "projections",
    params(ArtifactPath, Paging),
    responses((status = 200, description = "A page of the history.", body = HistoryPage), OfArtifact),
)]
pub(super) async fn get_history(
    app: App,
    ProjectionReader(Caller { tenant, .. }): ProjectionReader,
    ArtifactPath { artifact_id: artifact }: ArtifactPath,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let limit = paging.limit();
    let mut before = paging.after(List::History, |name| Timestamp::parse(name).ok())?;
    let mut items: Vec<HistoryEntry> = Vec::new();
    let mut refs = 0;
    loop {
        let step = STEP.min(limit - items.len());
        let Some(page) = app.projections.history(&tenant, &artifact, before, step).await? else {
            if items.is_empty() {
                return Err(ApiError::not_projected());
            }
            // Retired between two steps: the history ends here.
            before = None;
            break;
        };
        refs += page.items.iter().map(|past| past.transition.refs().len()).sum::<usize>();
        items.extend(page.items.into_iter().map(entry));
        before = page.next;
        if before.is_none() || items.len() == limit || refs >= PAGE_REFS {
            break;
        }
    }
    let next = before.map(|stamp| page::encode(List::History, &stamp.to_string()));
    Ok(cacheable_json(&HistoryPage { items, next }))
}

#[expect(clippy::needless_pass_by_value, reason = "it is mapped over values")]
fn entry(past: Past) -> HistoryEntry {
    HistoryEntry {
        transition_id: past.transition.id.to_string(),
        status: past.transition.status.to_string(),
        produced_refs: projection::produced_refs(past.transition.refs()),
        stamp: past.stamp.to_string(),
    }
}
