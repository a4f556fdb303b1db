//! The recent events of one tenant and prefix, which all its feeds share.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::timestamp::UnixNanos;
use tokio::sync::watch;
use tokio::time::Instant;

/// A feed copies about this much for one write.
pub(super) const BLOCK_BYTES: usize = 32 << 10;

/// The pause between two wake-ups of a channel, for each of its feeds. A write costs less than a tenth of this, and the changes of a pause
/// share one write. So 500 feeds are woken at most every 150 ms.
const PAUSE_PER_FEED: Duration = Duration::from_micros(300);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// A change as it is sent.
pub(super) struct Event {
    pub(super) artifact: ArtifactId,
    /// The sequence of its fact.
    pub(super) sequence: u64,
    /// Its version includes every change up to this sequence.
    pub(super) read_at: u64,
    pub(super) stamp: UnixNanos,
    pub(super) encoded_at: Instant,
    pub(super) text: Box<str>,
}

pub(super) struct Channel {
    recent: RwLock<Recent>,
    news: watch::Sender<()>,
    pace: Mutex<Pace>,
}

struct Recent {
    /// Every event after this sequence is here, as far as the shared feed has read.
    complete_after: u64,
    events: VecDeque<Arc<Event>>,
}

struct Pace {
    quiet_until: Instant,
    is_scheduled: bool,
}

/// Where a feed stands.
#[derive(Clone, Copy)]
pub(super) struct Place {
    /// It has sent all changes up to this sequence.
    pub(super) sent_up_to: u64,
    /// Its reader may know versions up to this sequence, and must not get older ones.
    pub(super) known_up_to: u64,
}

/// The events that a feed has copied for one write.
#[derive(Default)]
pub(super) struct Copied {
    pub(super) text: String,
    pub(super) count: u64,
    /// The latest stamp among them.
    pub(super) latest: Option<UnixNanos>,
    /// The sequence of the last one, if more are waiting.
    pub(super) cut_at: Option<u64>,
}

impl Channel {
    pub(super) fn new(complete_after: u64) -> Self {
        Self {
            recent: RwLock::new(Recent { complete_after, events: VecDeque::new() }),
            news: watch::Sender::new(()),
            pace: Mutex::new(Pace { quiet_until: Instant::now(), is_scheduled: false }),
        }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<()> {
        self.news.subscribe()
    }

    /// Copies the events from a place up to a sequence. `None` if the feed has to read the log: because events are missing here, or because
    /// one may have an older version than its reader knows.
    pub(super) fn copy(&self, place: Place, up_to: u64, block_bytes: usize) -> Option<Copied> {
        let recent = self.recent.read();
        if place.sent_up_to < recent.complete_after {
            return None;
        }
        let first = recent.events.partition_point(|event| event.sequence <= place.sent_up_to);
        let mut copied = Copied::default();
        let mut last = place.sent_up_to;
        for event in recent.events.range(first..).take_while(|event| event.sequence <= up_to) {
            if event.read_at < place.known_up_to {
                return None;
            }
            // The events of one fact stay together.
            if copied.text.len() >= block_bytes && event.sequence != last {
                copied.cut_at = Some(last);
                break;
            }
            copied.text.push_str(&event.text);
            copied.count += 1;
            copied.latest = copied.latest.max(Some(event.stamp));
            last = event.sequence;
        }
        Some(copied)
    }

    pub(super) fn append(&self, event: Arc<Event>) {
        self.recent.write().events.push_back(event);
    }

    /// A feed that has not sent the events up to this sequence will read them from the log.
    pub(super) fn forget_up_to(&self, sequence: u64) {
        let mut recent = self.recent.write();
        recent.complete_after = recent.complete_after.max(sequence);
        let count = recent.events.partition_point(|event| event.sequence <= sequence);
        recent.events.drain(..count);
        if recent.events.is_empty() {
            recent.events.shrink_to_fit();
        }
    }

    /// Returns when to call [`Channel::wake`] for new events. `None` if a call is scheduled already.
    pub(super) fn schedule(&self) -> Option<Instant> {
        let mut pace = self.pace.lock();
        let was_scheduled = std::mem::replace(&mut pace.is_scheduled, true);
        (!was_scheduled).then_some(pace.quiet_until)
    }

    pub(super) fn wake(&self) {
        let feeds = u32::try_from(self.news.receiver_count()).unwrap_or(u32::MAX);
        let pause = PAUSE_PER_FEED.saturating_mul(feeds).min(PAUSE_MAX);
        *self.pace.lock() = Pace { quiet_until: Instant::now() + pause, is_scheduled: false };
        self.news.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each event has its sequence, which is also its text, and was read at once.
    fn channel_with(sequences: &[u64], text_bytes: usize) -> Channel {
        let channel = Channel::new(0);
        for &sequence in sequences {
            channel.append(Arc::new(Event {
                artifact: ArtifactId::parse("a").unwrap(),
                sequence,
                read_at: sequence,
                stamp: UnixNanos::new(sequence),
                encoded_at: Instant::now(),
                text: sequence.to_string().repeat(text_bytes).into(),
            }));
        }
        channel
    }

    #[test]
    fn a_reader_that_knows_later_versions_gets_no_event_that_was_read_before_them() {
        let channel = channel_with(&[1, 2, 3], 1);
        let copy =
            |known_up_to| channel.copy(Place { sent_up_to: 1, known_up_to }, 3, BLOCK_BYTES).map(|copied| copied.text);
        assert_eq!((copy(2).as_deref(), copy(3)), (Some("23"), None));
    }

    #[test]
    fn a_full_block_ends_only_between_two_facts() {
        let channel = channel_with(&[1, 1, 2], BLOCK_BYTES);
        let copied = channel.copy(Place { sent_up_to: 0, known_up_to: 0 }, 2, BLOCK_BYTES).unwrap();
        assert_eq!((copied.count, copied.cut_at), (2, Some(1)));
    }
}
