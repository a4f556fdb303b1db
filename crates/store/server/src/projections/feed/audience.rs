//! The open feeds, grouped by their filters, and the pace at which they are woken.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use tokio::sync::watch;
use tokio::time::Instant;

use super::filter::Filter;

/// The pause between two wake-ups of a channel, for each of its feeds. A write costs less than a tenth of this, and the changes of a pause
/// share one write. So 500 feeds are woken at most every 150 ms. The pauses of a tenant's channels add up, so 100 busy channels with five feeds
/// each are paced alike.
const PAUSE_PER_FEED: Duration = Duration::from_micros(300);

/// The same for each change of the last pause, if that is longer. Sending an event costs less than this, and a longer pause combines more
/// changes of one artifact. So a flood of changes for many feeds leaves time for posts.
const PAUSE_PER_CHANGE: Duration = Duration::from_micros(1);
const PAUSE_MAX: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Audience {
    pub(super) channels: BTreeMap<Filter, Arc<Channel>>,
    /// Each channel under each prefix of its filter.
    by_prefix: BTreeMap<Vec<u8>, Vec<Arc<Channel>>>,
    tenants: BTreeMap<TenantId, OfTenant>,
}

/// What the channels of a tenant share.
#[derive(Default)]
struct OfTenant {
    turn: Arc<tokio::sync::Mutex<()>>,
    /// The end of the pauses that its wake-ups have added up to.
    busy_until: Arc<Mutex<Option<Instant>>>,
}

/// Wakes the feeds that have one filter. It holds no events.
pub(super) struct Channel {
    pub(super) filter: Filter,
    /// No change between this sequence and the source's tip matches the filter.
    pub(super) last_change: AtomicU64,
    pub(super) news: watch::Sender<()>,
    /// The feeds of a tenant that are behind read one at a time. After a restart all are, and posts must not wait behind thousands of reads.
    pub(super) turn: Arc<tokio::sync::Mutex<()>>,
    tenant_busy_until: Arc<Mutex<Option<Instant>>>,
    pace: Mutex<Pace>,
}

struct Pace {
    quiet_until: Instant,
    /// Since the last wake-up.
    changes: u32,
}

impl Audience {
    /// The channel of a filter. A new one learns of the changes after `end`.
    pub(super) fn channel(&mut self, filter: Filter, end: u64) -> &Arc<Channel> {
        self.channels.entry(filter).or_insert_with_key(|filter| {
            let tenant = self.tenants.entry(filter.tenant.clone()).or_default();
            let channel = Arc::new(Channel {
                filter: filter.clone(),
                last_change: AtomicU64::new(end),
                news: watch::Sender::new(()),
                turn: Arc::clone(&tenant.turn),
                tenant_busy_until: Arc::clone(&tenant.busy_until),
                pace: Mutex::new(Pace { quiet_until: Instant::now(), changes: 0 }),
            });
            for prefix in &filter.prefixes {
                self.by_prefix.entry(prefix.as_bytes().to_vec()).or_default().push(Arc::clone(&channel));
            }
            channel
        })
    }

    /// Removes the channels whose feeds have all ended.
    pub(super) fn remove_unused(&mut self) {
        for (filter, unused) in self.channels.extract_if(.., |_, channel| channel.news.is_closed()) {
            for prefix in filter.prefixes.iter().map(String::as_bytes) {
                let channels = self.by_prefix.get_mut(prefix).expect("a channel is under each of its prefixes");
                channels.retain(|channel| !Arc::ptr_eq(channel, &unused));
                if channels.is_empty() {
                    self.by_prefix.remove(prefix);
                }
            }
        }
    }

    /// The channels whose filter matches a key, once for each prefix that does. The time does not grow with the number of other channels.
    pub(super) fn channels_of<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a Arc<Channel>> {
        let key = key.as_bytes();
        let mut upper = Bound::Included(key);
        let of_each_prefix = std::iter::from_fn(move || {
            loop {
                let (prefix, channels) = self.by_prefix.range::<[u8], _>((Bound::Unbounded, upper)).next_back()?;
                let common = prefix.iter().zip(key).take_while(|(one, other)| one == other).count();
                if common == prefix.len() {
                    upper = Bound::Excluded(&key[..common]);
                    return Some(channels);
                }
                // A longer prefix of the key would have been found before this one.
                upper = Bound::Included(&key[..common]);
            }
        });
        of_each_prefix.flatten()
    }
}

