//! The task that reads the log once for all feeds, and wakes those that have something to send. It runs only while a feed is open.
//!
//! It also polls the node's freshness, because nothing happens when a peer goes silent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use plimsoll_cluster::status::Freshness;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_store::projection::{Change, ChangeFilter};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until};

use super::audience::Audience;
use super::backlog::Backlog;
use super::channel::{Channel, Copied, Event, Place};
use super::encoding::EncodedChange;
use super::reader_progress::ReaderProgress;
use super::stream_lag::{FeedEnd, StreamLag};
use crate::http::app::App;
use crate::http::freshness;
use crate::metrics::load;
use crate::metrics::text_format::counter;

/// A node is stale after 13 s by default, and its readers must know within 15 s.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Between two reads of the log where little happens.
const READ_PAUSE: Duration = Duration::from_millis(10);

/// Between two reads under a load of writes. A page then names each artifact once for many changes.
const BUSY_PAUSE: Duration = Duration::from_millis(50);

/// Changes of the node between two reads that are a load of writes: 1,000 a second and more.
const BUSY_CHANGES: u64 = 10;

pub(crate) struct SharedFeed {
    audiences: Mutex<BTreeMap<String, Audience>>,
    /// It moves only after the channels have their events.
    reached: RwLock<Reached>,
    subscribed: Notify,
    /// The freshness that the feeds were last woken for.
    verdict: Mutex<Freshness>,
    verdict_changes: AtomicU64,
    events_copied: AtomicU64,
    events_from_log: AtomicU64,
}

/// How far the task has read.
#[derive(Clone, Copy)]
pub(super) struct Reached {
    /// The end of a page.
    pub(super) sequence: u64,
    /// See [`ReaderProgress::skip_to`].
    pub(super) moved_up_to: u64,
    pub(super) lag: StreamLag,
}

impl Reached {
    fn at(sequence: u64) -> Self {
        Self { sequence, moved_up_to: sequence, lag: StreamLag::begin(sequence, FeedEnd::now(sequence)) }
    }
}

impl SharedFeed {
    pub(crate) fn new(app: &App) -> Self {
        Self {
            audiences: Mutex::default(),
            reached: RwLock::new(Reached::at(app.projections.position().sequence)),
            subscribed: Notify::new(),
            verdict: Mutex::new(Freshness::ALONE),
            verdict_changes: AtomicU64::new(0),
            events_copied: AtomicU64::new(0),
            events_from_log: AtomicU64::new(0),
        }
    }

    pub(crate) async fn run(self: Arc<Self>, app: App) {
        loop {
            if self.has_feeds() {
                Publisher::start(&self, &app).serve().await;
            }
            self.subscribed.notified().await;
        }
    }

    pub(crate) fn render_metrics(&self, text: &mut String) {
        let help = "Changes sent by change feeds. A feed that is up to date uses shared events, and one that lags or resumes reads the log.";
        counter(text, "plimsoll_change_feed_events_total", help)
            .by("source", [("shared", load(&self.events_copied)), ("log", load(&self.events_from_log))]);
    }

    pub(super) fn subscribe(self: &Arc<Self>, app: &App, tenant: TenantId, prefix: String) -> Subscription {
        // Otherwise a new reader could learn of a partition before the others.
        self.check_freshness(app);
        let mut audiences = self.audiences.lock();
        let audience = audiences.entry(key_of(&tenant).to_owned()).or_default();
        // The end is read under the lock. So the task knows the channel when it comes to any later fact.
        let channel = audience.join(&prefix, app.projections.position().sequence);
        let backlog = Arc::clone(&audience.backlog);
        drop(audiences);
        self.subscribed.notify_one();
        Subscription { feed: Arc::clone(self), tenant, prefix, news: channel.subscribe(), channel, backlog }
    }

    fn has_feeds(&self) -> bool {
        !self.audiences.lock().is_empty()
    }

    fn check_freshness(&self, app: &App) {
        let mut verdict = self.verdict.lock();
        let now = freshness::of_node(app);
        if !now.has_same_verdict(&verdict) {
            *verdict = now;
            self.verdict_changes.fetch_add(1, Ordering::SeqCst);
            self.wake_all();
        }
    }

    fn wake_all(&self) {
        self.audiences.lock().values().flat_map(Audience::channels).for_each(|channel| channel.wake());
    }
}

fn key_of(tenant: &TenantId) -> &str {
    if planted::has(Bug::TenantLeftOut) { "" } else { tenant.as_str() }
}

impl ChangeFilter for &SharedFeed {
    fn wants_fact(&self, tenant: &TenantId, _: u64, _: Timestamp, _: Timestamp) -> bool {
        self.audiences.lock().contains_key(key_of(tenant))
    }

    fn wants_artifact(&self, tenant: &TenantId, artifact: &ArtifactId) -> bool {
        let audiences = self.audiences.lock();
        audiences.get(key_of(tenant)).is_some_and(|audience| audience.channels_of(artifact.as_str()).next().is_some())
    }
}

/// One feed's part in the shared feed, until it is dropped.
pub(super) struct Subscription {
    feed: Arc<SharedFeed>,
    pub(super) tenant: TenantId,
    pub(super) prefix: String,
    channel: Arc<Channel>,
    /// Signals that there may be something to send.
    pub(super) news: watch::Receiver<()>,
    pub(super) backlog: Arc<tokio::sync::Mutex<Backlog>>,
}

