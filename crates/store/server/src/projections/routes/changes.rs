//! `GET /projections/changes`: the change feed as server-sent events. [`crate::projections::feed`] makes the stream.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use futures_util::StreamExt as _;
use http::{HeaderMap, HeaderName};
use plimsoll_storage::error::ReadError;

use super::filters::Prefix;
use crate::http::app::{App, stopped};
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, any_text};
use crate::http::prefix_access::Reader;
use crate::http::response::event_stream;
use crate::http::scopes::Need;
use crate::parameters;
use crate::problems;
use crate::projections::feed::binding::{Binding, BoundPosition};
use crate::projections::feed::filter::Filter;
use crate::projections::feed::follower::Follower;
use crate::projections::feed::reader_progress::ReaderProgress;
use crate::projections::lost::Authors;
use crate::projections::plane::ProjectionPlane;

static LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

parameters! {
    pub(super) struct Resumption in Query {
        /// The same, for clients that cannot set the header. If both are present, the header counts.
        #[param(pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}(-[0-9]{1,19}-[0-9a-f]{32,})?([.][0-9a-f]{8}){0,2}$")]
        last_event_id: Option<String> = any_text,
    }
}

problems! {
    OfChanges: PositionGone;
}

/// Follow changes
///
/// Server-sent events, one for each artifact that has changed: `id` is a position, `event` is `change`, and `data` is a `Change` as JSON.
/// Several changes of one artifact can be combined into one event. The stream starts now, or after the position in `Last-Event-ID`, which
/// the `EventSource` of a browser sends when it reconnects. The first event, and the heartbeat every 4 seconds, have the type `position`
/// and a `FeedHeartbeat` as `data`. A position is valid at every member: another member may repeat changes, and leaves none out. A node
/// that cannot be sure of that responds with 410, and the client reads the list again. So does every node if the tenant, the prefixes
/// of the token or `prefix` have changed since the position.
#[utoipa::path(
    get,
    path = "/projections/changes",
    tag = "projections",
    params(
        ("Last-Event-ID" = Option<String>, Header, pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}(-[0-9]{1,19}-[0-9a-f]{32,})?([.][0-9a-f]{8}){0,2}$",
            description = "The `id` of the last event that the client has received."),
        Resumption,
        Prefix,
    ),
    responses(
        (status = 200, description = "The stream. It ends when the node stops, or its disk fails or hangs.", body = String,
            content_type = "text/event-stream"),
        OfChanges,
    ),
)]
pub(super) async fn get_changes(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    State(plane): State<Arc<ProjectionPlane>>,
    Query((resumption, Prefix { prefix })): Query<(Resumption, Prefix)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let prefix = prefix.unwrap_or_default();
    reader.check_prefix(&prefix)?;
    let binding = Binding::of(&reader, &prefix);
    let Reader { caller, readable } = reader;
    let progress = match position(&headers, &resumption)? {
        Some(position) if position.is_from_before_upgrade() => ReaderProgress::after_upgrade(&app, &position.bookmark)?,
        Some(position) => ReaderProgress::after(&app, binding.check(&position)?)?,
        None => ReaderProgress::now(&app),
    };
    if *app.stopping.borrow() {
        return Err(ApiError::stopping());
    }
    if let Some(failure) = app.projections.failure() {
        return Err(ReadError::Failed(failure).into());
    }
    let permit = app.requests.limits.change_feeds.acquire_as(&caller)?;
    let revoked = app.access.revoked(&headers, Need::READ_PROJECTIONS);
    let mut stopping = app.stopping.clone();
    let authors = Authors::for_caller(&caller);
    let filter = Filter::new(caller.tenant, &readable.below(&prefix));
    let follower = Follower::new(&plane.feed, filter, progress.bound_to(binding), authors, permit);
    let blocks = follower.blocks().take_until(revoked).take_until(async move { stopped(&mut stopping).await });
    Ok(event_stream(Body::from_stream(blocks)))
}

fn position(headers: &HeaderMap, query: &Resumption) -> Result<Option<BoundPosition>, ApiError> {
    let (name, text) = match headers.get(&LAST_EVENT_ID) {
        Some(value) => ("last-event-id", value.to_str().unwrap_or("not ASCII")),
        None => ("last_event_id", query.last_event_id.as_deref().unwrap_or_default()),
    };
    match text {
        "" => Ok(None),
        text => text.parse().map(Some).map_err(|error| ApiError::bad_request(name, error)),
    }
}
