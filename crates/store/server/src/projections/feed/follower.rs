//! One open change feed: what it sends next, and when.
//!
//! Every block has an `id`, even the first one and each heartbeat. So a client that reconnects has a recent position, even if nothing of its
//! tenant has changed for a day. These two are events too, of the name `position`: some readers skip a block that is no event, and its `id`
//! with it. One more follows the last change of a burst, once all members have promised its time: with that position, no other member
//! repeats the burst.
//!
//! Each `position` event also says how current its reader is. So heartbeats are sent between changes too, and one is sent early when the
//! freshness changes.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::coverage::{self, Mark};
use plimsoll_domain::id::ClusterId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::ReadError;
use plimsoll_wire::http::v1;
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};

use super::audience::Channel;
use super::filter::Filter;
use super::reader_progress::ReaderProgress;
use super::round::{Missing, Query, Round};
use super::source::{Source, Tip};
use super::stream_lag::StreamLag;
use crate::http::app::App;
use crate::http::concurrency_limits::Permit;
use crate::http::freshness::{self, millis_rounded_up};
use crate::projections::lost::Authors;

/// Clients give up on a stream after two and a half heartbeats, and must tell their readers within 15 s.
const HEARTBEAT: Duration = Duration::from_secs(4);

/// This many feeds send their heartbeats at the same tick, and share a wake-up. The next ones are a step later, so that no post waits
/// behind thousands of heartbeats.
const FEEDS_PER_PHASE: usize = 256;
const PHASE_STEP: Duration = Duration::from_millis(100);
const PHASES: usize = 40;

/// An early heartbeat is not sent sooner than this after the last one, unless the freshness has changed.
const HEARTBEAT_PAUSE_MIN: Duration = Duration::from_millis(250);

/// Between two looks at the closed time, after the last change.
const CLOSING_PAUSE: Duration = Duration::from_millis(500);

/// After this time only heartbeats look at it: no time is closed while a member is down.
const CLOSING_TIME_MAX: Duration = Duration::from_secs(15);

pub(crate) struct Follower {
    source: Arc<Source>,
    channel: Arc<Channel>,
    /// Signals that there may be something to send.
    news: watch::Receiver<()>,
    reader: ReaderProgress,
    authors: Authors,
    /// `None` while the feed waits for news.
    round: Option<Round>,
    /// Whether this round reads only when it has the tenant's turn.
    is_behind: bool,
    lag: StreamLag,
    /// A callback can move a fact of the first round past its end. The backlog then lasts up to this sequence.
    backlog_end: Option<u64>,
    /// The latest change that was sent, until the client has a position with which no member repeats it.
    unclosed: Option<Unclosed>,
    /// When the next `position` event is due.
    heartbeat: Instant,
    phase: Duration,
    /// As of the last `position` event.
    verdict_changes: u64,
    /// One timer for all waits, because most of them end by news, and have the same deadline.
    timer: Pin<Box<Sleep>>,
    _permit: Permit,
}

#[derive(Clone, Copy)]
struct Unclosed {
    stamp: UnixNanos,
    sent_at: Instant,
    check_at: Instant,
}

impl Follower {
    pub(crate) fn new(
        source: &Arc<Source>,
        filter: Filter,
        reader: ReaderProgress,
        authors: Authors,
        permit: Permit,
    ) -> Self {
        let now = Instant::now();
        let app = &source.app;
        let stamp = app.projections.progress().latest;
        let phase = app.requests.limits.change_feeds.in_use() / FEEDS_PER_PHASE % PHASES;
        let (channel, news) = source.subscribe(filter);
        Self {
            channel,
            news,
            // The source's tip may be older than what the reader has read elsewhere at this node.
            round: Some(Round::up_to(Tip::at_end(app))),
            is_behind: reader.has_backlog(),
            lag: StreamLag { opened_at: now, complete_as_of: (!reader.has_backlog()).then_some(now) },
            backlog_end: None,
            reader,
            authors,
            unclosed: Some(Unclosed { stamp, sent_at: now, check_at: now + CLOSING_PAUSE }),
            heartbeat: now,
            phase: PHASE_STEP * u32::try_from(phase).unwrap_or_default(),
            verdict_changes: 0,
            timer: Box::pin(sleep_until(now)),
            _permit: permit,
            source: Arc::clone(source),
        }
    }

