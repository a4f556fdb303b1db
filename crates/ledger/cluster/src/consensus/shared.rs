//! All state that the consensus tasks share, and the conclusions that several of them draw from it.
//!
//! Each piece of mutable state is private to one small type, and each field of [`Shared`] names the modules that change it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::VoterReplacement;
use plimsoll_cluster::status::Count;
use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::skew::Moment;
use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_ledger_storage::{Ledger, LedgerDisk};
use plimsoll_ledger_wire::record::StoredSeat;
use plimsoll_storage::options::WallClock;
use tokio::sync::{Mutex as AsyncMutex, MutexGuard as AsyncMutexGuard, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::command_queue::CommandQueue;
use super::error::SubmitError;
use super::learners::{LEARNER_HEARTBEAT, Learners};
use super::leases::Leases;
use super::log_writes::LogWrites;
use super::peers::Peers;
use super::seat::{Seat, VOTERS};
use super::state_machine::Progress;
use super::status::LedgerState;
use super::timing::{QUEUED_MAX, STALL_MAX, Timing, WRITE_TIMEOUT};

pub(super) struct Shared {
    pub(super) node: NodeId,
    pub(super) disk: LedgerDisk,
    pub(super) peers: Arc<dyn Peers>,
    /// The node's time without its large jumps. It stamps events.
    pub(super) ledger_clock: WallClock,
    pub(super) clock: NodeClock,
    /// The highest log index whose effects this node may have served before it started.
    pub(super) served_before_start: u64,
    pub(super) random: SplitMix64,
    /// Filled by `submitting` and `rpc_handlers` on the leader, drained by `deciding`.
    pub(super) to_decide: CommandQueue,
    /// Filled by `submitting` on other nodes, drained by `forwarding`.
    pub(super) to_forward: CommandQueue,
    /// Changed by `bootstrap` and `quorum_recovery`, emptied at shutdown.
    pub(super) seat: CurrentSeat,
    /// Advanced by `state_machine`, and reset when the seat changes. `snapshot_transfer` may mark it as stopped.
    pub(super) progress: watch::Sender<Progress>,
    /// Changed by `raft_handlers` and `snapshot_transfer` on a follower, and by `election` and `leadership`.
    pub(super) contact: LeaderContact,
    /// The term in which this node [leads](Shared::leads), if it does. Published by `election`.
    pub(super) led_term: watch::Sender<Option<u64>>,
    pub(super) log_writes: Arc<LogWrites>,
    /// Changed by `bootstrap`.
    pub(super) formation: Formation,
    /// Changed by `voters` and `admitting`.
    pub(super) reported_seats: ReportedSeats,
    /// Changed by `admitting`.
    pub(super) admissions: Admissions,
    /// Changed by `election` on the leader.
    pub(super) learners: Arc<Learners>,
    pub(super) voter_replacement: VoterReplacement,
    /// Counted by `voters`.
    pub(super) voters_replaced: Count,
    /// Changed by `split_brain` and `raft_handlers`.
    pub(super) divergence: Divergence,
    /// Changed by `read_index`.
    pub(super) freshness: Freshness,
    /// Renewed through `rpc_handlers` on the leader. The node removes those that have ended.
    pub(super) leases: Leases,
    /// Held by `Consensus::verify`, which needs memory for a whole state.
    pub(super) verifying: Arc<AsyncMutex<()>>,
    /// A bit for each task that has panicked and does not run again yet. Changed by `tasks`.
    pub(super) failed_tasks: AtomicU8,
    /// Set by `hand_over` when the node stops.
    pub(super) declines_lead: AtomicBool,
    /// Set by `hand_over` while this node gives up its lead because of damage.
    pub(super) is_yielding: AtomicBool,
    /// Whether `hand_over` found no voter for that when it last looked.
    pub(super) lacks_successor: AtomicBool,
}

impl Shared {
    pub(super) fn timing(&self) -> Timing {
        self.peers.timing()
    }

    pub(super) fn ledger(&self) -> &Ledger {
        self.disk.ledger()
    }

    pub(super) fn is_member(&self, node: NodeId) -> bool {
        self.peers.members().iter().any(|(member, _)| *member == node)
    }

    pub(super) fn other_members(&self) -> Vec<NodeId> {
        self.peers.members().into_iter().map(|(node, _)| node).filter(|node| *node != self.node).collect()
    }

    /// Waits until the entry at `index` is applied here. Returns `false` at the deadline.
    pub(super) async fn wait_until_applied(&self, index: u64, deadline: Instant) -> bool {
        let mut progress = self.progress.subscribe();
        let applied = progress.wait_for(|progress| progress.index >= index);
        matches!(timeout_at(deadline, applied).await, Ok(Ok(_)))
    }

    pub(super) fn heard_leader_within(&self, election_timeouts: u32) -> bool {
        let is_learner = self.seat.get().is_some_and(|seat| !seat.is_voter());
        let allowance = if is_learner { LEARNER_HEARTBEAT } else { Duration::ZERO };
        self.contact.silence().is_some_and(|silence| silence < self.timing().election * election_timeouts + allowance)
    }

    /// Whether this node is fit to lead: its disk has room, its clock is right, its state has not diverged, all its tasks run, and it is
    /// not stopping or handing over.
    pub(super) fn may_lead(&self) -> bool {
        self.disk.has_room()
            && !self.is_yielding.load(Ordering::Relaxed)
            && self.peers.may_lead()
            && !self.divergence.has_diverged()
            && self.failed_tasks.load(Ordering::Relaxed) == 0
            && !self.declines_lead.load(Ordering::Relaxed)
    }

    /// Whether this leader has damaged data, and another voter is likely to take over.
    pub(super) fn expects_sound_successor(&self) -> bool {
        let leads_others = self.seat.get().is_some_and(|seat| !seat.leads_alone());
        self.ledger().is_on_damaged_disk() && leads_others && !self.lacks_successor.load(Ordering::Relaxed)
    }

    /// Whether the ledger would go on with this node as its leader.
    pub(super) fn is_fit_successor(&self, seat: &Seat) -> bool {
        let is_current = self.progress.borrow().stopped.is_none();
        let has_sound_disk = !self.disk.hangs() && !self.ledger().is_on_damaged_disk();
        self.may_lead() && seat.takes_part() && is_current && self.is_member(self.node) && has_sound_disk
    }

    pub(super) fn decline_lead(&self) {
        self.declines_lead.store(true, Ordering::Relaxed);
    }

    /// Whether this node is the leader, but is unfit, cannot commit, or has not heard from a quorum for two election timeouts.
    pub(super) fn should_step_down(&self, seat: &Seat) -> bool {
        let silence = seat.quorum_silence();
        let silence_max = self.timing().election * 2;
        // A new leader has no acknowledgement yet, so its time counts from the election.
        let is_acknowledged =
            || silence.or_else(|| self.contact.led_for()).is_none_or(|silence| silence <= silence_max);
        let has_quorum =
            || !self.contact.is_stalled() && (is_acknowledged() || self.contact.polled_within(silence_max));
        // A sole voter has no successor, so it waits for its disk.
        let holds_up_others = || self.disk.hangs() && !seat.leads_alone();
        // This runs for each request, so the disk is checked last.
        seat.is_leader() && (!has_quorum() || holds_up_others() || !self.may_lead())
    }

    /// Whether this follower has heard the leader lately. It polls once in two election timeouts at least, if heartbeats stay away.
    fn has_live_leader(&self) -> bool {
        self.heard_leader_within(2) || self.contact.polled_within(self.timing().election * 3)
    }

    /// Waits until a command that was queued at `since` has to be rejected. It waits longer while the ledger is only slow.
    pub(super) async fn queue_timeout(&self, since: Option<Instant>) {
        let Some(since) = since else { return std::future::pending().await };
        sleep_until(since + self.timing().quorum).await;
        while since.elapsed() < QUEUED_MAX && self.state() == LedgerState::Ready {
            sleep(self.timing().heartbeat).await;
        }
    }

    /// Whether this node leads a new ledger whose voters are not promoted yet, although there are enough members. A write would be on one
    /// disk only. A ledger that has events has grown from a single node, and stays writable while its learners catch up.
    pub(super) fn awaits_voters(&self, seat: &Seat) -> bool {
        seat.is_leader() && self.lacks_voters(seat)
    }

    pub(super) fn lacks_voters(&self, seat: &Seat) -> bool {
        let could_vote = |node: NodeId| self.peers.runs_ledger(node) && !self.peers.is_long_dead(node);
        !seat.has_several_committed_voters()
            && self.peers.members().iter().filter(|(node, _)| could_vote(*node)).count() >= VOTERS
            && self.ledger().applied().is_ok_and(|applied| applied.events == 0)
    }

    pub(super) fn leads(&self) -> bool {
        self.seat.get().is_some_and(|seat| seat.is_leader()) && self.state() == LedgerState::Ready
    }

    /// Tells the tasks of the leader if this node has begun or ceased to lead.
    pub(super) fn publish_led_term(&self, term: Option<u64>) {
        self.led_term.send_if_modified(|published| std::mem::replace(published, term) != term);
    }

    pub(super) fn state(&self) -> LedgerState {
        let Some(seat) = self.seat.get() else { return LedgerState::None };
        let knows_leader = seat.metrics().current_leader.is_some();
        let has_leader = seat.is_leader() || self.has_live_leader();
        if self.progress.borrow().stopped.is_some() {
            LedgerState::UpgradeNeeded
        } else if seat.has_failed() {
            LedgerState::Failed
        } else if self.divergence.has_diverged() {
            LedgerState::Diverged
        } else if !seat.is_admitted() || seat.is_rolled_back() || (has_leader && self.lacks_voters(&seat)) {
            LedgerState::Forming
        } else if knows_leader && has_leader && !self.should_step_down(&seat) {
            LedgerState::Ready
        } else {
            LedgerState::NoMajority
        }
    }

    /// The seat, unless the ledger is in a state in which waiting for a leader would not help.
    pub(super) fn available_seat(&self) -> Result<Arc<Seat>, SubmitError> {
        match self.state() {
            state @ (LedgerState::None | LedgerState::UpgradeNeeded | LedgerState::Failed | LedgerState::Diverged) => {
                Err(SubmitError::Unavailable(state))
            }
            LedgerState::Forming | LedgerState::Ready | LedgerState::NoMajority => {
                self.seat.get().ok_or(SubmitError::Unavailable(LedgerState::None))
            }
        }
    }
}

#[derive(Default)]
pub(super) struct CurrentSeat {
    seat: watch::Sender<Option<Arc<Seat>>>,
    changing: AsyncMutex<()>,
    is_closed: AtomicBool,
}

impl CurrentSeat {
    pub(super) fn get(&self) -> Option<Arc<Seat>> {
        self.seat.borrow().clone()
    }

    /// Waits until this node has a seat.
    pub(super) async fn taken(&self) {
        // `self` holds the sender, so the channel cannot close.
        drop(self.seat.subscribe().wait_for(Option::is_some).await);
    }

    /// Excludes other changes of the seat. The guard is held across the disk writes of a change.
    pub(super) async fn lock(&self) -> AsyncMutexGuard<'_, ()> {
        self.changing.lock().await
    }

    /// Like [`CurrentSeat::lock`], for a change that was decided about the seat `expected`. `None` if another change came first.
    pub(super) async fn lock_if(&self, expected: StoredSeat) -> Option<AsyncMutexGuard<'_, ()>> {
        let guard = self.lock().await;
        (self.get()?.id == expected).then_some(guard)
    }

    pub(super) fn set(&self, seat: Seat) {
        let previous = self.seat.send_replace(Some(Arc::new(seat)));
        assert_eq!(previous.map(|previous| previous.id), None, "a node has one seat at a time");
    }

    /// Vacates the seat because the node stops. It takes the same seat again at its next start.
    pub(super) async fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        self.vacate().await;
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    /// Shuts the Raft server down, which waits for its RPCs in flight.
    pub(super) async fn vacate(&self) {
        if let Some(seat) = self.seat.send_replace(None) {
            drop(seat.raft.shutdown().await);
        }
    }
}

