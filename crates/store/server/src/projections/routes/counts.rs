//! The statuses, the attributes and their values that a list can be filtered by, with their counts.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::HeaderMap;
use plimsoll_domain::projection::AttributeName;
use plimsoll_storage::projection::{Field, GroupCount, TextCensus};
use plimsoll_wire::http::v1::{
    AttributeNames, AttributeValues, NameCount, NameList, StatusGroup, StatusGroups, ValueCount,
};

use super::filter_warnings::FilterCheck;
use super::filters::{Filters, Prefix, Selected, Selecting};
use super::past::{PastTime, unknown_past};
use super::position::{AtLeast, PreferWait};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::documented_problems::OfListing;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query};
use crate::http::page::Limit;
use crate::http::response::cacheable_json;
use crate::projections::artifact_index::LIST_WAIT_MAX;
use crate::projections::plane::ProjectionPlane;
use crate::{parameters, problems};

parameters! {
    pub(super) struct Largest in Query {
        /// The maximum number of groups. Without it, the response has all.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

parameters! {
    pub(super) struct Counted in Query {
        /// The name of the attribute.
        #[param(value_type = String, min_length = 1, max_length = 64, example = "owner")]
        name: AttributeName = AttributeName::parse,
    }
}

parameters! {
    pub(super) struct MostFrequent in Query {
        /// The maximum number of items. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

problems! {
    OfCounts: PositionGone, NotYetReplicated;
}

/// Count the artifacts by status
///
/// The groups of the statuses that artifacts have now, and the folders below the prefix. A group joins the spellings of one status, such as
/// `Accepted`, `accepted.` and `Accepted (2024-03-01)`. Its rules may change. Deleted artifacts do not count.
#[utoipa::path(
    get,
    path = "/status-groups",
    tag = "projections",
    params(Largest, Filters, Prefix, PastTime, AtLeast, PreferWait),
    responses((status = 200, description = "The groups and the folders.", body = StatusGroups), OfCounts),
)]
pub(super) async fn list_status_groups(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query((Largest { limit }, (selection, (past, at_least)))): Query<(Largest, Selecting)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let selected = Selected::new(&app, (reader, &headers), selection, &past)?;
    at_least.then(&app, (&selected.caller, &headers), count_statuses(&app, &selected, limit)).await
}

async fn count_statuses(app: &App, selected: &Selected, limit: Option<Limit>) -> Result<Response, ApiError> {
    let Selected { caller, filter } = selected;
    let groups_max = limit.map_or(usize::MAX, |_| Limit::or_default(limit));
    let census = app.projections.count_statuses(&caller.tenant, filter, groups_max).await?;
    let (folders, deepest_folders) = census.folders.into_iter().map(|folder| (folder.path, folder.deepest)).unzip();
    let item = |GroupCount { group, count, oldest, spellings }| StatusGroup {
        group,
        count,
        since: oldest.to_text(),
        spellings,
    };
    Ok(cacheable_json(&StatusGroups {
        items: census.groups.into_iter().map(item).collect(),
        total: limit.map(|_| census.total),
        distinct: limit.map(|_| census.distinct),
        folders,
        deepest_folders,
        complete: true,
        unknown: unknown_past(census.unknown),
        warnings: FilterCheck::new(&filter.conditions).finish(app, selected).await?,
    }))
}

/// Count the artifacts by the values of an attribute
///
/// The values that the attribute has among the selected artifacts. Deleted artifacts do not count.
#[utoipa::path(
    get,
    path = "/attribute-values",
    tag = "projections",
    params(Counted, MostFrequent, Filters, Prefix, PastTime, AtLeast, PreferWait),
    responses((status = 200, description = "The values.", body = AttributeValues), OfCounts),
)]
pub(super) async fn list_attribute_values(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query(((Counted { name }, most), (selection, (past, at_least)))): Query<((Counted, MostFrequent), Selecting)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let selected = Selected::new(&app, (reader, &headers), selection, &past)?;
    let read = async {
        let census = count_texts(&app, &selected, Field::Attribute(name.clone()), &most).await?;
        let mut check = FilterCheck::new(&selected.filter.conditions);
        if census.distinct == 0 {
            check.add_name(&name, "name=");
        }
        Ok(cacheable_json(&AttributeValues {
            items: census.texts.into_iter().map(|(value, count)| ValueCount { value, count }).collect(),
            distinct: census.distinct,
            without_value: census.without_text,
            complete: true,
            unknown: unknown_past(census.unknown),
            warnings: check.finish(&app, &selected).await?,
        }))
    };
    at_least.then(&app, (&selected.caller, &headers), read).await
}

/// Count the artifacts by the names of their attributes
///
/// The attributes that have a value among the selected artifacts. Deleted artifacts do not count.
#[utoipa::path(
    get,
    path = "/attribute-names",
    tag = "projections",
    params(MostFrequent, Filters, Prefix, PastTime, AtLeast, PreferWait),
    responses((status = 200, description = "The names.", body = AttributeNames), OfCounts),
)]
pub(super) async fn list_attribute_names(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query((most, (selection, (past, at_least)))): Query<(MostFrequent, Selecting)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let selected = Selected::new(&app, (reader, &headers), selection, &past)?;
    let read = async {
        let census = count_texts(&app, &selected, Field::Names, &most).await?;
        Ok(cacheable_json(&AttributeNames {
            items: census.texts.into_iter().map(|(name, count)| NameCount { name, count }).collect(),
            distinct: census.distinct,
            unknown: unknown_past(census.unknown),
            warnings: FilterCheck::new(&selected.filter.conditions).finish(&app, &selected).await?,
        }))
    };
    at_least.then(&app, (&selected.caller, &headers), read).await
}

async fn count_texts(
    app: &App,
    Selected { caller, filter }: &Selected,
    field: Field,
    most: &MostFrequent,
) -> Result<TextCensus, ApiError> {
    Ok(app.projections.count_texts(&caller.tenant, filter, field, Limit::or_default(most.limit)).await?)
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
