//! Waits until all nodes have handed on their backlogs, and records what has become of the reports of the deploy job.

use anyhow::ensure;
use tokio::time::sleep;

use super::{Judge, PAUSE};
use crate::invariants::reported::Deployments;
use crate::validation::REPORTED_ENVIRONMENT;
use crate::workload::now;

impl Judge {
    pub(super) async fn settle_deployments(&self) -> anyhow::Result<()> {
        let Some(queues) = self.queues.as_ref().filter(|_| self.plan.scenario.has_releases()) else { return Ok(()) };
        let accepted = queues.released().history().reports.clone();
        let until = now() + self.plan.scenario.calm;
        for node in self.nodes() {
            loop {
                let backlog = self.got(node, "/cluster").await?["backlog"].take();
                if backlog.is_null() || backlog["reports"] == 0 {
                    break;
                }
                ensure!(now() < until, "n{node} does not hand on its backlog: {backlog}");
                sleep(PAUSE).await;
            }
        }
        let node = self.nodes()[0];
        self.catch_up(node).await?;
        // If it cannot be read, all that was accepted counts as lost.
        let entries = self.listed(node, &format!("{REPORTED_ENVIRONMENT}/history")).await.unwrap_or_default();
        let history = entries.iter().rev().filter_map(|entry| Some(entry["commit"].as_str()?.to_owned())).collect();
        self.find(|found| found.deployments = Deployments { accepted, history });
        Ok(())
    }
}
