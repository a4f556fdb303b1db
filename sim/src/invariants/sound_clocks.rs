//! The checks of the clock never stop a sound node. These are parts of *Timely* and *Fenced*, for runs with no other faults.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_domain::timestamp::Timestamp;

use super::Run;
use crate::clock::HostClock;
use crate::faults::{Event, Fault};
use crate::history::readiness::{NodeState, Probe};
use crate::plan::ResolvedPlan;

/// A node follows corrections a minute after it has seen the first one.
const FOLLOWED_AFTER: Duration = Duration::from_secs(80);

/// The drifts that are judged: fast enough for three corrections within that time, and small against `max_drift_ms`.
const DRIFTS_PPM: std::ops::RangeInclusive<u32> = 5_000..=50_000;

/// By this time, nodes have confirmed each other's clocks.
const CONFIRMED_AFTER: Duration = Duration::from_secs(10);

/// If all wall clocks drift alike from the monotonic clocks, as on virtual machines, stamps have to follow the wall clocks. Otherwise a
/// node refuses posts with the current time. `epoch` is the true time at the start of the run.
pub(crate) fn stamps_off_wall_clock(plan: &ResolvedPlan, run: &Run, epoch: Duration) -> Option<String> {
    let (since, ppm) = common_drift(&plan.faults, plan.scenario.nodes()).filter(|_| plan.has_sound_links())?;
    let mut wall_clock = HostClock::default();
    wall_clock.drift(epoch + since, ppm);
    let tries = run.seen.posted.values().flat_map(|posted| &posted.tries);
    let mut judged = tries.filter(|one| one.asked >= since + FOLLOWED_AFTER && one.told < plan.scenario.lasting);
    judged.find_map(|one| {
        let stamp = Duration::from_nanos(Timestamp::parse(one.stamp.as_ref()?).ok()?.time.get());
        let behind = wall_clock.shows(epoch + one.asked).saturating_sub(stamp);
        let ahead = stamp.saturating_sub(wall_clock.shows(epoch + one.told));
        let off = behind.max(ahead);
        (off > run.drift_max)
            .then(|| format!("at {:?}, a timestamp of n{} is {off:?} off all wall clocks", one.told, one.store.0))
    })
}

/// Since when and how fast all clocks drift, if that is the only fault.
fn common_drift(faults: &[Event], nodes: u8) -> Option<(Duration, i32)> {
    let &Event { at, fault: Fault::Drift { ppm, .. } } = faults.first()? else { return None };
    let expected: Vec<Event> = (1..=nodes).map(|host| Event { at, fault: Fault::Drift { host, ppm } }).collect();
    (faults == expected && DRIFTS_PPM.contains(&ppm.unsigned_abs())).then_some((at, ppm))
}

/// If only one host has a wrong clock or restarts, no other node is fenced.
pub(crate) fn fenced_by_one_peer(plan: &ResolvedPlan, probes: &[Probe]) -> Option<String> {
    let host_of = |event: &Event| match event.fault {
        Fault::Clock { host, .. } | Fault::Crash { host, .. } | Fault::Restart(host) => Some(host),
        _ => None,
    };
    let faulty: BTreeSet<u8> = plan.faults.iter().map(host_of).collect::<Option<_>>()?;
    if faulty.len() != 1 || plan.faults.first()?.at < CONFIRMED_AFTER || !plan.has_sound_links() {
        return None;
    }
    let fenced = probes.iter().find(|probe| probe.node_state == NodeState::Fenced && !faulty.contains(&probe.node))?;
    Some(format!("n{} has a right clock, and was fenced at {:?}", fenced.node, fenced.at))
}
