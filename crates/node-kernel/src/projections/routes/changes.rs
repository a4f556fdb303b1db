//! `GET /projections/changes`: the change feed as server-sent events.
//!
//! The log is the buffer: a stream holds a position and reads on from there when its client has room, so a slow client costs nothing and
//! misses nothing. Every block of the stream has an `id`, also the first one and each heartbeat. So a client that reconnects has a recent
//! position, even if nothing of its tenant has changed for a day. These two are events too, of the name `position`: there are readers that
//! pass over a block which is none, and its `id` with it. One more follows the last change of a burst, once all members have promised its
//! time: with that position, no other member repeats the burst.
//!
//! Each `position` event also says how current its reader is. So heartbeats are sent between changes too, and one is sent early when the
//! freshness changes.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::{HeaderMap, HeaderName};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::status_group;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::Progress;
use plimsoll_store::error::ReadError;
use plimsoll_store::projection::{Bookmark, Change, Changes, Interest};
use plimsoll_wire::http::v1;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::listing::Prefix;
use super::reader_progress::ReaderProgress;
use super::stream_lag::{FeedEnd, StreamLag};
use crate::http::app::{App, stopped};
use crate::http::concurrency_limits::Permit;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, any_text};
use crate::http::freshness::{self, millis_rounded_up};
use crate::http::response::event_stream;
use crate::http::scopes::Need;
use crate::parameters;
use crate::problems;
use crate::projections::plane::ProjectionPlane;

/// Clients give up on a stream after two and a half heartbeats, and must tell their readers within 15 s. All streams of a node send their
/// heartbeats at the same ticks, and so share their wakeups.
const HEARTBEAT: Duration = Duration::from_secs(4);

/// Between two looks at the feed where little happens, and between two pages of a backlog.
const PAGE_PAUSE: Duration = Duration::from_millis(10);

/// Between two looks under a load of writes. A page then names each artifact once for many changes, and the number of
/// streams does not multiply with that of writes.
const BUSY_PAUSE: Duration = Duration::from_millis(50);

/// Between two pages of which the reader has seen everything at another member.
const SKIPPING_PAUSE: Duration = Duration::from_millis(1);

/// Between two looks at the closed time, after the last change.
const CLOSING_PAUSE: Duration = Duration::from_millis(500);

/// Changes of the node between two looks that are a load of writes: 1,000 a second and more.
const BUSY_CHANGES: u64 = 10;

static LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

