//! `GET /projections`.

use std::borrow::Cow;

use axum::response::{IntoResponse as _, Response};
use data_encoding::BASE64URL_NOPAD;
use http::{HeaderMap, header};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::SortDirection::{Ascending, Descending};
use plimsoll_domain::projection::{ListOrder, OrderKey, SortKey, status_group};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{ListPlace, PageRequest, Row, Summary};
use plimsoll_wire::http::v1::{ProjectionPage, ProjectionSummary};

use super::accepted_write::updated_at;
use super::filter_warnings::FilterCheck;
use super::filters::{Filters, Prefix, Selected, Selecting};
use super::past::{PastTime, unknown_past};
use super::position::AtLeast;
use super::projection::produced_refs;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, prefers_whole_items};
use crate::http::page::{self, List, Paging};
use crate::http::response::{APPLICATION_JSON, CACHE_CONTROL};
use crate::parameters;
use crate::problems;
use crate::projections::lost::{self, Authors};

/// What the JSON of a page begins with.
const BEFORE_ITEMS: &[u8] = br#"{"items":["#;

type EncodeRow = fn(&Row, Authors) -> Cow<'_, [u8]>;

parameters! {
    pub(super) struct Arrangement in Query {
        /// `id`, which is the default, `since`, `title`, `status` or `attribute:NAME`. Each has the lowest value first, and with a `-` before
        /// it the highest: `since` has the oldest status first, and `-since` the newest. Artifacts with equal values go by ascending id,
        /// and those without a value come last.
        #[param(value_type = Option<String>, pattern = "^-?(id|since|title|status|attribute:[^=]+)$")]
        order: Option<ListOrder> = ListOrder::parse,
    }
}

problems! {
    OfProjectionList: PositionGone, NotYetReplicated;
}

/// List artifacts
///
/// All artifacts of the tenant with their statuses, without refs, sorted by the bytes of their ids or by `order`. A page has `limit` items,
/// unless it is the last one or its attributes have reached 512 KiB.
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
        ("Prefer" = Option<String>, Header, example = "wait=5",
            description = "`wait=N`: the longest time to wait for `position`, in seconds, at most 50. `return=representation`: most items \
                also get `produced_refs` and `occurred_at`, unless the request has `as_of`."),
    ),
    responses((status = 200, description = "A page of the list.", body = ProjectionPage), OfProjectionList),
)]
pub(super) async fn list_projections(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query(((selection, (past, at_least)), (arrangement, paging))): Query<(Selecting, (Arrangement, Paging))>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let selected = Selected::new(&app, (reader, &headers), selection, &past)?;
    let order = arrangement.order.unwrap_or(ListOrder::BY_ID);
    let after = paging.after(list_of(&order), |name| decode_place(&order, name))?;
    let request = PageRequest { order, after, limit: paging.limit() };
    let has_refs = prefers_whole_items(&headers) && selected.filter.as_of.is_none();
    let encode = if has_refs { json_with_refs } else { json_without_refs };
    at_least.then(&app, (&selected.caller, &headers), read_page(&app, &selected, &request, encode)).await
}

async fn read_page(
    app: &App,
    selected: &Selected,
    request: &PageRequest,
    encode: EncodeRow,
) -> Result<Response, ApiError> {
    let Selected { caller, filter } = selected;
    let page = app.projections.list(&caller.tenant, filter, request.clone()).await?;
    let mut warnings = Vec::new();
    if request.after.is_none() {
        let mut check = FilterCheck::new(&filter.conditions);
        if let OrderKey::Attribute(name) = &request.order.key {
            let is_ascending = request.order.direction == Ascending;
            check.add_name(name, if is_ascending { "order=attribute:" } else { "order=-attribute:" });
        }
        check.look_at_items(&page.items);
        warnings = check.finish(app, selected).await?;
    }
    let groups = filter.conditions.groups.iter().chain(&filter.conditions.except_groups);
    let without_items = ProjectionPage {
        items: Vec::new(),
        next: page.next.map(|place| page::encode(list_of(&request.order), &encode_place(&request.order, &place))),
        unknown: unknown_past(page.unknown),
        warnings,
        filter_groups: groups.map(|filter| (filter.spelling.clone(), filter.group.clone())).collect(),
    };
    Ok(page_response(&page.items, (encode, Authors::for_caller(caller)), &without_items))
}

