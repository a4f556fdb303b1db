//! Injects the faults of the plan, and repairs all of them at the end.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use turmoil::Sim;

use super::link_latency::Distances;
use crate::disk::Disk;
use crate::faults::{Event, Fault, Target};
use crate::host::{Host, SYNC_MS};
use crate::invariants::{Damage, Loss};
use crate::net::outages::Presence;
use crate::net::{clients_of, host_of};
use crate::plan::{Plan, ResolvedPlan};
use crate::scenario::quantity::shown;
use crate::votes;

/// Whether the node of a host runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Power {
    On,
    /// It was told to stop.
    Stopping,
    Off,
}

/// Applies the faults as they become due.
pub(super) struct FaultInjector {
    plan: Arc<Plan>,
    faults: VecDeque<Event<Target>>,
    hosts: Arc<Vec<Host>>,
    power: Vec<Power>,
    distances: Distances,
    is_over: bool,
    /// For each broken link, the names under which faults have broken it. A placeholder of the leader gives it another name.
    broken_as: BTreeMap<(u8, u8), BTreeSet<(Target, Target)>>,
    /// The node for each placeholder of the leader.
    leaders: BTreeMap<usize, u8>,
    /// The same in words.
    pub(super) named_leaders: Vec<String>,
    pub(super) leader_regions: Vec<String>,
    /// The time of the first fault that has found no leader.
    pub(super) missing_leader: Option<Duration>,
    /// The faults of the plan that have taken effect, with nodes in place of the leader.
    resolved: Vec<Event>,
    /// The faults so far, with the times at which they took effect.
    pub(super) applied: Vec<Event>,
    /// Stores that are no more.
    pub(super) losses: Vec<Loss>,
    /// Copies of files in which a bit flipped.
    pub(super) damages: Vec<Damage>,
}

impl FaultInjector {
    pub(super) fn new(plan: &Arc<Plan>, hosts: Arc<Vec<Host>>, distances: Distances) -> Self {
        let (faults, power) = (plan.faults.clone().into(), vec![Power::On; hosts.len()]);
        let plan = Arc::clone(plan);
        Self {
            plan,
            faults,
            hosts,
            power,
            distances,
            is_over: false,
            broken_as: BTreeMap::new(),
            leaders: BTreeMap::new(),
            named_leaders: Vec::new(),
            leader_regions: Vec::new(),
            missing_leader: None,
            resolved: Vec::new(),
            applied: Vec::new(),
            losses: Vec::new(),
            damages: Vec::new(),
        }
    }

    /// Brings about what is due.
    pub(super) fn happen(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        while let Some(Event { at, fault }) = self.faults.pop_front_if(|event| event.at <= now) {
            for placeholder in fault.leaders() {
                self.find_leader(placeholder, at);
            }
            if let Some(resolved) = fault.resolved(&self.leaders)
                && self.track_link(&fault, &resolved)
            {
                self.resolved.push(Event { at, fault: resolved.clone() });
                self.apply(sim, resolved);
            }
        }
        let hosts = Arc::clone(&self.hosts);
        for host in hosts.iter().filter(|host| host.take_doom()) {
            tracing::info!(host = host.number, "loses power, as the node that formed the ledger");
            self.apply(sim, Fault::Crash { host: host.number, kept: 0 });
        }
        for (at, host) in self.hosts.iter().enumerate().filter(|(_, host)| host.has_left()) {
            if self.power[at] == Power::On {
                host.set_stopping(true);
                self.power[at] = Power::Stopping;
            }
        }
        if now >= self.plan.scenario.lasting && !self.is_over {
            self.is_over = true;
            tracing::info!("the storm is over");
            self.mend_all(sim);
        }
        for host in hosts.iter() {
            if *self.power(host.number) == Power::Stopping && !sim.is_host_running(host_of(host.number)) {
                self.set_presence(sim, host.number, Presence::Refusing);
            }
        }
    }

    /// The plan with the nodes that have led in place of the leader.
    pub(super) fn resolved_plan(&self) -> ResolvedPlan {
        self.plan.with_faults(self.resolved.clone())
    }

    /// Returns whether the fault takes effect. A repair does not while the link is still broken under another name.
    fn track_link(&mut self, planned: &Fault<Target>, resolved: &Fault) -> bool {
        let Some((name, link)) = planned.link().zip(resolved.link()) else { return true };
        let names = self.broken_as.entry(link).or_default();
        if planned.is_mend() {
            names.remove(&name);
            names.is_empty()
        } else {
            names.insert(name);
            true
        }
    }

    fn find_leader(&mut self, placeholder: usize, at: Duration) {
        if self.leaders.contains_key(&placeholder) {
            return;
        }
        let members = self.hosts.iter().filter(|host| !self.plan.scenario.region_of(host.number).is_apart);
        let claims = members.filter_map(|host| Some((host.observed().claim_to_lead(at)?, host.number)));
        let Some((_, leader)) = claims.max() else {
            self.missing_leader.get_or_insert(at);
            return;
        };
        self.leaders.insert(placeholder, leader);
        self.leader_regions.push(self.host(leader).region.to_string());
        self.named_leaders.push(format!("the leader at {} was n{leader} in {}", shown(at), self.host(leader).region));
    }

