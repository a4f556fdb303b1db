//! Calls the seeds, which puts them and the members that they know into the roster.
//!
//! A seed may be one DNS name for all nodes. Until this node has joined a cluster it calls each address of such a name, because any of
//! them may belong to a cluster that is running.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::HelloRefusal;
use tokio::time::sleep;

use crate::context::Context;
use crate::members::outage::{Outage, REFUSED_BACKOFF};
use crate::members::{admission, seed_survey};
use crate::net::link::{Call, Link, LinkError, RefusedByPeer};

/// How many addresses of a name are called at once. The first answer brings the roster, which spares most other calls.
const CALLS_AT_ONCE: usize = 4;

/// The node that has answered at the address of a seed.
pub(super) enum Seed {
    Member,
    ThisNode,
}

/// Calls a seed until the handshake succeeds.
pub(super) async fn call_seed(context: Arc<Context>, seed: String) {
    let mut outage = Outage::new();
    loop {
        context.until_healed().await;
        let call = Call { handshake_timeout: outage.handshake_timeout(), ..Call::to(&seed) };
        match meet_seed(&context, call).await {
            Ok(Seed::Member) => return,
            Ok(Seed::ThisNode) if !context.roster.is_empty() => return,
            // The name may have more addresses next time.
            Ok(Seed::ThisNode) | Err(LinkError::Unwelcome(_)) => sleep(REFUSED_BACKOFF).await,
            Err(error) => sleep(outage.failed(&context, None, &seed, &error)).await,
        }
    }
}

/// Calls a seed once, and records the outcome.
pub(super) async fn meet_seed(context: &Context, call: Call<'_>) -> Result<Seed, LinkError> {
    let seed = call.name;
    if let Some(conflict) = seed_survey::objection(context).await {
        // As after a refusal, the node must not go on alone.
        context.seeds.set_refusal(seed, Some(conflict.clone()));
        context.seeds.set_failure(seed, "it is not called while this node might join a replaced cluster".to_owned());
        return Err(LinkError::Failed(conflict));
    }
    let met = match context.dialer.connector.resolve(seed).await {
        Err(error) => Err(LinkError::Connect(error)),
        Ok(addresses) => {
            let met = match addresses.as_slice() {
                [address] => meet(context, Call { address, ..call }).await,
                addresses => meet_each(context, call, addresses).await,
            };
            let has_only_ipv6 = !is_ipv6(seed) && addresses.iter().all(|address| is_ipv6(address));
            met.map_err(|error| {
                if has_only_ipv6 && error.is_port_closed() { LinkError::OnlyIpv6(Box::new(error)) } else { error }
            })
        }
    };
    if has_answered(&met) {
        context.seeds.set_answered(seed);
    }
    let refusal = match &met {
        Err(LinkError::Refused(refusal)) => Some(RefusedByPeer(refusal).to_string()),
        Err(LinkError::Key(mismatch)) => Some(mismatch.to_string()),
        _ => None,
    };
    context.seeds.set_refusal(seed, refusal);
    match &met {
        Ok(_) => context.seeds.set_met(seed),
        Err(error) => context.seeds.set_failure(seed, error.to_string()),
    }
    met.map(|node| if node == context.node() { Seed::ThisNode } else { Seed::Member })
}

fn is_ipv6(address: &str) -> bool {
    address.starts_with('[')
}

const fn has_answered(met: &Result<NodeId, LinkError>) -> bool {
    matches!(met, Ok(_) | Err(LinkError::Refused(_) | LinkError::Unwelcome(_) | LinkError::Disputed))
}

/// Returns the node that has answered, which may be this one.
async fn meet(context: &Context, call: Call<'_>) -> Result<NodeId, LinkError> {
    match Link::connect(&context.dialer, call, || context.greeting(true)).await {
        Ok((_, hello)) => admission::accept_called(context, hello).await.inspect(|_| context.refusals.clear(call.name)),
        Err(LinkError::Refused(HelloRefusal::Yourself)) => Ok(context.node()),
        Err(error) => Err(error),
    }
}

/// Calls the addresses of a name. Returns another node if one has answered.
async fn meet_each(context: &Context, call: Call<'_>, addresses: &[String]) -> Result<NodeId, LinkError> {
    let here = context.node();
    let calls = Vec::from_iter(addresses.iter().map(|address| meet_unless_known(context, Call { address, ..call })));
    let mut calls = stream::iter(calls).buffer_unordered(CALLS_AT_ONCE);
    let mut outcomes = Vec::new();
    while let Some((address, met)) = calls.next().await {
        match met {
            Ok(node) if node != here && context.lifecycle.has_joined() => return Ok(node),
            met => outcomes.push((address, met)),
        }
    }
    let is_own_name = call.name == context.roster.here().peer;
    judge(here, is_own_name, outcomes)
}

