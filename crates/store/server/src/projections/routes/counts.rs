//! The statuses and the values of attributes that a list can be filtered by, with their counts.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::{HeaderMap, Uri};
use plimsoll_domain::projection::AttributeName;
use plimsoll_storage::projection::GroupCount;
use plimsoll_wire::http::v1::{AttributeValues, NameList, StatusGroup, StatusGroups, ValueCount};

use super::filter_warnings::FilterCheck;
use super::filters::{Filters, Prefix, Selected, question};
use super::past::{PastTime, unknown_past};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::documented_problems::OfListing;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query};
use crate::http::page::Limit;
use crate::http::response::cacheable_json;
use crate::parameters;
use crate::projections::artifact_index::LIST_WAIT_MAX;
use crate::projections::plane::ProjectionPlane;

/// The most spellings that are listed for a group.
const SPELLINGS_MAX: usize = 10;

parameters! {
    pub(super) struct Counted in Query {
        /// The name of the attribute.
        #[param(value_type = String, min_length = 1, max_length = 64, example = "owner")]
        name: AttributeName = AttributeName::parse,
        /// The maximum number of values. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

type CountParameters = ((Filters, Prefix), PastTime);

/// Count the artifacts by status
///
/// The groups of the statuses that artifacts have now, and the folders below the prefix. A group joins the spellings of one status, such as
/// `Accepted`, `accepted.` and `Accepted (2024-03-01)`. Its rules may change. Deleted artifacts do not count.
#[utoipa::path(
    get,
    path = "/status-groups",
    tag = "projections",
    params(Filters, Prefix, PastTime),
    responses((status = 200, description = "The groups and the folders.", body = StatusGroups), OfListing),
)]
pub(super) async fn list_status_groups(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    State(plane): State<Arc<ProjectionPlane>>,
    Query((selection, past)): Query<CountParameters>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let as_of = past.authorized(&app, (&reader.caller, &headers))?;
    let asked = question(&reader, &uri);
    let scan = count_statuses(app.clone(), Selected::new(reader, selection, as_of));
    plane.scans.respond(&app.projections, asked, scan).await
}

async fn count_statuses(app: App, selected: Selected) -> Result<StatusGroups, ApiError> {
    let caller = &selected.reader.caller;
    let check = FilterCheck::new(selected.filter().conditions);
    let read = || app.projections.census(&caller.tenant, check.observe(selected.filter()));
    let census = app.requests.turns.run(caller, read).await??;
    let (folders, deepest_folders) = census.folders.into_iter().map(|folder| (folder.path, folder.deepest)).unzip();
    let item = |GroupCount { group, count, oldest, spellings }| StatusGroup {
        group,
        count,
        since: oldest.to_text(),
        spellings: spellings.into_iter().take(SPELLINGS_MAX).map(String::from).collect(),
    };
    Ok(StatusGroups {
        items: census.groups.into_iter().map(item).collect(),
        folders,
        deepest_folders,
        complete: census.is_complete,
        unknown: unknown_past(census.unknown),
        warnings: check.finish(&app, &selected).await?,
    })
}

/// Count the artifacts by the values of an attribute
///
/// The values that the attribute has among the selected artifacts. Deleted artifacts do not count.
#[utoipa::path(
    get,
    path = "/attribute-values",
    tag = "projections",
    params(Counted, Filters, Prefix, PastTime),
    responses((status = 200, description = "The values.", body = AttributeValues), OfListing),
)]
pub(super) async fn list_attribute_values(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    State(plane): State<Arc<ProjectionPlane>>,
    Query((counted, (selection, past))): Query<(Counted, CountParameters)>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let as_of = past.authorized(&app, (&reader.caller, &headers))?;
    let asked = question(&reader, &uri);
    let scan = count_values(app.clone(), Selected::new(reader, selection, as_of), counted);
    plane.scans.respond(&app.projections, asked, scan).await
}

async fn count_values(app: App, selected: Selected, counted: Counted) -> Result<AttributeValues, ApiError> {
    let caller = &selected.reader.caller;
    let limit = Limit::or_default(counted.limit);
    let check = FilterCheck::new(selected.filter().conditions);
    check.add_name(&counted.name, "name=");
    let read = || app.projections.value_census(&caller.tenant, check.observe(selected.filter()), &counted.name, limit);
    let census = app.requests.turns.run(caller, read).await??;
    Ok(AttributeValues {
        items: census.values.into_iter().map(|(value, count)| ValueCount { value, count }).collect(),
        distinct: census.distinct,
        without_value: census.without_value,
        complete: census.is_complete,
        unknown: unknown_past(census.unknown),
        warnings: check.finish(&app, &selected).await?,
    })
}

/// List the statuses
///
/// The first 1,000 statuses that the tenant's transitions have set. Some of them may be the current status of no artifact. A token that can
/// read only some prefixes is refused.
#[utoipa::path(
    get,
    path = "/statuses",
    tag = "projections",
    responses((status = 200, description = "The statuses.", body = NameList), OfListing),
)]
pub(super) async fn list_statuses(
    State(plane): State<Arc<ProjectionPlane>>,
    ProjectionReader(reader): ProjectionReader,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let Caller { tenant, .. } = reader.into_unlimited(", and this list is about all artifacts: use /status-groups")?;
    let statuses = plane.index.read(&plane.app.projections, &tenant, LIST_WAIT_MAX, |index| {
        index.statuses.iter().map(ToString::to_string).collect()
    });
    Ok(cacheable_json(&NameList { items: statuses.await? }))
}
