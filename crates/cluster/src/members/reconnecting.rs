//! Keeps a connection to each member: connects, follows its feed if the plan says so, and reconnects with back-off.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::NodeId;
use plimsoll_store::error::Fence;
use plimsoll_wire::peer::TELLS_TIME;
use plimsoll_wire::peer::management::Report;
use plimsoll_wire::peer::v1::{Hello, HelloRefusal, Wanted};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::context::{Context, is_set};
use crate::members::clock_readings::keep_sampling;
use crate::members::duplicate_nodes::superseded;
use crate::members::reverse_links::offer_tunnels;
use crate::members::{admission, condition};
use crate::net::link::{Link, LinkError, RefusedByPeer};
use crate::net::transport::Tunnel;
use crate::projection::feed_in::{FeedEnd, follow};

/// The connect timeout while the round-trip time is unknown.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// How often a node probes the address of a member that it reaches only through a tunnel.
const REACH_INTERVAL: Duration = Duration::from_secs(30);

/// With a known round-trip time, the connect timeout is this many round trips, but enough to try several addresses of a name.
const CONNECT_TIMEOUT_MIN: Duration = Duration::from_secs(1);
const CONNECT_ROUND_TRIPS: u32 = 6;

/// The back-off is the length of the outage divided by this, within bounds: short partitions heal fast, and dead nodes cost little.
const BACKOFF_DIVISOR: u32 = 120;
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(3);

/// The back-off after a peer has refused the handshake, which only an operator can change.
const REFUSED_BACKOFF: Duration = Duration::from_secs(10);

/// The least time between two log lines about one outage.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The back-off if another node has a member's address, as after a wiped disk.
const REPLACED_BACKOFF: Duration = Duration::from_secs(60);

/// A connection or feed that lasted this long resets its back-off.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// The exponential back-off after a fact of a feed could not be applied.
const FEED_BACK_OFF: BackOff = BackOff::new(Duration::from_millis(200), Duration::from_secs(10));

/// How many feeds in a row a peer may close before the connection is replaced, and the pause between them.
const ENDINGS_MAX: u32 = 3;
const ENDED_PAUSE: Duration = Duration::from_millis(100);

