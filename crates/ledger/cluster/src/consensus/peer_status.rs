//! Polls the other members for their view of the ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_ledger_domain::FOLD_VERSION;
use plimsoll_ledger_wire::peer::{Answer, Question};
use plimsoll_ledger_wire::record::{FormerLedger, LogPlace, StoredSeat};
use tokio::time::{Instant, timeout, timeout_at};

use super::peers::{Asking, Peers};
use super::rollback;
use super::shared::Shared;
use super::timing::RPC_TIMEOUT;

/// Longer than a round trip between any two continents.
const STRAGGLER_PATIENCE: Duration = Duration::from_millis(500);

/// How many members a routine poll asks besides the voters. Asking all would make the traffic grow with the square of their number.
const SAMPLE_SIZE: usize = 4;

/// A member's answer to [`Question::Standing`].
pub(super) struct PeerStatus {
    pub(super) node: NodeId,
    /// `None` if the member has no seat, or is leaving.
    pub(super) seat: Option<StoredSeat>,
    /// The leader, if the member has heard from it recently.
    pub(super) leader: Option<NodeId>,
    /// The ledgers from which its ledger was recovered, oldest first.
    pub(super) former: Vec<FormerLedger>,
    /// The last entry of its log.
    pub(super) last: Option<LogPlace>,
    /// Its applied index.
    pub(super) applied: u64,
    pub(super) events: u64,
    /// The digest of its state at that index. `None` if it folds events by another version of the rules.
    pub(super) digest: Option<u128>,
}

impl PeerStatus {
    pub(super) fn is_in(&self, ledger: LedgerId) -> bool {
        self.seat.is_some_and(|seat| seat.ledger == ledger)
    }

    pub(super) fn is_in_other_than(&self, ledger: LedgerId) -> bool {
        self.seat.is_some_and(|seat| seat.ledger != ledger)
    }
}

/// Orders logs by how up to date they are, as an election does. It includes the leader because openraft allows several in one term.
pub(super) fn log_rank(last: Option<LogPlace>) -> Option<(u64, SeatId, u64)> {
    last.map(|last| (last.term, last.leader, last.index))
}

pub(super) async fn ask(peers: &dyn Peers, node: NodeId) -> Option<PeerStatus> {
    status_of(node, peers.poll(node, Question::Standing).await.ok()?)
}

/// Elections depend on the requests between voters, so those must not wait behind feeds.
fn send<'a>(shared: &'a Shared, fellow_voters: &BTreeSet<NodeId>, node: NodeId, question: Question) -> Asking<'a> {
    if fellow_voters.contains(&node) { shared.peers.ask(node, question) } else { shared.peers.poll(node, question) }
}

/// The other voters, if this node is one itself.
fn fellow_voters(shared: &Shared) -> BTreeSet<NodeId> {
    shared.seat.get().filter(|seat| seat.is_needed()).map(|seat| seat.other_voters()).unwrap_or_default()
}

fn status_of(node: NodeId, answer: Answer) -> Option<PeerStatus> {
    let Answer::Standing { seat, leader, former, last, applied, events, digest, fold_version } = answer else {
        return None;
    };
    let digest = (fold_version == FOLD_VERSION).then_some(digest);
    Some(PeerStatus { node, seat, leader, former, last, applied, events, digest })
}

/// Returns the status of each node that answers in time. A node that was rolled back is told so, and left out.
pub(super) async fn poll(shared: &Shared, nodes: impl IntoIterator<Item = NodeId>, limit: Duration) -> Vec<PeerStatus> {
    poll_until(shared, nodes, limit, |_| false).await
}

/// Like [`poll`], but once the answers so far `are_enough`, the limit is [`STRAGGLER_PATIENCE`] at most.
pub(super) async fn poll_until(
    shared: &Shared,
    nodes: impl IntoIterator<Item = NodeId>,
    limit: Duration,
    are_enough: impl Fn(&[PeerStatus]) -> bool,
) -> Vec<PeerStatus> {
    // Read before asking: what is witnessed meanwhile may be newer than an answer.
    let seats = shared.seat.get().map(|seat| seat.seats()).unwrap_or_default();
    let witnessed: BTreeMap<SeatId, u64> =
        seats.into_keys().map(|seat| (seat, rollback::witnessed(shared, seat))).collect();
    let voters = fellow_voters(shared);
    let ask = async |node| {
        let peer = status_of(node, send(shared, &voters, node, Question::Standing).await.ok()?)?;
        let reached = peer.applied.max(peer.last.map_or(0, |last| last.index));
        match peer.seat {
            Some(seat) if witnessed.get(&seat.seat).is_some_and(|witnessed| reached < *witnessed) => {
                if !rollback::has_other_history(shared, peer.last) {
                    rollback::tell(shared.peers.as_ref(), node, seat).await;
                }
                None
            }
            _ => Some(peer),
        }
    };
    let mut asking: FuturesUnordered<_> = nodes.into_iter().map(ask).collect();
    let began = Instant::now();
    let mut deadline = began + limit;
    let mut statuses = Vec::new();
    while let Ok(Some(answer)) = timeout_at(deadline, asking.next()).await {
        statuses.extend(answer);
        if are_enough(&statuses) {
            deadline = deadline.min(began + STRAGGLER_PATIENCE);
        }
    }
    statuses.sort_by_key(|peer| peer.node);
    statuses
}

/// Returns the nodes that answer in time, and are fit to lead the ledger.
pub(super) async fn fit_to_lead(
    shared: &Shared,
    ledger: LedgerId,
    nodes: impl IntoIterator<Item = NodeId>,
    limit: Duration,
) -> BTreeSet<NodeId> {
    let voters = fellow_voters(shared);
    let ask = async |node| {
        let answer = timeout(limit, send(shared, &voters, node, Question::MayLead(ledger))).await;
        matches!(answer, Ok(Ok(Answer::Yes))).then_some(node)
    };
    join_all(nodes.into_iter().map(ask)).await.into_iter().flatten().collect()
}

pub(super) async fn poll_all(shared: &Shared) -> Vec<PeerStatus> {
    poll(shared, shared.other_members(), RPC_TIMEOUT).await
}

/// Polls the voters and a few other members at random. If one of the answers `is_news`, it polls all members.
pub(super) async fn poll_sample(shared: &Shared, is_news: impl Fn(&PeerStatus) -> bool) -> Vec<PeerStatus> {
    let voters = shared.seat.get().map(|seat| seat.other_voters()).unwrap_or_default();
    let (mut asked, mut others): (Vec<NodeId>, Vec<NodeId>) =
        shared.other_members().into_iter().partition(|node| voters.contains(node));
    if others.len() <= SAMPLE_SIZE {
        return poll_all(shared).await;
    }
    others.retain(|node| shared.peers.may_be_up(*node));
    others.sort_by_cached_key(|_| shared.random.draw());
    asked.extend(others.into_iter().take(SAMPLE_SIZE));
    let statuses = poll(shared, asked, RPC_TIMEOUT).await;
    if statuses.iter().any(is_news) { poll_all(shared).await } else { statuses }
}
