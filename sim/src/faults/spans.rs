//! The duration of each fault, from its start to its repair.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Event, Fault, HostNumber, Target};

/// A fault, as long as it lasted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Span<H = HostNumber> {
    /// When it began.
    pub(crate) from: Duration,
    /// When it was mended; the same as `from` for what does not last.
    pub(crate) until: Duration,
    /// What the page draws it as.
    pub(crate) kind: &'static str,
    /// The affected hosts; empty if they are unknown.
    pub(crate) hosts: Vec<H>,
    /// What it says.
    pub(crate) text: String,
}

impl<H> Span<H> {
    /// Something that happens at one moment, and needs no repair.
    pub(crate) const fn point(at: Duration, hosts: Vec<H>, text: String) -> Self {
        Self { from: at, until: at, kind: "point", hosts, text }
    }

    pub(crate) fn is_lasting(&self) -> bool {
        self.kind != "point"
    }

    /// Whether it stops a node or a link. Other faults, such as a slow disk or a wrong clock, usually let data through.
    pub(crate) fn is_outage(&self) -> bool {
        ["cut", "sever", "one-way", "hold", "late", "down", "stall", "full", "low", "sync"].contains(&self.kind)
    }
}

pub(crate) fn first_outage<H>(faults: &[Span<H>]) -> Option<Duration> {
    faults.iter().find(|fault| fault.is_outage()).map(|fault| fault.from)
}

/// What begins with a fault, and what ends: each lasting state of the world has a key.
type Key<H> = (&'static str, Vec<H>);

struct Effect<H> {
    begins: Option<Key<H>>,
    ends: Vec<Key<H>>,
    /// Whether the world mends it by itself when clients have come to their end.
    is_mended_at_the_end: bool,
}

impl<H: Copy + Ord> Effect<H> {
    fn begins(kind: &'static str, hosts: &[H]) -> Self {
        Self { begins: Some((kind, sorted(hosts))), ends: vec![(kind, sorted(hosts))], is_mended_at_the_end: true }
    }

    fn ends(kinds: &[&'static str], hosts: &[H]) -> Self {
        let ends = kinds.iter().map(|kind| (*kind, sorted(hosts))).collect();
        Self { begins: None, ends, is_mended_at_the_end: true }
    }
}

/// A cut between two is the same from either side.
fn sorted<H: Copy + Ord>(hosts: &[H]) -> Vec<H> {
    let mut hosts = hosts.to_vec();
    hosts.sort_unstable();
    hosts
}

fn effect<H: Copy + Ord>(fault: &Fault<H>) -> Effect<H> {
    match *fault {
        Fault::Cut(one, other) => Effect::begins("cut", &[one, other]),
        Fault::Sever(one, other) => Effect::begins("sever", &[one, other]),
        Fault::CutOneWay(from, to) => {
            let key = ("one-way", vec![from, to]);
            Effect { begins: Some(key.clone()), ends: vec![key], is_mended_at_the_end: true }
        }
        Fault::Hold(one, other) => Effect::begins("hold", &[one, other]),
        Fault::Mend(one, other) => {
            let mut effect = Effect::ends(&["cut", "sever", "hold"], &[one, other]);
            effect.ends.extend([("one-way", vec![one, other]), ("one-way", vec![other, one])]);
            effect
        }
        Fault::Link { one, other, link: Some(_) } => Effect::begins("link", &[one, other]),
        Fault::Link { one, other, link: None } => Effect::ends(&["link"], &[one, other]),
        Fault::Crash { host, .. }
        | Fault::Stop(host)
        | Fault::Wipe(host)
        | Fault::Restore(host)
        | Fault::RollBack(host) => Effect::begins("down", &[host]),
        Fault::Restart(host) => Effect::ends(&["down", "sync"], &[host]),
        Fault::DiskFull(host) => Effect::begins("full", &[host]),
        Fault::DiskRoom(host) => Effect::ends(&["full"], &[host]),
        Fault::DiskLow { host, is_low: true } => Effect::begins("low", &[host]),
        Fault::DiskLow { host, is_low: false } => Effect::ends(&["low"], &[host]),
        Fault::SyncFails(host) => Effect::begins("sync", &[host]),
        Fault::Disk { host, sync_ms: 0..=1 } => Effect::ends(&["disk"], &[host]),
        Fault::Disk { host, .. } => Effect::begins("disk", &[host]),
        Fault::Clock { host, ahead_ms: 0 } => Effect::ends(&["clock"], &[host]),
        Fault::Clock { host, .. } | Fault::Drift { host, .. } | Fault::Freeze(host) => Effect::begins("clock", &[host]),
        Fault::Stall(host) => Effect::begins("stall", &[host]),
        Fault::Resume(host) => Effect::ends(&["stall"], &[host]),
        Fault::Leave(host) => Effect { is_mended_at_the_end: false, ..Effect::begins("left", &[host]) },
        Fault::Version { host, newest: Some(_) } => Effect::begins("version", &[host]),
        Fault::Version { host, newest: None } => Effect::ends(&["version"], &[host]),
        Fault::OnlyProjections { host, is_on: true } => Effect::begins("only-projections", &[host]),
        Fault::OnlyProjections { host, is_on: false } => Effect::ends(&["only-projections"], &[host]),
        Fault::Backup(_) | Fault::FlipBit(_) | Fault::Forget { .. } | Fault::Remove { .. } | Fault::Late { .. } => {
            Effect::ends(&[], &[])
        }
    }
}

/// The hosts a fault names.
fn hosts_of<H: Copy + Ord>(fault: &Fault<H>) -> Vec<H> {
    match *fault {
        Fault::Forget { host, member } | Fault::Remove { host, member } => vec![host, member],
        Fault::Late { from, to, .. } => vec![from, to],
        Fault::Backup(host) | Fault::FlipBit(host) => vec![host],
        _ => {
            let Effect { begins, ends, .. } = effect(fault);
            begins.or_else(|| ends.first().cloned()).map(|(_, hosts)| hosts).unwrap_or_default()
        }
    }
}

/// All faults of a run, in the order they began. What mends something that is broken shows as its end alone.
pub(crate) fn of<H: Copy + Ord + Into<Target>>(
    events: &[Event<H>],
    lasting: Duration,
    lasted: Duration,
) -> Vec<Span<H>> {
    let mut open: BTreeMap<Key<H>, (usize, bool)> = BTreeMap::new();
    let mut spans: Vec<Span<H>> = Vec::new();
    for Event { at, fault } in events {
        let point = |hosts| Span::point(*at, hosts, fault.to_string());
        if let Fault::Late { by_ms, .. } = fault {
            let until = (*at + Duration::from_millis(*by_ms)).min(lasting).max(*at);
            spans.push(Span { until, kind: "late", ..point(hosts_of(fault)) });
            continue;
        }
        let Effect { begins, ends, is_mended_at_the_end } = effect(fault);
        let ended: Vec<_> = ends.iter().filter_map(|key| open.remove(key)).collect();
        for (span, _) in &ended {
            spans[*span].until = *at;
        }
        if let Some(key) = begins {
            spans.push(Span { kind: key.0, ..point(hosts_of(fault)) });
            open.insert(key, (spans.len() - 1, is_mended_at_the_end));
        } else if ended.is_empty() && ends.is_empty() {
            spans.push(point(hosts_of(fault)));
        }
    }
    for (span, is_mended) in open.into_values() {
        let end = if is_mended { lasting.min(lasted) } else { lasted };
        spans[span].until = end.max(spans[span].from);
    }
    spans
}
