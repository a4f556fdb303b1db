//! The network of the ledger: implements [`Peers`] with the roster and a [`LinkPool`].
//!
//! Connecting can take longer than a Raft RPC may wait. So it happens in the background, and requests take another route until it succeeds:
//! the roster's connection, or a *detour* through a third member. The consensus does not see the route. So with one link down, the member
//! beyond it still gets the log, and its writes still reach the leader.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use parking_lot::Mutex;
use plimsoll_cluster::ledger::{Member, Members};
use plimsoll_cluster::members::proxy::Unanswered;
use plimsoll_cluster::net::endpoint::Endpoint;
use plimsoll_cluster::net::link::{Link, LinkError};
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_wire::peer::{Answer, Question, decode_answer, encode_question};
use plimsoll_storage::error::Fence;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::consensus::{Asking, Peers, Timing};
use crate::link_pool::{LinkPool, Slot, Turn};

/// The least time between two attempts to connect.
const RETRY: Duration = Duration::from_secs(1);

/// A connection is replaced if it stays silent for this much longer than a leader needs to report that it has no quorum.
const SILENCE_MARGIN: Duration = Duration::from_millis(500);

/// A backstop: callers have shorter timeouts of their own.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(120);

/// How long a detour that works is kept after a connection fell silent. A new connection might fail in the same way, as when the link
/// drops only large packets.
const DETOUR_KEPT_FOR: Duration = Duration::from_secs(30);

/// A member that sends requests by a detour is up, even before the failure detector knows it.
const HEARD_LATELY: Duration = Duration::from_secs(10);

/// After this many routine requests without an answer, the next ones count as urgent. Their callers give up too early to get the roster's
/// connection replaced, and no keep-alive notices soon that it is dead in only one direction.
const ROUTINE_UNANSWERED_MAX: u32 = 2;

/// The size of an `echo` in both directions: more than a packet of any common network, jumbo frames included.
pub(crate) const ECHO_BYTES: usize = 9_216;

/// The status of a member that runs without a ledger. One that is only starting answers 503.
pub(crate) const NO_LEDGER: StatusCode = StatusCode::NOT_FOUND;

pub(crate) struct LedgerLinks {
    members: Members,
    pool: Arc<LinkPool>,
    connecting: Mutex<JoinSet<()>>,
    /// The members whose last answer was that they run without a ledger.
    without_ledger: Mutex<BTreeSet<NodeId>>,
}

/// How one request travels.
struct Route {
    link: Link,
    kind: RouteKind,
}

#[derive(Clone, Copy)]
enum RouteKind {
    /// The ledger's own connection to the member.
    Pooled,
    /// The roster's connection to the member.
    Roster(Turn),
    /// The roster's connection to a third member, which relays the request.
    Detour(Turn),
}

/// Whether a request is a reason to open the ledger's own connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    Urgent,
    Routine,
}

impl LedgerLinks {
    pub(crate) fn new(members: Members) -> Self {
        Self { members, pool: Arc::default(), connecting: Mutex::default(), without_ledger: Mutex::default() }
    }

    fn route(&self, node: NodeId, urgency: Urgency) -> Option<Route> {
        let address = |member: Member<'_>| (!member.is_gone()).then(|| member.address().to_owned());
        let address = self.members.member(node, address)??;
        if urgency == Urgency::Routine && self.takes_shared_route(node) {
            return self.shared_route(node);
        }
        let silence_max = self.timing().quorum + SILENCE_MARGIN;
        let (pooled, turn) = self.pool.with_slot(node, |slot| {
            give_up_dead_route(slot, silence_max);
            if slot.link.is_none() && slot.may_connect() && !slot.is_connecting {
                slot.is_connecting = true;
                slot.retry_at = Some(Instant::now() + RETRY);
                self.connect(node, address);
            }
            slot.unanswered_since.get_or_insert_with(Instant::now);
            (slot.link.clone(), slot.fallback)
        });
        if let Some(link) = pooled {
            return Some(Route { link, kind: RouteKind::Pooled });
        }
        let route = self.fallback(node, turn);
        if route.is_none() {
            self.pool.with_slot(node, |slot| next_fallback(slot, turn));
        }
        route
    }

