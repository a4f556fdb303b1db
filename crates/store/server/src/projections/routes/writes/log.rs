//! `GET /writes`.

use axum::response::Response;
use http::HeaderMap;
use plimsoll_storage::projection::LogOrder;
use plimsoll_wire::http::v1::WritePage;

use super::place::{position_of, sequence_at};
use super::reader::Reader;
use super::selection::{self, Filters};
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query};
use crate::http::page::{self, List, Paging};
use crate::http::response::cacheable_json;
use crate::{parameters, problems};

const NEWEST_WRITES_LIST: List = List::with_letter(b'u');
const OLDEST_WRITES_LIST: List = List::with_letter(b'w');

parameters! {
    pub(super) struct Order in Query {
        /// `oldest` is the default. With `newest`, the write that this node has stored or changed last comes first.
        #[param(value_type = Option<String>, pattern = "^(oldest|newest)$")]
        order: Option<LogOrder> = log_order,
    }
}

fn log_order(text: &str) -> Result<LogOrder, &'static str> {
    match text {
        "oldest" => Ok(LogOrder::OldestFirst),
        "newest" => Ok(LogOrder::NewestFirst),
        _ => Err("must be oldest or newest"),
    }
}

problems! {
    pub(super) OfLog: PositionGone;
}

/// List writes
///
/// The tenant's transitions and deletions, in the order in which this node has stored them. A write that is
/// repeated, undone or erased moves to the end. A page can have fewer than `limit` items, or none, and still have a next one, which only the
/// same node can give.
///
/// A transition is also listed if a repeat that matches has given it an earlier time, or resolved one of its refs. With
/// `author`, a write is also listed if that author has undone, redone or erased it between `since` and `until`.
#[utoipa::path(
    get,
    path = "/writes",
    tag = "writes",
    params(Filters, Order, Paging),
    responses((status = 200, description = "A page of the log.", body = WritePage), OfLog),
)]
pub(super) async fn list_writes(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query((filters, (Order { order }, paging))): Query<(Filters, (Order, Paging))>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let selection = selection::from_query(filters, &reader)?;
    let reader = Reader::new(&app, reader.caller, &headers, &selection)?;
    let order = order.unwrap_or(LogOrder::OldestFirst);
    let list = match order {
        LogOrder::OldestFirst => OLDEST_WRITES_LIST,
        LogOrder::NewestFirst => NEWEST_WRITES_LIST,
    };
    let projections = &app.projections;
    let position = paging.after(list, |text| text.parse().ok())?;
    let reached = position.map(|position| sequence_at(projections, position)).transpose()?;
    let read = || projections.writes(&reader.caller.tenant, &selection, (order, reached), paging.limit());
    let page = app.requests.turns.run(&reader.caller, read).await??;
    Ok(cacheable_json(&WritePage {
        items: page.writes.iter().filter_map(|write| reader.item(write)).collect(),
        next: (!page.is_last).then(|| page::encode(list, &position_of(projections, page.reached).to_string())),
    }))
}
