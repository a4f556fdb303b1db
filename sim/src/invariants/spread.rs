//! Moving a vote never puts the voters of the ledger into fewer regions (*Spread*).
//!
//! A voter that leaves, is removed or loses its disk has to be replaced by any member, so those moves are not judged.

use std::collections::BTreeSet;

use crate::faults::Fault;
use crate::host::VoteMove;
use crate::net::{HTTP_PORT, address_of};
use crate::plan::ResolvedPlan;

pub(crate) fn broken(plan: &ResolvedPlan, moves: &[VoteMove]) -> Vec<String> {
    moves.iter().filter_map(|vote_move| judge(plan, vote_move)).collect()
}

fn judge(plan: &ResolvedPlan, vote_move: &VoteMove) -> Option<String> {
    let from = hosts(plan, &vote_move.from)?;
    let to = hosts(plan, &vote_move.to)?;
    let lost_vote = |fault: &Fault| match *fault {
        Fault::Leave(host) | Fault::Remove { member: host, .. } => Some(host),
        _ => fault.replaces_disk_of(),
    };
    let earlier_faults = plan.faults.iter().filter(|event| event.at <= vote_move.at);
    let mut lost = earlier_faults.filter_map(|event| lost_vote(&event.fault));
    if lost.any(|host| from.contains(&host) && !to.contains(&host)) {
        return None;
    }
    let regions =
        |hosts: &BTreeSet<u8>| BTreeSet::from_iter(hosts.iter().map(|host| &plan.scenario.region_of(*host).name));
    let (before, after) = (regions(&from), regions(&to));
    (after.len() < before.len()).then(|| format!("at {:?} the voters moved from {before:?} to {after:?}", vote_move.at))
}

/// `None` if one of the voters is no member.
fn hosts(plan: &ResolvedPlan, addresses: &[String]) -> Option<BTreeSet<u8>> {
    let host_at =
        |address| (1..=plan.scenario.nodes()).find(|host| address_of(*host, HTTP_PORT).to_string() == address);
    addresses.iter().map(|address| host_at(address.as_str())).collect()
}
