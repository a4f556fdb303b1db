//! The tasks that run while this node leads the ledger.
//!
//! They keep nothing that the next leader needs, so they are simply dropped. Two nodes may run them for a moment, which is safe: each
//! effect outside is guarded by a command of the ledger, or by a compare-and-swap, or is a webhook event that may be repeated.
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
pub(crate) mod webhooks;
mod worker_timeouts;

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::consensus::Consensus;
use plimsoll_domain::timestamp::UnixNanos;
use tokio::task::{JoinError, JoinSet};
use tokio::time::sleep;

use self::webhooks::Webhook;
use super::queues::Queues;

const LEADERSHIP_CHECK_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) async fn run(queues: Queues, ledger: Consensus, webhooks: Vec<Arc<Webhook>>) {
    let started_at = ledger.now();
    loop {
        let term = ledger.term();
        if ledger.leads() && ledger.catch_up_with_latest().await.is_ok() {
            let mut tasks = start(&queues, &webhooks, started_at);
            while ledger.leads() && ledger.term() == term {
                sleep(LEADERSHIP_CHECK_INTERVAL).await;
                if let Some(Err(Ok(panic))) =
                    tasks.try_join_next().map(|ended| ended.map_err(JoinError::try_into_panic))
                {
                    resume_unwind(panic);
                }
            }
            tasks.shutdown().await;
            ledger.leases().clear();
        }
        sleep(LEADERSHIP_CHECK_INTERVAL).await;
    }
}

fn start(queues: &Queues, webhooks: &[Arc<Webhook>], node_started_at: UnixNanos) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    for poller in poller::pollers(queues) {
        tasks.spawn(poller.run());
    }
    for queue in queues.all() {
        tasks.spawn(supervisor::run(Arc::clone(queue)));
        if let Some(reference) = &queue.settings.promote {
            tasks.spawn(promoter::run(Arc::clone(queue), reference.clone()));
        }
        if webhooks.iter().any(|webhook| webhook.options.covers(&queue.settings)) {
            tasks.spawn(project_turns::run(Arc::clone(queue)));
        }
        for webhook in webhooks.iter().filter(|webhook| webhook.options.covers(&queue.settings)) {
            tasks.spawn(webhooks::run(Arc::clone(queue), Arc::clone(webhook), node_started_at));
        }
    }
    tasks
}