/// The inputs of the election timer and of check-quorum.
pub(super) struct LeaderContact {
    last_heard: Mutex<Option<Instant>>,
    leading_since: watch::Sender<Option<Instant>>,
    /// When a poll last showed a leader that it has a quorum, or a follower that the leader lives.
    polled: Mutex<Option<Instant>>,
    awaits_commit_since: Mutex<Option<Instant>>,
    rpc_permits: Arc<Semaphore>,
}

impl LeaderContact {
    /// Bounds the incoming RPCs that openraft holds, counted in heartbeats. It would queue them without limit while the disk hangs.
    const RPC_PERMITS: usize = 1_024;

    pub(super) fn new() -> Self {
        let rpc_permits = Arc::new(Semaphore::new(Self::RPC_PERMITS));
        Self {
            last_heard: Mutex::default(),
            leading_since: watch::Sender::default(),
            polled: Mutex::default(),
            awaits_commit_since: Mutex::default(),
            rpc_permits,
        }
    }

    /// Counts an incoming RPC as in progress until the result is dropped. Returns `None` if too many are.
    pub(super) fn begin_rpc(&self, permits: u32) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.rpc_permits).try_acquire_many_owned(permits).ok()
    }

    pub(super) fn reset_election_timer(&self) {
        *self.last_heard.lock() = Some(Instant::now());
    }

    /// The time since the leader was last heard, if it ever was. It is zero while an RPC waits for the local disk, up to [`WRITE_TIMEOUT`]:
    /// a slow disk is no reason for an election.
    pub(super) fn silence(&self) -> Option<Duration> {
        let silence = self.last_heard.lock().map(|heard| heard.elapsed())?;
        let is_writing = self.rpc_permits.available_permits() < Self::RPC_PERMITS && silence < WRITE_TIMEOUT;
        Some(if is_writing { Duration::ZERO } else { silence })
    }

    /// Records since when this node has been the leader of other voters.
    pub(super) fn observe_role(&self, seat: &Seat) {
        let leads_others = seat.is_leader() && !seat.leads_alone();
        let has_led_others = self.leading_since.borrow().is_some();
        if leads_others != has_led_others {
            self.leading_since.send_replace(leads_others.then(Instant::now));
        }
    }

    /// Waits until this node is the leader of other voters.
    pub(super) async fn leading_others(&self) {
        // `self` holds the sender, so the channel cannot close.
        drop(self.leading_since.subscribe().wait_for(Option::is_some).await);
    }

    pub(super) fn record_poll(&self) {
        *self.polled.lock() = Some(Instant::now());
    }

    fn polled_within(&self, time: Duration) -> bool {
        self.polled.lock().is_some_and(|polled| polled.elapsed() <= time)
    }

    /// Records since when this leader has waited for a commit, if it does.
    pub(super) fn await_commit(&self, since: Option<Instant>) {
        *self.awaits_commit_since.lock() = since;
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.awaits_commit_since.lock().is_some_and(|since| since.elapsed() >= STALL_MAX)
    }

    fn led_for(&self) -> Option<Duration> {
        self.leading_since.borrow().map(|since| since.elapsed())
    }
}