impl Channel {
    /// Notes a change that matches the filter. Returns when to call [`Channel::wake`], or `None` if a call is scheduled already.
    pub(super) fn note_change(&self, sequence: u64) -> Option<Instant> {
        self.last_change.fetch_max(sequence, Ordering::SeqCst);
        let mut pace = self.pace.lock();
        pace.changes = pace.changes.saturating_add(1);
        (pace.changes == 1).then_some(pace.quiet_until)
    }

    pub(super) fn wake(&self) {
        let feeds = u32::try_from(self.news.receiver_count()).unwrap_or(u32::MAX);
        let mut pace = self.pace.lock();
        let pause = PAUSE_PER_FEED.max(PAUSE_PER_CHANGE * pace.changes).saturating_mul(feeds).min(PAUSE_MAX);
        let now = Instant::now();
        let mut busy_until = self.tenant_busy_until.lock();
        let quiet_until = (busy_until.map_or(now, |until| until.max(now)) + pause).min(now + PAUSE_MAX);
        *busy_until = Some(quiet_until);
        *pace = Pace { quiet_until, changes: 0 };
        self.news.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::super::filter::key_of;
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_feeds_pause_longer_only_under_a_flood_of_changes() {
        let mut audience = Audience::default();
        let channel = audience.channel(Filter::new(TenantId::parse("acme").unwrap(), &[""]), 0);
        let _feeds = Vec::from_iter((0..500).map(|_| channel.news.subscribe()));
        for (changes, pause_ms) in [(1, 150), (300, 150), (600, 300), (5_000, 500), (1, 150)] {
            // The first one was noted below.
            for sequence in 1..changes {
                channel.note_change(sequence);
            }
            channel.wake();
            assert_eq!(channel.note_change(0), Some(Instant::now() + Duration::from_millis(pause_ms)), "{changes}");
            tokio::time::advance(Duration::from_millis(pause_ms)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_busy_channels_of_one_tenant_are_paced_like_one() {
        let mut audience = Audience::default();
        let mut pause_of = |tenant: &str, prefix: String| {
            let channel = audience.channel(Filter::new(TenantId::parse(tenant).unwrap(), &[&prefix]), 0);
            let _feeds = Vec::from_iter((0..5).map(|_| channel.news.subscribe()));
            assert_eq!(channel.note_change(1), Some(Instant::now()), "the first change is sent at once");
            channel.wake();
            channel.note_change(2).unwrap() - Instant::now()
        };
        let pauses = Vec::from_iter((0..100).map(|team| pause_of("acme", format!("{team}/"))));
        assert_eq!([pauses[0], pauses[99]], [1_500, 150_000].map(Duration::from_micros));
        assert_eq!(pause_of("other", String::new()), pauses[0]);
    }

    proptest! {
        #[test]
        fn an_artifact_finds_exactly_the_channels_of_the_open_feeds_that_match_it(
            feeds in prop::collection::vec((prop::collection::vec("[aéè/]{0,4}", 0..3), any::<bool>()), 0..30),
            artifact in "[aéè/]{1,5}",
        ) {
            let tenant = TenantId::parse("acme").unwrap();
            let key = key_of(&tenant, &artifact);
            let mut audience = Audience::default();
            let mut open_feeds = Vec::new();
            let mut expected = BTreeSet::new();
            for (prefixes, stays) in feeds {
                let prefixes = Vec::from_iter(prefixes.iter().map(String::as_str));
                let channel = Arc::clone(audience.channel(Filter::new(tenant.clone(), &prefixes), 0));
                let matches = prefixes.iter().any(|prefix| artifact.starts_with(prefix));
                prop_assert_eq!(channel.filter.matches(&key), matches);
                prop_assert_eq!(channel.filter.matches_any(&BTreeSet::from([key.as_str().into()])), matches);
                open_feeds.extend(stays.then(|| channel.news.subscribe()));
                expected.extend((stays && matches).then_some(Arc::as_ptr(&channel)));
            }
            audience.remove_unused();
            prop_assert_eq!(BTreeSet::from_iter(audience.channels_of(&key).map(Arc::as_ptr)), expected);
        }
    }
}
