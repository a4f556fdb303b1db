//! Keeps a connection to each member, and runs the tasks that use it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::management::Report;
use plimsoll_wire::peer::v1::{Hello, HelloRefusal};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::context::{Context, is_set};
use crate::members::clock_readings::keep_sampling;
use crate::members::duplicate_nodes::superseded;
use crate::members::outage::Outage;
use crate::members::reverse_links::offer_tunnels;
use crate::members::{admission, condition, roster_sync, seeding};
use crate::net::link::{CONNECT_TIMEOUT, Call, HANDSHAKE_TIMEOUT, Link, LinkError};
use crate::net::transport::Tunnel;
use crate::projection::following;

/// How often a node probes the address of a member that it reaches only through a tunnel.
const REACH_INTERVAL: Duration = Duration::from_secs(30);

/// With a known round-trip time, the connect timeout is this many round trips, but enough to try several addresses of a name.
const CONNECT_TIMEOUT_MIN: Duration = Duration::from_secs(1);
const CONNECT_ROUND_TRIPS: u32 = 6;

/// A connection that lasted this long resets its back-off.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// Runs one task for each seed, and one for each member of the roster.
pub(crate) async fn run(context: Arc<Context>) {
    let mut changed = context.roster.watch();
    let mut running: BTreeMap<NodeId, tokio::task::AbortHandle> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    for seed in &context.seeds.addresses {
        tasks.spawn(seeding::call_seed(Arc::clone(&context), seed.clone()));
    }
    loop {
        let members: Vec<(NodeId, bool)> =
            context.roster.view(|peers| peers.iter().map(|(node, peer)| (*node, peer.entry.gone)).collect());
        // The task of an evicted member has ended, and the member may come back.
        running.retain(|_, task| !task.is_finished());
        for (node, is_gone) in members {
            match (running.contains_key(&node), is_gone) {
                (false, false) => {
                    let task = tasks.spawn(stay_connected(Arc::clone(&context), node));
                    running.insert(node, task);
                }
                (true, true) => {
                    running.remove(&node).iter().for_each(tokio::task::AbortHandle::abort);
                    context.roster.update(node, |peer| peer.link = None);
                }
                _ => {}
            }
        }
        tokio::select! {
            biased;
            changed = changed.changed() => if changed.is_err() { return },
            _ended = tasks.join_next(), if !tasks.is_empty() => {}
        }
    }
}

/// A connection to a member.
struct Connection {
    link: Link,
    /// If it goes through a tunnel, why the member's address cannot be used.
    tunnel_reason: Option<String>,
}

async fn stay_connected(context: Arc<Context>, node: NodeId) {
    let mut outage = Outage::new();
    loop {
        context.until_healed().await;
        let known = context.roster.peer(node, |peer| {
            let trip = peer.offset().map(|offset| offset.error * 2);
            (peer.entry.member.peer.clone(), trip)
        });
        let Some((address, trip)) = known else { return };
        let connect_timeout = trip
            .map_or(CONNECT_TIMEOUT, |trip| (trip * CONNECT_ROUND_TRIPS).clamp(CONNECT_TIMEOUT_MIN, CONNECT_TIMEOUT));
        let call = Call { connect_timeout, handshake_timeout: outage.handshake_timeout(), ..Call::to(&address) };
        // Read first, because the peer may call while this node tries.
        let last_seen = || context.roster.peer(node, |peer| peer.last_seen).flatten();
        let mut seen = last_seen();
        let backoff = match connect(&context, node, call, &mut outage).await {
            Ok(connection) => {
                let made = Instant::now();
                let error = hold(&context, connection, node, &address).await;
                if made.elapsed() >= STABLE_AFTER {
                    outage = Outage::new();
                } else {
                    // The handshake of a connection that fails at once must not cut the back-off short.
                    seen = last_seen();
                }
                outage.failed(&context, Some(node), &address, &error)
            }
            Err(backoff) => backoff,
        };
        // Cut the back-off short if the peer calls, or opens a tunnel.
        let mut changed = context.roster.watch();
        let is_back =
            || context.roster.peer(node, |peer| peer.last_seen > seen || peer.tunnel.is_some()) != Some(false);
        let called = async { while !is_back() && changed.changed().await.is_ok() {} };
        let _ = timeout(backoff, called).await;
    }
}