    /// The body of the response. It ends when the store fails.
    pub(crate) fn blocks(mut self) -> impl Stream<Item = Result<Bytes, ReadError>> + Send {
        let mut first = String::new();
        self.add_position_event(&mut first);
        let rest = stream::try_unfold(Box::new(self), async |mut follower| {
            Ok::<_, ReadError>(follower.next_block().await?.map(|block| (block, follower)))
        });
        let rest =
            rest.inspect_err(|error| tracing::error!(%error, "cannot read the change feed: an event stream ends"));
        stream::iter([Ok(Bytes::from(first))]).chain(rest)
    }

    async fn next_block(&mut self) -> Result<Option<Bytes>, ReadError> {
        loop {
            self.wait().await;
            if self.source.app.projections.progress().failure.is_some() {
                return Ok(None);
            }
            let text = self.step().await?;
            if !text.is_empty() {
                return Ok(Some(Bytes::from(text)));
            }
        }
    }

    /// Waits until there may be something to send.
    async fn wait(&mut self) {
        if self.round.is_some() {
            return tokio::task::coop::consume_budget().await;
        }
        let deadline = self.closing_check().map_or(self.heartbeat, |check| check.min(self.heartbeat));
        if self.timer.deadline() != deadline {
            self.timer.as_mut().reset(deadline);
        }
        // The order does not matter: both have the same effect.
        tokio::select! {
            biased;
            Ok(()) = self.news.changed() => {}
            () = self.timer.as_mut() => {}
        }
    }

    /// Returns the events that are due, which may be none.
    async fn step(&mut self) -> Result<String, ReadError> {
        let was_catching_up = self.lag.is_catching_up();
        if self.round.is_none() {
            self.news.mark_unchanged();
            self.round = self.pass_quiet_part().map(Round::up_to);
        }
        let mut text = if self.is_behind {
            // Boxed, so that idle feeds need no room for it.
            Box::pin(self.read_in_turn()).await?
        } else {
            let tip = *self.source.tip.read();
            self.read_cache(tip).unwrap_or_default()
        };
        if let Some(round) = self.round.take_if(|round| self.reader.position.sequence >= round.end.sequence) {
            self.is_behind = false;
            self.backlog_end.get_or_insert(round.moved_up_to);
            self.reach(round.end.complete_as_of);
            self.pass_quiet_part();
        }

        let now = Instant::now();
        let has_caught_up = was_catching_up && !self.lag.is_catching_up();
        let verdict_changes = self.source.verdict_changes.load(Ordering::SeqCst);
        let is_due = self.heartbeat <= now || self.verdict_changes != verdict_changes || has_caught_up;
        if is_due || self.closing_check().is_some_and(|check| check <= now) {
            self.reader.update_seen(&self.source.app);
            if let Some(unclosed) = &mut self.unclosed {
                unclosed.check_at = now + CLOSING_PAUSE;
            }
        }
        if is_due || self.is_closed() == Some(true) {
            self.add_position_event(&mut text);
        }
        Ok(text)
    }

    /// Moves to the source's tip if no change on the way matches the filter. Otherwise it returns the tip, as the end of the next round.
    fn pass_quiet_part(&mut self) -> Option<Tip> {
        let tip = *self.source.tip.read();
        if self.reader.position.sequence < self.channel.last_change.load(Ordering::SeqCst) {
            return Some(tip);
        }
        self.reader.advance(tip.sequence, tip.moved_up_to);
        self.reach(tip.complete_as_of);
        None
    }

    /// The stream has passed all that the log had at this time.
    fn reach(&mut self, time: Instant) {
        if self.backlog_end <= Some(self.reader.position.sequence) {
            self.lag.reach(time);
        }
    }

    /// Loads what the cache lacks. It gives up waiting for its turn when a heartbeat is due.
    async fn read_in_turn(&mut self) -> Result<String, ReadError> {
        let turn = Arc::clone(&self.channel.turn).lock_owned();
        let Ok(_turn) = timeout_at(self.heartbeat, turn).await else { return Ok(String::new()) };
        // It stays the same during the loads, so that constant changes cannot keep outdating them.
        let tip = *self.source.tip.read();
        loop {
            match self.read_cache(tip) {
                Ok(text) => return Ok(text),
                Err(Missing::Log { after }) => {
                    coverage::hit(Mark::FeedSegmentReloaded);
                    self.source.load_log(after).await?;
                    tokio::task::yield_now().await;
                }
                Err(Missing::States(serials)) => self.source.load_states(serials).await?,
            }
        }
    }

