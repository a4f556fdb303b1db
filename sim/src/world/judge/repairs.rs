//! Reads the artifacts of the repairers and their log at each node, and lets the followers of the log reach its end.
//!
//! With a short retention, it first waits for the purge of the deleted ones, and retries the repaired transitions that this has taken.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use http::Method;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::{Judge, PATIENCE};
use crate::client::{Asking, ask};
use crate::history::repairs::{Logged, Quota, time_in};
use crate::workload::{Inspector, now, retry_purged};

/// How long the followers may take for the rest of the log.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(30);

/// With a longer retention, the judge does not wait for purges.
const RETENTION_MAX: Duration = Duration::from_secs(10);

/// A purge begins up to a quarter of the retention late. This is the time for the purge itself.
const PURGED_WITHIN: Duration = Duration::from_secs(1);

/// The past is read at one of this many transitions.
const PAST_EVERY: usize = 3;

const QUOTA_METRIC: &str = "plimsoll_tenant_transitions{tenant=\"acme\"} ";

impl Judge {
    pub(super) async fn view_repairs(&self) {
        if self.plan.scenario.workload.repairs <= 0.0 {
            return;
        }
        self.history.repairs().settled_at = Some(now());
        // In this order, because a purge must not take a write from the followers that the logs still have.
        let results = [
            self.wait_for_purges().await,
            self.finish_log_followers().await,
            self.read_repaired().await,
            self.read_pasts().await,
        ];
        for error in results.into_iter().filter_map(Result::err) {
            self.find(|found| found.troubles.push(format!("{error:#}")));
        }
    }

    async fn wait_for_purges(&self) -> anyhow::Result<()> {
        let retention = self.hosts[0].retention();
        if retention > RETENTION_MAX {
            return Ok(());
        }
        sleep(retention * 2 + retention / 4 + PURGED_WITHIN).await;
        retry_purged(self.clients().first().context("a node is left")?).await?;
        timeout(self.plan.scenario.calm, self.agreeing()).await.context("the nodes differ after the purge")?;
        let quotas = self.of_each(async |node| self.quota_at(node).await).await?;
        let mut repairs = self.history.repairs();
        repairs.is_purge_over = true;
        repairs.quotas = quotas;
        Ok(())
    }

    async fn quota_at(&self, node: u8) -> anyhow::Result<Quota> {
        let is_live = |write: &&Value| !write["transition_id"].is_null() && write["undone"].is_null();
        let live = self.listed(node, "/writes").await?.iter().filter(is_live).count();
        let asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, "/metrics") };
        let metrics = ask(&self.weather, asking).await?.text;
        let counted = metrics.lines().find_map(|line| line.strip_prefix(QUOTA_METRIC)?.parse().ok());
        Ok(Quota { node, counted: counted.with_context(|| format!("n{node} has no {QUOTA_METRIC}"))?, live })
    }

    /// Reads the past just before each deletion, and at some transitions.
    async fn read_pasts(&self) -> anyhow::Result<()> {
        let all = self.clients();
        let Some(clients) = all.first() else { return Ok(()) };
        let inspector = Inspector { clients, node: clients.nearest };
        let log = self.history.repairs().logs.get(&inspector.node).cloned().unwrap_or_default();
        let (deletions, transitions): (Vec<&Logged>, _) = log.values().partition(|write| write.id.is_deletion);
        for write in deletions.into_iter().chain(transitions.into_iter().step_by(PAST_EVERY)) {
            let earlier_by = Duration::from_nanos(write.id.is_deletion.into());
            let time = time_in(&write.accepted_at).before(earlier_by).to_text();
            let past = inspector.past(&write.id.artifact, time).await?;
            self.history.repairs().pasts.push(past);
        }
        Ok(())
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