async fn meet_unless_known<'a>(context: &Context, call: Call<'a>) -> (&'a str, Result<NodeId, LinkError>) {
    let address = call.address;
    let advertised = context.roster.view(|peers| {
        let connected = peers.iter().filter(|(_, peer)| peer.link.is_some());
        connected.filter(|(_, peer)| peer.entry.member.peer == address).map(|(node, _)| *node).next()
    });
    let met_before = context.seeds.nodes_by_address.lock().get(address).copied();
    if let Some(node) = advertised.or(met_before) {
        return (address, Ok(node));
    }
    let met = meet(context, call).await;
    if let Ok(node) = met {
        context.seeds.nodes_by_address.lock().insert(address.to_owned(), node);
    }
    (address, met)
}

/// Sums up the calls to the addresses of one name. It fails while an address is silent that may belong to another node.
fn judge(
    here: NodeId,
    is_own_name: bool,
    outcomes: Vec<(&str, Result<NodeId, LinkError>)>,
) -> Result<NodeId, LinkError> {
    let nodes = BTreeSet::from_iter(outcomes.iter().filter_map(|(_, met)| met.as_ref().ok().copied()));
    let other_node = nodes.iter().copied().find(|node| *node != here);
    // Nodes often listen in only one of the two address families of their names.
    let answered = outcomes.iter().filter(|(_, met)| has_answered(met));
    let families = BTreeSet::from_iter(answered.map(|(address, _)| is_ipv6(address)));
    let names_one_node = nodes.len() == 1 && (other_node.is_some() || is_own_name);
    let mut silent = None;
    for (address, met) in outcomes {
        match met {
            Ok(_) => {}
            Err(error @ (LinkError::Refused(_) | LinkError::Unwelcome(_) | LinkError::Key(_))) => return Err(error),
            Err(_) if names_one_node => {}
            Err(_) if !families.is_empty() && !families.contains(&is_ipv6(address)) => {}
            Err(error) => silent = silent.or(Some(LinkError::AtAddress(address.to_owned(), Box::new(error)))),
        }
    }
    match (silent, other_node) {
        (Some(error), _) => Err(error),
        (None, Some(node)) => Ok(node),
        (None, None) if nodes.contains(&here) => Ok(here),
        (None, None) => Err(LinkError::Unexpected("a name without addresses")),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    const HERE: u64 = 1;

    /// Each address has the node that answers there, if one does.
    fn judged(is_own_name: bool, addresses: &[(&str, Option<u64>)]) -> Result<u64, String> {
        let refused = || LinkError::Connect(io::ErrorKind::ConnectionRefused.into());
        let outcomes = addresses.iter().map(|(address, node)| (*address, node.map(NodeId::new).ok_or_else(refused)));
        judge(NodeId::new(HERE), is_own_name, outcomes.collect()).map(NodeId::number).map_err(|error| error.to_string())
    }

    #[test]
    fn a_name_for_all_nodes_is_met_once_each_address_has_answered() {
        assert_eq!(judged(false, &[("10.0.0.1:1", Some(HERE)), ("10.0.0.2:1", Some(2))]), Ok(2));
        for others in [&[][..], &[("10.0.0.2:1", Some(2))]] {
            let addresses = [&[("10.0.0.1:1", Some(HERE)), ("10.0.0.3:1", None)], others].concat();
            assert_eq!(judged(false, &addresses), Err("10.0.0.3:1: cannot connect: connection refused".to_owned()));
        }
    }

    #[test]
    fn an_address_family_in_which_no_node_listens_is_ignored() {
        let addresses = [("[::1]:1", None), ("10.0.0.1:1", Some(HERE)), ("[::2]:1", None), ("10.0.0.2:1", Some(2))];
        assert_eq!(judged(false, &addresses), Ok(2));
        assert_eq!(judged(false, &addresses[..2]), Ok(HERE));
    }

    #[test]
    fn the_name_of_one_node_may_have_addresses_that_lead_nowhere() {
        assert_eq!(judged(false, &[("10.0.0.9:1", None), ("10.0.0.2:1", Some(2))]), Ok(2));
        assert_eq!(judged(true, &[("10.0.0.9:1", None), ("10.0.0.1:1", Some(HERE))]), Ok(HERE));
    }
}
