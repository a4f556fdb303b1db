//! Forwards commands from a follower to the leader. Commands that queue up travel as one batch, which amortizes the RPC.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use plimsoll_cluster::members::proxy::Unanswered;
use plimsoll_ledger_domain::Command;
use plimsoll_ledger_wire::peer::{Answer, Decided, Question};
use tokio::time::timeout;

use super::command_queue::{QUEUE_MAX, Request, next_batch, reject};
use super::shared::Shared;

pub(super) async fn run(shared: Arc<Shared>) {
    let mut queue = shared.to_forward.take_over().await;
    let mut backlog = VecDeque::new();
    let mut in_flight = FuturesUnordered::new();
    loop {
        backlog.retain(|request: &Request| !request.reply.is_closed());
        while in_flight.len() < shared.timing().forwarded_at_once && !backlog.is_empty() {
            in_flight.push(forward(&shared, next_batch(&mut backlog)));
        }
        // An unsent command expires before its caller gives up, so the caller learns for certain that it will not commit.
        let oldest = backlog.front().map(|request| request.since);
        tokio::select! {
            biased;
            Some(()) = in_flight.next() => {}
            next = queue.recv(), if backlog.len() < QUEUE_MAX => match next {
                Some(next) => backlog.push_back(next),
                None => return,
            },
            () = shared.queue_timeout(oldest) => reject(backlog.pop_front()),
        }
        assert!(backlog.len() <= QUEUE_MAX, "the backlog is bounded, but has {} commands", backlog.len());
        backlog.extend(std::iter::from_fn(|| queue.try_recv().ok()).take(QUEUE_MAX - backlog.len()));
    }
}

async fn forward(shared: &Shared, batch: Vec<Request>) {
    let (commands, replies): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|Request { command, reply, .. }| (command, reply)).unzip();
    let mut decided = send_to_leader(shared, commands).await.into_iter();
    for reply in replies {
        // The caller may have given up.
        let _ = reply.send(decided.next().unwrap_or(Decided::Unknown));
    }
}

/// Returns the outcomes in the order of the commands. A faulty leader may send too few.
pub(super) async fn send_to_leader(shared: &Shared, commands: Vec<Command>) -> Vec<Decided> {
    let count = commands.len();
    let all = |decided| vec![decided; count];
    let Some(seat) = shared.seat.get() else { return all(Decided::NotTaken) };
    let Some(leader) = seat.leader().filter(|leader| *leader != shared.node) else { return all(Decided::NotTaken) };
    let question = Question::Commands { ledger: seat.id.ledger, commands };
    tokio::select! {
        biased;
        answer = timeout(shared.timing().commit, shared.peers.ask(leader, question)) => match answer {
            Ok(Ok(Answer::Decided(decided))) => decided,
            Ok(Ok(_) | Err(Unanswered::NotHeard)) => all(Decided::NotTaken),
            Ok(Err(Unanswered::Unknown)) | Err(_) => all(Decided::Unknown),
        },
        // The leader may have died without closing the connection. Its successor knows whether the commands were executed.
        () = seat.wait_for_successor_of(leader) => all(Decided::Unknown),
    }
}
