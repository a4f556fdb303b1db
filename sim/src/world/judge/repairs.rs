//! Reads the artifacts of the repairers and their log at each node, and lets the followers of the log reach its end.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use tokio::time::timeout;

use super::Judge;
use crate::workload::{Inspector, now};

/// How long the followers may take for the rest of the log.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(30);

impl Judge {
    pub(super) async fn view_repairs(&self) {
        if self.plan.scenario.workload.repairs <= 0.0 {
            return;
        }
        self.history.repairs().settled_at = Some(now());
        // In this order, because a purge between the two must not take a write from the followers that the logs still have.
        for result in [self.finish_log_followers().await, self.read_repaired().await] {
            if let Err(error) = result {
                self.find(|found| found.troubles.push(format!("{error:#}")));
            }
        }
    }

    async fn finish_log_followers(&self) -> anyhow::Result<()> {
        // A node that is restored without `--restored` reuses its positions.
        if self.hosts.iter().any(|host| host.was_restored()) {
            return Ok(());
        }
        let all = self.clients();
        let finishing =
            all.iter().map(|clients| async { Inspector { clients, node: clients.nearest }.finish_following().await });
        timeout(FOLLOWED_WITHIN, try_join_all(finishing)).await.context("the log of writes has no end")??;
        Ok(())
    }

    async fn read_repaired(&self) -> anyhow::Result<()> {
        let artifacts = BTreeSet::from_iter(self.history.repairs().posts.keys().map(|id| id.artifact.clone()));
        let artifacts = Vec::from_iter(artifacts);
        let all = self.clients();
        let reading = all.iter().map(|clients| async {
            let node = clients.nearest;
            let inspector = Inspector { clients, node };
            for artifact in &artifacts {
                inspector.read_everything(artifact).await?;
            }
            anyhow::Ok((node, inspector.log(None).await?, self.views_at(node, &artifacts).await?))
        });
        for (node, log, mut views) in try_join_all(reading).await? {
            let mut repairs = self.history.repairs();
            repairs.logs.insert(node, log);
            repairs.views.append(&mut views);
        }
        Ok(())
    }
}