/// A row keeps its JSON for later pages, so the rows are joined as bytes.
fn page_response(
    rows: &[impl AsRef<Row>],
    (encode, authors): (EncodeRow, Authors),
    without_items: &ProjectionPage,
) -> Response {
    let rest = serde_json::to_vec(without_items).expect("texts and numbers are JSON");
    let rest = rest.strip_prefix(BEFORE_ITEMS).expect("the items are the first field");
    let rows = Vec::from_iter(rows.iter().map(|row| encode(row.as_ref(), authors)));
    let mut body =
        Vec::with_capacity(BEFORE_ITEMS.len() + rows.iter().map(|row| row.len() + 1).sum::<usize>() + rest.len());
    body.extend(BEFORE_ITEMS);
    for (place, row) in rows.into_iter().enumerate() {
        body.extend((place > 0).then_some(b','));
        body.extend_from_slice(&row);
    }
    body.extend(rest);
    ([(header::CONTENT_TYPE, APPLICATION_JSON), (header::CACHE_CONTROL, CACHE_CONTROL)], body).into_response()
}

/// All readers share the JSON that a row keeps, so a row with authors keeps none.
fn json_without_refs(row: &Row, authors: Authors) -> Cow<'_, [u8]> {
    if row.lost.is_empty() {
        row.encoded(|summary| json_of(&item(summary, Authors::Hidden))).into()
    } else {
        json_of(&item(row, authors)).into()
    }
}

fn json_with_refs(row: &Row, authors: Authors) -> Cow<'_, [u8]> {
    let Some(refs) = &row.refs else { return json_without_refs(row, authors) };
    let occurred_at = row.winner.place.occurred_at().map(UnixNanos::to_text);
    json_of(&ProjectionSummary { occurred_at, produced_refs: Some(produced_refs(refs)), ..item(row, authors) }).into()
}

fn item(summary: &Summary, authors: Authors) -> ProjectionSummary {
    let Summary { artifact, winner, metadata, lost, token } = summary;
    let token = token.to_text();
    ProjectionSummary {
        artifact_id: artifact.as_str().to_owned(),
        group: status_group(winner.status.as_str()),
        since: winner.since().to_text(),
        status: winner.status.as_str().to_owned(),
        attributes: metadata.attributes_json(),
        title: metadata.title.clone().map(String::from),
        url: metadata.url.clone().map(String::from),
        transition_id: winner.transition.as_str().to_owned(),
        updated_at: updated_at(&token).to_owned(),
        committed_version: token,
        lost: lost::decisions(lost, authors),
        occurred_at: None,
        produced_refs: None,
    }
}

fn json_of(item: &ProjectionSummary) -> Vec<u8> {
    let mut json = Vec::with_capacity(512);
    serde_json::to_writer(&mut json, item).expect("texts and numbers are JSON");
    json
}

const fn list_of(order: &ListOrder) -> List {
    match (&order.key, order.direction) {
        (OrderKey::Id, Ascending) => List::with_letter(b'p'),
        (OrderKey::Id, Descending) => List::with_letter(b'P'),
        (OrderKey::Since, Ascending) => List::with_letter(b'o'),
        (OrderKey::Since, Descending) => List::with_letter(b'n'),
        (OrderKey::Title, Ascending) => List::with_letter(b'T'),
        (OrderKey::Title, Descending) => List::with_letter(b'U'),
        (OrderKey::Status, Ascending) => List::with_letter(b'R'),
        (OrderKey::Status, Descending) => List::with_letter(b'S'),
        (OrderKey::Attribute(_), Ascending) => List::with_letter(b'a'),
        (OrderKey::Attribute(_), Descending) => List::with_letter(b'i'),
    }
}

/// A place has only values, and nothing of this node's index, so it is valid at every member.
fn encode_place(order: &ListOrder, ListPlace { key, artifact }: &ListPlace) -> String {
    match order.key {
        OrderKey::Id => artifact.to_string(),
        OrderKey::Since => format!("{} {artifact}", key.to_time(order.direction).unwrap_or_default().get()),
        _ => format!("{} {artifact}", BASE64URL_NOPAD.encode(&key.0)),
    }
}

fn decode_place(order: &ListOrder, name: &str) -> Option<ListPlace> {
    let (key, artifact) = if order.key == OrderKey::Id { ("", name) } else { name.split_once(' ')? };
    let key = match order.key {
        OrderKey::Since => SortKey::of_time(UnixNanos::new(key.parse().ok()?), order.direction),
        _ => SortKey(BASE64URL_NOPAD.decode(key.as_bytes()).ok()?),
    };
    Some(ListPlace { key, artifact: ArtifactId::parse(artifact).ok()? })
}
