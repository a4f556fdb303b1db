//! The one source of all feeds, and the task that follows the end of the log for them. The task runs only while a feed is open.
//!
//! It also polls the node's freshness, because nothing happens when a peer goes silent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock, RwLockWriteGuard};
use plimsoll_cluster::status::Freshness;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::status_group;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::ReadError;
use plimsoll_storage::projection::{ArtifactState, Changes};
use plimsoll_wire::http::v1;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until};

use super::audience::{Audience, Channel};
use super::cache::{Cache, Event, Serial, State};
use super::filter::{Filter, key_of};
use crate::http::app::App;
use crate::http::freshness;
use crate::metrics::load;
use crate::metrics::text_format::{counter, gauge};
use crate::projections::lost::{self, Authors};

/// A node is stale after 13 s by default, and its readers must know within 15 s.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Between two reads of the log where little happens.
const READ_PAUSE: Duration = Duration::from_millis(10);

/// Between two reads under a load of writes. An artifact's state is then read once for many changes.
const BUSY_PAUSE: Duration = Duration::from_millis(50);

/// Changes of the node between two reads that are a load of writes: 1,000 a second and more.
const BUSY_CHANGES: u64 = 10;

#[derive(Clone, Copy)]
pub(crate) struct Sizes {
    pub(super) segment_facts: u64,
    /// For all tenants together. It must hold at least one segment.
    cache_bytes: usize,
    /// A feed collects about this much for one write.
    pub(super) block_bytes: usize,
}

impl Sizes {
    pub(crate) const USUAL: Self = Self { segment_facts: 1_000, cache_bytes: 32 << 20, block_bytes: 32 << 10 };

    /// For tests, in which a few changes should fill segments, blocks and the cache.
    pub(crate) const SMALL: Self = Self { segment_facts: 5, cache_bytes: 16 << 10, block_bytes: 600 };

    /// The end of the segment that has the changes after a sequence.
    pub(super) const fn boundary_after(self, sequence: u64) -> u64 {
        (sequence / self.segment_facts + 1) * self.segment_facts
    }
}

pub(crate) struct Source {
    pub(super) app: App,
    pub(super) sizes: Sizes,
    pub(super) cache: RwLock<Cache>,
    /// It moves only after the cache and the channels know of the changes before it.
    pub(super) tip: RwLock<Tip>,
    audience: Mutex<Audience>,
    subscribed: Notify,
    /// The freshness that the feeds were last woken for.
    verdict: Mutex<Freshness>,
    /// Grows whenever the node's freshness has another state or other regions.
    pub(super) verdict_changes: AtomicU64,
    pub(super) events_live: AtomicU64,
    pub(super) events_behind: AtomicU64,
}

/// How far the task has read the log.
#[derive(Clone, Copy)]
pub(super) struct Tip {
    pub(super) sequence: u64,
    /// A fact that the task has not seen, because it had left the log, may now be anywhere up to this sequence. Any artifact may have
    /// changed by it.
    pub(super) moved_up_to: u64,
    /// The node had no later change at this time.
    pub(super) complete_as_of: Instant,
}

impl Tip {
    /// The end of the log, for a reader that has seen nothing before it.
    pub(super) fn at_end(app: &App) -> Self {
        let complete_as_of = Instant::now();
        let sequence = app.projections.position().sequence;
        Self { sequence, moved_up_to: sequence, complete_as_of }
    }
}

