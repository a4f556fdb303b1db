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
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, stream};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::error::ReadError;
use plimsoll_store::projection::Interest;
use plimsoll_wire::http::v1;
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};

use super::backlog::Page;
use super::channel::BLOCK_BYTES;
use super::reader_progress::ReaderProgress;
use super::shared::{SharedFeed, Subscription};
use super::stream_lag::{FeedEnd, StreamLag};
use crate::http::app::App;
use crate::http::concurrency_limits::Permit;
use crate::http::freshness::{self, millis_rounded_up};

/// Clients give up on a stream after two and a half heartbeats, and must tell their readers within 15 s.
const HEARTBEAT: Duration = Duration::from_secs(4);

/// This many feeds send their heartbeats at the same tick, and share a wake-up. The next ones are a step later, so that no post waits
/// behind thousands of heartbeats.
const FEEDS_PER_PHASE: usize = 256;
const PHASE_STEP: Duration = Duration::from_millis(100);
const PHASES: usize = 40;

/// An early heartbeat is not sent sooner than this after the last one, unless the freshness has changed.
const HEARTBEAT_PAUSE_MIN: Duration = Duration::from_millis(250);

/// Between two pages of a backlog.
const PAGE_PAUSE: Duration = Duration::from_millis(10);

/// Between two pages of which the reader has seen everything at another member.
const SKIPPING_PAUSE: Duration = Duration::from_millis(1);

/// Between two looks at the closed time, after the last change.
const CLOSING_PAUSE: Duration = Duration::from_millis(500);

/// After this time only heartbeats look at it: no time is closed while a member is down.
const CLOSING_TIME_MAX: Duration = Duration::from_secs(15);

pub(crate) struct Follower {
    app: App,
    subscription: Subscription,
    reader: ReaderProgress,
    /// The page of which a part was sent. Only the backlog keeps it, so a reader that stalls holds no page.
    unfinished: Weak<Page>,
    pace: Pace,
    lag: StreamLag,
    opened_at: Instant,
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    /// There may be more to send, and the next step is at this time.
    Backlog(Instant),
    /// The next step waits for the channel, or for a heartbeat.
    UpToDate,
}

#[derive(Clone, Copy)]
struct Unclosed {
    stamp: UnixNanos,
    sent_at: Instant,
    check_at: Instant,
}

impl Follower {
    pub(crate) fn new(
        app: App,
        feed: &Arc<SharedFeed>,
        (tenant, prefix): (TenantId, String),
        reader: ReaderProgress,
        permit: Permit,
    ) -> Self {
        let now = Instant::now();
        let subscription = feed.subscribe(&app, tenant, prefix);
        let stamp = app.projections.progress().latest;
        let phase = app.requests.limits.change_feeds.in_use() / FEEDS_PER_PHASE % PHASES;
        Self {
            subscription,
            unfinished: Weak::new(),
            pace: Pace::Backlog(now),
            lag: StreamLag::begin(reader.position.sequence, FeedEnd::now(reader.end_at_start())),
            reader,
            opened_at: now,
            unclosed: Some(Unclosed { stamp, sent_at: now, check_at: now + CLOSING_PAUSE }),
            heartbeat: now,
            phase: PHASE_STEP * u32::try_from(phase).unwrap_or_default(),
            verdict_changes: 0,
            timer: Box::pin(sleep_until(now)),
            _permit: permit,
            app,
        }
    }

    /// The body of the response. It ends when the store fails.
    pub(crate) fn blocks(mut self) -> impl Stream<Item = Result<Bytes, ReadError>> + Send {
        let first = self.position_event();
        stream::try_unfold((Box::new(self), Some(first)), async |(mut follower, first)| {
            let block = match first {
                Some(text) => Some(Bytes::from(text)),
                None => follower.next_block().await.inspect_err(log_failure)?,
            };
            Ok(block.map(|block| (block, (follower, None))))
        })
    }