/// This node's part in the members' agreement on the id of a new ledger.
#[derive(Default)]
pub(super) struct Formation {
    proposed: OnceLock<LedgerId>,
    /// The ledger that this node has agreed to, and when that promise expires.
    promise: Mutex<Option<(LedgerId, Instant)>>,
}

impl Formation {
    /// The id that this node proposes. A retry uses the same one, because members may still be bound to it.
    pub(super) fn proposal(&self, random: &SplitMix64) -> LedgerId {
        *self.proposed.get_or_init(|| LedgerId::new(random.draw()))
    }

    /// Whether this node has promised to agree to a new ledger, and that promise has not expired.
    pub(super) fn is_bound(&self) -> bool {
        self.promise.lock().is_some_and(|(_, until)| Instant::now() < until)
    }

    /// Promises to agree to no other ledger for `duration`. Fails if this node has a seat, is stopping, or is bound to another ledger.
    pub(super) fn try_promise(&self, ledger: LedgerId, duration: Duration, seat: &CurrentSeat) -> bool {
        let mut promise = self.promise.lock();
        // A stopping node keeps its seat on disk. The order matters: `close` sets the flag before it vacates the seat.
        let may_have_seat = seat.get().is_some() || seat.is_closed();
        let is_free = !may_have_seat && promise.is_none_or(|(other, until)| other == ledger || until <= Instant::now());
        if is_free {
            *promise = Some((ledger, Instant::now() + duration));
        }
        is_free
    }
}

