//! Cuts, and hosts that do not answer.
//!
//! turmoil never retransmits, so its partitions destroy every connection that sends during them. These cuts leave turmoil's link intact.
//! The receiving end of a connection holds a segment back until a retransmission of it would have passed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

/// What becomes of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transmission {
    Arrives,
    /// The link is cut. The sender will try again.
    Dropped,
    /// The sender has lost power before it could try again.
    Forgotten,
}

/// How a host treats a new connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Presence {
    #[default]
    Answering,
    /// Its node has stopped.
    Refusing,
    /// It has no power, or stalls.
    Silent,
}

/// The outages of a run so far. All lists are in order of time.
#[derive(Debug, Default)]
pub(crate) struct Outages {
    /// A cut that is not repaired yet ends at `Duration::MAX`.
    cuts: BTreeMap<[IpAddr; 2], Vec<Range<Duration>>>,
    power_cuts: BTreeMap<IpAddr, Vec<Duration>>,
    presence: BTreeMap<IpAddr, Presence>,
    stalled: BTreeSet<IpAddr>,
    /// The sockets that do not read, and until when. Nothing can be written to them.
    closed_windows: BTreeMap<SocketAddr, Duration>,
}

fn link(one: IpAddr, other: IpAddr) -> [IpAddr; 2] {
    [one.min(other), one.max(other)]
}

impl Outages {
    pub(crate) fn cut(&mut self, one: IpAddr, other: IpAddr, now: Duration) {
        if !self.is_cut(one, other, now) {
            self.cuts.entry(link(one, other)).or_default().push(now..Duration::MAX);
        }
    }

    pub(crate) fn repair(&mut self, one: IpAddr, other: IpAddr, now: Duration) {
        if let Some(cut) = self.cuts.get_mut(&link(one, other)).and_then(|cuts| cuts.last_mut()) {
            cut.end = cut.end.min(now);
        }
    }

    pub(crate) fn close_window(&mut self, reader: SocketAddr, until: Duration) {
        self.closed_windows.insert(reader, until);
    }

    pub(crate) fn open_window(&mut self, reader: SocketAddr) {
        self.closed_windows.remove(&reader);
    }

    pub(super) fn window_closed_until(&self, reader: SocketAddr) -> Option<Duration> {
        self.closed_windows.get(&reader).copied()
    }

    pub(crate) fn lose_power(&mut self, host: IpAddr, now: Duration) {
        self.power_cuts.entry(host).or_default().push(now);
    }

    pub(crate) fn set_presence(&mut self, host: IpAddr, presence: Presence) {
        self.presence.insert(host, presence);
    }

    pub(crate) fn set_stalled(&mut self, host: IpAddr, is_stalled: bool) {
        if is_stalled {
            self.stalled.insert(host);
        } else {
            self.stalled.remove(&host);
        }
    }

    pub(crate) fn presence(&self, host: IpAddr) -> Presence {
        if self.stalled.contains(&host) {
            return Presence::Silent;
        }
        self.presence.get(&host).copied().unwrap_or_default()
    }

    pub(crate) fn is_cut(&self, one: IpAddr, other: IpAddr, at: Duration) -> bool {
        let cuts = self.cuts.get(&link(one, other));
        let latest = cuts.and_then(|cuts| cuts.iter().rfind(|cut| cut.start <= at));
        latest.is_some_and(|cut| at < cut.end)
    }

    /// The fate of a segment that is due `at` a time. `dropped_since` is the time of its first loss, if it is a retransmission.
    pub(super) fn transmit(
        &self,
        from: IpAddr,
        to: IpAddr,
        at: Duration,
        dropped_since: Option<Duration>,
    ) -> Transmission {
        if self.is_cut(from, to, at) {
            return Transmission::Dropped;
        }
        let mut power_cuts = self.power_cuts.get(&from).into_iter().flatten();
        match dropped_since {
            Some(since) if power_cuts.any(|power_cut| (since..=at).contains(power_cut)) => Transmission::Forgotten,
            _ => Transmission::Arrives,
        }
    }
}