parameters! {
    pub(super) struct Resumption in Query {
        /// The same, for clients that cannot set the header. If both are present, the header counts.
        #[param(pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}(-[0-9]{1,19}-[0-9a-f]{32,})?$")]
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
/// that cannot be sure of that responds with 410, and the client reads the list again.
#[utoipa::path(
    get,
    path = "/projections/changes",
    tag = "projections",
    params(
        ("Last-Event-ID" = Option<String>, Header, pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}(-[0-9]{1,19}-[0-9a-f]{32,})?$",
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
    ProjectionReader(caller): ProjectionReader,
    State(plane): State<Arc<ProjectionPlane>>,
    Query((resumption, Prefix { prefix })): Query<(Resumption, Prefix)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let end = FeedEnd::now(app.projections.position().sequence);
    let reader = ReaderProgress::begin(&app, bookmark(&headers, &resumption)?.as_ref())?;
    if *app.stopping.borrow() {
        return Err(ApiError::stopping());
    }
    if let Some(failure) = app.projections.failure() {
        return Err(ReadError::Failed(failure).into());
    }
    let revoked = app.access.revoked(&headers, Need::READ_PROJECTIONS);
    let follower = Follower {
        prefix: prefix.unwrap_or_default(),
        lag: StreamLag::begin(reader.position.sequence, end),
        reader,
        opened_at: Instant::now(),
        has_begun: false,
        unclosed: Some(app.projections.progress().latest),
        heartbeat: Instant::now(),
        freshness_changed: plane.freshness.subscribe(),
        next_look: Instant::now(),
        progress: app.projections.watch_progress(),
        stopping: app.stopping.clone(),
        _permit: app.requests.limits.event_streams.acquire_as(&caller)?,
        tenant: caller.tenant,
        app,
    };
    Ok(event_stream(Body::from_stream(follower.blocks().take_until(revoked))))
}

fn bookmark(headers: &HeaderMap, query: &Resumption) -> Result<Option<Bookmark>, ApiError> {
    let (name, text) = match headers.get(&LAST_EVENT_ID) {
        Some(value) => ("last-event-id", value.to_str().unwrap_or("not ASCII")),
        None => ("last_event_id", query.last_event_id.as_deref().unwrap_or_default()),
    };
    match text {
        "" => Ok(None),
        text => text.parse().map(Some).map_err(|error| ApiError::bad_request(name, error)),
    }
}

struct Follower {
    app: App,
    tenant: TenantId,
    prefix: String,
    reader: ReaderProgress,
    lag: StreamLag,
    opened_at: Instant,
    /// Whether the first position was sent.
    has_begun: bool,
    /// The stamp of the latest change that was sent, until the client has a position with which no member repeats it.
    unclosed: Option<UnixNanos>,
    /// When the next `position` event is due.
    heartbeat: Instant,
    freshness_changed: watch::Receiver<()>,
    next_look: Instant,
    progress: watch::Receiver<Progress>,
    stopping: watch::Receiver<bool>,
    _permit: Permit,
}

/// What a follower does next.
enum FeedAction {
    Look,
    Send(String),
    End,
}

impl Follower {
    fn blocks(self) -> impl Stream<Item = Result<Bytes, ReadError>> + Send {
        stream::try_unfold(self, |mut follower| async {
            let block = follower.next_block().await;
            let block = block
                .inspect_err(|error| tracing::error!(%error, "cannot read the change feed: an event stream ends"))?;
            Ok(block.map(|text| (Bytes::from(text), follower)))
        })
    }

    async fn next_block(&mut self) -> Result<Option<String>, ReadError> {
        loop {
            let is_first = !std::mem::replace(&mut self.has_begun, true);
            let action = if is_first { FeedAction::Send(self.position_event()) } else { self.step().await? };
            match action {
                FeedAction::Look => {}
                FeedAction::End => return Ok(None),
                FeedAction::Send(text) => return Ok(Some(text)),
            }
        }
    }

    async fn step(&mut self) -> Result<FeedAction, ReadError> {
        tokio::select! {
            biased;
            () = stopped(&mut self.stopping) => return Ok(FeedAction::End),
            () = sleep_until(self.next_look) => {}
        }
        if self.progress.borrow_and_update().failure.is_some() {
            return Ok(FeedAction::End);
        }
        let before = self.reader.position;
        let end = FeedEnd::now(self.app.projections.position().sequence);
        let interest =
            Interest { tenant: &self.tenant, prefix: &self.prefix, seen: self.reader.seen_elsewhere.as_ref() };
        let page = self.app.projections.changes(interest, before).await?;
        self.next_look = Instant::now() + self.pause_after(&page);
        let mut text: String = page.artifacts.iter().map(|change| self.change_event(change)).collect();
        self.unclosed = self.unclosed.max(page.artifacts.iter().map(|change| change.token.stamp.time).max());
        self.reader.advance(&self.app, &page);
        let ends_later = page.artifacts.last().is_some_and(|last| last.position != page.next);
        let is_closed = self.unclosed.is_some_and(|time| self.reader.has_closed(&self.app, time) == Some(true));
        let was_catching_up = self.lag.is_catching_up();
        self.lag.advance(page.next.sequence, end);
        let has_caught_up = was_catching_up && !self.lag.is_catching_up();
        let is_due = self.heartbeat <= Instant::now() || self.freshness_changed.borrow().has_changed();
        if ends_later || is_closed || has_caught_up || is_due {
            text.push_str(&self.position_event());
        }
        Ok(match text.is_empty() {
            false => FeedAction::Send(text),
            true if page.next == before => self.sleep().await,
            true => FeedAction::Look,
        })
    }

    fn change_event(&self, change: &Change) -> String {
        let version = change.token.to_text();
        let is_retired = change.status.is_none();
        let data = v1::Change {
            artifact_id: change.artifact.to_string(),
            committed_version: (!is_retired).then(|| version.clone()),
            status: change.status.as_ref().map(ToString::to_string),
            group: change.status.as_ref().map(|status| status_group(status.as_str())),
            since: change.since.map(UnixNanos::to_text),
            title: change.metadata.title.as_ref().map(ToString::to_string),
            url: change.metadata.url.as_ref().map(ToString::to_string),
            retired_version: is_retired.then_some(version),
        };
        let data = serde_json::to_string(&data).expect("texts are JSON");
        format!("id: {}\nevent: change\ndata: {data}\n\n", self.reader.bookmark(&self.app, change.position))
    }

    fn position_event(&mut self) -> String {
        self.unclosed.take_if(|time| self.reader.has_closed(&self.app, *time) == Some(true));
        self.heartbeat = self.app.clock.ticker().next_tick(HEARTBEAT);
        self.freshness_changed.mark_unchanged();
        let data = v1::FeedHeartbeat {
            heartbeat_ms: Some(millis_rounded_up(HEARTBEAT)),
            elapsed_ms: Some(millis_rounded_up(self.opened_at.elapsed())),
            freshness: Some(self.lag.freshness(&freshness::of_node(&self.app))),
        };
        let data = serde_json::to_string(&data).expect("texts and numbers are JSON");
        format!("id: {}\nevent: position\ndata: {data}\n\n", self.reader.bookmark(&self.app, self.reader.position))
    }

    /// The pause after a page. It is short for a follower that lags, so that it does not fall back further.
    fn pause_after(&self, page: &Changes) -> Duration {
        let is_busy = page.next.sequence.saturating_sub(self.reader.position.sequence) >= BUSY_CHANGES;
        let is_behind = page.next.sequence < self.app.projections.position().sequence;
        match (is_busy, is_behind) {
            (_, true) if page.artifacts.is_empty() && self.reader.seen_elsewhere.is_some() => SKIPPING_PAUSE,
            (true, false) => BUSY_PAUSE,
            _ => PAGE_PAUSE,
        }
    }

    /// Waits until there may be something to send. The end comes first, so that a busy feed cannot hide it.
    async fn sleep(&mut self) -> FeedAction {
        let is_closing = self.unclosed.is_some_and(|time| self.reader.has_closed(&self.app, time) == Some(false));
        let until = if is_closing { self.heartbeat.min(Instant::now() + CLOSING_PAUSE) } else { self.heartbeat };
        tokio::select! {
            biased;
            () = stopped(&mut self.stopping) => FeedAction::End,
            moved = self.progress.changed() => if moved.is_ok() { FeedAction::Look } else { FeedAction::End },
            Ok(()) = self.freshness_changed.changed() => {
                self.heartbeat = Instant::now();
                FeedAction::Look
            }
            () = sleep_until(until) => FeedAction::Look,
        }
    }
}
