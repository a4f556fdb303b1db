//! `GET /projections/changes`: the change feed as server-sent events.
//!
//! The log is the buffer: a stream holds a position and reads on from there when its client has room, so a slow client costs nothing and
//! misses nothing. Every block of the stream has an `id`, also the first one and each heartbeat. So a client that reconnects has a recent
//! position, even if nothing of its tenant has changed for a day. These two are events too, of the name `position`: there are readers that
//! pass over a block which is none, and its `id` with it.

use std::fmt::Write as _;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::{HeaderMap, HeaderName};
use plimsoll_domain::id::TenantId;
use plimsoll_store::Progress;
use plimsoll_store::error::ReadError;
use plimsoll_store::projection::{Changes, Position};
use plimsoll_wire::http::v1::Change;
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::app::{App, stopped};
use crate::http::concurrency_limits::Permit;
use crate::http::documented_problems::OfChanges;
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, any_text, parameters};
use crate::http::response::{HEARTBEAT, event_stream};
use crate::metrics::Open;

/// Between two looks at the feed where little happens, and between two pages of a backlog.
const PAGE_PAUSE: Duration = Duration::from_millis(10);

/// Between two looks under a load of writes. A page then names each artifact once for many changes, and the number of
/// streams does not multiply with that of writes.
const BUSY_PAUSE: Duration = Duration::from_millis(50);

/// Changes of the node between two looks that are a load of writes: 1,000 a second and more.
const BUSY_CHANGES: u64 = 10;

static LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

parameters! {
    pub(super) struct Resumption in Query {
        /// The same, for clients that cannot set the header. If both are present, the header counts.
        #[param(pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}$")]
        last_event_id: Option<String> = any_text,
    }
}

/// Follow changes
///
/// Server-sent events, one for each artifact that has changed: `id` is a position, `event` is `change`, and `data` is a `Change` as JSON.
/// Several changes of one artifact can be combined into one event. The stream starts now, or after the position in `Last-Event-ID`, which
/// the `EventSource` of a browser sends when it reconnects. The first event, and the heartbeat every 15 seconds, have the type `position`
/// and only an `id`. A position is valid for one node: another node responds with 410, and the client reads the list again.
#[utoipa::path(
    get,
    path = "/projections/changes",
    tag = "projections",
    params(
        ("Last-Event-ID" = Option<String>, Header, pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}$",
            description = "The `id` of the last event that the client has received."),
        Resumption,
    ),
    responses(
        (status = 200, description = "The stream. It ends only when the node stops.", body = String,
            content_type = "text/event-stream"),
        OfChanges,
    ),
)]
pub(super) async fn get_changes(
    app: App,
    ProjectionReader(caller): ProjectionReader,
    Query(resumption): Query<Resumption>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let position = match position(&headers, &resumption)? {
        None => app.projections.position(),
        Some(position) if app.projections.knows(position) => position,
        Some(_) => {
            let detail = "the position belongs to another node, or to former data of this one: follow from now on, \
                          and then read the listing";
            return Err(ApiError::new(Kind::PositionGone, detail));
        }
    };
    if *app.stopping.borrow() {
        return Err(ApiError::stopping());
    }
    let revoked = app.access.revoked(&headers);
    let follower = Follower {
        position,
        told: None,
        heartbeat: Instant::now() + HEARTBEAT,
        next_look: Instant::now(),
        progress: app.projections.watch_progress(),
        stopping: app.stopping.clone(),
        _permit: app.requests.limits.event_streams.acquire_as(&caller)?,
        _counted: app.metrics.stream(),
        tenant: caller.tenant,
        app,
    };
    Ok(event_stream(Body::from_stream(follower.blocks().take_until(revoked))))
}

fn position(headers: &HeaderMap, query: &Resumption) -> Result<Option<Position>, ApiError> {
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
    /// The position up to which the feed was read.
    position: Position,
    /// The last position sent to the client.
    told: Option<Position>,
    heartbeat: Instant,
    next_look: Instant,
    progress: watch::Receiver<Progress>,
    stopping: watch::Receiver<bool>,
    _permit: Permit,
    _counted: Open,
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
            let step = match self.told {
                None => FeedAction::Send(String::new()),
                Some(_) => self.step().await?,
            };
            match step {
                FeedAction::Look => {}
                FeedAction::End => return Ok(None),
                FeedAction::Send(mut text) => {
                    if self.told != Some(self.position) || text.is_empty() {
                        let _ = write!(text, "id: {}\nevent: position\ndata: {{}}\n\n", self.position);
                    }
                    self.told = Some(self.position);
                    self.heartbeat = Instant::now() + HEARTBEAT;
                    return Ok(Some(text));
                }
            }
        }
    }

    async fn step(&mut self) -> Result<FeedAction, ReadError> {
        tokio::select! {
            biased;
            () = stopped(&mut self.stopping) => return Ok(FeedAction::End),
            () = tokio::time::sleep_until(self.next_look) => {}
        }
        if self.heartbeat <= Instant::now() {
            return Ok(FeedAction::Send(String::new()));
        }
        self.progress.borrow_and_update();
        let Changes { artifacts, next } = self.app.projections.changes(&self.tenant, self.position).await?;
        self.next_look = Instant::now() + self.pause_after(next);
        if artifacts.is_empty() {
            if next != self.position {
                self.position = next;
                return Ok(FeedAction::Look);
            }
            return Ok(self.sleep().await);
        }
        let mut text = String::new();
        for (artifact, position) in artifacts {
            // A page may be a thousand looks into the engine, none of which has to wait.
            tokio::task::coop::consume_budget().await;
            let cursor = self.app.projections.cursor(&self.tenant, &artifact).await?;
            let committed_version = cursor.map(|cursor| cursor.text.to_string());
            let change = Change { artifact_id: artifact.into(), committed_version };
            let data = serde_json::to_string(&change).expect("texts are JSON");
            let _ = write!(text, "id: {position}\nevent: change\ndata: {data}\n\n");
            self.told = Some(position);
        }
        self.position = next;
        Ok(FeedAction::Send(text))
    }

    /// The pause after a read that reached `next`. It is short for a follower that lags, so that it does not fall back further.
    fn pause_after(&self, next: Position) -> Duration {
        let is_busy = next.sequence.saturating_sub(self.position.sequence) >= BUSY_CHANGES;
        let is_behind = next.sequence < self.app.projections.position().sequence;
        if is_busy && !is_behind { BUSY_PAUSE } else { PAGE_PAUSE }
    }

    /// Waits until there may be something to read. The end comes first, so that a busy feed cannot hide it.
    async fn sleep(&mut self) -> FeedAction {
        tokio::select! {
            biased;
            () = stopped(&mut self.stopping) => FeedAction::End,
            moved = self.progress.changed() => match moved {
                Ok(()) if self.progress.borrow().failure.is_none() => FeedAction::Look,
                _ => FeedAction::End,
            },
            () = tokio::time::sleep_until(self.heartbeat) => FeedAction::Send(String::new()),
        }
    }
}