/// The seats that have asked this leader to join, and are not in the membership yet.
#[derive(Default)]
pub(super) struct Admissions {
    pub(super) waiting: Mutex<BTreeMap<SeatId, NodeId>>,
    /// Held during a change of the membership, because Raft makes one at a time.
    pub(super) changing: AsyncMutex<()>,
}

/// The seat that each node last reported to this leader: `None` if it has no seat in this ledger, or is leaving.
#[derive(Default)]
pub(super) struct ReportedSeats(Mutex<BTreeMap<NodeId, Option<SeatId>>>);

impl ReportedSeats {
    pub(super) fn get(&self) -> BTreeMap<NodeId, Option<SeatId>> {
        self.0.lock().clone()
    }

    pub(super) fn record_join(&self, node: NodeId, seat: SeatId) {
        self.0.lock().insert(node, Some(seat));
    }

    /// Records the answer to a poll, unless the entry has changed since `before` the poll: a join in between may be newer.
    pub(super) fn record_poll(&self, node: NodeId, seat: Option<SeatId>, before: &BTreeMap<NodeId, Option<SeatId>>) {
        let mut seats = self.0.lock();
        if seats.get(&node) == before.get(&node) {
            seats.insert(node, seat);
        }
    }
}

/// The results of the last comparisons with the other members.
#[derive(Default)]
pub(super) struct Divergence {
    has_diverged: AtomicBool,
    is_contradicted: AtomicBool,
    other_ledger: Mutex<Option<LedgerId>>,
}