    async fn next_block(&mut self) -> Result<Option<Bytes>, ReadError> {
        loop {
            self.wait().await;
            if self.app.projections.progress().failure.is_some() {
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
        let deadline = match self.pace {
            Pace::Backlog(at) if at <= Instant::now() => return,
            Pace::Backlog(at) => at,
            Pace::UpToDate => self.closing_check().map_or(self.heartbeat, |check| check.min(self.heartbeat)),
        };
        if self.timer.deadline() != deadline {
            self.timer.as_mut().reset(deadline);
        }
        // The order does not matter: both have the same effect.
        tokio::select! {
            biased;
            Ok(()) = self.subscription.news.changed(), if self.pace == Pace::UpToDate => {}
            () = self.timer.as_mut() => {}
        }
    }

    /// Returns the events that are due, which may be none.
    pub(super) async fn step(&mut self) -> Result<String, ReadError> {
        self.subscription.news.mark_unchanged();
        let end = FeedEnd::now(self.app.projections.position().sequence);
        let was_catching_up = self.lag.is_catching_up();
        let mut text = match self.copy_from_channel() {
            Some(text) => text,
            // Boxed, so that idle feeds need no room for it.
            None => Box::pin(self.read_log()).await?,
        };
        self.lag.advance(self.reader.position.sequence, end);

        let now = Instant::now();
        // The shared feed is about to get there, and wakes this one only for a change of its prefix.
        if self.lag.is_catching_up() && self.pace == Pace::UpToDate {
            self.pace = Pace::Backlog(now + PAGE_PAUSE);
        }
        let has_caught_up = was_catching_up && !self.lag.is_catching_up();
        let is_due = self.heartbeat <= now || self.verdict_changes != self.subscription.verdict_changes();
        if is_due || has_caught_up || self.closing_check().is_some_and(|check| check <= now) {
            self.update_seen(now);
        }
        if is_due || has_caught_up || self.is_closed() == Some(true) {
            text.push_str(&self.position_event());
        }
        Ok(text)
    }

    fn copy_from_channel(&mut self) -> Option<String> {
        if self.reader.has_facts_to_skip() || self.unfinished.strong_count() > 0 {
            return None;
        }
        let sent_up_to = self.reader.position.sequence;
        let block_bytes = self.app.requests.response_memory.small_frame_bytes().unwrap_or(BLOCK_BYTES);
        let (copied, reached) = self.subscription.copy(self.reader.place(), block_bytes)?;
        self.reader.skip_to(copied.cut_at.unwrap_or(reached.sequence.max(sent_up_to)), reached.moved_up_to);
        self.note_sent(copied.latest);
        if copied.cut_at.is_some() {
            self.pace = Pace::Backlog(Instant::now());
        } else {
            self.pace = Pace::UpToDate;
            self.lag.follow(&reached.lag);
        }
        Some(copied.text)
    }

    /// Sends one page, or a part of it while memory is scarce. It gives up waiting for its turn when a heartbeat is due.
    async fn read_log(&mut self) -> Result<String, ReadError> {
        self.pace = Pace::Backlog(Instant::now());
        let Subscription { tenant, prefix, backlog, .. } = &self.subscription;
        let Ok(mut backlog) = timeout_at(self.heartbeat, backlog.lock()).await else { return Ok(String::new()) };
        let interest = Interest { tenant, prefix, seen: self.reader.seen_elsewhere.as_ref() };
        let place = self.reader.place();
        let kept = std::mem::take(&mut self.unfinished).upgrade().or_else(|| backlog.find(interest, place));
        let (page, block_bytes) = match kept {
            Some(page) => (page, self.app.requests.response_memory.small_frame_bytes()),
            // It is sent whole. Otherwise feeds that share no pages could decode one for each small frame.
            None => (backlog.read(&self.app.projections, interest, place).await?, None),
        };
        let (changes, cut_at) = page.block_after(place.sent_up_to, prefix, block_bytes.unwrap_or(usize::MAX));
        let text = self.reader.change_events(&self.app, &changes);
        drop(backlog);

        self.subscription.count_events_from_log(changes.len());
        self.note_sent(changes.iter().map(|change| change.stamp).max());
        self.reader.known_up_to = page.known_up_to;
        if let Some(sequence) = cut_at {
            self.reader.skip_to(sequence, page.known_up_to);
            self.unfinished = Arc::downgrade(&page);
            return Ok(text);
        }
        self.reader.advance(&self.app, page.next, page.has_gap);
        let is_skipping = changes.is_empty() && self.reader.has_facts_to_skip();
        let pause = if is_skipping { SKIPPING_PAUSE } else { PAGE_PAUSE };
        self.pace = Pace::Backlog(Instant::now() + pause);
        if changes.last().is_some_and(|last| last.position != page.next) {
            self.heartbeat = Instant::now();
        }
        Ok(text)
    }

    fn note_sent(&mut self, latest: Option<UnixNanos>) {
        let Some(stamp) = latest else { return };
        let now = Instant::now();
        let unclosed = self.unclosed.get_or_insert(Unclosed { stamp, sent_at: now, check_at: now + CLOSING_PAUSE });
        unclosed.stamp = unclosed.stamp.max(stamp);
        unclosed.sent_at = now;
    }

    /// Whether other members would skip all changes that were sent. `None` if that is not in question.
    fn is_closed(&self) -> Option<bool> {
        self.reader.has_closed(&self.app, self.unclosed?.stamp)
    }

    /// When to look at the closed time again, before the next heartbeat.
    fn closing_check(&self) -> Option<Instant> {
        let unclosed = self.unclosed.filter(|_| self.is_closed() == Some(false))?;
        (unclosed.check_at <= unclosed.sent_at + CLOSING_TIME_MAX).then_some(unclosed.check_at)
    }

    fn update_seen(&mut self, now: Instant) {
        if self.pace == Pace::UpToDate {
            self.reader.update_seen(&self.app);
        }
        if let Some(unclosed) = &mut self.unclosed {
            unclosed.check_at = now + CLOSING_PAUSE;
        }
    }

    fn position_event(&mut self) -> String {
        if self.is_closed() == Some(true) {
            self.unclosed = None;
        }
        self.verdict_changes = self.subscription.verdict_changes();
        let node = freshness::of_node(&self.app);
        self.heartbeat = self.next_tick();
        if let Some(current_for) = self.lag.current_for(&node) {
            self.heartbeat = self.heartbeat.min(Instant::now() + current_for.max(HEARTBEAT_PAUSE_MIN));
        }
        let heartbeat = v1::FeedHeartbeat {
            heartbeat_ms: Some(millis_rounded_up(HEARTBEAT)),
            elapsed_ms: Some(millis_rounded_up(self.opened_at.elapsed())),
            freshness: Some(self.lag.freshness(&node)),
            staleness_max_ms: Some(millis_rounded_up(node.staleness_max)),
        };
        self.reader.position_event(&self.app, &heartbeat)
    }

    fn next_tick(&self) -> Instant {
        let tick = self.app.clock.ticker().next_tick(HEARTBEAT) + self.phase;
        if tick > Instant::now() + HEARTBEAT { tick - HEARTBEAT } else { tick }
    }
}

fn log_failure(error: &ReadError) {
    tracing::error!(%error, "cannot read the change feed: an event stream ends");
}
