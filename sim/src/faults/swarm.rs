//! Faults by chance, within limits.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_wire::peer::v1::SPOKEN;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::{Event, Fault};
use crate::scenario::{Link, Scenario};

/// A kind of fault that can be drawn. Each begins within the run and is mended by its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// Two hosts are cut off from each other.
    Cut,
    /// Connections are destroyed: one host does not reach another, and half of the cuts of the other kinds sever their links.
    CutOneWay,
    /// What two hosts send each other is held back.
    Hold,
    /// A region is cut off from all others.
    RegionCut,
    /// A link comes and goes.
    Flap,
    /// A link is slow, loses, or carries little.
    Link,
    /// The power goes.
    Crash,
    /// A node is stopped in good order and started again.
    Stop,
    /// All nodes are stopped and started, one after the other.
    Rolling,
    /// A disk is replaced by an empty one.
    Wipe,
    /// A disk is as it was some time ago.
    Restore,
    /// A disk is full, or low.
    DiskFull,
    /// A sync fails.
    SyncFails,
    /// Syncs are slow.
    SlowDisk,
    /// A clock is wrong, or goes wrong, or stands still.
    Clock,
    /// A host stands still.
    Stall,
    /// The cluster begins with the previous version, and is upgraded node by node.
    Version,
    /// A node is there only later than the others.
    Join,
    /// A node leaves, and another one takes its place.
    Leave,
    /// A disk is replaced, and what was on it is forgotten as a member.
    Replace,
    /// A bit flips in a file of a package.
    FlipBit,
    /// Bytes arrive after their sender has given up.
    Late,
    /// A host boots with a wrong clock, and later with the right one.
    WrongBoot,
    /// A node is started on an old copy of its store and its ledger.
    RollBack,
    /// A host loses power, and its member is removed unless it comes back first.
    Remove,
    /// A node runs with `--only projections` for a time.
    OnlyProjections,
}

impl Kind {
    /// All of them.
    pub const ALL: [Self; 26] = [
        Self::Cut,
        Self::CutOneWay,
        Self::Hold,
        Self::RegionCut,
        Self::Flap,
        Self::Link,
        Self::Crash,
        Self::Stop,
        Self::Rolling,
        Self::Wipe,
        Self::Restore,
        Self::DiskFull,
        Self::SyncFails,
        Self::SlowDisk,
        Self::Clock,
        Self::Stall,
        Self::Version,
        Self::Join,
        Self::Leave,
        Self::Replace,
        Self::FlipBit,
        Self::Late,
        Self::WrongBoot,
        Self::RollBack,
        Self::Remove,
        Self::OnlyProjections,
    ];

    /// Whether a swarm has it only by name. Most runs have no files in which a bit could flip, and are too short for an operator's slips.
    const fn needs_naming(self) -> bool {
        matches!(self, Self::FlipBit | Self::WrongBoot | Self::RollBack | Self::Remove | Self::OnlyProjections)
    }
}

/// What may be drawn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Swarm {
    /// How many faults a run has at most: 1 to 1,000. Some runs are calm, some are stormy.
    pub at_most: u32,
    /// When the first one may begin.
    pub after: Duration,
    /// How long each may last.
    pub longest: Duration,
    /// The kinds of faults.
    pub kinds: BTreeSet<Kind>,
}

impl Default for Swarm {
    fn default() -> Self {
        let kinds = Kind::ALL.into_iter().filter(|kind| !kind.needs_naming()).collect();
        Self { at_most: 12, after: Duration::ZERO, longest: Duration::MAX, kinds }
    }
}

/// The chance of a kind of fault, a run's own.
struct Chance<'a> {
    rng: StdRng,
    /// Decides which cuts sever their links.
    severing: StdRng,
    regions: Vec<String>,
    scenario: &'a Scenario,
    swarm: &'a Swarm,
    events: Vec<Event>,
}

