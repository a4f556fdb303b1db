//! A bounded queue of commands that wait for a decision, and their batching into log entries.

use std::collections::VecDeque;

use plimsoll_domain::id::NodeId;
use plimsoll_ledger_domain::Command;
use plimsoll_ledger_wire::peer::Decided;
use tokio::sync::{Mutex, MutexGuard, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

/// The capacity of a queue, in commands.
pub(super) const QUEUE_MAX: usize = 4_096;

/// The approximate size limit of a log entry, which has to reach the followers' disks within a heartbeat interval.
pub(super) const ENTRY_BYTES_MAX: usize = 256 << 10;
const ENTRY_COMMANDS_MAX: usize = 512;

/// The approximate size of an event without its texts.
pub(super) const EVENT_BYTES: usize = 512;

pub(super) struct CommandQueue {
    sender: mpsc::Sender<Request>,
    /// The task that drains the queue holds the lock. The queue outlives a panic of that task.
    receiver: Mutex<mpsc::Receiver<Request>>,
}

impl CommandQueue {
    pub(super) fn new() -> Self {
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        Self { sender, receiver: Mutex::new(receiver) }
    }

    /// Makes the caller the task that drains the queue. It rejects what a failed task has left: those callers may have given up long ago,
    /// and a retry of the command that caused the panic may be among them.
    pub(super) async fn take_over(&self) -> MutexGuard<'_, mpsc::Receiver<Request>> {
        let mut receiver = self.receiver.lock().await;
        reject(std::iter::from_fn(|| receiver.try_recv().ok()));
        receiver
    }

    /// Enqueues a command and waits for its decision. A queue that is full, or that no task drains, rejects it at once.
    pub(super) async fn submit(&self, command: Command, sender: NodeId, since: Instant, deadline: Instant) -> Decided {
        let (reply, decided) = oneshot::channel();
        if self.receiver.try_lock().is_ok() || self.sender.try_send(Request { command, sender, since, reply }).is_err()
        {
            return Decided::NotTaken;
        }
        timeout_at(deadline, decided).await.ok().and_then(Result::ok).unwrap_or(Decided::Unknown)
    }
}

/// A queued command. Its timeouts count from `since`.
pub(super) struct Request {
    pub(super) command: Command,
    /// The node that accepted it from the client.
    pub(super) sender: NodeId,
    pub(super) since: Instant,
    pub(super) reply: oneshot::Sender<Decided>,
}

impl Request {
    /// Replies, if the caller is still waiting.
    pub(super) fn answer(self, decided: Decided) {
        let _ = self.reply.send(decided);
    }
}

/// Replies that these commands are not in the log and never will be.
pub(super) fn reject(requests: impl IntoIterator<Item = Request>) {
    requests.into_iter().for_each(|request| request.answer(Decided::NotTaken));
}

/// Removes as many requests as fit in one log entry, and at least one.
pub(super) fn next_batch(backlog: &mut VecDeque<Request>) -> Vec<Request> {
    assert!(!backlog.is_empty(), "a batch has at least one command");
    let mut bytes = 0;
    let fitting = backlog.iter().take(ENTRY_COMMANDS_MAX).take_while(|request| {
        bytes += EVENT_BYTES + request.command.body.event_bytes();
        bytes <= ENTRY_BYTES_MAX
    });
    backlog.drain(..fitting.count().max(1)).collect()
}