    fn apply(&mut self, sim: &mut Sim<'_>, fault: Fault) {
        tracing::info!(%fault, "fault");
        self.bring_about(sim, &fault);
        self.applied.push(Event { at: sim.elapsed(), fault });
    }

    /// Cuts the link between two nodes. The clients of a region lose a remote node once all nodes of that region have.
    fn cut(&self, sim: &Sim<'_>, one: u8, other: u8) {
        let now = sim.elapsed();
        let address = |node| sim.lookup(host_of(node));
        let mut outages = self.distances.weather.outages();
        outages.cut(address(one), address(other), now);
        for (near, far) in [(one, other), (other, one)] {
            let region = &self.host(near).region;
            let mut local = self.hosts.iter().filter(|host| host.region == *region);
            if local.all(|host| outages.is_cut(address(host.number), address(far), now)) {
                outages.cut(sim.lookup(clients_of(region)), address(far), now);
            }
        }
    }

    fn repair(&self, sim: &Sim<'_>, one: u8, other: u8) {
        mend(sim, &host_of(one), &host_of(other));
        let mut outages = self.distances.weather.outages();
        outages.repair(sim.lookup(host_of(one)), sim.lookup(host_of(other)), sim.elapsed());
        for (near, far) in [(one, other), (other, one)] {
            outages.repair(sim.lookup(clients_of(&self.host(near).region)), sim.lookup(host_of(far)), sim.elapsed());
        }
    }

    fn set_presence(&self, sim: &Sim<'_>, number: u8, presence: Presence) {
        self.distances.weather.outages().set_presence(sim.lookup(host_of(number)), presence);
    }

    fn bring_about(&mut self, sim: &mut Sim<'_>, fault: &Fault) {
        let now = sim.since_epoch();
        match *fault {
            Fault::Cut(one, other) => self.cut(sim, one, other),
            Fault::Sever(one, other) => {
                sim.partition_oneway(host_of(one), host_of(other));
                sim.partition_oneway(host_of(other), host_of(one));
            }
            Fault::CutOneWay(from, to) => sim.partition_oneway(host_of(from), host_of(to)),
            Fault::Hold(one, other) => sim.hold(host_of(one), host_of(other)),
            Fault::Mend(one, other) => self.repair(sim, one, other),
            Fault::Link { one, other, link } => {
                let distances = &self.distances;
                let usual = self.plan.scenario.links.of(distances.region(one), distances.region(other));
                distances.set(sim, &host_of(one), &host_of(other), link.unwrap_or(usual));
            }
            Fault::Crash { host, kept } => self.crash(sim, host, kept),
            Fault::Stop(host) => self.stop(host),
            Fault::Restart(host) => self.restart(sim, host),
            Fault::Wipe(host) => self.replace_disk(sim, host, Host::wipe),
            Fault::Restore(host) => {
                self.replace_disk(sim, host, if self.is_restorable(host) { Host::restore } else { Host::wipe });
            }
            Fault::RollBack(host) => {
                self.replace_disk(sim, host, if self.is_restorable(host) { Host::roll_back } else { Host::wipe });
                votes::forget_all();
            }
            Fault::Late { from, to, by_ms } => {
                let until = (sim.elapsed() + Duration::from_millis(by_ms)).min(self.plan.scenario.lasting);
                self.distances.weather.hold(sim.lookup(host_of(from)), sim.lookup(host_of(to)), sim.elapsed()..until);
            }
            Fault::OnlyProjections { host, is_on } => self.host(host).set_only_projections(is_on),
            Fault::Backup(host) => self.host(host).back_up(),
            Fault::DiskFull(host) => self.host(host).disk().set_room(false),
            Fault::DiskRoom(host) => self.host(host).disk().set_room(true),
            Fault::DiskLow { host, is_low } => self.host(host).set_low(is_low),
            Fault::SyncFails(host) => self.host(host).disk().fail_next_sync(),
            Fault::FlipBit(host) => {
                let files = self.host(host).files();
                let damaged =
                    files.and_then(|files| files.flip_bit().expect("the simulation can write its own folder"));
                self.damages.extend(damaged.map(|file| Damage { host, file, at: sim.elapsed() }));
            }
            Fault::Disk { host, sync_ms } => self.host(host).set_sync_ms(sync_ms),
            Fault::Clock { host, ahead_ms } => self.host(host).clock().set(now, ahead_ms),
            Fault::Drift { host, ppm } => self.host(host).clock().drift(now, ppm),
            Fault::Freeze(host) => self.host(host).clock().freeze(now),
            Fault::Stall(host) => self.stall(sim, host, true),
            Fault::Resume(host) => self.stall(sim, host, false),
            Fault::Version { host, newest } => self.host(host).set_newest(newest),
            // The operator's.
            Fault::Leave(_) | Fault::Forget { .. } | Fault::Remove { .. } => {}
        }
    }

