//! `GET /projections`.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use data_encoding::BASE64URL_NOPAD;
use http::{HeaderMap, Uri};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{AttributeName, SortDirection, SortKey, split_attribute_order, status_group};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{ListFilter, ListPage, SinceOrder, Summary};
use plimsoll_wire::http::v1::{ProjectionPage, ProjectionSummary};

use super::accepted_write::updated_at;
use super::filter_warnings::FilterCheck;
use super::filters::{Filters, Prefix, Selected, question};
use super::past::{PastTime, unknown_past};
use super::position::{AtLeast, PreferWait};
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, any_text};
use crate::http::page::{self, List, Paging};
use crate::http::search_text::SearchText;
use crate::parameters;
use crate::problems;
use crate::projections::plane::ProjectionPlane;

const NEWEST_STATUSES_LIST: List = List::with_letter(b'n');
const OLDEST_STATUSES_LIST: List = List::with_letter(b'o');
const PROJECTIONS_LIST: List = List::with_letter(b'p');
const ASCENDING_VALUES_LIST: List = List::with_letter(b'a');
const DESCENDING_VALUES_LIST: List = List::with_letter(b'i');

const TOO_MANY: &str = "must be id for more than 250,000 artifacts: narrow the prefix, or order by id";

parameters! {
    pub(super) struct Arrangement in Query {
        /// Only artifacts whose id contains this text, in any letter case.
        search: Option<String> = any_text,
        /// `id` is the default. `since` has the oldest status first, and `-since` the newest. `attribute:NAME` has the lowest value of an
        /// attribute first, and `-attribute:NAME` the highest. All but `id` are refused for a prefix with over 250,000 artifacts.
        #[param(value_type = Option<String>, pattern = "^(id|-?since|-?attribute:[^=]+)$")]
        order: Option<Order> = Order::parse,
    }
}

#[derive(Debug, Clone)]
pub(super) enum Order {
    Id,
    Since(SinceOrder),
    Attribute(AttributeName, SortDirection),
}

impl Order {
    fn parse(text: &str) -> Result<Self, String> {
        if let Some((name, direction)) = split_attribute_order(text) {
            let name = AttributeName::parse(name).map_err(|rule| rule.to_string())?;
            return Ok(Self::Attribute(name, direction));
        }
        match text {
            "id" => Ok(Self::Id),
            "since" => Ok(Self::Since(SinceOrder::OldestFirst)),
            "-since" => Ok(Self::Since(SinceOrder::NewestFirst)),
            _ => Err("must be id, since, -since, attribute:NAME or -attribute:NAME".to_owned()),
        }
    }
}

problems! {
    OfProjectionList: PositionGone, NotYetReplicated;
}

/// List artifacts
///
/// All artifacts of the tenant with their statuses, without refs, sorted by the bytes of their ids or by `order`. A page can have fewer than
/// `limit` items, or none, and still have a next one.
#[utoipa::path(
    get,
    path = "/projections",
    tag = "projections",
    params(
        Filters,
        Arrangement,
        Prefix,
        PastTime,
        Paging,
        AtLeast,
        PreferWait,
    ),
    responses((status = 200, description = "A page of the list.", body = ProjectionPage), OfProjectionList),
)]
pub(super) async fn list_projections(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    State(plane): State<Arc<ProjectionPlane>>,
    Query(((selection, (arrangement, paging)), (past, at_least))): Query<(ListParameters, (PastTime, AtLeast))>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let as_of = past.authorized(&app, (&reader.caller, &headers))?;
    let selected = Selected::new(reader.clone(), selection, as_of);
    let search = SearchText::new(arrangement.search.as_deref());
    let scan = Listing { app: app.clone(), selected, search, paging }.read(arrangement.order.unwrap_or(Order::Id));
    let read = plane.scans.respond(&app.projections, question(&reader, &uri), scan);
    at_least.then(&app, (&reader.caller, &headers), read).await
}

type ListParameters = ((Filters, Prefix), (Arrangement, Paging));

struct Listing {
    app: App,
    selected: Selected,
    search: SearchText,
    paging: Paging,
}

