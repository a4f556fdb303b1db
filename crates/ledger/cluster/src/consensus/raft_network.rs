//! openraft's network client: sends `AppendEntries`, `RequestVote`, `InstallSnapshot` and `TimeoutNow`. `raft_handlers` is the server side.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt as _};
use openraft::AnyError;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use plimsoll_cluster::members::proxy::Unanswered;
use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_storage::LedgerDisk;
use plimsoll_ledger_wire::peer::{Answer, Question, Reached};
use plimsoll_ledger_wire::record::StoredSeat;
use tokio::time::timeout;

use super::append_pipeline::{self, Response};
use super::learners::{LEARNER_HEARTBEAT, Learners};
use super::peers::Peers;
use super::rollback::{self, Acknowledged};
use super::timing::WRITE_TIMEOUT;
use super::translate::{Snapshot, Types, Vote, ballot_of, log_entry_of, log_id, place_of, seats_of, vote};

/// The time limit of one attempt at a snapshot transfer. The next attempt resumes it.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Network {
    peers: Arc<dyn Peers>,
    ledger: LedgerId,
    disk: LedgerDisk,
    acknowledged: Arc<Acknowledged>,
    learners: Arc<Learners>,
}

/// Sends RPCs to one seat. openraft has several clients for each.
pub(super) struct Client {
    network: Network,
    node: NodeId,
    to: StoredSeat,
    sends_only_heartbeats: bool,
}

impl Network {
    pub(super) fn new(peers: Arc<dyn Peers>, ledger: LedgerId, disk: LedgerDisk, learners: Arc<Learners>) -> Self {
        Self { peers, ledger, disk, acknowledged: Arc::default(), learners }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, seat: u64, node: &u64) -> Client {
        let to = StoredSeat { ledger: self.ledger, seat: SeatId::new(seat) };
        Client { network: self.clone(), node: NodeId::new(*node), to, sends_only_heartbeats: false }
    }

    async fn new_heartbeat_client(&mut self, seat: u64, node: &u64) -> Client {
        Client { sends_only_heartbeats: true, ..self.new_client(seat, node).await }
    }
}

/// openraft backs off only after `Unreachable`. It retries other errors at once, which would spin on a peer that fails fast.
fn unanswered(error: Unanswered) -> Unreachable<Types> {
    Unreachable::new(&error)
}

/// The peer has refused the RPC, usually because it no longer has the seat, or has sent the wrong kind of answer.
fn unexpected() -> Unreachable<Types> {
    Unreachable::new(&AnyError::error("the node has another seat, or none"))
}

impl Client {
    async fn ask(&self, question: Question) -> Result<Answer, RPCError<Types>> {
        let asking = timeout(WRITE_TIMEOUT, self.network.peers.ask(self.node, question));
        asking.await.unwrap_or(Err(Unanswered::Unknown)).map_err(|error| unanswered(error).into())
    }

    async fn append(&self, request: AppendEntriesRequest<Types>) -> Response {
        let Network { peers, disk, acknowledged, learners, .. } = &self.network;
        if self.sends_only_heartbeats {
            // openraft sends no other heartbeat meanwhile, and then only the latest.
            learners.heartbeat_due(self.to.seat).await;
        }
        if learners.contains(self.to.seat) && !peers.may_be_up(self.node) {
            return Err(unanswered(Unanswered::NotHeard).into());
        }
        if let Some(committed) = request.leader_commit
            && !planted::has(Bug::DecidedUnsynced)
        {
            // The followers can commit without the leader's disk, but every answer waits for it. So a leader whose disk is far behind
            // theirs falls silent here, and they elect a faster one.
            let synced = timeout(WRITE_TIMEOUT, disk.synced(committed.index));
            synced.await.ok().and_then(Result::ok).ok_or_else(|| unanswered(Unanswered::NotHeard))?;
        }
        let ballot = ballot_of(&request.vote);
        let previous = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(previous);
        let acknowledged_before = acknowledged.by(self.to.seat, ballot);
        let question = Question::Append {
            to: self.to,
            ballot,
            previous: previous.as_ref().map(place_of),
            entries: request.entries.iter().map(log_entry_of).collect(),
            committed: request.leader_commit.as_ref().map(place_of),
        };
        let stored = match (self.ask(question).await?, previous) {
            (Answer::Appended(None), _) => last,
            (Answer::Appended(Some(up_to)), _) => up_to.map(log_id),
            (Answer::Outvoted(ballot), _) => return Ok(Err(AppendError::HigherVote(vote(ballot)))),
            // openraft must not see this conflict: it would panic.
            (Answer::Conflict, Some(previous))
                if Some(previous.index) <= acknowledged_before && !planted::has(Bug::RollbackUnnoticed) =>
            {
                rollback::tell(peers.as_ref(), self.node, self.to).await;
                return Err(unanswered(Unanswered::Unknown).into());
            }
            (Answer::Conflict, Some(log_id)) => return Ok(Err(AppendError::Conflict { log_id, hint: None })),
            _ => return Err(unexpected().into()),
        };
        if let Some(stored) = stored {
            acknowledged.record(self.to.seat, ballot, stored.index);
        }
        Ok(Ok(stored))
    }
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = ();