    fn host(&self, number: u8) -> &Host {
        &self.hosts[usize::from(number) - 1]
    }

    fn power(&mut self, number: u8) -> &mut Power {
        &mut self.power[usize::from(number) - 1]
    }

    fn crash(&mut self, sim: &mut Sim<'_>, number: u8, kept: usize) {
        if *self.power(number) == Power::Off {
            return;
        }
        *self.power(number) = Power::Off;
        let disk = self.host(number).disk();
        let disks = [disk, self.host(number).current_ledger_disk()];
        disks.iter().for_each(Disk::power_off);
        sim.crash(host_of(number));
        self.distances.weather.outages().lose_power(sim.lookup(host_of(number)), sim.elapsed());
        self.set_presence(sim, number, Presence::Silent);
        disks.iter().for_each(|disk| disk.crash(kept));
        if let Some(files) = self.host(number).files() {
            files.crash().expect("the simulation can write its own folder");
        }
    }

    fn stop(&mut self, number: u8) {
        if *self.power(number) == Power::On {
            *self.power(number) = Power::Stopping;
            self.host(number).set_stopping(true);
        }
    }

    fn restart(&mut self, sim: &mut Sim<'_>, number: u8) {
        if *self.power(number) == Power::On || self.host(number).has_left() {
            return;
        }
        // One that takes too long to stop is killed.
        if *self.power(number) == Power::Stopping && sim.is_host_running(host_of(number)) {
            self.crash(sim, number, 0);
        }
        *self.power(number) = Power::On;
        self.host(number).set_stopping(false);
        self.set_presence(sim, number, Presence::Answering);
        sim.bounce(host_of(number));
    }

    fn replace_disk(&mut self, sim: &mut Sim<'_>, number: u8, replace: fn(&Host)) {
        self.crash(sim, number, 0);
        let host = self.host(number);
        let store = (number, host.store());
        replace(host);
        if let Some(files) = host.files() {
            files.wipe().expect("the simulation can write its own folder");
        }
        host.set_left(false);
        self.losses.push(Loss { store, at: sim.elapsed() });
    }

    /// Whether an older disk of a host can be put back. If its clock was ahead since, the node is taken for a copy of itself until
    /// that time has come, and is to be started again then: `docs/operate/troubleshooting.md`, *Two nodes have one id*.
    fn is_restorable(&self, number: u8) -> bool {
        let may_touch_clock = |fault: &Fault<Target>| {
            let leaders = fault.leaders().into_iter().map(Target::Leader);
            leaders.chain([Target::Host(number)]).any(|target| fault.touches_clock_of(target))
        };
        !self.plan.faults.iter().any(|event| may_touch_clock(&event.fault))
    }

    /// Holds everything on the way to a host and from it, and its syncs; or lets them go on.
    fn stall(&self, sim: &Sim<'_>, number: u8, is_stalled: bool) {
        self.host(number).set_stalled(is_stalled);
        let here = host_of(number);
        self.distances.weather.outages().set_stalled(sim.lookup(here.as_str()), is_stalled);
        for (there, _) in self.distances.names.iter().filter(|(name, _)| *name != here) {
            if is_stalled {
                sim.hold(here.as_str(), there.as_str());
            } else {
                mend(sim, &here, there);
            }
        }
    }

    /// Ends all faults, and restarts the nodes that are down, except those that left.
    fn mend_all(&mut self, sim: &mut Sim<'_>) {
        let now = sim.since_epoch();
        let names = &self.distances.names;
        for (at, (one, _)) in names.iter().enumerate() {
            for (other, _) in &names[at + 1..] {
                mend(sim, one, other);
                self.distances.weather.outages().repair(
                    sim.lookup(one.as_str()),
                    sim.lookup(other.as_str()),
                    sim.elapsed(),
                );
            }
        }
        self.distances.set_all(sim, &self.plan.scenario);
        for number in 1..=self.plan.scenario.nodes() {
            let host = self.host(number);
            host.disk().set_room(true);
            host.set_low(false);
            host.set_stalled(false);
            self.distances.weather.outages().set_stalled(sim.lookup(host_of(number)), false);
            host.set_sync_ms(SYNC_MS);
            let needs_restart = host.is_outdated() || host.runs_only_projections();
            host.set_newest(None);
            host.set_only_projections(false);
            host.clock().set(now, 0);
            if needs_restart {
                self.crash(sim, number, 0);
            }
            self.restart(sim, number);
        }
    }
}

fn mend(sim: &Sim<'_>, one: &str, other: &str) {
    sim.release(one, other);
    sim.repair(one, other);
}