impl Listing {
    async fn read(self, order: Order) -> Result<ProjectionPage, ApiError> {
        let filter = self.selected.filter();
        let check = FilterCheck::new(filter.conditions);
        match &order {
            Order::Attribute(name, SortDirection::Ascending) => check.add_name(name, "order=attribute:"),
            Order::Attribute(name, SortDirection::Descending) => check.add_name(name, "order=-attribute:"),
            Order::Id | Order::Since(_) => {}
        }
        let is_first_page = self.paging.page.is_none();
        let scanned = if is_first_page { check.observe(filter) } else { filter };
        let page = match &order {
            Order::Id => self.by_id().await?,
            Order::Since(order) => self.by_since(scanned, *order).await?,
            Order::Attribute(name, direction) => self.by_attribute(scanned, name, *direction).await?,
        };
        let mut warnings = Vec::new();
        if is_first_page {
            check.look_at_items(&page.items);
            warnings = check.finish(&self.app, &self.selected).await?;
        }
        let groups = filter.conditions.groups.iter().chain(&filter.conditions.except_groups);
        Ok(ProjectionPage {
            items: page.items.into_iter().map(summary).collect(),
            next: page.next,
            unknown: unknown_past(page.unknown),
            warnings,
            filter_groups: groups.map(|filter| (filter.spelling.clone(), filter.group.clone())).collect(),
        })
    }

    async fn by_id(&self) -> Result<ListPage<Summary, String>, ApiError> {
        let Self { app, selected, search, paging } = self;
        let caller = &selected.reader.caller;
        let after = paging.after(PROJECTIONS_LIST, |name| ArtifactId::parse(name).ok())?;
        let matches = |id: &str| search.matches(id);
        let read = || app.projections.list(&caller.tenant, selected.filter(), matches, after.as_ref(), paging.limit());
        let page = app.requests.turns.run(caller, read).await??;
        Ok(with_next(page, |artifact| page::encode(PROJECTIONS_LIST, artifact.as_str())))
    }

    async fn by_since(&self, filter: ListFilter<'_>, order: SinceOrder) -> Result<ListPage<Summary, String>, ApiError> {
        let Self { app, selected, search, paging } = self;
        let caller = &selected.reader.caller;
        let list = match order {
            SinceOrder::OldestFirst => OLDEST_STATUSES_LIST,
            SinceOrder::NewestFirst => NEWEST_STATUSES_LIST,
        };
        let after = paging.after(list, |name| {
            let (since, artifact) = name.split_once(' ')?;
            Some((UnixNanos::new(since.parse().ok()?), ArtifactId::parse(artifact).ok()?))
        })?;
        let matches = |id: &str| search.matches(id);
        let start = (order, after.as_ref());
        let read = || app.projections.list_by_since(&caller.tenant, filter, matches, start, paging.limit());
        let page = app.requests.turns.run(caller, read).await??;
        let page = page.ok_or_else(|| ApiError::bad_request("order", TOO_MANY))?;
        Ok(with_next(page, |(since, artifact)| page::encode(list, &format!("{} {artifact}", since.get()))))
    }

    async fn by_attribute(
        &self,
        filter: ListFilter<'_>,
        name: &AttributeName,
        direction: SortDirection,
    ) -> Result<ListPage<Summary, String>, ApiError> {
        let Self { app, selected, search, paging } = self;
        let caller = &selected.reader.caller;
        let list = match direction {
            SortDirection::Ascending => ASCENDING_VALUES_LIST,
            SortDirection::Descending => DESCENDING_VALUES_LIST,
        };
        let after = paging.after(list, |name| {
            let (key, artifact) = name.split_once(' ')?;
            Some((SortKey(BASE64URL_NOPAD.decode(key.as_bytes()).ok()?), ArtifactId::parse(artifact).ok()?))
        })?;
        let matches = |id: &str| search.matches(id);
        let (artifacts, order) = ((&caller.tenant, filter), (name, direction));
        let read = || app.projections.list_by_attribute(artifacts, matches, order, after.as_ref(), paging.limit());
        let page = app.requests.turns.run(caller, read).await??;
        let page = page.ok_or_else(|| ApiError::bad_request("order", TOO_MANY))?;
        Ok(with_next(page, |(key, artifact)| {
            page::encode(list, &format!("{} {artifact}", BASE64URL_NOPAD.encode(&key.0)))
        }))
    }
}

fn with_next<Start>(page: ListPage<Summary, Start>, encode: impl FnOnce(Start) -> String) -> ListPage<Summary, String> {
    ListPage { items: page.items, next: page.next.map(encode), unknown: page.unknown }
}

fn summary(summary: Summary) -> ProjectionSummary {
    let token = summary.token.to_text();
    ProjectionSummary {
        artifact_id: summary.artifact.into(),
        group: status_group(summary.winner.status.as_str()),
        since: summary.winner.since().to_text(),
        status: summary.winner.status.into(),
        attributes: summary.metadata.attributes_json(),
        title: summary.metadata.title.map(String::from),
        url: summary.metadata.url.map(String::from),
        transition_id: summary.winner.transition.into(),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
    }
}
