//! Forms a ledger once, and has each node join it.
//!
//! A cluster must never have two ledgers. So a node forms one by itself only if it has never known another member. Otherwise an operator
//! asks one node to, and all members have to agree: an unreachable member may already have a ledger.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_storage::LedgerWriter;
use plimsoll_ledger_wire::peer::{Answer, Question};
use plimsoll_ledger_wire::record::{StoredApplied, StoredSeat};
use tokio::time::{sleep, timeout};

use super::error::{FormError, StartError};
use super::log_store::LogStore;
use super::peer_status::{self, PeerStatus, log_rank};
use super::raft_network::Network;
use super::runtime::PanicWatch;
use super::seat::{Seat, VOTERS, raft_config};
use super::shared::Shared;
use super::state_machine::StateMachine;
use super::status::LedgerState;
use super::timing::RPC_TIMEOUT;
use super::translate::Raft;
use super::{admitting, rollback, split_brain, witness};

/// How long a promise to a new ledger binds a node. It outlasts the proposer's wait for the other promises.
const PROMISE_DURATION: Duration = RPC_TIMEOUT.saturating_mul(2);

/// How long [`form`] waits for the members to join and the voters to be promoted. Both continue afterwards.
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// How often a node checks that it is in the Raft membership.
const TICK: Duration = Duration::from_secs(1);

/// How often a node asks members for their status although it expects no news.
const TICKS_PER_ROUTINE_POLL: u64 = 10;

/// Collects the promises of all members, creates the ledger, and waits for them to join.
pub(super) async fn form(shared: &Arc<Shared>) -> Result<LedgerId, FormError> {
    match shared.seat.get() {
        Some(seat) if shared.awaits_voters(&seat) => return wait_for_members(shared, seat.id.ledger).await,
        Some(seat) => return Err(FormError::There(seat.id.ledger)),
        None => {}
    }
    let ledger = shared.formation.proposal(&shared.random);
    if !try_promise(shared, ledger) {
        return Err(FormError::NotAgreed(shared.node));
    }
    let others = shared.other_members();
    let asking = others.iter().map(|node| timeout(RPC_TIMEOUT, shared.peers.ask(*node, Question::Accept(ledger))));
    for (node, answer) in others.iter().zip(join_all(asking).await) {
        if !matches!(answer, Ok(Ok(Answer::Yes))) && !planted::has(Bug::SecondLedger) {
            return Err(FormError::NotAgreed(*node));
        }
    }
    // In a task, because a seat on disk has to be started even if the caller is cancelled.
    let in_task = Arc::clone(shared);
    let created = tokio::spawn(async move { create_ledger(&in_task, ledger).await }).await;
    let actual = created.map_err(|error| StartError::Refused(error.to_string()))??;
    if actual == ledger { wait_for_members(shared, ledger).await } else { Err(FormError::There(actual)) }
}

pub(super) fn try_promise(shared: &Shared, ledger: LedgerId) -> bool {
    shared.formation.try_promise(ledger, PROMISE_DURATION, &shared.seat)
}

/// Waits until all members accept writes. After the timeout it is enough that the voters are promoted.
async fn wait_for_members(shared: &Shared, ledger: LedgerId) -> Result<LedgerId, FormError> {
    let have_joined = |statuses: Vec<PeerStatus>| {
        shared.state() == LedgerState::Ready
            && statuses.len() == shared.other_members().len()
            && statuses.iter().all(|peer| peer.leader.is_some() && peer.is_in(ledger))
    };
    let waiting = async {
        while !have_joined(peer_status::poll_all(shared).await) {
            sleep(shared.timing().heartbeat).await;
        }
    };
    drop(timeout(JOIN_TIMEOUT, waiting).await);
    let awaits_voters = shared.seat.get().is_some_and(|seat| shared.awaits_voters(&seat));
    if awaits_voters { Err(FormError::NotJoined(ledger)) } else { Ok(ledger) }
}

/// Creates a ledger with this node as its only voter. Returns this node's ledger, which differs if it has joined one meanwhile.
pub(super) async fn create_ledger(shared: &Shared, ledger: LedgerId) -> Result<LedgerId, StartError> {
    let actual = create_seat(shared, ledger, Role::SoleVoter).await?;
    if actual == ledger {
        tracing::info!(%ledger, "the ledger was formed");
    }
    Ok(actual)
}

/// Keeps this node in the ledger of its cluster.
pub(super) async fn run(shared: Arc<Shared>) {
    tokio::join!(stay_admitted(&shared), witness::run(&shared));
}

