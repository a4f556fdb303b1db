//! A leader that falls silent is replaced in one election. This is a part of *Available*, for runs with no other fault and sound links.

use std::time::Duration;

use crate::faults::{Event, Fault};
use crate::plan::ResolvedPlan;
use crate::votes::Vote;

/// By this time the ledger has its three voters.
const FORMED_AFTER: Duration = Duration::from_secs(10);

pub(crate) fn broken(plan: &ResolvedPlan, votes: &[Vote]) -> Option<String> {
    let [Event { at, fault: Fault::Stall(host) }] = plan.faults[..] else { return None };
    if at < FORMED_AFTER || !plan.has_sound_links() || plan.scenario.nodes() != 3 || plan.scenario.workload.founder_dies
    {
        return None;
    }
    let ballots = || votes.iter().map(|vote| vote.ballot);
    let (first_term, ..) = ballots().find(|(.., is_elected)| *is_elected)?;
    let (last_term, ..) = ballots().max()?;
    let elections = last_term - first_term;
    (elections > 1).then(|| format!("it took {elections} elections to replace n{host}"))
}
