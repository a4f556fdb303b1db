//! `ready` means that it works (*Ready*).
//!
//! - A node that keeps saying that its ledger is ready takes a write.
//! - A ready majority takes writes: if at most one member is missing, no change of members costs the quorum.
//! - A node with a right clock gets ready, whatever the clocks of the others did.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use crate::faults::{Event, Fault};
use crate::history::readiness::{LedgerState, NodeState, Probe, Readiness};
use crate::history::{Attempt, Service};

/// How long a node may say one thing and do another. It covers a write that times out, a failover, and a second write.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// How long the ledger may take to replace a voter. Until then it does not have to survive another failure.
const REPAIR_TIME: Duration = Duration::from_secs(15);

pub(crate) fn broken(faults: &[Event], readiness: &Readiness, attempts: &[Attempt]) -> Vec<String> {
    let writes: Vec<Attempt> = attempts.iter().copied().filter(|attempt| attempt.service == Service::Ledger).collect();
    let mut by_process: BTreeMap<(u8, u64), Vec<Probe>> = BTreeMap::new();
    for probe in &readiness.probes {
        by_process.entry((probe.node, probe.starts)).or_default().push(*probe);
    }
    let mut broken = Vec::new();
    for (&(node, _), probes) in &by_process {
        broken.extend(ready_without_writes(node, probes, &writes));
        broken.extend(never_ready(node, probes, faults));
    }
    if faults.iter().all(|event| is_of_power_or_operator(&event.fault)) {
        broken.extend(majority_without_writes(faults, readiness, &writes));
    }
    broken
}

const fn is_of_power_or_operator(fault: &Fault) -> bool {
    let is_of_power = matches!(fault, Fault::Crash { .. } | Fault::Stop(_) | Fault::Restart(_));
    let is_of_members = matches!(fault, Fault::Leave(_) | Fault::Remove { .. } | Fault::Forget { .. } | Fault::Wipe(_));
    let is_of_data = matches!(fault, Fault::Backup(_) | Fault::RollBack(_) | Fault::OnlyProjections { .. });
    is_of_power || is_of_members || is_of_data
}

/// Each period of [`PATIENCE`] that begins with a probe, and in which all probes pass the test.
fn periods(probes: &[Probe], test: fn(&Probe) -> bool) -> Vec<Range<Duration>> {
    let mut periods = Vec::new();
    for unbroken in probes.split(|probe| !test(probe)) {
        let end = unbroken.last().map(|last| last.at).unwrap_or_default();
        periods.extend(unbroken.iter().map(|probe| probe.at..probe.at + PATIENCE).filter(|period| period.end <= end));
    }
    periods
}

/// Whether writes were tried in a period, and all failed.
fn all_fail<'a>(period: &Range<Duration>, writes: impl Iterator<Item = &'a Attempt>) -> bool {
    let within: Vec<&Attempt> = writes.filter(|write| period.contains(&write.told)).collect();
    within.len() >= 2 && within.iter().all(|write| !write.has_succeeded)
}

fn ready_without_writes(node: u8, probes: &[Probe], writes: &[Attempt]) -> Option<String> {
    let periods = periods(probes, |probe| probe.ledger_state == LedgerState::Ready);
    let period = periods.iter().find(|period| all_fail(period, writes.iter().filter(|write| write.node == node)))?;
    Some(format!(
        "n{node} said that its ledger was ready from {:?} to {:?}, and took no write",
        period.start, period.end
    ))
}

/// Only runs with faults of power and clocks are judged.
fn never_ready(node: u8, probes: &[Probe], faults: &[Event]) -> Option<String> {
    let is_judged = |fault: &Fault| matches!(fault, Fault::Crash { .. } | Fault::Restart(_) | Fault::Clock { .. });
    if !faults.iter().all(|event| is_judged(&event.fault) && !event.fault.touches_clock_of(node)) {
        return None;
    }
    let period = periods(probes, |probe| probe.node_state == NodeState::CatchingUp).into_iter().next()?;
    Some(format!("n{node} has a right clock, and was not ready from {:?} to {:?}", period.start, period.end))
}