/// Connects to a member's address, or else through a tunnel that it has opened. The error is the back-off.
async fn connect(context: &Context, node: NodeId, call: Call<'_>, outage: &mut Outage) -> Result<Connection, Duration> {
    let address = call.address;
    let greeting = || context.greeting(context.seeds.addresses.iter().any(|seed| seed == address));
    let direct = Link::connect(&context.dialer, call, greeting).await;
    let backoff = match accept(context, node, direct).await {
        Ok(link) => return Ok(Connection { link, tunnel_reason: None }),
        Err(error) => outage.failed(context, Some(node), address, &error),
    };
    // An overloaded member opens tunnels too, because this node's handshakes are late. They would only add to the load.
    let tunnel = context.roster.take_tunnel(node).filter(|_| outage.may_be_unreachable());
    let Some(Tunnel(stream)) = tunnel else { return Err(backoff) };
    match accept(context, node, Link::handshake(stream, greeting(), HANDSHAKE_TIMEOUT).await).await {
        Ok(link) => Ok(Connection { link, tunnel_reason: Some(outage.tunnel_reason(address)) }),
        Err(error) => Err(outage.failed(context, Some(node), address, &error)),
    }
}

/// Checks that the expected member has answered.
async fn accept(context: &Context, node: NodeId, made: Result<(Link, Hello), LinkError>) -> Result<Link, LinkError> {
    let (link, hello) = made?;
    match admission::accept_called(context, hello).await {
        Ok(found) if found == node => Ok(link),
        Ok(_) | Err(LinkError::Unwelcome(HelloRefusal::Yourself)) => Err(LinkError::AnotherNode),
        Err(error) => Err(error),
    }
}

/// Uses a connection until it fails. If it goes through a tunnel, it also ends once the member's own address accepts connections.
async fn hold(context: &Arc<Context>, connection: Connection, node: NodeId, address: &str) -> LinkError {
    let Connection { link, tunnel_reason } = connection;
    let is_tunnel = tunnel_reason.is_some();
    context.counters.links_made.add(1);
    tracing::info!(peer = %node, address, "connected to a peer");
    context.roster.update_and_notify(node, |peer| {
        peer.link = Some(link.clone());
        peer.is_replaced = false;
        peer.trouble = None;
        peer.tunnel_reason = tunnel_reason;
        peer.tunnel = None;
    });
    let mut cut = context.cut.subscribe();
    let error = tokio::select! {
        biased;
        () = is_set(&mut cut) => LinkError::Cut,
        () = superseded(context, node, link.process().generation) => LinkError::Superseded,
        error = following::run(context, &link, node) => error,
        never = roster_sync::keep_telling(context, &link) => match never {},
        never = roster_sync::keep_learning(context, &link) => match never {},
        never = offer_tunnels(context, &link, node) => match never {},
        never = keep_sampling(context, &link, node) => match never {},
        never = condition::keep_asking(context, &link, node) => match never {},
        () = until_reachable(context, address), if is_tunnel => LinkError::Reached,
    };
    link.abort();
    context.roster.update_and_notify(node, |peer| {
        peer.link = None;
        peer.disconnected_at = Instant::now();
        peer.heartbeat = None;
        peer.probed_facts = None;
        peer.time = None;
        // The settings stay, or a member would look equal just when the removal of a key has closed its connection.
        peer.report = Report { settings: std::mem::take(&mut peer.report.settings), ..Report::default() };
        peer.tunnel_reason = None;
    });
    error
}

/// Waits until an address accepts connections.
async fn until_reachable(context: &Context, address: &str) {
    loop {
        sleep(REACH_INTERVAL).await;
        if let Ok(Ok(_stream)) = plimsoll_dial::within(CONNECT_TIMEOUT, context.dialer.connector.connect(address)).await
        {
            return;
        }
    }
}
