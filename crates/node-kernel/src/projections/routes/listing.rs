//! `GET /projections`, and the statuses and groups that it can be filtered by.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::{HeaderMap, Uri};
use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{AttributeFilter, SearchTerm, status_group};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::projection::{AsOf, GroupCount, ListFilter, SinceOrder, Summary};
use plimsoll_wire::http::v1::{NameList, ProjectionPage, ProjectionSummary, StatusGroup, StatusGroups};

use super::accepted_write::updated_at;
use super::past::{PastTime, unknown_past};
use super::position::{AtLeast, PreferWait};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::documented_problems::OfListing;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query, any_text};
use crate::http::page::{self, List, Paging};
use crate::http::prefix_access::Reader;
use crate::http::response::cacheable_json;
use crate::http::search_text::SearchText;
use crate::parameters;
use crate::problems;
use crate::projections::artifact_index::LIST_WAIT_MAX;
use crate::projections::plane::ProjectionPlane;

const NEWEST_STATUSES_LIST: List = List::with_letter(b'n');
const OLDEST_STATUSES_LIST: List = List::with_letter(b'o');
const PROJECTIONS_LIST: List = List::with_letter(b'p');

/// The most spellings that are listed for a group.
const SPELLINGS_MAX: usize = 10;

/// A group can be longer than its status, which has 64 bytes at most: it may end with `(partially)`.
const GROUP_CHARACTERS_MAX: usize = 128;

const TOO_MANY: &str = "cannot be by since for more than 250,000 artifacts: narrow the prefix, or order by id";

parameters! {
    pub(super) struct Filters in Query {
        /// Only artifacts with this status.
        #[param(value_type = Option<String>, min_length = 1, max_length = 64)]
        status: Option<Status> = Status::parse,
        /// Only artifacts whose id contains this text, in any letter case.
        search: Option<String> = any_text,
        /// Only artifacts whose status is in this group, such as `accepted`. Any spelling of the group works too.
        #[param(min_length = 1, max_length = 128)]
        group: Option<String> = group,
        /// Only artifacts whose status is not in this group, such as `removed`.
        #[param(min_length = 1, max_length = 128)]
        except_group: Option<String> = group,
        /// `id` is the default. `since` has the oldest status first, and `-since` the newest. Both are refused for a prefix with over 250,000
        /// artifacts.
        #[param(value_type = Option<String>, pattern = "^(id|since|-since)$")]
        order: Option<Order> = Order::parse,
    }
}

parameters! {
    pub(super) struct Content in Query {
        /// Only artifacts whose id, title or values of attributes contain each word of this text, in any letter case and Unicode form.
        #[param(value_type = Option<String>)]
        text: Option<SearchTerm> = search_term,
        /// `NAME=VALUE`: only artifacts whose attribute has this value, or is a list with it. Numbers and booleans match their JSON. Repeat
        /// the parameter for several conditions, which must all hold.
        #[param(value_type = Option<Vec<String>>)]
        attribute: Vec<AttributeFilter> = AttributeFilter::parse,
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Order {
    Id,
    Since(SinceOrder),
}

impl Order {
    fn parse(text: &str) -> Result<Self, &'static str> {
        match text {
            "id" => Ok(Self::Id),
            "since" => Ok(Self::Since(SinceOrder::OldestFirst)),
            "-since" => Ok(Self::Since(SinceOrder::NewestFirst)),
            _ => Err("must be id, since or -since"),
        }
    }
}

fn group(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || text.chars().count() > GROUP_CHARACTERS_MAX {
        return Err("must have 1 to 128 characters");
    }
    Ok(status_group(text))
}

fn search_term(text: &str) -> Result<SearchTerm, ApiError> {
    Ok(SearchTerm::new(text))
}

parameters! {
    pub(super) struct Prefix in Query {
        /// Only artifacts whose id begins with this text, byte for byte. End it with `/` for a folder: `specs/` leaves out `specs-old/a`.
        prefix: Option<String> = any_text,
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
        Content,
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
    Query((selection, (past, at_least))): Query<(Selection, (PastTime, AtLeast))>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let as_of = past.authorized(&plane, &app, (&reader.caller, &headers))?;
    let scan = list(app.clone(), reader.clone(), selection, as_of);
    let read = plane.scans.respond(&app.projections, question(&reader, &uri), scan);
    at_least.then(&app, (&reader.caller, &headers), read).await
}

/// All that the result depends on. The position only says when to read.
fn question(Reader { caller, readable }: &Reader, uri: &Uri) -> (TenantId, String) {
    let parameters = uri.query().unwrap_or_default().split('&').filter(|parameter| !parameter.starts_with("position="));
    let mut text = format!("{}?{}", uri.path(), Vec::from_iter(parameters).join("&"));
    // Neither an address nor a prefix has a line feed.
    if let Some(prefixes) = readable.to_texts() {
        text.push('\n');
        text.push_str(&prefixes.join("\n"));
    }
    (caller.tenant.clone(), text)
}

type Selection = ((Filters, (Content, Prefix)), Paging);

async fn list(app: App, reader: Reader, selection: Selection, as_of: Option<AsOf>) -> Result<ProjectionPage, ApiError> {
    let Reader { caller, readable } = reader;
    let ((filters, (Content { text, attribute }, Prefix { prefix })), paging) = selection;
    let filter = ListFilter {
        prefix: prefix.as_deref().unwrap_or_default(),
        within: Some(&readable),
        status: filters.status.as_ref(),
        group: filters.group.as_deref(),
        except_group: filters.except_group.as_deref(),
        text: text.as_ref(),
        attributes: &attribute,
        as_of,
    };
    let listing =
        Listing { app: &app, caller: &caller, filter, search: SearchText::new(filters.search.as_deref()), paging };
    match filters.order.unwrap_or(Order::Id) {
        Order::Id => listing.by_id().await,
        Order::Since(order) => listing.by_since(order).await,
    }
}

struct Listing<'a> {
    app: &'a App,
    caller: &'a Caller,
    filter: ListFilter<'a>,
    search: SearchText,
    paging: Paging,
}

impl Listing<'_> {
    async fn by_id(&self) -> Result<ProjectionPage, ApiError> {
        let Self { app, caller, filter, search, paging } = self;
        let after = paging.after(PROJECTIONS_LIST, |name| ArtifactId::parse(name).ok())?;
        let matches = |id: &str| search.matches(id);
        let read = || app.projections.list(&caller.tenant, *filter, matches, after.as_ref(), paging.limit());
        let page = app.requests.turns.run(caller, read).await??;
        Ok(ProjectionPage {
            items: page.items.into_iter().map(summary).collect(),
            next: page.next.map(|artifact| page::encode(PROJECTIONS_LIST, artifact.as_str())),
            unknown: unknown_past(page.unknown),
        })
    }

    async fn by_since(&self, order: SinceOrder) -> Result<ProjectionPage, ApiError> {
        let Self { app, caller, filter, search, paging } = self;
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
        let read = || app.projections.list_by_since(&caller.tenant, *filter, matches, start, paging.limit());
        let page = app.requests.turns.run(caller, read).await??;
        let page = page.ok_or_else(|| ApiError::bad_request("order", TOO_MANY))?;
        Ok(ProjectionPage {
            items: page.items.into_iter().map(summary).collect(),
            next: page.next.map(|(since, artifact)| page::encode(list, &format!("{} {artifact}", since.get()))),
            unknown: unknown_past(page.unknown),
        })
    }
}