impl Subscription {
    /// The events after a place, and how far they go unless they were cut. `None` if the feed has to read the log.
    pub(super) fn copy(&self, place: Place, block_bytes: usize) -> Option<(Copied, Reached)> {
        let reached = *self.feed.reached.read();
        let copied = self.channel.copy(place, reached.sequence, block_bytes)?;
        self.feed.events_copied.fetch_add(copied.count, Ordering::Relaxed);
        Some((copied, reached))
    }

    pub(super) fn count_events_from_log(&self, count: usize) {
        self.feed.events_from_log.fetch_add(count as u64, Ordering::Relaxed);
    }

    /// Grows whenever the node's freshness has another state or other regions.
    pub(super) fn verdict_changes(&self) -> u64 {
        self.feed.verdict_changes.load(Ordering::SeqCst)
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut audiences = self.feed.audiences.lock();
        let key = key_of(&self.tenant);
        let Some(audience) = audiences.get_mut(key) else { return };
        audience.leave(&self.prefix);
        if audience.is_empty() {
            audiences.remove(key);
        }
    }
}

/// The state of the task.
pub(super) struct Publisher<'a> {
    feed: &'a SharedFeed,
    app: &'a App,
    /// The progress of a reader that has got every event. The ids of the events are its positions.
    reader: ReaderProgress,
    /// The channels with new events, by the end of their pauses.
    due: BTreeMap<Instant, Vec<Arc<Channel>>>,
}

impl<'a> Publisher<'a> {
    /// Begins at the end of the log. Feeds that are before that read the log by themselves.
    pub(super) fn start(feed: &'a SharedFeed, app: &'a App) -> Self {
        let reader = ReaderProgress::now(app);
        let end = reader.position.sequence;
        feed.audiences.lock().values().flat_map(Audience::channels).for_each(|channel| channel.forget_up_to(end));
        *feed.reached.write() = Reached::at(end);
        feed.wake_all();
        Self { feed, app, reader, due: BTreeMap::new() }
    }

    /// Returns when no feed is left.
    async fn serve(mut self) {
        let mut progress = self.app.projections.watch_progress();
        let mut check_at = Instant::now();
        while self.feed.has_feeds() {
            if progress.borrow_and_update().failure.is_some() {
                self.feed.wake_all();
            }
            let pause = self.read_page().await;
            if check_at <= Instant::now() {
                self.feed.check_freshness(self.app);
                self.trim();
                check_at = self.app.clock.ticker().next_tick(CHECK_INTERVAL);
            }
            self.wake_due();
            let Some(pause) = pause else {
                tokio::task::yield_now().await;
                continue;
            };
            let read_at = Instant::now() + pause;
            let has_changed = async {
                // The store outlives this task, so the channel cannot close.
                drop(progress.changed().await);
                if read_at > Instant::now() {
                    sleep_until(read_at).await;
                }
            };
            let wake_at = self.due.first_key_value().map_or(check_at, |(at, _)| check_at.min(*at));
            // The order does not matter: both have the same effect.
            tokio::select! {
                biased;
                () = has_changed => {}
                () = sleep_until(wake_at) => {}
            }
        }
    }

    /// Hands the next page to the channels. Returns the pause before the next read; `None` if there is a backlog.
    pub(super) async fn read_page(&mut self) -> Option<Duration> {
        let projections = &self.app.projections;
        let before = self.reader.position;
        let read_at = projections.position().sequence;
        let end = FeedEnd::now(read_at);
        let page = match projections.changes(self.feed, before).await {
            Ok(page) => page,
            Err(error) => {
                // Each feed then meets the error by itself, if it concerns its tenant.
                tracing::debug!(%error, "the shared feed skips a part of the log");
                *self = Self::start(self.feed, self.app);
                return Some(BUSY_PAUSE);
            }
        };
        for change in &page.artifacts {
            self.publish(change, read_at);
        }
        self.reader.advance(self.app, page.next, page.has_gap);
        let mut reached = self.feed.reached.write();
        reached.sequence = page.next.sequence;
        reached.lag.advance(page.next.sequence, end);
        if page.has_gap {
            reached.moved_up_to = projections.position().sequence;
        }
        let is_busy = page.next.sequence - before.sequence >= BUSY_CHANGES;
        (page.next.sequence >= read_at).then_some(if is_busy { BUSY_PAUSE } else { READ_PAUSE })
    }

    fn publish(&mut self, change: &Change, read_at: u64) {
        let event = Arc::new(Event {
            artifact: change.artifact.clone(),
            sequence: change.sequence,
            read_at,
            stamp: change.token.stamp.time,
            encoded_at: Instant::now(),
            text: self.reader.change_events(self.app, &[&EncodedChange::of(change)]).into(),
        });
        let mut audiences = self.feed.audiences.lock();
        let Some(audience) = audiences.get_mut(key_of(&change.tenant)) else { return };
        for channel in audience.channels_of(change.artifact.as_str()) {
            channel.append(Arc::clone(&event));
            if let Some(at) = channel.schedule() {
                self.due.entry(at).or_default().push(Arc::clone(channel));
            }
        }
        audience.remember(event);
        audience.trim();
    }

    pub(super) fn trim(&self) {
        for audience in self.feed.audiences.lock().values_mut() {
            audience.trim();
            // A backlog that is in use trims itself.
            if let Ok(mut backlog) = audience.backlog.try_lock() {
                backlog.trim();
            }
        }
    }

    fn wake_due(&mut self) {
        let now = Instant::now();
        while let Some(due) = self.due.first_entry().filter(|due| *due.key() <= now) {
            due.remove().iter().for_each(|channel| channel.wake());
        }
    }
}