impl Source {
    pub(crate) fn new(app: &App, sizes: Sizes) -> Self {
        Self {
            app: app.clone(),
            sizes,
            cache: RwLock::default(),
            tip: RwLock::new(Tip::at_end(app)),
            audience: Mutex::default(),
            subscribed: Notify::new(),
            verdict: Mutex::new(Freshness::ALONE),
            verdict_changes: AtomicU64::new(0),
            events_live: AtomicU64::new(0),
            events_behind: AtomicU64::new(0),
        }
    }

    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            Publisher::start(&self).serve().await;
            self.cache.write().trim(0);
            self.subscribed.notified().await;
        }
    }

    pub(crate) fn render_metrics(&self, text: &mut String) {
        let help = "Changes sent by change feeds: `log` while a feed resumes or needs more than the shared cache has, and `shared` otherwise.";
        counter(text, "plimsoll_change_feed_events_total", help)
            .by("source", [("shared", load(&self.events_live)), ("log", load(&self.events_behind))]);
        let help = "Memory used by the cache that all change feeds share.";
        gauge(text, "plimsoll_change_feed_cache_bytes", help).value(self.cache.read().bytes);
    }

    /// The feed is in the audience for as long as it keeps the receiver.
    pub(super) fn subscribe(&self, filter: Filter) -> (Arc<Channel>, watch::Receiver<()>) {
        // Otherwise a new reader could learn of a partition before the others.
        self.check_freshness();
        // The end is read under the lock. So the task knows the channel when it comes to any later fact.
        let mut audience = self.audience.lock();
        let channel = audience.channel(filter, self.app.projections.position().sequence);
        self.subscribed.notify_one();
        (Arc::clone(channel), channel.news.subscribe())
    }

    /// Reads the log after a sequence into the cache, at most up to the end of that segment.
    pub(super) async fn load_log(&self, after: u64) -> Result<Changes, ReadError> {
        let boundary = self.sizes.boundary_after(after);
        let page = self.app.projections.changes(after, boundary).await?;
        self.cache_with_room().append(boundary, &page);
        Ok(page)
    }

    /// Reads the states of some cached artifacts. If they are large, it reads only the first ones.
    pub(super) async fn load_states(&self, serials: Vec<Serial>) -> Result<(), ReadError> {
        let mut listed = BTreeSet::new();
        let distinct = serials.into_iter().filter(|serial| listed.insert(*serial));
        let with_names = |serial| Some((serial, self.cache.read().artifacts.get(&serial)?.names.clone()));
        let (serials, names): (Vec<_>, Vec<_>) = distinct.filter_map(with_names).unzip();
        let states = self.app.projections.present_states(&names).await?;
        let states = Vec::from_iter(names.iter().zip(&states).map(|((_, artifact), state)| encode(artifact, state)));
        let mut cache = self.cache_with_room();
        serials.into_iter().zip(states).for_each(|(serial, state)| cache.set_state(serial, state));
        Ok(())
    }

    /// The cache is trimmed before something is added and not after, so that a feed can use what it has just read.
    fn cache_with_room(&self) -> RwLockWriteGuard<'_, Cache> {
        let mut cache = self.cache.write();
        cache.trim(self.sizes.cache_bytes);
        cache
    }

    fn check_freshness(&self) {
        let mut verdict = self.verdict.lock();
        let now = freshness::of_node(&self.app);
        if !now.has_same_verdict(&verdict) {
            *verdict = now;
            self.verdict_changes.fetch_add(1, Ordering::SeqCst);
            self.wake_all();
        }
    }

    fn wake_all(&self) {
        self.audience.lock().channels.values().for_each(|channel| channel.wake());
    }
}

fn encode(artifact: &ArtifactId, ArtifactState { as_of, token, winner, metadata, lost }: &ArtifactState) -> State {
    let Some(token) = token else { return State { as_of: *as_of, stamp: UnixNanos::default(), event: None } };
    let change = |authors| v1::Change {
        artifact_id: artifact.to_string(),
        committed_version: winner.is_some().then(|| token.to_text()),
        status: winner.as_ref().map(|winner| winner.status.to_string()),
        group: winner.as_ref().map(|winner| status_group(winner.status.as_str())),
        since: winner.as_ref().map(|winner| winner.since().to_text()),
        title: metadata.title.as_ref().map(ToString::to_string),
        url: metadata.url.as_ref().map(ToString::to_string),
        attributes: metadata.attributes_json(),
        lost: lost::decisions(lost, authors),
        retired_version: winner.is_none().then(|| token.to_text()),
    };
    let json = |authors| serde_json::to_string(&change(authors)).expect("texts are JSON").into();
    let event = Event { json: json(Authors::Hidden), with_authors: (!lost.is_empty()).then(|| json(Authors::Shown)) };
    State { as_of: *as_of, stamp: token.stamp.time, event: Some(event) }
}