    async fn append_entries(&mut self, request: AppendEntriesRequest<Types>, _: RPCOption) -> Response {
        self.append(request).await
    }

    fn stream_append<'s, Requests>(
        &'s mut self,
        requests: Requests,
        _: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Response>, RPCError<Types>>>
    where
        Requests: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let client: &'s Self = self;
        let responses = append_pipeline::responses(requests, move |request| client.append(request));
        Box::pin(std::future::ready(Ok(responses.boxed())))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let question = Question::Vote {
            to: self.to,
            ballot: ballot_of(&request.vote),
            last: request.last_log_id.as_ref().map(place_of),
        };
        match self.ask(question).await? {
            Answer::Vote { ballot, is_granted, last } => {
                Ok(VoteResponse::new(vote(ballot), last.map(log_id), is_granted))
            }
            _ => Err(unexpected().into()),
        }
    }

    /// Sends the snapshot's metadata. The follower answers once it has pulled the events.
    async fn full_snapshot(
        &mut self,
        leader_vote: Vote,
        snapshot: Snapshot,
        closed: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let Network { peers, disk, acknowledged, .. } = &self.network;
        let meta = &snapshot.meta;
        let ballot = ballot_of(&leader_vote);
        let Some(place) = meta.last_log_id.as_ref().map(place_of) else { return Err(unexpected().into()) };
        let stream_heads = disk.ledger().stream_heads().map_err(|error| Unreachable::new(&error))?;
        let reached = Reached {
            place,
            seats: seats_of(meta.last_membership.membership()),
            seats_by: meta.last_membership.log_id().as_ref().map(place_of),
            tenants: stream_heads.into_iter().map(|(tenant, stream_head)| (tenant, stream_head.last)).collect(),
        };
        let question = Question::CatchUp { to: self.to, ballot, reached };
        let answer = tokio::select! {
            biased;
            closed = closed => return Err(closed.into()),
            answer = timeout(SNAPSHOT_TIMEOUT, peers.ask(self.node, question)) => answer,
        };
        match answer.unwrap_or(Err(Unanswered::Unknown)) {
            Ok(Answer::Outvoted(follows)) => {
                if follows == ballot {
                    acknowledged.record(self.to.seat, ballot, place.index);
                }
                Ok(SnapshotResponse::new(vote(follows)))
            }
            Ok(_) => Err(unexpected().into()),
            Err(error) => Err(unanswered(error).into()),
        }
    }

    /// openraft sends this to all voters, so that they drop its lease. Only the successor needs it here.
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let is_successor = *request.to_node_id() == self.to.seat.number();
        if !is_successor {
            return Ok(Ok(()));
        }
        let ballot = ballot_of(request.from_leader());
        let last = request.last_log_id().map(place_of);
        match self.ask(Question::HandOver { to: self.to, ballot, last }).await? {
            Answer::Yes => Ok(Ok(())),
            _ => Err(unexpected().into()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        let first = self.network.peers.timing().heartbeat * 2;
        let longest = if self.network.learners.contains(self.to.seat) { LEARNER_HEARTBEAT.max(first) } else { first };
        let mut back_off = BackOff::new(first, longest);
        Some(Backoff::new(std::iter::repeat_with(move || back_off.failed())))
    }
}
