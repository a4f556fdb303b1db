//! The leader decides commands in batches, and proposes the events of each batch as one log entry. One entry is in flight at a time.
//!
//! It decides against its applied state, which may be stale, so a result counts only if that state was current:
//!
//! - An event whose sequence number is already taken has no effect when it is applied, and its command is decided again.
//! - A refusal or a no-op has no event. It is answered once a quorum confirms this node's leadership, and that nothing has committed since.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use openraft::errors::{ClientWriteError, RaftError};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{LedgerId, NodeId, Region, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::{
    Applied, Command, CommandId, Decision, Draft, EventBody, Refusal, Sequence, TEXT_WITHIN_BYTES_MAX, begin_epoch,
    decide,
};
use plimsoll_ledger_storage::{LedgerError, TenantState, unfoldable};
use plimsoll_ledger_wire::peer::Decided;
use plimsoll_ledger_wire::record::{Entry, RecordedEvent, TextPart, encode_entry};
use plimsoll_wire::record::BODY_BYTES_MAX;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::command_queue::{ENTRY_BYTES_MAX, EVENT_BYTES, QUEUE_MAX, Request, next_batch, reject};
use super::seat::Seat;
use super::shared::Shared;
use super::translate::{Outcome, Proposal, Types};

/// An upper bound on the bytes that the log adds to an entry. They count towards the size limit of a record.
const LOG_OVERHEAD_BYTES: usize = 1 << 10;

/// The bytes of a long text in one log entry.
const TEXT_PART_BYTES: usize = 128 << 10;

/// Commands that were decided together.
#[derive(Default)]
struct Batch {
    /// The applied index of the state that they were decided against.
    index: u64,
    events: Vec<(TenantId, RecordedEvent)>,
    /// For each event, its request and the sequence number to reply with. An event that begins an epoch has none: its request is
    /// decided again.
    writes: Vec<(Request, Option<Sequence>)>,
    read_only: Vec<ReadOnly>,
    /// A command whose long text has to be replicated before its event.
    long_text: Option<(Request, Arc<str>)>,
}

/// A command that changes nothing: an existing event answers it, or it is refused.
struct ReadOnly {
    request: Request,
    result: Result<Sequence, Refusal>,
}

impl ReadOnly {
    fn answer(self, index: u64) {
        self.request.answer(match self.result {
            Ok(by) => Decided::Done { by, index },
            Err(refusal) => Decided::Refused { refusal, index },
        });
    }
}

/// Decides the queued commands while this node is the leader, and rejects them otherwise.
pub(super) async fn run(shared: Arc<Shared>) {
    let queue = &mut *shared.to_decide.take_over().await;
    let mut decider = Decider { shared: &shared, queue, backlog: VecDeque::new(), decided_here: BTreeSet::new() };
    loop {
        if decider.backlog.is_empty() {
            let Some(next) = decider.queue.recv().await else { return };
            decider.backlog.push_back(next);
        }
        decider.backlog.extend(std::iter::from_fn(|| decider.queue.try_recv().ok()));
        // Without a quorum, a proposal would have an unknown outcome. A rejection is definite.
        let can_commit =
            |seat: &Arc<Seat>| seat.is_leader() && !shared.should_step_down(seat) && !shared.awaits_voters(seat);
        match shared.seat.get().filter(can_commit) {
            Some(seat) => decider.process_batch(&seat).await,
            None => reject(decider.backlog.drain(..)),
        }
    }
}

struct Decider<'a> {
    shared: &'a Shared,
    queue: &'a mut mpsc::Receiver<Request>,
    backlog: VecDeque<Request>,
    /// Used only by [`Bug::KeyForgotten`].
    decided_here: BTreeSet<CommandId>,
}

