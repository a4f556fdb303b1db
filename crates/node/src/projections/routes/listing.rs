//! `GET /projections`, and the statuses that it can be filtered by.

use axum::extract::{Request, State};
use axum::response::Response;
use http::request::Parts;
use plimsoll_domain::id::{ArtifactId, Status};
use plimsoll_store::projection::Summary;
use plimsoll_wire::http::v1::{NameList, ProjectionPage, ProjectionSummary};

use super::accepted_write::updated_at;
use crate::app::App;
use crate::http::error::ApiError;
use crate::http::extract::Query;
use crate::http::page::{self, List};
use crate::http::problems::OfListing;
use crate::http::response::cacheable_json;
use crate::http::search_text::SearchText;
use crate::projections::artifact_index::LIST_WAIT_MAX;

/// List artifacts
///
/// All artifacts of the tenant with their statuses, without refs, sorted by the bytes of their ids. A page can have fewer than `limit`
/// items, or none, and still have a next one.
#[utoipa::path(
    get,
    path = "/projections",
    tag = "projections",
    params(
        ("status" = Option<String>, Query, min_length = 1, max_length = 64,
            description = "Only artifacts with this status."),
        ("search" = Option<String>, Query, description = "Only artifacts whose id contains this text, in any letter case."),
        ("limit" = Option<u32>, Query, minimum = 1, maximum = 1000, description = "The maximum number of items. The default is 100."),
        ("page" = Option<String>, Query, description = "The `next` of the previous page."),
    ),
    responses((status = 200, description = "A page of the list.", body = ProjectionPage), OfListing),
)]
pub(super) async fn list_projections(State(app): State<App>, request: Request) -> Result<Response, ApiError> {
    let (head, _) = request.into_parts();
    let tenant = app.authorize_projections(&head.headers)?.tenant;
    let query = Query::parse(&head.uri, &["status", "search", "limit", "page"])?;
    let limit = page::limit(&query)?;
    let after = page::page(&query, List::Projections, |name| ArtifactId::parse(name).ok())?;
    let status = query.parsed("status", Status::parse)?;
    let search = SearchText::of(&query);
    let page = app.projections.search(&tenant, |id| search.matches(id), status.as_ref(), after.as_ref(), limit).await?;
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
pub(super) async fn list_statuses(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let tenant = app.authorize_projections(&head.headers)?.tenant;
    Query::none(&head.uri)?;
    let statuses = app.indexes.artifacts.read(&app.projections, &tenant, LIST_WAIT_MAX, |index| {
        index.statuses().iter().map(ToString::to_string).collect()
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