/// Count the artifacts by status
///
/// The groups of the statuses that artifacts have now, and the folders below the prefix. A group joins the spellings of one status, such as
/// `Accepted`, `accepted.` and `Accepted (2024-03-01)`. Its rules may change in later releases. Deleted artifacts do not count.
#[utoipa::path(
    get,
    path = "/status-groups",
    tag = "projections",
    params(Content, Prefix, PastTime),
    responses((status = 200, description = "The groups and the folders.", body = StatusGroups), OfListing),
)]
pub(super) async fn list_status_groups(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    State(plane): State<Arc<ProjectionPlane>>,
    Query((content, (Prefix { prefix }, past))): Query<(Content, (Prefix, PastTime))>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let as_of = past.authorized(&plane, &app, (&reader.caller, &headers))?;
    let asked = question(&reader, &uri);
    let scan = count(app.clone(), reader, prefix.unwrap_or_default(), content, as_of);
    plane.scans.respond(&app.projections, asked, scan).await
}

async fn count(
    app: App,
    Reader { caller, readable }: Reader,
    prefix: String,
    content: Content,
    as_of: Option<AsOf>,
) -> Result<StatusGroups, ApiError> {
    let filter = ListFilter {
        prefix: &prefix,
        within: Some(&readable),
        text: content.text.as_ref(),
        attributes: &content.attribute,
        as_of,
        ..ListFilter::default()
    };
    let read = || app.projections.census(&caller.tenant, filter);
    let census = app.requests.turns.run(&caller, read).await??;
    let (folders, deepest_folders) = census.folders.into_iter().map(|folder| (folder.path, folder.deepest)).unzip();
    let item = |GroupCount { group, count, oldest, spellings }| StatusGroup {
        group,
        count,
        since: oldest.to_text(),
        spellings: spellings.into_iter().take(SPELLINGS_MAX).map(String::from).collect(),
    };
    let items = census.groups.into_iter().map(item).collect();
    Ok(StatusGroups {
        items,
        folders,
        deepest_folders,
        complete: census.is_complete,
        unknown: unknown_past(census.unknown),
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

fn summary(summary: Summary) -> ProjectionSummary {
    let token = summary.token.to_text();
    ProjectionSummary {
        artifact_id: summary.artifact.into(),
        group: Some(status_group(summary.winner.status.as_str())),
        since: Some(summary.winner.since().to_text()),
        status: summary.winner.status.into(),
        attributes: summary.metadata.attributes_json(),
        title: summary.metadata.title.map(String::from),
        url: summary.metadata.url.map(String::from),
        transition_id: summary.winner.transition.into(),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
    }
}
