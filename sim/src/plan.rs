//! A plan: a scenario with all chance taken out of it but the seed. Two runs of one plan are one run.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::faults::{Event, Fault, HostNumber, Target, draw};
use crate::scenario::{Link, Scenario};

/// The longest way between continents.
const SOUND_LATENCY_MAX: Duration = Duration::from_millis(150);

/// A scenario with the faults of one seed.
#[derive(Debug, Clone)]
pub struct Plan<H = Target> {
    /// All chance of the run comes from it.
    pub seed: u64,
    /// What it is a run of.
    pub scenario: Arc<Scenario>,
    /// What goes wrong, in order of time: the schedule, and what was drawn for the swarm.
    pub faults: Vec<Event<H>>,
    /// Transition ids that are drawn as ever, and not posted: those of the scenario, and what a failing run was shrunk by.
    pub unposted: BTreeSet<String>,
}

/// A plan after its run, with the nodes that have led in place of the leader.
pub type ResolvedPlan = Plan<HostNumber>;

impl<H> Plan<H> {
    /// Whether a node is started on an old copy of its ledger.
    pub(crate) fn has_rollback(&self) -> bool {
        self.faults.iter().any(|event| matches!(event.fault, Fault::RollBack(_)))
    }

    /// Whether the scenario is about members that come and go, and nobody removes one or puts an old disk back.
    pub(crate) fn is_untended(&self) -> bool {
        let is_tending = |event: &Event<H>| {
            matches!(event.fault, Fault::Forget { .. } | Fault::Remove { .. } | Fault::Restore(_) | Fault::RollBack(_))
        };
        self.scenario.settings.members_max.is_some() && !self.faults.iter().any(is_tending)
    }

    /// Whether this seed is among those in which the nodes work in tiny batches.
    pub(crate) fn has_small_batches(&self) -> bool {
        let seed = blake3::hash(format!("{} small batches", self.seed).as_bytes());
        StdRng::from_seed(*seed.as_bytes()).random_range(0.0..1.0) < self.scenario.settings.small_batches
    }

    /// Whether the links of the scenario have no loss, no limit, and no more latency than distance explains.
    pub(crate) fn has_sound_links(&self) -> bool {
        let links = &self.scenario.links;
        let is_sound = |link: &Link| {
            link.loss == 0.0 && link.bandwidth.is_none() && link.latency + link.jitter <= SOUND_LATENCY_MAX
        };
        [&links.within, &links.between].into_iter().chain(links.pairs.values()).all(is_sound)
    }

    /// The same plan with other faults.
    pub fn with_faults<T>(&self, faults: Vec<Event<T>>) -> Plan<T> {
        Plan { seed: self.seed, scenario: Arc::clone(&self.scenario), faults, unposted: self.unposted.clone() }
    }
}

impl Plan {
    /// The plan of a seed.
    #[must_use]
    pub fn drawn(seed: u64, scenario: &Arc<Scenario>) -> Self {
        let mut faults = scenario.schedule.clone();
        if let Some(swarm) = &scenario.swarm {
            let drawn = draw(seed, swarm, scenario).into_iter();
            let drawn = drawn.map(|Event { at, fault }| Event { at, fault: fault.map(Target::Host) });
            faults.extend(drawn.filter(|event| !ends_scheduled_fault(event, &scenario.schedule)));
        }
        faults.sort_by_key(|event| event.at);
        Self { seed, scenario: Arc::clone(scenario), faults, unposted: scenario.unposted.clone() }
    }
}

/// Whether the repair of a random fault would reconnect a link that the schedule still has broken.
fn ends_scheduled_fault(drawn: &Event<Target>, schedule: &[Event<Target>]) -> bool {
    let latest = || schedule.iter().rfind(|event| event.at <= drawn.at && event.fault.link() == drawn.fault.link());
    drawn.fault.is_mend() && latest().is_some_and(|event| !event.fault.is_mend())
}