async fn stay_admitted(shared: &Shared) {
    let mut seatless = BTreeSet::new();
    for tick in 0..=u64::MAX {
        if tick % TICKS_PER_ROUTINE_POLL == 0 {
            split_brain::detect_divergence(shared).await;
            seatless.clear();
        }
        let joined = match shared.seat.get() {
            // After a panic, the tasks that are left must not go on by themselves.
            Some(seat) if seat.has_failed() => {
                seat.raft.shutdown().await.map_err(|error| StartError::Refused(error.to_string()))
            }
            Some(seat) if seat.is_rolled_back() => replace_rolled_back_seat(shared, &seat).await,
            Some(seat) => ensure_admitted(shared, &seat).await,
            None if may_find_ledger(shared, &seatless) => join(shared, &mut seatless).await,
            None => Ok(()),
        };
        if let Err(error) = joined {
            tracing::error!(%error, "cannot join the ledger");
        }
        shared.clock.ticker().tick(TICK).await;
    }
}

/// Whether to ask the members before the next routine poll. Members that had no seat need this node's promise to form a ledger.
///
/// A restart loses the promise. This node then finds the ledger at the routine poll.
fn may_find_ledger(shared: &Shared, seatless: &BTreeSet<NodeId>) -> bool {
    shared.formation.is_bound() || shared.other_members().iter().any(|member| !seatless.contains(member))
}

/// Creates a seat in the ledger of the other members, if they have one. Records which of them have answered that they have no seat.
async fn join(shared: &Shared, seatless: &mut BTreeSet<NodeId>) -> Result<(), StartError> {
    let mut members: BTreeMap<LedgerId, usize> = BTreeMap::new();
    let mut statuses = peer_status::poll_sample(shared, |peer| peer.seat.is_some()).await;
    *seatless = statuses.iter().filter(|peer| peer.seat.is_none()).map(|peer| peer.node).collect();
    for seat in statuses.iter().filter_map(|peer| peer.seat) {
        *members.entry(seat.ledger).or_default() += 1;
    }
    // In a split brain, all new nodes choose the same ledger.
    if let Some((ledger, _)) = members.into_iter().max_by_key(|(ledger, count)| (*count, Reverse(*ledger))) {
        create_seat(shared, ledger, Role::Learner).await?;
        // Before it can lead: only a leader that knows of an earlier ledger begins an epoch.
        statuses.retain(|peer| peer.is_in(ledger));
        split_brain::adopt_recovery_history(shared, statuses).await;
        tracing::info!(%ledger, "this node joins the ledger of its cluster");
    }
    Ok(())
}

/// Asks the leader to add this seat to the membership if it is missing, or gives the seat up if its ledger is obsolete.
async fn ensure_admitted(shared: &Shared, seat: &Seat) -> Result<(), StartError> {
    if switch_to_recovered(shared, seat).await? {
        return Ok(());
    }
    let ledger = seat.id.ledger;
    let leads_alone = seat.leads_alone() && !shared.other_members().is_empty();
    // A removed seat is not notified: it only stops hearing from the leader.
    let has_leader = seat.is_leader() || shared.heard_leader_within(4);
    if seat.node_of(seat.id.seat) == Some(shared.node) && has_leader && !leads_alone {
        return Ok(());
    }
    let statuses = peer_status::poll_sample(shared, |peer| peer.is_in_other_than(ledger)).await;
    // A learner is orphaned when its leader has discarded the ledger.
    let is_orphaned = !seat.is_voter() && !statuses.iter().any(|peer| peer.is_in(ledger));
    if (leads_alone || is_orphaned) && is_superseded(shared, ledger, &statuses)? {
        return discard_empty_ledger(shared, seat).await;
    }
    if seat.is_leader() {
        admitting::admit(shared, seat, shared.node, seat.id.seat).await;
    } else if let Some(leader) = statuses.iter().filter(|peer| peer.is_in(ledger)).find_map(|peer| peer.leader) {
        let question = Question::Join { ledger, seat: seat.id.seat };
        let answer = timeout(RPC_TIMEOUT, shared.peers.ask(leader, question)).await;
        tracing::debug!(?answer, %leader, "asked to join the ledger");
    }
    Ok(())
}

/// Whether this node's ledger is empty and a member has another one, as happens to a node that first started alone.
fn is_superseded(shared: &Shared, own: LedgerId, statuses: &[PeerStatus]) -> Result<bool, StartError> {
    let mut others = statuses.iter().filter_map(|peer| Some((peer.seat?.ledger, peer.events)));
    let is_empty = shared.ledger().applied()?.events == 0;
    // Of two empty ledgers, the lower id wins. But a ledger with several voters never yields.
    let has_voters = |ledger| statuses.iter().filter(|peer| peer.is_in(ledger)).count() >= VOTERS;
    let wins = |other| has_voters(other) || other < own;
    Ok(is_empty && others.any(|(other, events)| other != own && (events > 0 || wins(other))))
}

/// Discards this node's ledger, or restarts it if it turns out to be in use after all.
async fn discard_empty_ledger(shared: &Shared, seat: &Seat) -> Result<(), StartError> {
    let Some(_changing) = shared.seat.lock_if(seat.id).await else { return Ok(()) };
    shared.seat.vacate().await;
    if !shared.disk.write_durably(LedgerWriter::clear_if_unused).await? {
        return start_raft(shared, seat.id).await;
    }
    shared.progress.send_modify(|progress| progress.reset_to(&StoredApplied::default()));
    tracing::info!(ledger = %seat.id.ledger, "discarded this node's empty ledger to join that of the other members");
    Ok(())
}