impl Decider<'_> {
    async fn process_batch(&mut self, seat: &Seat) {
        let mut batch = self.decide_batch();
        let long_text = batch.long_text.take();
        if !batch.writes.is_empty() {
            self.propose(seat, batch).await;
        } else if !batch.read_only.is_empty() {
            self.confirm_read_only(seat, batch).await;
        }
        if let Some((request, text)) = long_text {
            self.replicate_text(seat, request, &text).await;
        }
    }

    /// Decides as many commands as fit in one entry. Each sees the events of those before it, through its tenant's [`Draft`].
    fn decide_batch(&mut self) -> Batch {
        let mut batch = Batch { index: self.shared.progress.borrow().index, ..Batch::default() };
        let requests = next_batch(&mut self.backlog);
        let tenants = requests.iter().map(|request| &request.command.tenant);
        let states: BTreeMap<TenantId, TenantState> =
            tenants.map(|tenant| (tenant.clone(), self.shared.ledger().tenant(tenant))).collect();
        let mut drafts: BTreeMap<_, _> = states.iter().map(|(tenant, state)| (tenant, Draft::over(state))).collect();
        let now = (self.shared.ledger_clock)();
        let regions = self.regions();
        let continued = match self.continued_ledger() {
            Ok(continued) => continued,
            Err(error) => {
                requests.into_iter().for_each(|request| fail_unreadable(self.shared, request, &error));
                return batch;
            }
        };
        let mut bytes = 0;
        let mut overflow = None;
        let mut requests = requests.into_iter();
        for mut request in requests.by_ref() {
            if planted::has(Bug::KeyForgotten) && self.decided_here.insert(request.command.id.clone()) {
                request.command.id = CommandId::Drawn(u128::from(self.shared.random.draw()));
            }
            let tenant = &request.command.tenant;
            let draft = drafts.get_mut(tenant).expect("there is a draft for each tenant of the batch");
            let decided = decide_in_epoch(draft, &request.command, continued, now);
            match decided.and_then(|decision| Ok((decision, self.missing_text(&request.command)?))) {
                Err(error) => fail_unreadable(self.shared, request, &error),
                Ok((Decision::Done { by }, _)) => batch.read_only.push(ReadOnly { request, result: Ok(by) }),
                Ok((Decision::Refused(refusal), _)) => batch.read_only.push(ReadOnly { request, result: Err(refusal) }),
                Ok((Decision::Event(event), missing_text)) => {
                    let recorded = RecordedEvent::new(&event, regions.get(&request.sender));
                    // A committed event that does not decode would stop every member, also after a restart.
                    if let Err(error) = recorded.event() {
                        fail_unreadable(self.shared, request, &unfoldable(error));
                        continue;
                    }
                    // An event can be far larger than its command: patching or retiring a directive repeats its content.
                    bytes += EVENT_BYTES + recorded.payload.len() + recorded.kind.subject_id.len();
                    if bytes > ENTRY_BYTES_MAX && !batch.events.is_empty() {
                        overflow = Some(request);
                        break;
                    }
                    if let Some(text) = missing_text {
                        batch.long_text = Some((request, text));
                        break;
                    }
                    match draft.apply(&event) {
                        Err(error) => fail_unreadable(self.shared, request, &error),
                        Ok(_) => {
                            batch.events.push((tenant.clone(), recorded));
                            let is_epoch = matches!(event.body, EventBody::EpochBegun { .. });
                            batch.writes.push((request, (!is_epoch).then(|| event.answered_by())));
                        }
                    }
                }
            }
        }
        self.requeue(overflow.into_iter().chain(requests));
        batch
    }

    /// The id of the ledger, if it was restored or recovered from an earlier one.
    fn continued_ledger(&self) -> Result<Option<LedgerId>, LedgerError> {
        if self.shared.ledger().former()?.is_empty() {
            return Ok(None);
        }
        Ok(self.shared.seat.get().map(|seat| seat.id.ledger))
    }

    /// The regions to record in events, by node. A single node records none.
    fn regions(&self) -> BTreeMap<NodeId, Region> {
        let members = self.shared.peers.members();
        if members.len() > 1 { members.into_iter().collect() } else { BTreeMap::new() }
    }

    /// The long text of a command, unless it is completely replicated already.
    fn missing_text(&self, command: &Command) -> Result<Option<Arc<str>>, LedgerError> {
        let Some(text) = command.body.text().filter(|text| text.len() > TEXT_WITHIN_BYTES_MAX) else { return Ok(None) };
        let parts = self.shared.ledger().text_parts(&command.tenant, &Digest::of(text.as_bytes()))?;
        let stored: usize = parts.iter().map(|part| part.bytes.len()).sum();
        Ok((stored < text.len()).then(|| Arc::clone(text)))
    }

    /// Commits a long text in parts, and then requeues its command.
    async fn replicate_text(&mut self, seat: &Seat, request: Request, text: &str) {
        let digest = Digest::of(text.as_bytes());
        for (offset, bytes) in (0..).step_by(TEXT_PART_BYTES).zip(text.as_bytes().chunks(TEXT_PART_BYTES)) {
            let part = TextPart { tenant: request.command.tenant.clone(), text: digest, offset, bytes: bytes.to_vec() };
            if self.commit(seat, encode_entry(&Entry::Text(part)), request.since).await.is_err() {
                // No event refers to the text, so the command has had no effect.
                return request.answer(Decided::NotTaken);
            }
        }
        self.backlog.push_front(request);
    }

    /// Answers a batch without events if a read index shows that its state was current, and requeues it if the state was stale.
    async fn confirm_read_only(&mut self, seat: &Seat, Batch { index, read_only, .. }: Batch) {
        let deadline = || Instant::now() + self.shared.timing().quorum;
        if !planted::has(Bug::RefusalUnconfirmed) {
            let Some(read_index) = seat.read_index(deadline()).await else { return reject(requests_of(read_only)) };
            if index < read_index || self.shared.progress.borrow().index != index {
                self.shared.wait_until_applied(read_index, deadline()).await;
                return self.requeue(requests_of(read_only));
            }
        }
        read_only.into_iter().for_each(|command| command.answer(index));
    }

    /// Proposes the events of a batch as one entry, and answers its commands once that is applied.
    async fn propose(&mut self, seat: &Seat, Batch { index, events, writes, read_only, .. }: Batch) {
        assert_eq!(events.len(), writes.len(), "outcomes are matched with requests by position");
        let entry = encode_entry(&Entry::Events(events));
        if entry.len() + LOG_OVERHEAD_BYTES > BODY_BYTES_MAX {
            // No node could decode it.
            tracing::error!(bytes = entry.len(), "an event is too large for the log of the ledger");
            return reject(writes.into_iter().map(|(request, _)| request).chain(requests_of(read_only)));
        }
        let (entry_index, Outcome(outcomes)) = match self.commit(seat, entry, writes[0].0.since).await {
            Ok(committed) => committed,
            Err(failure) => {
                writes.into_iter().for_each(|(request, _)| request.answer(failure.clone()));
                return reject(requests_of(read_only));
            }
        };
        let mut stale = Vec::new();
        for ((request, by), applied) in writes.into_iter().zip(outcomes) {
            match (applied, by) {
                (Applied::Folded | Applied::Known, Some(by)) => {
                    request.answer(Decided::Done { by, index: entry_index });
                }
                (Applied::Void, _) | (_, None) => stale.push(request),
            }
        }
        // A commit directly after the state proves that the state was current, as a read index would.
        if (entry_index == index + 1 && stale.is_empty()) || planted::has(Bug::RefusalUnconfirmed) {
            read_only.into_iter().for_each(|command| command.answer(entry_index));
        } else {
            self.requeue(stale.into_iter().chain(requests_of(read_only)));
        }
    }

    /// Appends an entry, and returns its index once it is applied here, or else the answer for its commands. Meanwhile it rejects queued
    /// commands that have waited too long, so their callers learn for certain that they will not commit.
    async fn commit(&mut self, seat: &Seat, entry: Vec<u8>, since: Instant) -> Result<(u64, Outcome), Decided> {
        let timing = self.shared.timing();
        let writing = seat.raft.client_write(Proposal(entry.into()));
        tokio::pin!(writing);
        loop {
            let oldest = self.backlog.front().map(|request| request.since);
            tokio::select! {
                biased;
                written = &mut writing => return written.map(|written| (written.log_id.index, written.data)).map_err(|error| uncommitted(&error)),
                () = sleep_until(since + timing.commit) => return Err(Decided::Unknown),
                next = self.queue.recv(), if self.backlog.len() < QUEUE_MAX => self.backlog.push_back(next.ok_or(Decided::Unknown)?),
                () = self.shared.queue_timeout(oldest) => reject(self.backlog.pop_front()),
            }
        }
    }

    /// Puts requests back at the front of the backlog, in their order.
    fn requeue(&mut self, requests: impl DoubleEndedIterator<Item = Request>) {
        requests.rev().for_each(|request| self.backlog.push_front(request));
    }
}