/// Faults for a run of a scenario, in order of time. All begin within it, and are mended by its end.
#[must_use]
pub fn draw(seed: u64, swarm: &Swarm, scenario: &Scenario) -> Vec<Event> {
    let kinds: Vec<Kind> = swarm.kinds.iter().copied().collect();
    let mut chance = Chance {
        rng: StdRng::seed_from_u64(seed ^ 0x0066_6175_6c74_7300),
        severing: StdRng::seed_from_u64(seed),
        regions: scenario.region_of_each(),
        scenario,
        swarm,
        events: Vec::new(),
    };
    if kinds.is_empty() {
        return Vec::new();
    }
    for _ in 0..chance.rng.random_range(0..=swarm.at_most) {
        let kind = kinds[chance.rng.random_range(0..kinds.len())];
        chance.draw(kind);
    }
    chance.events.sort_by_key(|event| event.at);
    spare_the_last(&mut chance.events, scenario.nodes());
    chance.events
}

/// Prevents the loss of a disk while no other member is up: nodes that start meanwhile would form a second cluster, beside
/// that of a node that returns later. A node that has left is not a member.
fn spare_the_last(events: &mut [Event], hosts: u8) {
    let (mut up, mut left): (BTreeSet<u8>, BTreeSet<u8>) = ((1..=hosts).collect(), BTreeSet::new());
    for event in events {
        match event.fault {
            Fault::Leave(host) => {
                up.remove(&host);
                left.insert(host);
            }
            Fault::Crash { host, .. } | Fault::Stop(host) => drop(up.remove(&host)),
            Fault::Restart(host) => drop(up.insert(host)),
            Fault::Wipe(host) | Fault::Restore(host) | Fault::RollBack(host) => {
                up.remove(&host);
                if !left.remove(&host) && up.is_empty() {
                    event.fault = Fault::Crash { host, kept: 0 };
                }
            }
            _ => {}
        }
    }
}