/// The state of the task.
pub(super) struct Publisher<'a> {
    source: &'a Source,
    /// An end of the log that the tip has yet to pass. Under constant writes, it may never reach the newest one.
    target: Tip,
    /// The channels with new changes, by the end of their pauses.
    due: BTreeMap<Instant, Vec<Arc<Channel>>>,
}

impl<'a> Publisher<'a> {
    /// Begins at the end of the log. Anything before that may have changed any artifact.
    pub(super) fn start(source: &'a Source) -> Self {
        let end = Tip::at_end(&source.app);
        for channel in source.audience.lock().channels.values() {
            channel.note_change(end.sequence);
        }
        *source.tip.write() = end;
        source.wake_all();
        Self { source, target: end, due: BTreeMap::new() }
    }

    /// Returns when no feed is left.
    async fn serve(mut self) {
        let app = &self.source.app;
        let mut progress = app.projections.watch_progress();
        let mut check_at = Instant::now();
        while !self.source.audience.lock().channels.is_empty() {
            if progress.borrow_and_update().failure.is_some() {
                self.source.wake_all();
            }
            let pause = self.read_page().await;
            if check_at <= Instant::now() {
                self.source.check_freshness();
                self.source.audience.lock().remove_unused();
                self.source.cache.write().trim(self.source.sizes.cache_bytes);
                check_at = app.clock.ticker().next_tick(CHECK_INTERVAL);
            }
            while let Some(due) = self.due.first_entry().filter(|due| *due.key() <= Instant::now()) {
                due.remove().iter().for_each(|channel| channel.wake());
            }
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

    /// Moves the tip past the next page. Returns the pause before the next read, or `None` if there is a backlog.
    pub(super) async fn read_page(&mut self) -> Option<Duration> {
        let mut tip = *self.source.tip.read();
        let before = tip.sequence;
        let end = Tip::at_end(&self.source.app);
        if tip.sequence < end.sequence {
            let page = match self.source.load_log(tip.sequence).await {
                Ok(page) => page,
                Err(error) => {
                    // Each feed then meets the error by itself, and ends.
                    tracing::debug!(%error, "the source of the change feeds skips a part of the log");
                    *self = Self::start(self.source);
                    return Some(BUSY_PAUSE);
                }
            };
            self.publish(&page).await;
            tip.sequence = page.up_to;
            tip.moved_up_to = tip.moved_up_to.max(page.moved_up_to);
        }
        let has_reached_end = tip.sequence >= end.sequence;
        if tip.sequence >= self.target.sequence {
            tip.complete_as_of = if has_reached_end { end.complete_as_of } else { self.target.complete_as_of };
            self.target = end;
        }
        *self.source.tip.write() = tip;
        let is_busy = tip.sequence - before >= BUSY_CHANGES;
        has_reached_end.then_some(if is_busy { BUSY_PAUSE } else { READ_PAUSE })
    }

    /// Tells the channels and the cache which artifacts have changed.
    async fn publish(&mut self, page: &Changes) {
        let keys = Vec::from_iter(page.changes.iter().map(|change| key_of(&change.tenant, change.artifact.as_str())));
        let mut followed = Vec::new();
        for (key, change) in keys.iter().zip(&page.changes) {
            // This may be an erasure, and an erased value must leave the cache even if no feed asks for the artifact.
            if change.first != change.last {
                followed.extend(self.source.cache.read().serial_with_state(key));
            }
            for channel in self.source.audience.lock().channels_of(key) {
                followed.extend(self.source.cache.read().serials.get(key.as_str()));
                if let Some(at) = channel.note_change(change.sequence) {
                    self.due.entry(at).or_default().push(Arc::clone(channel));
                }
            }
        }
        // The states are read once here, so that the feeds need not take turns to read them.
        if let Err(error) = self.source.load_states(followed).await {
            tracing::debug!(%error, "the change feeds have to read the states of a page by themselves");
        }
        let mut cache = self.source.cache.write();
        for (key, change) in keys.iter().zip(&page.changes) {
            if let Some(artifact) = cache.artifact_mut(key) {
                artifact.changed_at = change.sequence;
            }
        }
    }
}