/// The answer for the commands of an entry that has not committed here.
fn uncommitted(error: &RaftError<Types, ClientWriteError<Types>>) -> Decided {
    tracing::debug!(%error, "an entry of the ledger was not committed");
    match error {
        // The entry was never appended.
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => Decided::NotTaken,
        // It may have reached other nodes. Even if it is discarded here, a later leader may commit it.
        RaftError::APIError(_) | RaftError::Fatal(_) => Decided::Unknown,
    }
}

/// Decides a command. If it would be its tenant's first event in a `continued` ledger, an epoch begins instead.
fn decide_in_epoch(
    draft: &Draft<'_, TenantState>,
    command: &Command,
    continued: Option<LedgerId>,
    now: UnixNanos,
) -> Result<Decision, LedgerError> {
    let decision = decide(draft, command, now)?;
    if !matches!(decision, Decision::Event(_)) {
        return Ok(decision);
    }
    let Some(ledger) = continued else { return Ok(decision) };
    Ok(begin_epoch(draft, ledger, now)?.map_or(decision, Decision::Event))
}

fn requests_of(commands: Vec<ReadOnly>) -> impl DoubleEndedIterator<Item = Request> {
    commands.into_iter().map(|command| command.request)
}

/// Fails one command that needs damaged data. The rest of its batch, which may belong to other tenants, continues.
fn fail_unreadable(shared: &Shared, request: Request, error: &LedgerError) {
    tracing::error!(%error, tenant = %request.command.tenant, "a write to the ledger failed: the leader cannot read its data");
    shared.ledger().note_damage(error);
    // The sender retries a command that was not taken, and the next leader can decide it.
    request.answer(if shared.expects_sound_successor() { Decided::NotTaken } else { Decided::Unreadable });
}
