//! Injects the faults of the plan, and repairs all of them at the end.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use turmoil::Sim;

use super::link_latency::Distances;
use crate::disk::Disk;
use crate::faults::{Event, Fault};
use crate::host::{Host, SYNC_MS};
use crate::invariants::{Damage, Loss};
use crate::net::host_of;
use crate::plan::Plan;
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
    faults: VecDeque<Event>,
    hosts: Arc<Vec<Host>>,
    power: Vec<Power>,
    distances: Distances,
    is_over: bool,
    /// Stores that are no more.
    pub(super) losses: Vec<Loss>,
    /// Copies of files in which a bit flipped.
    pub(super) damages: Vec<Damage>,
}

impl FaultInjector {
    pub(super) fn new(plan: &Arc<Plan>, hosts: Arc<Vec<Host>>, distances: Distances) -> Self {
        let (faults, power) = (plan.faults.clone().into(), vec![Power::On; hosts.len()]);
        let plan = Arc::clone(plan);
        Self { plan, faults, hosts, power, distances, is_over: false, losses: Vec::new(), damages: Vec::new() }
    }

    /// Brings about what is due.
    pub(super) fn happen(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        while let Some(Event { fault, .. }) = self.faults.pop_front_if(|event| event.at <= now) {
            tracing::info!(%fault, "fault");
            self.bring_about(sim, &fault);
        }
        let hosts = Arc::clone(&self.hosts);
        for host in hosts.iter().filter(|host| host.take_doom()) {
            tracing::info!(host = host.number, "loses power, as the node that formed the ledger");
            self.crash(sim, host.number, 0);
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
    }

    fn bring_about(&mut self, sim: &mut Sim<'_>, fault: &Fault) {
        let now = sim.since_epoch();
        match *fault {
            Fault::Cut(one, other) => sim.partition(host_of(one), host_of(other)),
            Fault::CutOneWay(from, to) => sim.partition_oneway(host_of(from), host_of(to)),
            Fault::Hold(one, other) => sim.hold(host_of(one), host_of(other)),
            Fault::Mend(one, other) => mend(sim, &host_of(one), &host_of(other)),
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
        !self.plan.faults.iter().any(|event| event.fault.touches_clock_of(number))
    }

    /// Holds everything on the way to a host and from it, and its syncs; or lets them go on.
    fn stall(&self, sim: &Sim<'_>, number: u8, is_stalled: bool) {
        self.host(number).set_stalled(is_stalled);
        let here = host_of(number);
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
            }
        }
        self.distances.set_all(sim, &self.plan.scenario);
        for number in 1..=self.plan.scenario.nodes() {
            let host = self.host(number);
            host.disk().set_room(true);
            host.set_low(false);
            host.set_stalled(false);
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