impl Divergence {
    /// Whether the state of this replica differs from that of the majority, or its log from that of the leader.
    pub(super) fn has_diverged(&self) -> bool {
        self.has_diverged.load(Ordering::Relaxed) || self.is_contradicted()
    }

    /// Whether the leader lacks entries that this node has applied. It ends when a leader that has them is heard.
    fn is_contradicted(&self) -> bool {
        self.is_contradicted.load(Ordering::Relaxed)
    }

    pub(super) fn swap_contradicted(&self, is_contradicted: bool) -> bool {
        self.is_contradicted.swap(is_contradicted, Ordering::Relaxed)
    }

    pub(super) fn swap_diverged(&self, has_diverged: bool) -> bool {
        self.has_diverged.swap(has_diverged, Ordering::Relaxed)
    }

    /// A second ledger in this cluster: a split brain.
    pub(super) fn other_ledger(&self) -> Option<LedgerId> {
        *self.other_ledger.lock()
    }

    pub(super) fn swap_other_ledger(&self, ledger: Option<LedgerId>) -> Option<LedgerId> {
        std::mem::replace(&mut self.other_ledger.lock(), ledger)
    }
}

#[derive(Default)]
pub(super) struct Freshness {
    /// The latest time such that this replica is known to have all writes that any node acknowledged before it. An age from the `Moment`
    /// includes the time that the machine has slept.
    as_of: Mutex<Option<(Instant, Moment)>>,
    /// When this node last acknowledged a write that another member had executed for it.
    required: Mutex<Option<Instant>>,
}

impl Freshness {
    pub(super) fn as_of(&self) -> Option<Instant> {
        self.as_of.lock().map(|(instant, _)| instant)
    }

    pub(super) fn age(&self, now: Moment) -> Option<Duration> {
        self.as_of.lock().map(|(_, moment)| now.since(moment))
    }

    /// Both name the same point in time.
    pub(super) fn advance_to(&self, instant: Instant, moment: Moment) {
        let mut as_of = self.as_of.lock();
        if as_of.is_none_or(|(before, _)| instant >= before) {
            *as_of = Some((instant, moment));
        }
    }

    pub(super) fn require_now(&self) {
        *self.required.lock() = Some(Instant::now());
    }

    /// Whether this replica may lack a write that this node has acknowledged.
    pub(super) fn is_overdue(&self) -> bool {
        let required = *self.required.lock();
        required.is_some() && self.as_of() <= required
    }
}