/// Runs one task for each seed, and one for each member of the roster.
pub(crate) async fn run(context: Arc<Context>) {
    let mut changed = context.roster.watch();
    let mut running: BTreeMap<NodeId, tokio::task::AbortHandle> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    for seed in &context.seeds.addresses {
        tasks.spawn(call_seed(Arc::clone(&context), seed.clone()));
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

/// Calls a seed until the handshake succeeds, which puts it into the roster.
async fn call_seed(context: Arc<Context>, seed: String) {
    let mut outage = Outage::new();
    loop {
        until_healed(&context).await;
        match meet_seed(&context, &seed).await {
            Ok(Seed::Member) => return,
            Ok(Seed::ThisNode) if !context.roster.is_empty() => return,
            // A DNS name with several addresses may lead to another node next time.
            Ok(Seed::ThisNode) | Err(LinkError::Unwelcome(_)) => sleep(REFUSED_BACKOFF).await,
            Err(error) => {
                let backoff = outage.failed(&context, None, &seed, &error);
                sleep(backoff).await;
            }
        }
    }
}

/// The node that has answered at the address of a seed.
pub(crate) enum Seed {
    Member,
    ThisNode,
}

/// Calls a seed once, and records the outcome.
pub(crate) async fn meet_seed(context: &Context, seed: &str) -> Result<Seed, LinkError> {
    let made = Link::connect(&context.dialer, seed, CONNECT_TIMEOUT, || context.greeting(true)).await;
    if matches!(made, Ok(_) | Err(LinkError::Refused(_))) {
        context.seeds.set_answered(seed);
    }
    let met = match made {
        Ok((_, hello)) => accept(context, hello).await.map(|_| Seed::Member).map_err(LinkError::Unwelcome),
        Err(LinkError::Refused(HelloRefusal::Yourself)) => Ok(Seed::ThisNode),
        Err(error) => Err(error),
    };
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
    met
}

/// The caller's side of admission.
async fn accept(context: &Context, hello: Hello) -> Result<NodeId, HelloRefusal> {
    admission::admit(context, &hello).await?;
    admission::check_cluster_without_id(context, &hello)?;
    admission::make_room(context, hello.member.node)?;
    let node = hello.member.node;
    admission::record_peer(context, hello);
    Ok(node)
}

async fn stay_connected(context: Arc<Context>, node: NodeId) {
    let mut outage = Outage::new();
    loop {
        until_healed(&context).await;
        let known = context.roster.peer(node, |peer| {
            let trip = peer.offset().map(|offset| offset.error * 2);
            (peer.entry.member.peer.clone(), trip)
        });
        let Some((address, trip)) = known else { return };
        let time_max = trip
            .map_or(CONNECT_TIMEOUT, |trip| (trip * CONNECT_ROUND_TRIPS).clamp(CONNECT_TIMEOUT_MIN, CONNECT_TIMEOUT));
        // Read first, because the peer may call while this node tries.
        let last_seen = || context.roster.peer(node, |peer| peer.last_seen).flatten();
        let mut seen = last_seen();
        let greeting = || context.greeting(context.seeds.addresses.contains(&address));
        let tunnel = context.roster.take_tunnel(node);
        let tunnel_reason = tunnel.is_some().then(|| outage.tunnel_reason(&address));
        let made = match tunnel {
            Some(Tunnel(stream)) => Link::handshake(stream, greeting()).await,
            None => Link::connect(&context.dialer, &address, time_max, greeting).await,
        };
        let accepted = match made {
            Ok((link, hello)) => match accept(&context, hello).await {
                Ok(found) if found == node => Ok(link),
                Ok(_) => Err(LinkError::AnotherNode),
                Err(HelloRefusal::Yourself) => Err(LinkError::AnotherNode),
                Err(refusal) => Err(LinkError::Unwelcome(refusal)),
            },
            Err(error) => Err(error),
        };
        let backoff = match accepted {
            Ok(link) => {
                context.counters.links_made.add(1);
                tracing::info!(peer = %node, address, "connected to a peer");
                context.roster.update_and_notify(node, |peer| {
                    peer.link = Some(link.clone());
                    peer.is_replaced = false;
                    peer.trouble = None;
                    peer.tunnel_reason.clone_from(&tunnel_reason);
                    peer.tunnel = None;
                });
                let made = Instant::now();
                let error = hold(&context, &link, node, tunnel_reason.is_some().then_some(&address)).await;
                if made.elapsed() >= STABLE_AFTER {
                    outage = Outage::new();
                } else {
                    // The handshake of a connection that fails at once must not cut the back-off short.
                    seen = last_seen();
                }
                outage.failed(&context, Some(node), &address, &error)
            }
            Err(error) => outage.failed(&context, Some(node), &address, &error),
        };
        // Cut the back-off short if the peer calls, or opens a tunnel.
        let mut changed = context.roster.watch();
        let is_back =
            || context.roster.peer(node, |peer| peer.last_seen > seen || peer.tunnel.is_some()) != Some(false);
        let called = async { while !is_back() && changed.changed().await.is_ok() {} };
        let _ = timeout(backoff, called).await;
    }
}

/// Uses a connection until it fails. If it goes through a tunnel, it also ends once the member's own address accepts connections.
async fn hold(context: &Arc<Context>, link: &Link, node: NodeId, bypassed_address: Option<&String>) -> LinkError {
    let reachable = async {
        match bypassed_address {
            Some(address) => until_reachable(context, address).await,
            None => std::future::pending().await,
        }
    };
    let error = tokio::select! {
        biased;
        error = use_link(context, link, node) => error,
        never = offer_tunnels(context, link, node) => match never {},
        never = keep_sampling(context, link, node) => match never {},
        never = condition::keep_asking(context, link, node) => match never {},
        () = reachable => LinkError::Reached,
    };
    link.abort();
    context.roster.update_and_notify(node, |peer| {
        peer.link = None;
        peer.disconnected_at = Instant::now();
        peer.heartbeat = None;
        peer.time = None;
        peer.report = Report::default();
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

/// Waits for the end of a test partition.
async fn until_healed(context: &Context) {
    let mut cut = context.cut.subscribe();
    // The context owns the sender, so the channel cannot close.
    drop(cut.wait_for(|is_cut| !is_cut).await);
}

/// The filter for a peer's feed, or `None` to not follow it. Only its feed tells the time of an earlier release, so a node with a wrong
/// clock follows all of those: it needs most members to lift its fence.
fn wanted_of(context: &Context, link: &Link, node: NodeId) -> Option<Wanted> {
    let needs_time = || link.version() < TELLS_TIME && context.projections.fence() == Some(Fence::Clock);
    context.roster.filter_for(node).or_else(|| needs_time().then_some(Wanted::Own))
}

/// Follows a peer's feed, anew whenever the plan changes, until the connection fails.
async fn use_link(context: &Context, link: &Link, node: NodeId) -> LinkError {
    let mut changed = context.roster.watch();
    let mut cut = context.cut.subscribe();
    let mut back_off = FEED_BACK_OFF;
    let mut endings = 0;
    loop {
        let began = Instant::now();
        let wanted = wanted_of(context, link, node);
        let following = async {
            match &wanted {
                Some(wanted) => follow(context, link, node, wanted.clone()).await,
                None => {
                    while link.is_open() {
                        sleep(Duration::from_secs(1)).await;
                    }
                    FeedEnd::Link(LinkError::Ended)
                }
            }
        };
        let replanned = async {
            while changed.changed().await.is_ok() {
                if wanted_of(context, link, node) != wanted {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = is_set(&mut cut) => return LinkError::Ended,
            () = superseded(context, node, link.process().generation) => return LinkError::Superseded,
            end = following => match end {
                // A peer closes the feed when its clock was set, or, before protocol 8, after a purge.
                FeedEnd::Link(LinkError::Ended) if wanted.is_some() && link.is_open() && endings < ENDINGS_MAX => {
                    endings = if began.elapsed() >= STABLE_AFTER { 1 } else { endings + 1 };
                    sleep(ENDED_PAUSE).await;
                }
                FeedEnd::Link(error) if !matches!(error, LinkError::OtherHorizon | LinkError::MissedPurge) => return error,
                end => {
                    if began.elapsed() >= STABLE_AFTER {
                        back_off.reset();
                    }
                    report_feed_error(context, node, &end, &back_off);
                    sleep(back_off.failed()).await;
                }
            },
            () = replanned => {}
        }
    }
}

/// Nothing is lost: the peer keeps the fact, and sends it again.
fn report_feed_error(context: &Context, node: NodeId, error: &FeedEnd, back_off: &BackOff) {
    let reason = error.to_string();
    // Log at first, and again once the back-off is at its maximum.
    if back_off.failures() == 0 || back_off.is_at_limit() {
        tracing::warn!(peer = %node, %error, "cannot apply a change from a peer now: will retry");
    }
    context.roster.update(node, |peer| peer.trouble = Some(reason));
}

/// A period without a connection to a peer.
struct Outage {
    since: Instant,
    reason: Option<String>,
    logged: Option<Instant>,
}

impl Outage {
    fn new() -> Self {
        Self { since: Instant::now(), reason: None, logged: None }
    }

    /// Records a failure, and logs it if its reason is new. Returns the back-off.
    fn failed(&mut self, context: &Context, node: Option<NodeId>, address: &str, error: &LinkError) -> Duration {
        context.counters.links_failed.add(1);
        let reason = error.to_string();
        let is_due = self.logged.is_none_or(|logged| logged.elapsed() >= LOG_INTERVAL);
        if is_due && self.reason.as_ref() != Some(&reason) {
            tracing::warn!(address, %error, "no connection to a peer");
            self.logged = Some(Instant::now());
        }
        if let Some(node) = node {
            let is_replaced = matches!(
                error,
                LinkError::AnotherNode | LinkError::Refused(HelloRefusal::Yourself | HelloRefusal::OtherCluster { .. })
            );
            context.roster.update(node, |peer| {
                peer.is_replaced |= is_replaced;
                peer.trouble = Some(reason.clone());
            });
        }
        self.reason = Some(reason);
        match error {
            // If the peer has just restarted, its new process will answer in a moment.
            LinkError::Unwelcome(HelloRefusal::SameNode) => self.backoff(),
            LinkError::AnotherNode | LinkError::Unwelcome(_) | LinkError::Refused(HelloRefusal::Yourself) => {
                REPLACED_BACKOFF
            }
            LinkError::Refused(refusal) => {
                match refusal {
                    HelloRefusal::SameNode => context.fence_identity(address),
                    HelloRefusal::Gone => context.fence_gone(),
                    _ => {}
                }
                REFUSED_BACKOFF
            }
            LinkError::Key(_) => BACKOFF_MAX,
            _ => self.backoff(),
        }
    }

    /// Tells the operator why a tunnel is used.
    fn tunnel_reason(&self, address: &str) -> String {
        let why = self.reason.as_deref().unwrap_or("no connection yet");
        format!("it cannot be reached at {address} ({why}): this node shares a connection that it made")
    }

    fn backoff(&self) -> Duration {
        (self.since.elapsed() / BACKOFF_DIVISOR).clamp(BACKOFF_MIN, BACKOFF_MAX)
    }
}