    /// The next events of the round. It fails only if the reader cannot move at all.
    fn read_cache(&mut self, tip: Tip) -> Result<String, Missing> {
        let Some(round) = &mut self.round else { return Ok(String::new()) };
        let source = &self.source;
        let mut sizes = source.sizes;
        sizes.block_bytes = source.app.requests.response_memory.small_frame_bytes().unwrap_or(sizes.block_bytes);
        let cache = source.cache.read();
        let filter = &self.channel.filter;
        let block =
            round.read(&Query { cache: &cache, sizes, tip, filter, reader: &self.reader, authors: self.authors });
        let events_sent = if self.is_behind { &source.events_behind } else { &source.events_live };
        events_sent.fetch_add(block.events.len() as u64, Ordering::Relaxed);
        self.is_behind |= block.missing.is_some();
        if let Some(missing) = block.missing.filter(|_| block.up_to == self.reader.position.sequence) {
            return Err(missing);
        }
        self.reader.advance(block.up_to, block.moved_up_to);
        let mut text = String::with_capacity(block.bytes);
        if let Some(stamp) = block.latest_stamp {
            self.reader.change_events(&source.app, &block.events, &mut text);
            let now = Instant::now();
            let unclosed = self.unclosed.get_or_insert(Unclosed { stamp, sent_at: now, check_at: now + CLOSING_PAUSE });
            unclosed.stamp = unclosed.stamp.max(stamp);
            unclosed.sent_at = now;
        }
        Ok(text)
    }

    /// Whether other members would skip all changes that were sent. `None` if that is not in question.
    fn is_closed(&self) -> Option<bool> {
        self.reader.has_closed(&self.source.app, self.unclosed?.stamp)
    }

    /// When to look at the closed time again, before the next heartbeat.
    fn closing_check(&self) -> Option<Instant> {
        let unclosed = self.unclosed.filter(|_| self.is_closed() == Some(false))?;
        (unclosed.check_at <= unclosed.sent_at + CLOSING_TIME_MAX).then_some(unclosed.check_at)
    }

    fn add_position_event(&mut self, text: &mut String) {
        if self.is_closed() == Some(true) {
            self.unclosed = None;
        }
        self.verdict_changes = self.source.verdict_changes.load(Ordering::SeqCst);
        let node = freshness::of_node(&self.source.app);
        let end = Tip::at_end(&self.source.app);
        if self.round.is_none() && self.reader.position.sequence >= end.sequence {
            self.reach(end.complete_as_of);
        }
        self.heartbeat = self.next_tick();
        if let Some(current_for) = self.lag.current_for(&node) {
            self.heartbeat = self.heartbeat.min(Instant::now() + current_for.max(HEARTBEAT_PAUSE_MIN));
        }
        let heartbeat = v1::FeedHeartbeat {
            time: self.source.app.clock.time().to_text(),
            heartbeat_ms: millis_rounded_up(HEARTBEAT),
            elapsed_ms: millis_rounded_up(self.lag.opened_at.elapsed()),
            freshness: self.lag.freshness(&node),
            catching_up: self.lag.is_catching_up() || node.is_catching_up,
            staleness_max_ms: millis_rounded_up(node.staleness_max),
            cluster_id: Some(cluster_id(&self.source.app).to_string()),
        };
        self.reader.position_event(&self.source.app, &heartbeat, text);
    }

    fn next_tick(&self) -> Instant {
        let tick = self.source.app.clock.ticker().next_tick(HEARTBEAT) + self.phase;
        if tick > Instant::now() + HEARTBEAT { tick - HEARTBEAT } else { tick }
    }
}

/// A single node has the id of the cluster that it would found.
fn cluster_id(app: &App) -> ClusterId {
    app.cluster.as_ref().map_or_else(|| ClusterId::new(app.projections.identity().incarnation), Cluster::id)
}
