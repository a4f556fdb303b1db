//! Waits until the running nodes have adapted to a fault or a repair, and have told their readers, so that the user's test needs no sleeps.
//!
//! The test may keep writing meanwhile. So nodes need not become equal: they only need the data that existed when the wait began.

use std::time::Duration;

use futures_util::future::try_join_all;
use plimsoll_client::wire::http::v1::{ClusterStatus, FreshnessState, LedgerState, NodeState};
use plimsoll_client::{ChangesQuery, Client, FeedStatus, RetryPolicy};
use tokio::time::{Instant, sleep};

use crate::dev::nodes::REGIONS;
use crate::dev::order::Refusal;
use crate::failure::Failure;

/// The API token of the run's own requests.
pub(super) const OWN_SECRET: &str = "dev-run-token";

/// The slowest case is a node that restarts without peers: it is ready after ten seconds.
const TIME_MAX: Duration = Duration::from_mins(1);

/// Nodes that still differ this long after they have connected are taken to be under writes. Before, one may be relaying the facts of an absent node.
const RELAY_TIME_MAX: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(25);

#[derive(Clone, Copy)]
struct Waited {
    in_all: Duration,
    since_last_connection: Duration,
}

/// Takes the URL of each running node, and how it refuses requests. Returns the last status of each.
pub(super) async fn wait(running: &[(&str, Refusal)]) -> Result<Vec<ClusterStatus>, Failure> {
    let client_of = |(url, _): &(&str, _)| Client::builder(*url).token(OWN_SECRET).retry(RetryPolicy::never()).build();
    let clients = running.iter().map(client_of).collect::<Result<Vec<_>, _>>()?;
    let refusals = Vec::from_iter(running.iter().map(|(_, refusal)| *refusal));
    let begun = Instant::now();
    let first = read(&clients, begun).await?;
    let mut links = links_of(&first);
    let mut links_changed = Instant::now();
    loop {
        let in_all = begun.elapsed();
        let nodes = read(&clients, begun).await?;
        if links_of(&nodes) != links {
            links = links_of(&nodes);
            links_changed = Instant::now();
        }
        let waited = Waited { in_all, since_last_connection: links_changed.elapsed() };
        let full = nodes.iter().zip(&refusals).filter(|(_, refusal)| **refusal == Refusal::DiskFull);
        let full = Vec::from_iter(full.map(|(node, _)| node.region.as_str()));
        let mut found = nodes.iter().find_map(|node| obstacle(node, &full, &nodes, &first, waited));
        if found.is_none() && nodes.iter().all(|node| node.state() == NodeState::Ready) {
            found = untold_readers(&clients, &refusals, &nodes).await;
        }
        let Some(obstacle) = found else {
            // A node's one thread may still be writing to the open feeds. It answers another request only after that.
            return read(&clients, begun).await;
        };
        if waited.in_all > TIME_MAX {
            return Err(Failure::Passing { detail: format!("after {} s, {obstacle}", TIME_MAX.as_secs()) });
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The fault has already taken effect, so a read that fails on a busy machine is repeated.
async fn read(clients: &[Client], begun: Instant) -> Result<Vec<ClusterStatus>, Failure> {
    loop {
        let nodes = try_join_all(clients.iter().map(Client::cluster)).await;
        if nodes.is_ok() || begun.elapsed() > TIME_MAX {
            return nodes.map_err(Failure::request("read the state of a node"));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Names a node whose readers have not been told which regions are missing. It opens a feed to find out: a node wakes all its open feeds for
/// a new state before it tells a new one.
async fn untold_readers(clients: &[Client], refusals: &[Refusal], running: &[ClusterStatus]) -> Option<String> {
    for ((client, refusal), node) in clients.iter().zip(refusals).zip(running) {
        // The one opens no feed, and the other falls behind.
        if matches!(refusal, Refusal::NotReady | Refusal::DiskFull) {
            continue;
        }
        let is_reachable = |region: &str| running.iter().any(|other| other.region == region && !other.cut && !node.cut);
        let mut missing =
            Vec::from_iter(REGIONS.into_iter().filter(|name| *name != node.region && !is_reachable(name)));
        missing.sort_unstable();
        let mut feed = client.changes(ChangesQuery::default());
        let is_told = match feed.begin().await.map(|()| feed.status()) {
            Ok(FeedStatus::Connected(freshness)) if missing.is_empty() => freshness.state() == FreshnessState::Current,
            Ok(FeedStatus::Connected(freshness)) => freshness.regions_missing == missing,
            _ => false,
        };
        if !is_told {
            return Some(format!("{} has not told its readers which regions are missing", node.region));
        }
    }
    None
}

/// For each node and each of its members, whether they are connected.
fn links_of(nodes: &[ClusterStatus]) -> Vec<bool> {
    nodes.iter().flat_map(|node| &node.members).map(|member| member.connected).collect()
}

/// Why a node has not settled yet. `now` and `first` have the running nodes, now and at the start of the wait. `full` has the
/// regions whose disks are full.
fn obstacle(
    node: &ClusterStatus,
    full: &[&str],
    now: &[ClusterStatus],
    first: &[ClusterStatus],
    waited: Waited,
) -> Option<String> {
    let name = &node.region;
    // A node that starts with a full disk cannot catch up.
    if node.state() != NodeState::Ready && !full.contains(&name.as_str()) {
        return Some(format!("{name} is not ready, but {}", node.state));
    }
    if node.members.len() + 1 < REGIONS.len() {
        return Some(format!("{name} does not know all other nodes"));
    }
    for member in &node.members {
        let is_reachable = |other: &&ClusterStatus| other.node_id == member.node_id && !other.cut && !node.cut;
        let Some((other, other_at_first)) = now.iter().zip(first).find(|(other, _)| is_reachable(other)) else {
            if member.connected {
                return Some(format!("{name} is still connected to {}", member.region));
            }
            continue;
        };
        if !member.connected {
            return Some(format!("{name} is not connected to {}", member.region));
        }
        // A full disk stores nothing of the others, and a node that is not ready may send nothing.
        if full.contains(&name.as_str()) || other.state() != NodeState::Ready {
            continue;
        }
        let is_current = member.lag_ms.is_some_and(|lag| Duration::from_millis(lag) <= waited.in_all);
        let has_facts = node.digest == other.digest
            || (node.facts >= other_at_first.facts && waited.since_last_connection > RELAY_TIME_MAX);
        if !is_current || !has_facts || events(node) < events(other_at_first) {
            return Some(format!("{name} has not caught up with {}", member.region));
        }
        // Any two of the three nodes are a quorum, if both have room.
        if !full.contains(&member.region.as_str()) && !has_leader(node, now) {
            return Some(format!("the ledger has no leader in {name}"));
        }
    }
    None
}

fn events(node: &ClusterStatus) -> u64 {
    node.ledger.as_ref().map_or(0, |ledger| ledger.applied)
}

/// Whether all nodes vote, and this one follows a leader that it can reach.
fn has_leader(node: &ClusterStatus, running: &[ClusterStatus]) -> bool {
    let Some(ledger) = &node.ledger else { return false };
    let leads = |other: &ClusterStatus| {
        ledger.leader.as_ref() == Some(&other.node_id)
            && other.ledger.as_ref().is_some_and(|own| own.leader == ledger.leader)
    };
    ledger.state() == LedgerState::Ready
        && ledger.voters.len() == REGIONS.len()
        && running.iter().any(|other| !other.cut && leads(other))
}
