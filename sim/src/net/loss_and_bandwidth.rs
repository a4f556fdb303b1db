//! Packet loss, retransmission and bandwidth of links, on top of their latency.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::AddAssign;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde::{Deserialize, Serialize};

use super::outages::{Outages, Presence};
use crate::clock::now;
use crate::scenario::Link;

/// How long a sender waits before it sends a lost segment again: the least of Linux, doubled each time (RFC 6298, section 5.5).
const RESEND: Duration = Duration::from_millis(200);

/// After bytes were held up, those of each second arrive this long after those of the second before.
const FLIGHT: Duration = Duration::from_millis(50);

/// So often is a segment sent again.
const RESENDS_MAX: u32 = 6;

/// What has arrived.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Segments: what one side wrote at once, in pieces of 16 KiB at most.
    pub segments: u64,
    /// Bytes of them, without the headers of TCP and of what is below.
    pub bytes: u64,
}

impl AddAssign for Traffic {
    fn add_assign(&mut self, other: Self) {
        self.segments += other.segments;
        self.bytes += other.bytes;
    }
}

impl Traffic {
    /// The traffic since an earlier reading.
    #[must_use]
    pub const fn since(self, before: Self) -> Self {
        Self { segments: self.segments.saturating_sub(before.segments), bytes: self.bytes.saturating_sub(before.bytes) }
    }
}

/// The current conditions of all links. Clones share them.
#[derive(Debug, Clone)]
pub struct Weather {
    state: Arc<Mutex<State>>,
    outages: Arc<Mutex<Outages>>,
}

#[derive(Debug)]
struct State {
    rng: StdRng,
    /// From one address to another.
    links: BTreeMap<(IpAddr, IpAddr), LinkState>,
}

#[derive(Debug)]
struct LinkState {
    link: Link,
    /// Bytes a link has yet to carry keep it busy this long, from the time of the last ones.
    busy: Duration,
    asked: Option<Duration>,
    carried: Traffic,
    /// No byte can be read before this time of the run.
    held: Range<Duration>,
}

impl LinkState {
    const fn of(link: Link) -> Self {
        Self {
            link,
            busy: Duration::ZERO,
            asked: None,
            carried: Traffic { segments: 0, bytes: 0 },
            held: Duration::ZERO..Duration::ZERO,
        }
    }
}

impl Weather {
    /// Links that lose nothing and carry everything.
    #[must_use]
    pub fn fair(seed: u64) -> Self {
        let rng = StdRng::seed_from_u64(seed ^ 0x0077_6561_7468_6572);
        Self { state: Arc::new(Mutex::new(State { rng, links: BTreeMap::new() })), outages: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn outages(&self) -> MutexGuard<'_, Outages> {
        self.outages.lock()
    }

    /// Whether a link is cut now. Only a simulated host can ask.
    pub(crate) fn is_cut(&self, one: IpAddr, other: IpAddr) -> bool {
        self.outages().is_cut(one, other, now())
    }

    pub(crate) fn is_answering(&self, host: IpAddr) -> bool {
        self.outages().presence(host) == Presence::Answering
    }

    /// How long a sender waits before its first retransmission.
    pub(super) fn retransmission_timeout(&self, from: IpAddr, to: IpAddr) -> Duration {
        let latency = self.state().links.get(&(from, to)).map(|way| way.link.latency);
        RESEND + latency.unwrap_or_default() * 2
    }

    /// How messages travel from now on, both ways.
    pub fn set(&self, one: IpAddr, other: IpAddr, link: Link) {
        let links = &mut self.state().links;
        for way in [(one, other), (other, one)] {
            let carried = links.get(&way).map(|way| way.carried).unwrap_or_default();
            links.insert(way, LinkState { carried, ..LinkState::of(link) });
        }
    }

    /// Holds up the bytes from one address to another for a time of the run.
    pub(crate) fn hold(&self, from: IpAddr, to: IpAddr, time: Range<Duration>) {
        if let Some(way) = self.state().links.get_mut(&(from, to)) {
            way.held = time.start..time.end.max(way.held.end);
        }
    }

    /// What has arrived from one address at another.
    #[must_use]
    pub fn carried(&self, from: IpAddr, to: IpAddr) -> Traffic {
        self.state().links.get(&(from, to)).map(|way| way.carried).unwrap_or_default()
    }

    /// The extra delay until a segment can be read that arrives at `now`, counted from the start of the run.
    pub(super) fn delay(&self, from: IpAddr, to: IpAddr, bytes: usize, now: Duration) -> Duration {
        let State { rng, links } = &mut *self.state();
        let way = links.entry((from, to)).or_insert_with(|| LinkState::of(Link::of_millis(0)));
        way.carried += Traffic { segments: 1, bytes: bytes as u64 };
        let mut delay = Duration::ZERO;
        if way.held.contains(&now) {
            // TCP sends again in flights, oldest first. So a request arrives well before the close of its connection.
            let flight = u32::try_from(now.saturating_sub(way.held.start).as_secs()).unwrap_or(u32::MAX);
            delay = way.held.end.saturating_sub(now) + FLIGHT * flight;
        }
        if way.link.loss > 0.0 {
            let lost = (0..RESENDS_MAX).take_while(|_| rng.random_bool(way.link.loss.clamp(0.0, 1.0)));
            delay += lost.map(|time| RESEND * 2_u32.pow(time)).sum::<Duration>();
        }
        if let Some(bandwidth) = way.link.bandwidth {
            let passed = way.asked.map_or(Duration::ZERO, |asked| now.saturating_sub(asked));
            way.asked = Some(now);
            way.busy =
                way.busy.saturating_sub(passed) + Duration::from_secs_f64(bytes as f64 / bandwidth.max(1) as f64);
            delay += way.busy;
        }
        delay
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const ONE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));

    #[test]
    fn a_link_delays_segments_to_fit_its_bandwidth() {
        let (weather, now) = (Weather::fair(1), Duration::ZERO);
        assert_eq!(weather.delay(ONE, OTHER, 1_000, now), Duration::ZERO);
        weather.set(ONE, OTHER, Link { bandwidth: Some(10_000), ..Link::of_millis(1) });
        assert_eq!(weather.delay(ONE, OTHER, 1_000, now), Duration::from_millis(100));
        assert_eq!(weather.delay(ONE, OTHER, 1_000, now), Duration::from_millis(200));
        assert_eq!(weather.delay(OTHER, ONE, 1_000, now), Duration::from_millis(100), "each way");
        assert_eq!(weather.delay(ONE, OTHER, 1_000, now + Duration::from_secs(1)), Duration::from_millis(100));
        assert_eq!(weather.carried(ONE, OTHER), Traffic { segments: 4, bytes: 4_000 });
    }

    #[test]
    fn a_lost_segment_arrives_after_the_retransmission_delay() {
        let (weather, now) = (Weather::fair(1), Duration::ZERO);
        weather.set(ONE, OTHER, Link { loss: 0.5, ..Link::of_millis(1) });
        let late = (0..1_000).filter(|_| weather.delay(ONE, OTHER, 1, now) >= RESEND).count();
        assert!((400..600).contains(&late), "{late}");
    }
}
