//! Polls branches. One request to a repository serves all its queues, and an unchanged head costs a few local reads.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use plimsoll_ledger_domain::validation::{CommitId, needs_ingest};
use tokio::time::sleep;

use crate::validation::error::QueueError;
use crate::validation::ingest::{ingest_without_timeout, report_source};
use crate::validation::queue_handle::QueueHandle;
use crate::validation::queues::Queues;

/// How many queues of one repository are ingested at a time.
const INGESTS_MAX: usize = 4;

/// Pollers start this far apart, so that a new leader does not call all repositories at once.
const STAGGER: Duration = Duration::from_millis(30);

/// Polls the queues that have the same repository and interval.
pub(super) struct Poller {
    queues: Vec<Arc<QueueHandle>>,
    interval: Duration,
    delay: Duration,
}

pub(super) fn pollers(queues: &Queues) -> Vec<Poller> {
    let mut pollers: Vec<Poller> = Vec::new();
    for queue in queues.all().cloned() {
        let Some(interval) = queue.settings.poll else { continue };
        let delay = pollers.last().map_or(Duration::ZERO, |last| last.delay + STAGGER);
        let fits =
            |poller: &&mut Poller| poller.interval == interval && Arc::ptr_eq(&poller.queues[0].source, &queue.source);
        match pollers.iter_mut().find(fits) {
            Some(poller) => poller.queues.push(queue),
            None => pollers.push(Poller { queues: vec![queue], interval, delay }),
        }
    }
    pollers
}

impl Poller {
    pub(super) async fn run(self) {
        let branches: Vec<String> = self.queues.iter().map(|queue| queue.settings.branch_ref()).collect();
        let branches: Vec<&str> = branches.iter().map(String::as_str).collect();
        sleep(self.delay).await;
        let source = &self.queues[0].source;
        let mut was_reachable = false;
        let mut heads = source.refs(&branches).await;
        loop {
            // A single failed request is not worth two events for each queue.
            if heads.is_ok() || !was_reachable {
                let heads = &heads;
                let polls = futures_util::stream::iter(self.queues.iter().zip(&branches));
                let polling = polls.for_each_concurrent(INGESTS_MAX, |(queue, branch)| async move {
                    let polled = match heads {
                        Ok(heads) => poll(queue, heads.get(*branch)).await,
                        Err(error) => Err(error.clone().into()),
                    };
                    report_source(queue, polled.as_ref().err()).await;
                });
                polling.await;
            }
            was_reachable = heads.is_ok();
            heads = source.poll(&branches, self.interval).await;
        }
    }
}

async fn poll(queue: &QueueHandle, head: Option<&CommitId>) -> Result<(), QueueError> {
    let head = head.ok_or_else(|| QueueError::BranchNotFound(queue.settings.branch.clone()))?;
    let is_due = if queue.settings.is_external {
        queue.state().await?.head() != Some(head)
    } else {
        queue.read(|state| needs_ingest(state, head, queue.ledger.now())).await?
    };
    if is_due {
        Box::pin(ingest_without_timeout(queue)).await?;
    }
    Ok(())
}