    /// Whether a routine request does without the ledger's own connection. If so, it is counted.
    fn takes_shared_route(&self, node: NodeId) -> bool {
        let is_connected = self.members.link(node).is_some();
        self.pool.with_slot(node, |slot| {
            if slot.link.as_ref().is_some_and(Link::is_open) {
                return false;
            }
            slot.routine_unanswered = if is_connected { slot.routine_unanswered.saturating_add(1) } else { 0 };
            slot.routine_unanswered <= ROUTINE_UNANSWERED_MAX
        })
    }

    /// The roster's connection, or a detour if the member is up without one.
    fn shared_route(&self, node: NodeId) -> Option<Route> {
        let turn = self.pool.with_slot(node, |slot| slot.fallback);
        match self.members.link(node) {
            Some(link) => Some(Route { link, kind: RouteKind::Roster(turn) }),
            None if self.may_be_up(node) => self.fallback(node, turn),
            None => None,
        }
    }

    /// A route without the pool's connection.
    fn fallback(&self, node: NodeId, turn: Turn) -> Option<Route> {
        let mut routes = Vec::new();
        for (member, link) in self.members.links() {
            if member == node {
                routes.insert(0, Route { link, kind: RouteKind::Roster(turn) });
            } else if !planted::has(Bug::NoDetour) {
                routes.push(Route { link, kind: RouteKind::Detour(turn) });
            }
        }
        turn.pick(routes)
    }

    fn connect(&self, node: NodeId, address: String) {
        let members = self.members.clone();
        let pool = Arc::clone(&self.pool);
        let mut connecting = self.connecting.lock();
        while connecting.try_join_next().is_some() {}
        connecting.spawn(async move {
            if let Err(error) = pool.connect(&members, node, &address, false).await {
                tracing::debug!(peer = %node, %error, "no connection for the ledger");
            }
            pool.with_slot(node, |slot| slot.is_connecting = false);
        });
    }

    async fn ask_on(&self, node: NodeId, question: Question, urgency: Urgency) -> Result<Answer, Unanswered> {
        if self.members.is_cut() || self.members.is_out_of_ledger() {
            return Err(Unanswered::NotHeard);
        }
        let Route { link, kind } = self.route(node, urgency).ok_or(Unanswered::NotHeard)?;
        let endpoint = match kind {
            RouteKind::Pooled | RouteKind::Roster(_) => Endpoint::Ledger,
            RouteKind::Detour(_) => Endpoint::LedgerTo(node),
        };
        // A timeout gets a connection replaced, which the roster's may need. On a detour it would say nothing about the third member.
        let time_max = match kind {
            RouteKind::Roster(_) => self.timing().commit + SILENCE_MARGIN,
            RouteKind::Pooled | RouteKind::Detour(_) => ANSWER_TIME_MAX,
        };
        let fell_silent = self.pool.with_slot(node, |slot| Arc::clone(&slot.fallback_fell_silent));
        // An answer that has arrived comes first.
        let answer = tokio::select! {
            biased;
            answer = link.ask_for(endpoint, encode_question(&question), time_max, decode_answer) => answer,
            () = fell_silent.notified(), if matches!(kind, RouteKind::Detour(_)) => Err(LinkError::Ended),
        };
        self.pool.with_slot(node, |slot| {
            // A member without a ledger answers with a status.
            if matches!(answer, Ok(_) | Err(LinkError::Status(_))) {
                slot.routine_unanswered = 0;
            }
            if answer.is_ok() {
                slot.unanswered_since = None;
            } else if let RouteKind::Roster(failed) | RouteKind::Detour(failed) = kind {
                next_fallback(slot, failed);
            }
        });
        match &answer {
            Ok(_) => drop(self.without_ledger.lock().remove(&node)),
            Err(LinkError::Status(NO_LEDGER)) => drop(self.without_ledger.lock().insert(node)),
            Err(_) => {}
        }
        answer.map_err(|error| {
            tracing::debug!(peer = %node, %error, %endpoint, "a member did not answer a request about the ledger");
            if had_no_effect(&error) { Unanswered::NotHeard } else { Unanswered::Unknown }
        })
    }
}

