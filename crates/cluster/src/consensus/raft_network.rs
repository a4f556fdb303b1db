//! openraft's network client: sends `AppendEntries`, `RequestVote` and `InstallSnapshot`. `rpc_handlers` is the server side.

use std::sync::Arc;
use std::time::Duration;

use openraft::error::{Fatal, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::{AnyError, Snapshot, Vote};
use plimsoll_domain::id::{LedgerId, NodeId, SeatId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_store::ledger::{LedgerDisk, LedgerError};
use plimsoll_wire::peer::ledger::{Answer, Question, Reached};
use plimsoll_wire::record::ledger::StoredSeat;
use tokio::time::timeout;

use super::peers::{Peers, Unanswered};
use super::timing::WRITE_TIMEOUT;
use super::translate::{Types, ballot_of, log_entry_of, log_id, place_of, seats_of, vote};

/// The time limit of one attempt at a snapshot transfer. The next attempt resumes it.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Network {
    pub(super) peers: Arc<dyn Peers>,
    pub(super) ledger: LedgerId,
    pub(super) disk: LedgerDisk,
}

/// Sends RPCs to one seat.
pub(super) struct Client {
    peers: Arc<dyn Peers>,
    node: NodeId,
    to: StoredSeat,
    disk: LedgerDisk,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, seat: u64, node: &u64) -> Client {
        let to = StoredSeat { ledger: self.ledger, seat: SeatId::new(seat) };
        Client { peers: Arc::clone(&self.peers), node: NodeId::new(*node), to, disk: self.disk.clone() }
    }
}

type RpcError = RPCError<u64, u64, RaftError<u64>>;

/// openraft backs off only after `Unreachable`. It retries other errors at once, which would spin on a peer that fails fast.
fn unanswered(error: Unanswered) -> Unreachable {
    Unreachable::new(&error)
}

/// The peer has refused the RPC, usually because it no longer has the seat, or has sent the wrong kind of answer.
fn unexpected() -> Unreachable {
    Unreachable::new(&AnyError::error("the node has another seat, or none"))
}

impl Client {
    /// Whether the request's vote is still this seat's, and its entries follow `prev_log_id` without a gap. A replication task can outlive
    /// its term. By then the log may be compacted or hold the next leader's entries, and a follower in the old term would accept them.
    fn is_from_current_term(&self, request: &AppendEntriesRequest<Types>) -> Result<bool, LedgerError> {
        let leader = ballot_of(&request.vote);
        let voted = self.disk.ledger().ballot()?;
        let is_current = voted.is_some_and(|now| (now.term, now.candidate) == (leader.term, leader.candidate));
        let next = request.prev_log_id.map_or(0, |previous| previous.index + 1);
        Ok(is_current && request.entries.iter().zip(next..).all(|(entry, index)| entry.log_id.index == index))
    }

    async fn ask(&self, question: Question) -> Result<Answer, RpcError> {
        let asking = timeout(WRITE_TIMEOUT, self.peers.ask(self.node, question));
        asking.await.unwrap_or(Err(Unanswered::Unknown)).map_err(|error| unanswered(error).into())
    }
}