/// If a member has recovered this node's ledger, discards the local replica and joins the new ledger. Returns whether `seat` is gone.
///
/// The replica stays if the old ledger still has a quorum, or if it has entries that the recovery lacked: it may be their only copy. The
/// operator then decides which ledger survives.
async fn switch_to_recovered(shared: &Shared, seat: &Seat) -> Result<bool, StartError> {
    if !matches!(shared.state(), LedgerState::NoMajority | LedgerState::Forming) {
        return Ok(false);
    }
    let statuses = peer_status::poll_sample(shared, |peer| peer.is_in_other_than(seat.id.ledger)).await;
    let successor = statuses.iter().find_map(|peer| {
        let former = peer.former.iter().find(|former| former.ledger == seat.id.ledger)?;
        Some((peer.seat?.ledger, peer.events, former.last))
    });
    let Some((ledger, events, fork)) = successor else { return Ok(false) };
    // A voter with a new node id counts only once the membership has that id: until then no candidate can ask for its vote.
    let has_majority = seat.voters().have_quorum(|voter, node| {
        let voter = StoredSeat { seat: voter, ..seat.id };
        voter == seat.id || statuses.iter().any(|peer| peer.seat == Some(voter) && peer.node == node)
    });
    let own = shared.ledger().applied()?.events;
    let has_more = log_rank(shared.ledger().log_ends()?.last) > log_rank(fork) || events < own;
    tracing::debug!(%ledger, events, own, has_majority, has_more, "a member has recovered this node's ledger");
    if has_majority || has_more {
        split_brain::detect(shared, seat.id.ledger, &statuses);
        return Ok(false);
    }
    {
        let Some(_changing) = shared.seat.lock_if(seat.id).await else { return Ok(true) };
        shared.seat.vacate().await;
        shared.disk.write_durably(LedgerWriter::clear).await?;
        shared.progress.send_modify(|progress| progress.reset_to(&StoredApplied::default()));
    }
    tracing::warn!(%ledger, former = %seat.id.ledger, "this node joins the recovered ledger");
    create_seat(shared, ledger, Role::Learner).await?;
    Ok(true)
}

/// Replaces this node's rolled-back seat with a new one, which joins as a learner.
async fn replace_rolled_back_seat(shared: &Shared, former: &Seat) -> Result<(), StartError> {
    let Some(_changing) = shared.seat.lock_if(former.id).await else { return Ok(()) };
    rollback::log_own_rollback();
    shared.seat.vacate().await;
    let seat = SeatId::new(shared.random.draw());
    shared.disk.write_durably(move |writer| writer.replace_seat(seat)).await?;
    start_raft(shared, StoredSeat { seat, ..former.id }).await
}

/// The first role of a new seat.
enum Role {
    SoleVoter,
    Learner,
}

/// Persists and starts a new seat, unless this node has one: forming and joining can race. Returns the ledger of this node's seat.
async fn create_seat(shared: &Shared, ledger: LedgerId, role: Role) -> Result<LedgerId, StartError> {
    let _changing = shared.seat.lock().await;
    if let Some(seat) = shared.seat.get() {
        return Ok(seat.id.ledger);
    }
    let seat = SeatId::new(shared.random.draw());
    let node = shared.node;
    let persist = move |writer: &mut LedgerWriter| match role {
        Role::SoleVoter => writer.begin(ledger, seat, node),
        Role::Learner => writer.take_seat(ledger, seat),
    };
    shared.disk.write_durably(persist).await?;
    start_raft(shared, StoredSeat { ledger, seat }).await?;
    Ok(ledger)
}

/// Starts the Raft server of a seat that is on disk. The caller holds the seat's lock, unless no task runs yet.
pub(super) async fn start_raft(shared: &Shared, id: StoredSeat) -> Result<(), StartError> {
    let config = Arc::new(raft_config(id, shared.disk.log_kept()));
    let network = Network::new(Arc::clone(&shared.peers), id.ledger, shared.disk.clone(), Arc::clone(&shared.learners));
    let log = LogStore::new(shared.disk.clone(), Arc::clone(&shared.log_writes), id.seat);
    if let Some(ballot) = shared.ledger().ballot()? {
        log.log_vote(ballot);
    }
    let state = StateMachine::new(shared.disk.clone(), Some(id), shared.progress.clone());
    let panics = PanicWatch::default();
    let starting = Box::pin(Raft::new(id.seat.number(), config, network, log, state));
    let raft = panics.clone().watch(starting).await.map_err(|error| StartError::Refused(error.to_string()))?;
    shared.seat.set(Seat::new(id, raft, panics));
    Ok(())
}