/// Leaves the route in use if it is closed or silent.
fn give_up_dead_route(slot: &mut Slot, silence_max: Duration) {
    let is_silent = slot.unanswered_since.is_some_and(|since| since.elapsed() > silence_max);
    match slot.link.take_if(|link| is_silent || !link.is_open()) {
        Some(link) => {
            // Fail pending requests now: some, such as a snapshot transfer, have long timeouts.
            link.abort();
            if is_silent {
                // The roster's connection takes the same way through the network, so a detour comes first.
                slot.fallback = Turn::FIRST_DETOUR;
                slot.retry_at = Some(Instant::now() + DETOUR_KEPT_FOR);
            } else {
                slot.fallback = Turn::ROSTER;
            }
            slot.unanswered_since = None;
        }
        None if is_silent => {
            slot.fallback_fell_silent.notify_waiters();
            next_fallback(slot, slot.fallback);
        }
        None => {}
    }
}

/// Moves on from a route that has failed, unless another request has done so.
fn next_fallback(slot: &mut Slot, failed: Turn) {
    if slot.link.is_none() && slot.fallback == failed {
        slot.fallback = failed.next();
        slot.unanswered_since = None;
        slot.retry_at = slot.retry_at.filter(|at| *at <= Instant::now() + RETRY);
    }
}

/// Whether the peer has no ledger, or the third member has no connection to it.
const fn had_no_effect(error: &LinkError) -> bool {
    matches!(error, LinkError::Status(StatusCode::SERVICE_UNAVAILABLE | NO_LEDGER))
}

/// The third member's part of a detour. Status 503 tells the asker that the request had no effect.
pub(crate) async fn relay_rpc(
    members: &Members,
    (asker, target): (NodeId, NodeId),
    frame: Vec<u8>,
) -> Result<Vec<u8>, StatusCode> {
    let link = members.link(target).ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    let answer = link.ask(Endpoint::LedgerFrom(asker), frame, ANSWER_TIME_MAX).await;
    answer.map_err(|error| match error {
        LinkError::Status(status) if had_no_effect(&error) => status,
        _ => StatusCode::BAD_GATEWAY,
    })
}

impl Peers for LedgerLinks {
    fn members(&self) -> Vec<(NodeId, Region)> {
        // A leaving node omits itself, so that it gives up its leadership and its vote.
        let here = self.members.is_staying().then(|| (self.members.node(), self.members.region().clone()));
        here.into_iter().chain(self.members.select(|member| Some((member.node(), member.region().clone())))).collect()
    }

    fn runs_ledger(&self, node: NodeId) -> bool {
        !self.without_ledger.lock().contains(&node)
    }

    fn common_version(&self) -> u16 {
        self.members.common_version()
    }

    fn timing(&self) -> Timing {
        let farthest = self.members.select(|member| member.round_trip()).into_iter().max();
        Timing::within(farthest.unwrap_or_default())
    }

    fn may_lead(&self) -> bool {
        !matches!(self.members.fence(), Some(Fence::Clock | Fence::Uncompared))
    }

    fn ask(&self, node: NodeId, question: Question) -> Asking<'_> {
        Box::pin(self.ask_on(node, question, Urgency::Urgent))
    }

    fn poll(&self, node: NodeId, question: Question) -> Asking<'_> {
        Box::pin(self.ask_on(node, question, Urgency::Routine))
    }

    fn may_be_up(&self, node: NodeId) -> bool {
        self.members.member(node, |member| !member.is_down() || member.silent_for() < HEARD_LATELY) == Some(true)
    }

    fn is_long_dead(&self, node: NodeId) -> bool {
        self.members.member(node, |member| !member.is_gone() && !member.is_living()) == Some(true)
    }

    fn echo(&self, node: NodeId) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async move {
            let (own, turn) = self.pool.with_slot(node, |slot| (slot.link.clone(), slot.fallback));
            // On a detour the third member answers: only the first hop is the leader's link.
            let link = own.or_else(|| Some(self.fallback(node, turn)?.link));
            if let Some(link) = link {
                drop(link.ask(Endpoint::Echo, vec![0; ECHO_BYTES], ANSWER_TIME_MAX).await);
            }
        })
    }
}