impl RaftNetwork<Types> for Client {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RpcError> {
        // The entries were read before this check, and they can be overwritten only after the vote has changed.
        if !self.is_from_current_term(&request).map_err(|error| Unreachable::new(&error))? {
            return Err(unanswered(Unanswered::NotHeard).into());
        }
        let question = Question::Append {
            to: self.to,
            ballot: ballot_of(&request.vote),
            previous: request.prev_log_id.as_ref().map(place_of),
            entries: request.entries.iter().map(log_entry_of).collect(),
            committed: request.leader_commit.as_ref().map(place_of),
        };
        if let Some(committed) = &request.leader_commit
            && !planted::has(Bug::DecidedUnsynced)
        {
            // The commit index counts the leader's own disk, which may still be syncing: see `LogStore::append`.
            let synced = timeout(WRITE_TIMEOUT, self.disk.synced(committed.index));
            synced.await.ok().and_then(Result::ok).ok_or_else(|| unanswered(Unanswered::NotHeard))?;
        }
        match self.ask(question).await? {
            Answer::Appended(None) => Ok(AppendEntriesResponse::Success),
            Answer::Appended(Some(up_to)) => Ok(AppendEntriesResponse::PartialSuccess(up_to.map(log_id))),
            Answer::Conflict => Ok(AppendEntriesResponse::Conflict),
            Answer::Outvoted(ballot) => Ok(AppendEntriesResponse::HigherVote(vote(ballot))),
            _ => Err(unexpected().into()),
        }
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Result<VoteResponse<u64>, RpcError> {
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
        leader_vote: Vote<u64>,
        snapshot: Snapshot<Types>,
        closed: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let meta = &snapshot.meta;
        let Some(place) = meta.last_log_id.as_ref().map(place_of) else { return Err(unexpected().into()) };
        let stream_heads = self.disk.ledger().stream_heads().map_err(|error| Unreachable::new(&error))?;
        let reached = Reached {
            place,
            seats: seats_of(meta.last_membership.membership()),
            seats_by: meta.last_membership.log_id().as_ref().map(place_of),
            tenants: stream_heads.into_iter().map(|(tenant, stream_head)| (tenant, stream_head.last)).collect(),
        };
        let question = Question::CatchUp { to: self.to, ballot: ballot_of(&leader_vote), reached };
        let answer = tokio::select! {
            biased;
            closed = closed => return Err(closed.into()),
            answer = timeout(SNAPSHOT_TIMEOUT, self.peers.ask(self.node, question)) => answer,
        };
        match answer.unwrap_or(Err(Unanswered::Unknown)) {
            Ok(Answer::Outvoted(ballot)) => Ok(SnapshotResponse::new(vote(ballot))),
            Ok(_) => Err(unexpected().into()),
            Err(error) => Err(unanswered(error).into()),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.peers.timing().heartbeat * 2))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId};
    use plimsoll_domain::id::Region;
    use plimsoll_store::engine::memory::Memory;
    use plimsoll_store::ledger::LedgerWriter;
    use plimsoll_wire::record::ledger::Ballot;

    use super::*;
    use crate::consensus::peers::Asking;

    /// Counts the requests, and accepts all of them.
    #[derive(Default)]
    struct AcceptingPeers(Mutex<usize>);

    impl Peers for AcceptingPeers {
        fn members(&self) -> Vec<(NodeId, Region)> {
            Vec::new()
        }

        fn ask(&self, _: NodeId, _: Question) -> Asking<'_> {
            *self.0.lock().unwrap() += 1;
            Box::pin(std::future::ready(Ok(Answer::Appended(None))))
        }
    }

    #[tokio::test]
    async fn entries_are_sent_only_under_the_current_vote_and_without_gaps() {
        let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(Memory::new())).unwrap());
        let working = tokio::spawn(work.run_as_task(|| std::future::ready(())));
        let peers = Arc::new(AcceptingPeers::default());
        let network =
            Network { peers: Arc::clone(&peers) as Arc<dyn Peers>, ledger: LedgerId::new(1), disk: disk.clone() };
        let mut seat = { network }.new_client(2, &2).await;
        let vote_for = |term, candidate| {
            let ballot = Ballot { term, candidate: SeatId::new(candidate), is_elected: true };
            disk.write_durably(move |writer: &mut LedgerWriter| writer.vote(&ballot))
        };
        let place = |index| LogId::new(CommittedLeaderId::new(5, 1), index);
        let entry = |index| Entry { log_id: place(index), payload: EntryPayload::Blank };
        let request = |indices: &[u64]| AppendEntriesRequest {
            vote: Vote::new_committed(5, 1),
            prev_log_id: Some(place(7)),
            entries: indices.iter().copied().map(entry).collect(),
            leader_commit: None,
        };
        let option = || RPCOption::new(Duration::from_secs(1));
        vote_for(5, 1).await.unwrap();
        assert!(seat.append_entries(request(&[8, 9]), option()).await.is_ok());
        assert!(seat.append_entries(request(&[14, 15]), option()).await.is_err());
        assert!(seat.append_entries(request(&[8, 10]), option()).await.is_err());
        vote_for(6, 3).await.unwrap();
        assert!(seat.append_entries(request(&[8, 9]), option()).await.is_err());
        assert_eq!(*peers.0.lock().unwrap(), 1);
        working.abort();
    }
}
