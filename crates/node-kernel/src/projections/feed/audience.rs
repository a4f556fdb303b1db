//! The open feeds of one tenant, by prefix, and the memory of their recent events.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use super::backlog::Backlog;
use super::channel::{Channel, Event};

/// About 20,000 events. Each tenant has its own limit, so that an import of one does not send the feeds of another to the log.
const RECENT_BYTES_MAX: usize = 8 << 20;

/// Several times the longest pause of a channel.
const RECENT_AGE_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Audience {
    channels: BTreeMap<Vec<u8>, Joined>,
    /// The events of all its channels, oldest first.
    recent: VecDeque<Arc<Event>>,
    recent_bytes: usize,
    /// One feed at a time reads the log. After a restart all of them have to, and posts must not wait behind thousands of reads.
    pub(super) backlog: Arc<Mutex<Backlog>>,
}

struct Joined {
    channel: Arc<Channel>,
    feeds: usize,
}

impl Audience {
    /// Adds a feed. A new channel has the events after `end`.
    pub(super) fn join(&mut self, prefix: &str, end: u64) -> Arc<Channel> {
        let new = || Joined { channel: Arc::new(Channel::new(end)), feeds: 0 };
        let joined = self.channels.entry(prefix.into()).or_insert_with(new);
        joined.feeds += 1;
        Arc::clone(&joined.channel)
    }

    pub(super) fn leave(&mut self, prefix: &str) {
        let Some(joined) = self.channels.get_mut(prefix.as_bytes()) else { return };
        joined.feeds -= 1;
        if joined.feeds == 0 {
            self.channels.remove(prefix.as_bytes());
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.channels.is_empty()
    }

    pub(super) fn channels(&self) -> impl Iterator<Item = &Arc<Channel>> {
        self.channels.values().map(|joined| &joined.channel)
    }

    /// The channels whose prefix an artifact has, longest first. The time does not grow with the number of other channels.
    pub(super) fn channels_of<'a>(&'a self, artifact: &'a str) -> impl Iterator<Item = &'a Arc<Channel>> {
        let id = artifact.as_bytes();
        let mut upper = Bound::Included(id);
        std::iter::from_fn(move || {
            loop {
                let (prefix, joined) = self.channels.range::<[u8], _>((Bound::Unbounded, upper)).next_back()?;
                let common = prefix.iter().zip(id).take_while(|(one, other)| one == other).count();
                if common == prefix.len() {
                    upper = Bound::Excluded(&id[..common]);
                    return Some(&joined.channel);
                }
                // A longer prefix of the id would have been found before this one.
                upper = Bound::Included(&id[..common]);
            }
        })
    }

    /// Keeps an event that was appended to its channels, until [`Audience::trim`] removes it from them.
    pub(super) fn remember(&mut self, event: Arc<Event>) {
        self.recent_bytes += event.text.len();
        self.recent.push_back(event);
    }

    pub(super) fn trim(&mut self) {
        while let Some(oldest) = self.recent.front() {
            if self.recent_bytes <= RECENT_BYTES_MAX && oldest.encoded_at.elapsed() <= RECENT_AGE_MAX {
                return;
            }
            self.channels_of(oldest.artifact.as_str()).for_each(|channel| channel.forget_up_to(oldest.sequence));
            self.recent_bytes -= oldest.text.len();
            self.recent.pop_front();
        }
        self.recent.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_artifact_finds_exactly_the_channels_of_its_prefixes(
            prefixes in prop::collection::btree_set("[aéè/]{0,4}", 0..30),
            artifact in "[aéè/]{1,5}",
        ) {
            let mut audience = Audience::default();
            let joined = Vec::from_iter(prefixes.iter().map(|prefix| (prefix, audience.join(prefix, 0))));
            let expected = joined.iter().rev().filter(|(prefix, _)| artifact.starts_with(*prefix));
            let expected = Vec::from_iter(expected.map(|(_, channel)| Arc::as_ptr(channel)));
            prop_assert_eq!(Vec::from_iter(audience.channels_of(&artifact).map(Arc::as_ptr)), expected);
        }
    }
}
