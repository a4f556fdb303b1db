//! Sends the `AppendEntries` for one follower so that an entry is not held back by a request that only announces a commit.
//!
//! Requests can overtake each other on their way. That is harmless for those without entries, which do not change the log. But nothing
//! is sent after entries until they are acknowledged, because it would build on them.

use futures_util::stream::{self, Fuse, FuturesOrdered};
use futures_util::{Stream, StreamExt as _};
use openraft::errors::RPCError;
use openraft::raft::{AppendEntriesRequest, AppendResult};

use super::translate::Types;

/// The most requests in flight. More than two are rare, because a commit is announced once.
const IN_FLIGHT_MAX: usize = 4;

type Request = AppendEntriesRequest<Types>;
pub(super) type Response = Result<AppendResult<Types>, RPCError<Types>>;

struct Answered {
    response: Response,
    /// Whether the follower has accepted the whole request. Otherwise openraft has to plan again.
    is_complete: bool,
}

/// A request that is sent when `answer` is first polled.
struct Prepared<Answer> {
    has_entries: bool,
    answer: Answer,
}

struct Pipeline<Requests, Answer: Future> {
    requests: Fuse<Requests>,
    in_flight: FuturesOrdered<Answer>,
    last_has_entries: bool,
}

/// The responses in the order of the requests, up to the first that is not a full acknowledgement.
pub(super) fn responses<Sending: Future<Output = Response> + Send>(
    requests: impl Stream<Item = Request> + Send + Unpin,
    send: impl Fn(Request) -> Sending + Send,
) -> impl Stream<Item = Response> + Send {
    let prepare = move |request: Request| {
        let has_entries = !request.entries.is_empty();
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        let sending = send(request);
        let answer = async move {
            let response = sending.await;
            Answered { is_complete: matches!(response, Ok(Ok(stored)) if stored == last), response }
        };
        Prepared { has_entries, answer }
    };
    let requests = requests.map(prepare).fuse();
    let pipeline = Pipeline { requests, in_flight: FuturesOrdered::new(), last_has_entries: false };
    stream::unfold(Some(pipeline), |pipeline| async move {
        let mut pipeline = pipeline?;
        let Answered { response, is_complete } = pipeline.next_answer().await?;
        Some((response, is_complete.then_some(pipeline)))
    })
}

impl<Requests, Answer> Pipeline<Requests, Answer>
where
    Requests: Stream<Item = Prepared<Answer>> + Unpin,
    Answer: Future<Output = Answered>,
{
    async fn next_answer(&mut self) -> Option<Answered> {
        loop {
            let awaits_entries = self.last_has_entries && !self.in_flight.is_empty();
            let may_send = !awaits_entries && self.in_flight.len() < IN_FLIGHT_MAX;
            tokio::select! {
                biased;
                Some(answered) = self.in_flight.next() => return Some(answered),
                Some(request) = self.requests.next(), if may_send => {
                    self.last_has_entries = request.has_entries;
                    self.in_flight.push_back(request.answer);
                }
                else => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::time::Duration;

    use openraft::entry::RaftEntry as _;
    use openraft::raft::AppendError;
    use plimsoll_domain::id::SeatId;
    use plimsoll_ledger_wire::record::{Ballot, LogPlace};
    use tokio::time::{Instant, sleep};

    use super::super::translate::{Entry, LogId, log_id, vote};
    use super::*;

    fn id(index: u64) -> LogId {
        log_id(LogPlace { term: 1, leader: SeatId::new(1), index })
    }

    /// Each step is a request with the entries after one index up to another, the milliseconds until its answer, and that answer.
    /// Returns when each request was sent, and the index that each response acknowledges.
    async fn run(steps: &[(u64, u64, u64, AppendResult<Types>)]) -> (Vec<u128>, Vec<Option<u64>>) {
        let requests = Vec::from_iter(steps.iter().map(|&(previous, last, ..)| Request {
            vote: vote(Ballot { term: 1, candidate: SeatId::new(1), is_elected: true }),
            prev_log_id: Some(id(previous)),
            entries: (previous + 1..=last).map(|index| Entry::new_blank(id(index))).collect(),
            leader_commit: None,
        }));
        let began = Instant::now();
        let sent_at = Mutex::new(Vec::new());
        let send = |_| {
            let mut sent_at = sent_at.lock().unwrap();
            let (.., millis, answer) = steps[sent_at.len()].clone();
            sent_at.push(began.elapsed().as_millis());
            async move {
                sleep(Duration::from_millis(millis)).await;
                Ok(answer)
            }
        };
        let acknowledged = responses(stream::iter(requests), send).map(|response| Some(response.ok()?.ok()??.index));
        let acknowledged = acknowledged.collect().await;
        (sent_at.into_inner().unwrap(), acknowledged)
    }

    #[tokio::test(start_paused = true)]
    async fn entries_overtake_an_announcement_and_are_acknowledged_after_it() {
        let steps = [
            (1, 1, 300, Ok(Some(id(1)))),
            (1, 2, 200, Ok(Some(id(2)))),
            (2, 3, 200, Ok(Some(id(3)))),
            (3, 3, 200, Ok(Some(id(3)))),
        ];
        assert_eq!(run(&steps).await, (vec![0, 0, 300, 500], vec![Some(1), Some(2), Some(3), Some(3)]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_partial_acknowledgement_or_a_conflict_ends_the_stream() {
        assert_eq!(run(&[(1, 3, 200, Ok(Some(id(2)))), (3, 4, 200, Ok(Some(id(4))))]).await, (vec![0], vec![Some(2)]));
        let conflict = Err(AppendError::Conflict { log_id: id(1), hint: None });
        assert_eq!(run(&[(1, 1, 200, conflict), (1, 2, 100, Ok(Some(id(2))))]).await, (vec![0, 0], vec![None]));
    }
}
