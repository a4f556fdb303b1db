//! [`Consensus`], a node's handle to the ledger, and the start and shutdown of its Raft server.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU8};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::VoterReplacement;
use plimsoll_cluster::status::Count;
use plimsoll_domain::id::{LedgerId, NodeId};
use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{PackageId, UploadId};
use plimsoll_ledger_domain::validation::Mark;
use plimsoll_ledger_domain::{Command, CommandId, LedgerClock, Sequence};
use plimsoll_ledger_storage::{Ledger, LedgerDisk, LedgerError, Verification};
use plimsoll_ledger_wire::peer::{Answer, LeaseCall, Question};
use plimsoll_storage::options::WallClock;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use super::command_queue::CommandQueue;
use super::error::{AnswerError, FormError, RecoverError, StartError, SubmitError};
use super::learners::Learners;
use super::leases::Leases;
use super::peers::Peers;
use super::shared::{Admissions, CurrentSeat, Divergence, Formation, Freshness, LeaderContact, ReportedSeats, Shared};
use super::state_machine::Progress;
use super::status::{LedgerState, LedgerStatus};
use super::{bootstrap, hand_over, quorum_recovery, read_index, rejoining, rpc_handlers, submitting};

pub struct ConsensusOptions {
    pub node: NodeId,
    /// The local replica of the ledger.
    pub disk: LedgerDisk,
    pub peers: Arc<dyn Peers>,
    /// The source of the events' timestamps.
    pub clock: NodeClock,
    /// Whether this node forms a ledger by itself if it has none. That is safe only if it has never known another member.
    pub forms_alone: bool,
    pub voter_replacement: VoterReplacement,
    /// The seed for ids and election timeouts. It must differ at each start.
    pub seed: u64,
}

/// A node's handle to the ledger. Cheap to clone.
#[derive(Clone)]
pub struct Consensus {
    pub(super) shared: Arc<Shared>,
}

impl fmt::Debug for Consensus {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Consensus").field("node", &self.shared.node).finish_non_exhaustive()
    }
}