fn majority_without_writes(faults: &[Event], readiness: &Readiness, writes: &[Attempt]) -> Option<String> {
    let successes = || writes.iter().filter(|write| write.has_succeeded).map(|write| write.told);
    let end_of_run = readiness.probes.last()?.at;
    for start in readiness.probes.iter().map(|probe| probe.at) {
        let period = start..start + PATIENCE;
        let Some(last_success) = successes().filter(|told| *told < start).max() else { continue };
        let is_broken = period.end <= end_of_run
            && all_fail(&period, writes.iter())
            && has_ready_majority(&period, &readiness.probes)
            && !is_excused(&(last_success..period.end), faults, &readiness.changes_of_members);
        if is_broken {
            let end = period.end;
            return Some(format!(
                "from {start:?} to {end:?} all members but one were ready, and the ledger took no write"
            ));
        }
    }
    None
}

/// Whether two whole nodes were ready all the time, and each missed one member at most.
fn has_ready_majority(period: &Range<Duration>, probes: &[Probe]) -> bool {
    let is_ready = |probe: &Probe| {
        probe.node_state == NodeState::Ready && probe.ledger_state != LedgerState::Absent && probe.missing_members <= 1
    };
    let within = || probes.iter().filter(|probe| period.contains(&probe.at));
    let unready: BTreeSet<u8> = within().filter(|probe| !is_ready(probe)).map(|probe| probe.node).collect();
    let probed: BTreeSet<u8> = within().map(|probe| probe.node).collect();
    probed.difference(&unready).count() >= 2
}

/// Whether a node went down around the outage before the ledger could get over the fault before it, or a vote was lost in a rollback.
fn is_excused(outage: &Range<Duration>, faults: &[Event], changes_of_members: &[Duration]) -> bool {
    let around = outage.start.saturating_sub(REPAIR_TIME)..outage.end;
    let losses: Vec<&Event> =
        faults.iter().filter(|event| event.fault.takes_down() && around.contains(&event.at)).collect();
    match losses[..] {
        [] => false,
        [loss] if loss.fault.replaces_disk_of().is_none() => {
            let before = loss.at.saturating_sub(REPAIR_TIME)..loss.at;
            let mut times = faults.iter().map(|event| &event.at).chain(changes_of_members);
            times.any(|at| before.contains(at))
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn second(second: u64) -> Duration {
        Duration::from_secs(second)
    }

    /// Two nodes are ready for 100 s. Writes succeed for the first 40.
    fn outage(ledger_state: LedgerState, missing_members: usize) -> (Readiness, Vec<Attempt>) {
        let moments = || (0..100).flat_map(|at| [(1, second(at)), (2, second(at))]);
        let node_state = NodeState::Ready;
        let probe = |(node, at)| Probe { node, at, starts: 1, node_state, ledger_state, missing_members };
        let write = |(node, at)| Attempt {
            service: Service::Ledger,
            node,
            asked: at,
            told: at,
            has_succeeded: at < second(40),
        };
        let readiness = Readiness {
            probes: moments().map(probe).collect(),
            changes_of_members: Vec::new(),
            ..Readiness::default()
        };
        (readiness, moments().map(write).collect())
    }

    fn crash(at: u64, host: u8) -> Event {
        Event { at: second(at), fault: Fault::Crash { host, kept: 0 } }
    }

    #[test]
    fn a_node_that_says_ready_and_takes_no_write_is_found_under_any_fault() {
        let (readiness, writes) = outage(LedgerState::Ready, 2);
        let found = broken(&[Event { at: second(1), fault: Fault::Cut(1, 2) }], &readiness, &writes);
        assert_eq!(found[0], "n1 said that its ledger was ready from 40s to 70s, and took no write");
    }

    #[test]
    fn one_missing_member_is_no_reason_for_an_outage_and_two_are() {
        let (readiness, writes) = outage(LedgerState::NotReady, 1);
        assert_eq!(broken(&[crash(40, 3)], &readiness, &writes).len(), 1);
        assert_eq!(broken(&[crash(35, 4), crash(40, 3)], &readiness, &writes), [""; 0]);
        let (readiness, writes) = outage(LedgerState::NotReady, 2);
        assert_eq!(broken(&[crash(40, 3)], &readiness, &writes), [""; 0]);
    }

    #[test]
    fn only_a_node_with_a_wrong_clock_may_stay_unready() {
        let (mut readiness, _) = outage(LedgerState::Absent, 0);
        readiness.probes.iter_mut().for_each(|probe| probe.node_state = NodeState::CatchingUp);
        let wrong_clock = Event { at: second(1), fault: Fault::Clock { host: 1, ahead_ms: 60_000 } };
        assert_eq!(
            broken(&[wrong_clock], &readiness, &[]),
            ["n2 has a right clock, and was not ready from 0ns to 30s"]
        );
    }
}
