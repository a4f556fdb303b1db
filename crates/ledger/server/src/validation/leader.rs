//! The tasks that run while this node leads the ledger.
//!
//! Two nodes may run them for a moment, which is safe: each effect outside is guarded by a command of the ledger, or by a
//! compare-and-swap, or is a webhook event that may be repeated.
//!
//! All timeouts count on the monotonic clock, from when this leader first saw the attempt. A failover can extend a lease or a deadline. Neither
//! it nor a clock that jumps can shorten one.

mod poller;
mod project_turns;
mod promoter;
mod remote_build;
mod supervisor;
#[cfg(test)]
mod tests;
pub mod webhooks;
mod worker_timeouts;

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::Consensus;

use self::webhooks::Webhook;
use super::queues::Queues;
use crate::ledger::leader::while_leading;

pub(crate) async fn run(queues: Queues, ledger: Consensus, webhooks: Vec<Arc<Webhook>>, started_at: UnixNanos) {
    while_leading(&ledger, || async {
        let _leases = LeasesOfTerm(&ledger);
        join_all(tasks(&queues, &webhooks, started_at)).await;
    })
    .await;
}

/// Forgets the heartbeats of workers when the term ends.
struct LeasesOfTerm<'a>(&'a Consensus);

impl Drop for LeasesOfTerm<'_> {
    fn drop(&mut self) {
        self.0.leases().clear();
    }
}

fn tasks(queues: &Queues, webhooks: &[Arc<Webhook>], node_started_at: UnixNanos) -> Vec<BoxFuture<'static, ()>> {
    let mut tasks = Vec::new();
    for poller in poller::pollers(queues) {
        tasks.push(poller.run().boxed());
    }
    for queue in queues.all() {
        tasks.push(supervisor::run(Arc::clone(queue)).boxed());
        if let Some(reference) = &queue.settings.promote {
            tasks.push(promoter::run(Arc::clone(queue), reference.clone()).boxed());
        }
        if webhooks.iter().any(|webhook| webhook.options.covers(&queue.settings)) {
            tasks.push(project_turns::run(Arc::clone(queue)).boxed());
        }
        for webhook in webhooks.iter().filter(|webhook| webhook.options.covers(&queue.settings)) {
            tasks.push(webhooks::run(Arc::clone(queue), Arc::clone(webhook), node_started_at).boxed());
        }
    }
    tasks
}