impl Chance<'_> {
    fn draw(&mut self, kind: Kind) {
        let (at, until) = self.times();
        let (one, other) = self.two_hosts();
        let (fault, mended) = match kind {
            Kind::Cut => return self.cut(&[(one, other)], at, until),
            Kind::CutOneWay => (Fault::CutOneWay(one, other), Fault::Mend(one, other)),
            Kind::Hold => (Fault::Hold(one, other), Fault::Mend(one, other)),
            Kind::RegionCut => return self.cut_region(one, at, until),
            Kind::Flap => return self.flap(one, other, at, until),
            Kind::Link => {
                let link = Some(self.bad_link());
                (Fault::Link { one, other, link }, Fault::Link { one, other, link: None })
            }
            Kind::Crash => return self.crash(one, at, until),
            Kind::Stop => (Fault::Stop(one), Fault::Restart(one)),
            Kind::Rolling => return self.roll(at, until),
            Kind::Wipe => (Fault::Wipe(one), Fault::Restart(one)),
            Kind::Restore => return self.put_back(Fault::Restore, one, at, until),
            Kind::RollBack => return self.put_back(Fault::RollBack, one, at, until),
            Kind::Late => return self.hold_bytes(one, other, at, until),
            Kind::WrongBoot => return self.boot_with_wrong_clock(one, at, until),
            Kind::Remove => {
                self.push(at, Fault::Crash { host: one, kept: 0 });
                return self.push(until, Fault::Remove { host: other, member: one });
            }
            Kind::OnlyProjections => return self.run_only_projections(one, at, until),
            Kind::Join => {
                self.push(Duration::ZERO, Fault::Crash { host: one, kept: 0 });
                return self.push(at, Fault::Restart(one));
            }
            Kind::Leave => {
                self.push(at, Fault::Leave(one));
                self.push(until, Fault::Wipe(one));
                return self.push(until, Fault::Restart(one));
            }
            Kind::Replace => {
                self.push(at, Fault::Wipe(one));
                let later = self.between(at, until);
                self.push(later, Fault::Restart(one));
                return self.push(until, Fault::Forget { host: other, member: one });
            }
            Kind::FlipBit => return self.push(at, Fault::FlipBit(one)),
            Kind::DiskFull if self.rng.random_range(0..2_u32) == 0 => {
                (Fault::DiskLow { host: one, is_low: true }, Fault::DiskLow { host: one, is_low: false })
            }
            Kind::DiskFull => (Fault::DiskFull(one), Fault::DiskRoom(one)),
            Kind::SyncFails => {
                self.push(at, Fault::SyncFails(one));
                let later = self.between(at, until);
                self.push(later, Fault::Crash { host: one, kept: 0 });
                return self.push(until, Fault::Restart(one));
            }
            Kind::SlowDisk => (
                Fault::Disk { host: one, sync_ms: self.rng.random_range(5..500) },
                Fault::Disk { host: one, sync_ms: 1 },
            ),
            Kind::Clock => (self.wrong_clock(one), Fault::Clock { host: one, ahead_ms: 0 }),
            Kind::Stall => (Fault::Stall(one), Fault::Resume(one)),
            Kind::Version => return self.upgrade(one, at, until),
        };
        self.push(at, fault);
        self.push(until, mended);
    }

    /// A power cut: now and then of a disk that was slow before, or with a clock that is behind afterwards.
    fn crash(&mut self, host: u8, at: Duration, until: Duration) {
        if self.rng.random_range(0..2_u32) == 0 {
            let since = at.saturating_sub(Duration::from_millis(self.rng.random_range(100..2_000)));
            let sync_ms = self.rng.random_range(20..400);
            self.push(since, Fault::Disk { host, sync_ms });
            self.push(until, Fault::Disk { host, sync_ms: 1 });
        }
        let mut up = until;
        if self.rng.random_range(0..3_u32) == 0 {
            up = until.min(at + Duration::from_millis(self.rng.random_range(10..300)));
            let ahead_ms = self.rng.random_range(-450..-50);
            self.push(up, Fault::Clock { host, ahead_ms });
            self.push(until, Fault::Clock { host, ahead_ms: 0 });
        }
        let kept = self.rng.random_range(0..4);
        self.push(at, Fault::Crash { host, kept });
        self.push(up, Fault::Restart(host));
    }

    /// All nodes begin with the previous version, because an upgraded cluster refuses it. `last` keeps it until the end.
    fn upgrade(&mut self, last: u8, at: Duration, until: Duration) {
        let hosts = self.scenario.nodes();
        for host in 1..=hosts {
            self.push(Duration::ZERO, Fault::Version { host, newest: Some(SPOKEN.oldest) });
        }
        let each = self.between(at, until).saturating_sub(at) / u32::from(hosts);
        let others = (1..=hosts).filter(|host| *host != last).zip((0..).map(|turn| at + each * turn));
        for (host, begin) in others.chain([(last, until.saturating_sub(each))]) {
            self.push(begin, Fault::Version { host, newest: None });
            self.push(begin, Fault::Stop(host));
            self.push(begin + each, Fault::Restart(host));
        }
    }

    /// A backup, and later a start on it.
    fn put_back(&mut self, fault: fn(u8) -> Fault, host: u8, at: Duration, until: Duration) {
        self.push(at, Fault::Backup(host));
        let later = self.between(at, until);
        self.push(later, fault(host));
        self.push(until, Fault::Restart(host));
    }

    fn hold_bytes(&mut self, from: u8, to: u8, at: Duration, until: Duration) {
        let by_ms = u64::try_from(until.saturating_sub(at).as_millis()).unwrap_or(u64::MAX);
        self.push(at, Fault::Late { from, to, by_ms: by_ms.max(1) });
    }

    fn run_only_projections(&mut self, host: u8, at: Duration, until: Duration) {
        self.restart_after(at, Fault::OnlyProjections { host, is_on: true }, host);
        self.restart_after(until, Fault::OnlyProjections { host, is_on: false }, host);
    }

    /// A clock is ahead by a minute at most, so that the stamps from it are past before the calm ends.
    fn boot_with_wrong_clock(&mut self, host: u8, at: Duration, until: Duration) {
        let ahead_ms = self.rng.random_range(-60_000..=60_000);
        self.restart_after(at, Fault::Clock { host, ahead_ms }, host);
        self.restart_after(until, Fault::Clock { host, ahead_ms: 0 }, host);
    }

    /// A power cut, a change to the host, and a start.
    fn restart_after(&mut self, at: Duration, change: Fault, host: u8) {
        self.push(at, Fault::Crash { host, kept: 0 });
        self.push(at, change);
        self.push(at, Fault::Restart(host));
    }

    fn push(&mut self, at: Duration, fault: Fault) {
        self.events.push(Event { at, fault });
    }

    fn between(&mut self, from: Duration, to: Duration) -> Duration {
        from + to.saturating_sub(from).mul_f64(self.rng.random_range(0.0..=1.0))
    }

    fn times(&mut self) -> (Duration, Duration) {
        let lasting = self.scenario.lasting;
        let at = self.between((lasting / 20).max(self.swarm.after.min(lasting)), lasting);
        (at, self.between(at, lasting.min(at.saturating_add(self.swarm.longest))))
    }

    fn two_hosts(&mut self) -> (u8, u8) {
        let hosts = self.scenario.nodes();
        let one = self.rng.random_range(1..=hosts);
        (one, 1 + (one - 1 + self.rng.random_range(1..hosts)) % hosts)
    }

    fn cut(&mut self, links: &[(u8, u8)], at: Duration, until: Duration) {
        let severs = self.swarm.kinds.contains(&Kind::CutOneWay) && self.severing.random_bool(0.5);
        for &(one, other) in links {
            self.push(at, if severs { Fault::Sever(one, other) } else { Fault::Cut(one, other) });
            self.push(until, Fault::Mend(one, other));
        }
    }

    fn cut_region(&mut self, of: u8, at: Duration, until: Duration) {
        let region = self.regions[usize::from(of) - 1].clone();
        let hosts: Vec<(u8, bool)> = (1..).zip(self.regions.iter().map(|other| *other == region)).collect();
        let mut links = Vec::new();
        for (one, _) in hosts.iter().filter(|(_, is_inside)| *is_inside) {
            for (other, _) in hosts.iter().filter(|(_, is_inside)| !*is_inside) {
                links.push((*one, *other));
            }
        }
        self.cut(&links, at, until);
    }

    fn flap(&mut self, one: u8, other: u8, at: Duration, until: Duration) {
        let period = Duration::from_millis(self.rng.random_range(100..3_000));
        let mut now = at;
        while now < until {
            let is_cut = self.rng.random_range(0..2_u32) == 0;
            let repaired = (now + period / 2).min(until);
            if is_cut {
                self.cut(&[(one, other)], now, repaired);
            } else {
                self.push(now, Fault::Hold(one, other));
                self.push(repaired, Fault::Mend(one, other));
            }
            now += period;
        }
    }

    fn bad_link(&mut self) -> Link {
        Link {
            latency: Duration::from_millis(self.rng.random_range(1..400)),
            jitter: Duration::from_millis(self.rng.random_range(0..300)),
            loss: self.rng.random_range(0.0..0.2),
            bandwidth: (self.rng.random_range(0..2_u32) == 0).then(|| self.rng.random_range(5_000..200_000)),
        }
    }

    fn wrong_clock(&mut self, host: u8) -> Fault {
        // Beyond the bound of the drift only now and then: a node that starts so is fenced, and takes nothing.
        match self.rng.random_range(0..6_u32) {
            0 => Fault::Clock { host, ahead_ms: self.rng.random_range(-5_000..=5_000) },
            1 => Fault::Freeze(host),
            2 => Fault::Drift { host, ppm: self.rng.random_range(-50_000..=50_000) },
            _ => Fault::Clock { host, ahead_ms: self.rng.random_range(-400..=400) },
        }
    }

    fn roll(&mut self, at: Duration, until: Duration) {
        let hosts = self.scenario.nodes();
        let each = until.saturating_sub(at) / u32::from(hosts);
        for (host, begin) in (1..=hosts).zip((0..).map(|turn| at + each * turn)) {
            self.push(begin, Fault::Stop(host));
            self.push(begin + each, Fault::Restart(host));
        }
    }
}

impl<H: Copy + PartialEq> Fault<H> {
    /// The host that has another disk after it.
    #[must_use]
    pub const fn replaces_disk_of(&self) -> Option<H> {
        match *self {
            Self::Wipe(host) | Self::Restore(host) | Self::RollBack(host) => Some(host),
            _ => None,
        }
    }

    /// Whether the clock of a host is another one after it.
    #[must_use]
    pub fn touches_clock_of(&self, number: H) -> bool {
        matches!(*self, Self::Clock { host, .. } | Self::Drift { host, .. } | Self::Freeze(host) if host == number)
    }

    /// Whether the node of a host is down after it.
    #[must_use]
    pub const fn takes_down(&self) -> bool {
        matches!(self, Self::Crash { .. } | Self::Stop(_) | Self::Wipe(_) | Self::Restore(_) | Self::RollBack(_))
    }
}
