//! The background tasks of the consensus. The owner of the node runs them, and starts a task again after it has panicked.
//!
//! The Raft server outlives a failed task, so the node still votes and stores entries. But it must not lead: without `deciding`, for
//! example, it would send heartbeats and commit nothing.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use super::handle::Consensus;
use super::{bootstrap, deciding, election, forwarding, leadership, read_index, state_machine, voters};

/// Each is named after its module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsensusTask {
    Bootstrap,
    Election,
    Leadership,
    Voters,
    ReadIndex,
    StateMachine,
    Forwarding,
    Deciding,
}

impl ConsensusTask {
    pub const ALL: [Self; 8] = [
        Self::Bootstrap,
        Self::Election,
        Self::Leadership,
        Self::Voters,
        Self::ReadIndex,
        Self::StateMachine,
        Self::Forwarding,
        Self::Deciding,
    ];
}

impl Consensus {
    /// Runs a task until it is dropped. After a panic, this node does not lead until the task runs again.
    pub fn run(self, task: ConsensusTask) -> BoxFuture<'static, ()> {
        let shared = Arc::clone(&self.shared);
        let running = match task {
            ConsensusTask::Bootstrap => bootstrap::run(shared).boxed(),
            ConsensusTask::Election => election::run(shared).boxed(),
            ConsensusTask::Leadership => leadership::run(shared).boxed(),
            ConsensusTask::Voters => voters::run(shared).boxed(),
            ConsensusTask::ReadIndex => read_index::run(shared).boxed(),
            ConsensusTask::StateMachine => {
                state_machine::sync_applied(shared.disk.clone(), shared.progress.clone()).boxed()
            }
            ConsensusTask::Forwarding => forwarding::run(shared).boxed(),
            ConsensusTask::Deciding => deciding::run(shared).boxed(),
        };
        Box::pin(self.record_panic(task, running))
    }

    /// Marks the task as failed if it panics, and clears an earlier mark.
    async fn record_panic(self, task: ConsensusTask, running: BoxFuture<'static, ()>) {
        let bit = 1 << task as u8;
        self.shared.failed_tasks.fetch_and(!bit, Ordering::Relaxed);
        if let Err(panic) = AssertUnwindSafe(running).catch_unwind().await {
            self.shared.failed_tasks.fetch_or(bit, Ordering::Relaxed);
            // The task that has failed may be the one that would publish this.
            self.shared.publish_led_term(None);
            resume_unwind(panic);
        }
    }
}
