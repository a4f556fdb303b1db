//! `GET /writes/feed`: follows the log with long polls. Its positions are those of the change feed, so any member can continue.

use std::pin::pin;
use std::time::Duration;

use axum::response::{IntoResponse as _, Response};
use http::HeaderMap;
use plimsoll_domain::projection::Selection;
use plimsoll_storage::projection::Logged;
use plimsoll_wire::http::v1::{LoggedWrite, WriteFeedPage};
use tokio::time::{Instant, sleep, sleep_until};

use super::log::OfLog;
use super::reader::Reader;
use super::selection::{self, Filters};
use crate::http::app::{App, stopped};
use crate::http::error::ApiError;
use crate::http::extract::{ProjectionReader, Query, preferred_wait};
use crate::http::page::Limit;
use crate::http::response::{PREFERENCE_APPLIED, cacheable_json};
use crate::http::scopes::Need;
use crate::parameters;
use crate::projections::feed::binding::{Binding, BoundPosition};
use crate::projections::feed::reader_progress::ReaderProgress;

/// The least time between two reads that find nothing, so that a waiting follower does not read the log after each write of others.
const PAUSE: Duration = Duration::from_millis(50);

parameters! {
    pub(super) struct Start in Query {
        /// The `position` of the previous response, from any member. Without it, the feed starts at `since`, or else now.
        #[param(value_type = Option<String>, pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}(-[0-9]{1,19}-[0-9a-f]{32,})?([.][0-9a-f]{8}){0,2}$")]
        position: Option<BoundPosition> = str::parse::<BoundPosition>,
        /// The maximum number of writes. The default is 1,000.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

/// Follow writes
///
/// Delivers every selected transition and deletion at least once, and again when it changes. Unlike the change feed,
/// it skips no status. Send the same selection with each request. Another member may repeat writes, and leaves none out. A node that cannot
/// be sure of that responds with 410. So does every node if the tenant, the prefixes of the token or `prefix` have changed since the position.
#[utoipa::path(
    get,
    path = "/writes/feed",
    tag = "writes",
    params(
        Filters,
        Start,
        ("Prefer" = Option<String>, Header, example = "wait=15",
            description = "`wait=N`: the longest time to wait for a write after `position`, in seconds, at most 50."),
    ),
    responses(
        (status = 200, description = "The next writes, if there are any.", body = WriteFeedPage,
            headers(("Preference-Applied" = String, description = "The granted wait, if one was requested."))),
        OfLog,
    ),
)]
pub(super) async fn follow_writes(
    app: App,
    ProjectionReader(reader): ProjectionReader,
    Query((filters, Start { position, limit })): Query<(Filters, Start)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let selection = selection::from_query(filters, &reader)?;
    let binding = Binding::of(&reader, &selection.prefix);
    let reader = Reader::new(&app, reader.caller, &headers, &selection)?;
    let progress = match (&position, selection.since) {
        (Some(position), _) => ReaderProgress::after(&app, binding.check(position)?)?,
        (None, Some(since)) => ReaderProgress::since(&app, since),
        (None, None) => ReaderProgress::now(&app),
    };
    let progress = progress.bound_to(binding);
    // A first request does not wait. If its response were lost, the next would start later, and miss the writes in between.
    let wait = position.and_then(|_| preferred_wait(&headers));
    let mut follower = Follower { app: &app, reader, selection, limit: Limit::or_max(limit), progress };
    let items = match wait {
        Some(wait) => follower.wait_for_writes(&headers, wait.deadline()).await?,
        None => follower.read().await?.items,
    };
    follower.progress.update_seen(&app);
    let page = WriteFeedPage { items, position: follower.progress.bookmark(&app) };
    Ok((wait.map(|wait| [(PREFERENCE_APPLIED, wait.applied())]), cacheable_json(&page)).into_response())
}

struct Follower<'a> {
    app: &'a App,
    reader: Reader,
    selection: Selection,
    limit: usize,
    progress: ReaderProgress,
}

struct Read {
    items: Vec<LoggedWrite>,
    is_at_end: bool,
}

impl Follower<'_> {
    async fn wait_for_writes(&mut self, headers: &HeaderMap, deadline: Instant) -> Result<Vec<LoggedWrite>, ApiError> {
        let app = self.app;
        let _permit = app.requests.limits.event_streams.acquire_as(&self.reader.caller)?;
        let mut log = app.projections.watch_progress();
        let mut stopping = app.stopping.clone();
        let mut revoked = pin!(app.access.revoked(headers, Need::READ_PROJECTIONS));
        loop {
            let Read { items, is_at_end } = self.read().await?;
            if !items.is_empty() {
                return Ok(items);
            }
            let reached = self.progress.sequence();
            let has_grown = async {
                if is_at_end {
                    sleep(PAUSE).await;
                    return log.wait_for(|log| log.durable > reached).await.is_ok();
                }
                true
            };
            tokio::select! {
                biased;
                () = stopped(&mut stopping) => return Err(ApiError::stopping()),
                refusal = &mut revoked => return Err(refusal),
                () = sleep_until(deadline) => return Ok(items),
                has_grown = has_grown => if !has_grown { return Err(ApiError::stopping()) },
            }
        }
    }

    async fn read(&mut self) -> Result<Read, ApiError> {
        let Self { app, reader, selection, limit, progress } = self;
        let after = progress.sequence();
        let read = || app.projections.writes_after(&reader.caller.tenant, selection, after, *limit);
        let page = app.requests.turns.run(&reader.caller, read).await??;
        let is_new = |write: &&Logged| !progress.has_seen_fact(write.sequence, write.fact.first, write.fact.last);
        let items = page.writes.iter().filter(is_new).filter_map(|write| reader.item(write)).collect();
        progress.advance(page.reached, page.moved_up_to);
        progress.update_seen(app);
        Ok(Read { items, is_at_end: page.is_last })
    }
}
