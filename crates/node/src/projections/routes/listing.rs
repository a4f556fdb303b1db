//! `GET /projections`, and the statuses that it can be filtered by.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::HeaderMap;
use plimsoll_domain::id::{ArtifactId, Status};
use plimsoll_store::projection::{ListFilter, Summary};
use plimsoll_wire::http::v1::{NameList, ProjectionPage, ProjectionSummary};

use super::accepted_write::updated_at;
use super::position::{AtLeast, PreferWait};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::documented_problems::{OfListing, OfProjectionList};
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query, any_text, parameters};
use crate::http::page::{self, List, Paging};
use crate::http::response::cacheable_json;
use crate::http::search_text::SearchText;
use crate::projections::artifact_index::LIST_WAIT_MAX;
use crate::projections::plane::ProjectionPlane;

parameters! {
    pub(super) struct Filters in Query {
        /// Only artifacts with this status.
        #[param(value_type = Option<String>, min_length = 1, max_length = 64)]
        status: Option<Status> = Status::parse,
        /// Only artifacts whose id contains this text, in any letter case.
        search: Option<String> = any_text,
    }
}

parameters! {
    pub(super) struct Prefix in Query {
        /// Only artifacts whose id begins with this text, byte for byte. End it with `/` for a folder: `specs/` leaves out `specs-old/a`.
        prefix: Option<String> = any_text,
    }
}

/// List artifacts
///
/// All artifacts of the tenant with their statuses, without refs, sorted by the bytes of their ids. A page can have fewer than `limit`
/// items, or none, and still have a next one.
#[utoipa::path(
    get,
    path = "/projections",
    tag = "projections",
    params(
        Filters,
        Prefix,
        Paging,
        AtLeast,
        PreferWait,
    ),
    responses((status = 200, description = "A page of the list.", body = ProjectionPage), OfProjectionList),
)]
pub(super) async fn list_projections(
    app: App,
    ProjectionReader(caller): ProjectionReader,
    Query((selection, at_least)): Query<(Selection, AtLeast)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    at_least.then(&app, (&caller, &headers), list(&app, &caller, selection)).await
}

type Selection = ((Filters, Prefix), Paging);

async fn list(app: &App, caller: &Caller, selection: Selection) -> Result<Response, ApiError> {
    let ((Filters { status, search }, Prefix { prefix }), paging) = selection;
    let after = paging.after(List::Projections, |name| ArtifactId::parse(name).ok())?;
    let filter = ListFilter { prefix: prefix.as_deref().unwrap_or_default(), status: status.as_ref() };
    let search = SearchText::new(search.as_deref());
    let read = || app.projections.list(&caller.tenant, filter, |id| search.matches(id), after.as_ref(), paging.limit());
    let page = app.requests.turns.projections.run(caller, read).await??;
    let body = ProjectionPage {
        items: page.items.into_iter().map(summary).collect(),
        next: page.next.map(|artifact| page::encode(List::Projections, artifact.as_str())),
    };
    Ok(cacheable_json(&body))
}

/// List the statuses
///
/// The first 1,000 statuses that the tenant's transitions have set. Some of them may be the current status of no artifact.
#[utoipa::path(
    get,
    path = "/statuses",
    tag = "projections",
    responses((status = 200, description = "The statuses.", body = NameList), OfListing),
)]
pub(super) async fn list_statuses(
    State(plane): State<Arc<ProjectionPlane>>,
    ProjectionReader(Caller { tenant, .. }): ProjectionReader,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let statuses = plane.index.read(&plane.app.projections, &tenant, LIST_WAIT_MAX, |index| {
        index.statuses.iter().map(ToString::to_string).collect()
    });
    Ok(cacheable_json(&NameList { items: statuses.await? }))
}

fn summary(summary: Summary) -> ProjectionSummary {
    let token = summary.token.to_text();
    ProjectionSummary {
        artifact_id: summary.artifact.into(),
        status: summary.winner.status.into(),
        transition_id: summary.winner.transition.into(),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
    }
}