impl Consensus {
    /// Starts the Raft server, if this node has a seat or forms a ledger alone. The caller has to [run](Consensus::run) each task.
    pub fn start(options: ConsensusOptions) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::take_seat(options))
    }

    async fn take_seat(options: ConsensusOptions) -> Result<Self, StartError> {
        let ConsensusOptions { node, disk, peers, clock, forms_alone, voter_replacement, seed } = options;
        let mut progress = Progress::default();
        progress.reset_to(&disk.ledger().applied()?);
        let seat = disk.ledger().seat()?;
        let served_before_start = disk.ledger().shown_up_to()?;
        let shared = Arc::new(Shared {
            node,
            disk,
            peers,
            ledger_clock: without_jumps(clock.as_wall_clock()),
            learners: Arc::new(Learners::new(clock.ticker())),
            clock,
            served_before_start,
            random: SplitMix64::new(seed),
            to_decide: CommandQueue::new(),
            to_forward: CommandQueue::new(),
            seat: CurrentSeat::default(),
            progress: watch::Sender::new(progress),
            contact: LeaderContact::new(),
            led_term: watch::Sender::default(),
            log_writes: Arc::default(),
            formation: Formation::default(),
            reported_seats: ReportedSeats::default(),
            admissions: Admissions::default(),
            voter_replacement,
            voters_replaced: Count::default(),
            divergence: Divergence::default(),
            freshness: Freshness::default(),
            leases: Leases::default(),
            verifying: Arc::default(),
            failed_tasks: AtomicU8::new(0),
            declines_lead: AtomicBool::new(false),
            is_yielding: AtomicBool::new(false),
            lacks_successor: AtomicBool::new(false),
        });
        if let Some(seat) = seat {
            bootstrap::start_raft(&shared, seat).await?;
        } else if forms_alone && shared.other_members().is_empty() {
            bootstrap::create_ledger(&shared, LedgerId::new(shared.random.draw())).await?;
        }
        Ok(Self { shared })
    }

    /// Prepares for a stop: a leader hands over its lead. The tasks must still run, and this node still takes requests afterwards.
    pub fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(hand_over::run(&self.shared))
    }

    /// Stops the Raft server, once the owner has dropped the tasks. Pending commands get no decision.
    pub async fn stop(self) {
        drop(timeout(self.shared.timing().heartbeat * 20, self.shared.seat.close()).await);
    }

    /// Executes a command. Returns the sequence number of the event that answers it, once this node has applied that event.
    pub fn submit(&self, command: Command) -> BoxFuture<'_, Result<Sequence, SubmitError>> {
        Box::pin(submitting::submit(&self.shared, command))
    }

    /// Waits until this replica has all writes that any node acknowledged before the call. That needs a quorum.
    pub fn catch_up_with_latest(&self) -> BoxFuture<'_, Result<(), SubmitError>> {
        Box::pin(read_index::catch_up(&self.shared))
    }

    /// Makes the local replica safe to read: checks it, and catches up if the client wants that, or if this node may have served newer
    /// data than it has. Returns whether it has caught up.
    pub async fn prepare_read(&self, wants_latest: bool) -> Result<bool, SubmitError> {
        if !wants_latest {
            self.check_readable().map_err(SubmitError::Unavailable)?;
        }
        let must_catch_up = wants_latest || self.reads_may_go_back();
        if must_catch_up {
            self.catch_up_with_latest().await?;
        }
        Ok(must_catch_up)
    }

    /// Sends a call about a worker's lease to the leader, once. Returns the output of the build if that is asked for.
    pub async fn call_lease(&self, attempt: Mark, call: LeaseCall) -> Result<Vec<u8>, SubmitError> {
        if self.leads() {
            return Ok(self.shared.leases.answer(attempt, call));
        }
        let seat = self.shared.available_seat()?;
        let leader = seat.leader().filter(|leader| *leader != self.node()).ok_or(SubmitError::NoMajority)?;
        let asking = self.shared.peers.ask(leader, Question::Lease(seat.id.ledger, attempt, call));
        match timeout(self.shared.timing().quorum, asking).await {
            Ok(Ok(Answer::Output(output))) => Ok(output),
            _ => Err(SubmitError::NoMajority),
        }
    }

    /// The renewals that this node has received as the leader.
    pub fn leases(&self) -> &Leases {
        &self.shared.leases
    }

    /// Whether this node is the leader, and has recently heard from a quorum.
    pub fn leads(&self) -> bool {
        self.shared.leads()
    }

    /// The term in which this node [leads](Consensus::leads), or `None` while it does not. It follows within a heartbeat, and within a
    /// second in a ledger of one node.
    pub fn watch_led_term(&self) -> watch::Receiver<Option<u64>> {
        self.shared.led_term.subscribe()
    }

    pub async fn answer(&self, asker: NodeId, question: Question) -> Result<Answer, AnswerError> {
        rpc_handlers::answer(&self.shared, asker, question).await
    }

    /// Forms a ledger for all members. Returns once it accepts writes and, with three voters, survives the loss of any one.
    ///
    /// # Errors
    /// After [`FormError::NotJoined`] the ledger exists, and another call continues to wait. After other errors nothing has changed.
    pub fn form(&self) -> BoxFuture<'_, Result<LedgerId, FormError>> {
        Box::pin(bootstrap::form(&self.shared))
    }

    /// Starts a new ledger from this node's replica of one that has permanently lost its quorum.
    pub fn recover(&self) -> BoxFuture<'_, Result<LedgerId, RecoverError>> {
        Box::pin(quorum_recovery::recover(&self.shared))
    }

    /// Folds all events of this replica again and compares the result with its state. Fails if an event or a text is damaged or missing.
    pub async fn verify(&self) -> Result<Verification, LedgerError> {
        let guard = Arc::clone(&self.shared.verifying).lock_owned().await;
        let moment = self.shared.disk.write(|writer| writer.moment()).await?;
        let ledger = self.ledger().clone();
        let verifying = spawn_blocking(move || {
            // The thread holds the lock because it continues if the caller is cancelled.
            let _guard = guard;
            ledger.verify(moment)
        });
        verifying.await.map_err(|_| LedgerError::Closed)?
    }

    /// Waits until this node is neither leader nor voter. It is replaced once [`Peers::members`] no longer lists it.
    pub async fn wait_until_replaced(&self) {
        while self.shared.seat.get().is_some_and(|seat| seat.is_needed()) {
            sleep(self.shared.timing().heartbeat).await;
        }
    }

    /// Why a rollout must not go on after this node has started, if there is a reason. Asks the other members.
    pub fn rollout_obstacle(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(rejoining::obstacle(&self.shared))
    }

    /// Whether the disk of the local replica hangs. The replica can be read, but falls behind.
    pub fn disk_hangs(&self) -> bool {
        self.shared.disk.hangs()
    }

    /// Waits until that is so.
    pub async fn disk_hung(&self) {
        self.shared.disk.hung().await;
    }

    /// The local replica.
    pub fn ledger(&self) -> &Ledger {
        self.shared.ledger()
    }

    /// Checks that the local replica may be read, which needs no quorum. Cheap enough for each request.
    pub fn check_readable(&self) -> Result<(), LedgerState> {
        let seat = self.shared.seat.get().ok_or(LedgerState::None)?;
        if self.shared.divergence.has_diverged() {
            return Err(LedgerState::Diverged);
        }
        if seat.is_admitted() && !seat.is_rolled_back() { Ok(()) } else { Err(LedgerState::Forming) }
    }

    /// Whether this node may have served newer data before its restart than it has now. A power cut rolls the state back to the last sync.
    /// The log still has those entries, but may also have uncommitted ones. Until this node knows which are committed, readers have to
    /// wait for [`Consensus::catch_up_with_latest`]. So they do after [`Consensus::note_write_elsewhere`].
    pub fn reads_may_go_back(&self) -> bool {
        let Shared { progress, served_before_start, freshness, .. } = &*self.shared;
        let has_lost_state = progress.borrow().index < *served_before_start && freshness.as_of().is_none();
        has_lost_state || freshness.is_overdue()
    }

    /// Notes that this node acknowledges a write which another member has executed for it. Reads have to catch up first from now on.
    pub fn note_write_elsewhere(&self) {
        self.shared.freshness.require_now();
    }

    /// An upper bound on the age of the acknowledged writes that this replica lacks. `None` until the first read index after the start.
    pub fn staleness(&self) -> Option<Duration> {
        if self.shared.seat.get().is_some_and(|seat| seat.leads_alone()) {
            return Some(Duration::ZERO);
        }
        self.shared.freshness.age(self.shared.clock.now())
    }

    /// Notifies each time this node has applied more of the log.
    pub fn watch_progress(&self) -> watch::Receiver<Progress> {
        self.shared.progress.subscribe()
    }

    /// Whether the ledger accepts commands at this node.
    pub fn state(&self) -> LedgerState {
        self.shared.state()
    }

    /// Whether this node would count for a quorum, if it is a voter. A node without a seat would: it is a voter moments after it joins,
    /// sooner than the others ask it again.
    pub(crate) fn could_vote(&self) -> bool {
        let Shared { seat, disk, .. } = &*self.shared;
        let has_stopped = matches!(self.state(), LedgerState::UpgradeNeeded | LedgerState::Diverged);
        seat.get().is_none_or(|seat| seat.takes_part()) && !has_stopped && disk.has_room() && !disk.hangs()
    }

    /// This node's view of the ledger.
    pub fn status(&self) -> Result<LedgerStatus, LedgerError> {
        let applied = self.ledger().applied()?;
        let seat = self.shared.seat.get();
        let state = self.state();
        let has_leader = matches!(state, LedgerState::Ready | LedgerState::Forming);
        Ok(LedgerStatus {
            id: seat.as_ref().map(|seat| seat.id.ledger),
            other: self.shared.divergence.other_ledger(),
            state,
            leader: if has_leader { seat.as_ref().and_then(|seat| seat.leader()) } else { None },
            voters: seat.iter().flat_map(|seat| seat.voters().all().into_values()).collect(),
            applied: applied.events,
            digest: applied.state,
        })
    }

    /// The id of the ledger. Recovery changes it.
    pub fn id(&self) -> Option<LedgerId> {
        self.shared.seat.get().map(|seat| seat.id.ledger)
    }

    /// How many dead voters this node has replaced as the leader.
    pub fn voters_replaced(&self) -> u64 {
        self.shared.voters_replaced.get()
    }

    /// The current Raft term, or 0 without a ledger.
    pub fn term(&self) -> u64 {
        self.shared.seat.get().map_or(0, |seat| seat.metrics().current_term)
    }

    pub fn node(&self) -> NodeId {
        self.shared.node
    }

    /// Draws an id for a command that has no idempotency key.
    pub fn draw_command_id(&self) -> CommandId {
        CommandId::Drawn(u128::from(self.shared.random.draw()) << 64 | u128::from(self.shared.random.draw()))
    }

    pub fn draw_package_id(&self) -> PackageId {
        PackageId::new(self.shared.random.draw())
    }

    pub fn draw_upload_id(&self) -> UploadId {
        UploadId::new(self.shared.random.draw())
    }

    /// Draws the mark of a new attempt.
    pub fn draw_mark(&self) -> Mark {
        Mark::new(self.now(), &std::array::from_fn(|_| self.shared.random.draw().to_be_bytes()[0]))
    }

    /// The time of this node's [`LedgerClock`].
    pub fn now(&self) -> UnixNanos {
        (self.shared.ledger_clock)()
    }

    /// The start of a retention period: the later of [`Consensus::now`] and the wall clock. After a machine has slept for days, the ledger
    /// accepts the jump of its clock only an hour later, and data that is created meanwhile must not expire early.
    pub fn kept_from(&self) -> UnixNanos {
        self.now().max(self.shared.clock.time().after(self.shared.clock.possible_lag()))
    }

    pub(crate) fn downgrade(&self) -> WeakConsensus {
        WeakConsensus(Arc::downgrade(&self.shared))
    }
}

fn without_jumps(wall_clock: WallClock) -> WallClock {
    let started = Instant::now();
    let clock = Mutex::new(LedgerClock::default());
    Arc::new(move || clock.lock().read(started.elapsed(), wall_clock()))
}

/// A handle that does not keep the ledger open.
#[derive(Debug, Clone)]
pub(crate) struct WeakConsensus(Weak<Shared>);

impl WeakConsensus {
    pub(crate) fn upgrade(&self) -> Option<Consensus> {
        self.0.upgrade().map(|shared| Consensus { shared })
    }
}
