//! Waits until the validation queues have settled, and records what each node shows of them.

use std::collections::BTreeMap;
use std::time::Duration;

use plimsoll_ledger_wire::http::v1::ValidationRequest;
use serde_json::from_value;
use tokio::time::sleep;

use super::Judge;
use crate::history::projects::PROJECTS;
use crate::history::validation::{QueueCopy, QueueHistory};
use crate::invariants::green;
use crate::validation::{Queues, SimulatedQueue};
use crate::workload::now;

/// Builds take seconds, and each look reads all requests at all nodes.
const PAUSE: Duration = Duration::from_secs(1);

impl Judge {
    pub(super) async fn settle_queues(&self) -> anyhow::Result<()> {
        let until = now() + self.plan.scenario.calm;
        for queue in self.queues.iter().flat_map(Queues::all) {
            let history = self.settle(queue, until).await?;
            self.find(|found| found.queues.push(history));
        }
        Ok(())
    }

    /// The history up to the moment at which the queue has settled, or the time is up.
    async fn settle(&self, queue: &SimulatedQueue, until: Duration) -> anyhow::Result<QueueHistory> {
        loop {
            match self.history_with_copies(queue).await {
                last if now() >= until => return last,
                Ok(history) if green::unsettled(&history).is_empty() => return Ok(history),
                // Such a head may never get a verdict, and its retries would keep the ledger from coming to rest.
                Ok(history) if is_head_abandoned(&history) => queue.push("Repair the build"),
                _ => {}
            }
            sleep(PAUSE).await;
        }
    }

    async fn history_with_copies(&self, queue: &SimulatedQueue) -> anyhow::Result<QueueHistory> {
        let (begun_at, path) = (now(), queue.path());
        let copies = self.of_each(|node| self.queue_at(node, &path)).await?;
        let mut history = QueueHistory { copies, ..queue.history().clone() };
        history.ingests.retain(|ingest| ingest.answered_at < begun_at);
        Ok(history)
    }

    async fn queue_at(&self, node: u8, path: &str) -> anyhow::Result<QueueCopy> {
        let read_at = now();
        self.catch_up(node).await?;
        let mut projects = BTreeMap::new();
        for project in PROJECTS {
            let queue = self.got(node, &format!("{path}?project={project}")).await?;
            let line = self.got(node, &format!("{path}/commits?project={project}&limit=1000")).await?;
            let last_green = queue["last_green"]["commit"].as_str().map(str::to_owned);
            projects.insert(project, (last_green, from_value(line["items"].clone())?));
        }
        let requests: Vec<ValidationRequest> =
            from_value(self.listed(node, &format!("{path}/requests")).await?.into())?;
        Ok(QueueCopy {
            node,
            read_at,
            projects,
            requests: requests.into_iter().map(|request| (request.number, request)).collect(),
            commits: from_value(self.listed(node, &format!("{path}/commits")).await?.into())?,
            queue: from_value(self.got(node, path).await?)?,
        })
    }
}

/// Whether the latest request for the head was cancelled or given up.
fn is_head_abandoned(history: &QueueHistory) -> bool {
    let latest =
        history.copies.first().zip(history.head()).and_then(|(copy, head)| copy.requests_for(head).next_back());
    latest.is_some_and(|request| request.retry_at.is_some())
}
