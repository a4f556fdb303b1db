//! A cluster of three works around one missing link, and its ledger commits with one voter down and slow disks (*Available*).
//!
//! Only runs with no other kinds of fault are judged, and only once a fault has lasted long enough to be noticed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use crate::faults::{Event, Fault};
use crate::history::{Attempt, Service};
use crate::host::SYNC_MS;
use crate::plan::ResolvedPlan;

/// The time for a failover with slow disks, or to find a detour.
const NOTICED: Duration = Duration::from_secs(25);

/// The slowest sync with which the ledger has to commit.
const SYNC_MS_MAX: u64 = 3_000;

/// The faults at one time.
#[derive(Debug, Clone, Default)]
struct Faults {
    /// From one node to another.
    cuts: BTreeSet<(u8, u8)>,
    down: BTreeSet<u8>,
    sync_ms: BTreeMap<u8, u64>,
}

impl Faults {
    /// `None` for a fault of another kind.
    fn apply(&mut self, fault: &Fault) -> Option<()> {
        match *fault {
            Fault::Cut(one, other) | Fault::Sever(one, other) => self.cuts.extend([(one, other), (other, one)]),
            Fault::CutOneWay(from, to) => drop(self.cuts.insert((from, to))),
            Fault::Mend(one, other) => self.cuts.retain(|cut| ![(one, other), (other, one)].contains(cut)),
            Fault::Crash { host, .. } => drop(self.down.insert(host)),
            Fault::Restart(host) => drop(self.down.remove(&host)),
            Fault::Disk { host, sync_ms } => drop(self.sync_ms.insert(host, sync_ms)),
            _ => return None,
        }
        Some(())
    }

    /// The share of the attempts at a node that may fail.
    fn failures_max(&self, service: Service) -> f64 {
        let slowest = self.sync_ms.values().copied().max().unwrap_or(SYNC_MS);
        let lacks_one_link =
            self.cuts.len() == 2 && self.cuts.iter().all(|(from, to)| self.cuts.contains(&(*to, *from)));
        if lacks_one_link && self.down.is_empty() && slowest == SYNC_MS {
            0.0
        } else if service == Service::Ledger && self.cuts.is_empty() && self.down.len() <= 1 && slowest <= SYNC_MS_MAX {
            // A write that waits behind two slow syncs, and then for two more, runs out of time.
            0.34
        } else {
            1.0
        }
    }
}

/// The times in which the faults of a plan stay the same, and have been noticed.
fn steady_times(events: &[Event], lasting: Duration) -> Option<Vec<(Range<Duration>, Faults)>> {
    let mut faults = Faults::default();
    let mut times = Vec::new();
    let ends = events.iter().skip(1).map(|event| event.at).chain([lasting]);
    for (event, end) in events.iter().zip(ends) {
        faults.apply(&event.fault)?;
        times.push((event.at + NOTICED..end, faults.clone()));
    }
    Some(times)
}

pub(crate) fn broken(plan: &ResolvedPlan, attempts: &[Attempt]) -> Vec<String> {
    let is_judged = plan.scenario.nodes() == 3 && (1..=3).all(|node| !plan.scenario.region_of(node).is_apart);
    if !is_judged {
        return Vec::new();
    }
    let times = steady_times(&plan.faults, plan.scenario.lasting);
    // A ledger cannot finish forming while a future voter is down.
    let is_write = |attempt: &&Attempt| attempt.service == Service::Ledger && attempt.has_succeeded;
    let formed = attempts.iter().filter(is_write).map(|attempt| attempt.told).min().unwrap_or(Duration::MAX);
    let times = times.into_iter().flatten().filter(|(time, faults)| faults.down.is_empty() || formed < time.start);
    times.flat_map(|(time, faults)| broken_in(&time, &faults, attempts)).collect()
}

fn broken_in(time: &Range<Duration>, faults: &Faults, attempts: &[Attempt]) -> Vec<String> {
    let mut counts: BTreeMap<(Service, u8), (u32, u32)> = BTreeMap::new();
    let is_within = |attempt: &&Attempt| time.contains(&attempt.asked) && time.contains(&attempt.told);
    for attempt in attempts.iter().filter(is_within).filter(|attempt| !faults.down.contains(&attempt.node)) {
        let (failed, all) = counts.entry((attempt.service, attempt.node)).or_default();
        (*failed, *all) = (*failed + u32::from(!attempt.has_succeeded), *all + 1);
    }
    let too_many = counts.into_iter().filter(|((service, _), (failed, all))| {
        f64::from(*failed) > (f64::from(*all) * faults.failures_max(*service)).ceil()
    });
    let told = |((service, node), (failed, all))| {
        let what = if service == Service::Ledger { "writes to the ledger" } else { "waits for a transition" };
        format!("{failed} of {all} {what} failed at n{node} from {:?} to {:?}", time.start, time.end)
    };
    too_many.map(told).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_beyond_one_missing_link_are_found_and_those_of_a_partition_are_not() {
        let second = Duration::from_secs;
        let cut = |at, other| Event { at: second(at), fault: Fault::Cut(1, other) };
        let failed = |at| Attempt {
            service: Service::Ledger,
            node: 1,
            asked: second(at),
            told: second(at + 3),
            has_succeeded: false,
        };
        let attempts = [failed(10), failed(40), failed(90)];
        let times = steady_times(&[cut(5, 2), cut(60, 3)], second(100)).unwrap();
        let found: Vec<String> = times.iter().flat_map(|(time, faults)| broken_in(time, faults, &attempts)).collect();
        assert_eq!(found, ["1 of 1 writes to the ledger failed at n1 from 30s to 60s"]);
    }
}
