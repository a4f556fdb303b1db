//! Asks each node where each pull request is, and one of them again while it is cut off from git.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use http::Method;
use plimsoll_ledger_wire::http::v1::{StaleHistory, StepKind, Whereabouts};
use tokio::time::{sleep, timeout};

use super::{Judge, PATIENCE, PAUSE};
use crate::client::{Asking, ask};
use crate::validation::{GitLink, PULL_REQUESTS};
use crate::workload::now;

/// Several fetches fail in this time.
const CUT_LASTS: Duration = Duration::from_secs(7);

impl Judge {
    pub(super) async fn compare_whereabouts(&self) -> anyhow::Result<()> {
        self.of_each(|node| self.next_fetch(node)).await?;
        let mut merged = None;
        for number in PULL_REQUESTS {
            let answers = timeout(self.plan.scenario.calm, self.whereabouts_at_rest(number)).await;
            let answers = answers.context("the ledger does not come to rest")??;
            tracing::info!(number, answer = ?answers.first(), "where a pull request is");
            if let Some([one, other]) = answers.array_windows().find(|[(_, one), (_, other)]| one != other) {
                let what =
                    format!("n{} and n{} differ on where #{number} is: {:?} and {:?}", one.0, other.0, one.1, other.1);
                self.find(|found| found.disagreements.push(what));
            }
            let mut steps = answers.iter().filter_map(|(_, answer)| answer.as_ref()).flat_map(|answer| &answer.steps);
            merged = merged.or(steps.any(|step| step.kind() == StepKind::Merged).then_some(number));
        }
        match merged {
            Some(number) => self.cut_off_from_git(number).await,
            None => Ok(()),
        }
    }

    /// Waits until a node knows the repository as it is now. It has taken in one fetch when it makes the next.
    async fn next_fetch(&self, node: u8) -> anyhow::Result<()> {
        let link = self.git_link(node)?;
        let enough = link.fetches() + 2;
        let fetching = async {
            while link.fetches() < enough {
                sleep(PAUSE).await;
            }
        };
        timeout(self.plan.scenario.calm, fetching).await.with_context(|| format!("n{node} does not fetch from git"))
    }

    fn git_link(&self, node: u8) -> anyhow::Result<&Arc<GitLink>> {
        self.queues.as_ref().and_then(|queues| queues.git_link(node)).context("a node has no way to git")
    }

    /// A node that cannot fetch still knows a merged pull request, and says why and how old its answer is, until it has fetched again.
    async fn cut_off_from_git(&self, number: u32) -> anyhow::Result<()> {
        let nodes = self.nodes();
        let node = nodes[(self.plan.seed % nodes.len() as u64) as usize];
        let link = self.git_link(node)?;
        let cut_at = now();
        link.set_cut(true);
        sleep(CUT_LASTS).await;
        let cut_ms = (now() - cut_at).as_millis();
        let stale = self.stale_history_at(node, number).await;
        link.set_cut(false);
        let stale = stale?;
        let is_told = |stale: &StaleHistory| stale.error.is_some() && stale.age_ms.map(u128::from) >= Some(cut_ms);
        ensure!(stale.as_ref().is_some_and(is_told), "n{node} is cut off from git for {cut_ms} ms, and says {stale:?}");
        self.next_fetch(node).await.context("after it was cut off")?;
        let stale = self.stale_history_at(node, number).await?;
        ensure!(stale.is_none(), "n{node} has fetched again, and still says {stale:?}");
        Ok(())
    }

    async fn stale_history_at(&self, node: u8, number: u32) -> anyhow::Result<Option<StaleHistory>> {
        let answer = self.whereabouts_at(node, number).await?;
        Ok(answer.with_context(|| format!("n{node} no longer knows where #{number} is"))?.stale_history)
    }

    /// The answer of each node, with no event in between.
    async fn whereabouts_at_rest(&self, number: u32) -> anyhow::Result<Vec<(u8, Option<Whereabouts>)>> {
        let nodes = Vec::from_iter(self.nodes());
        loop {
            let before = self.ledger_extents(&nodes).await?;
            let answers = self.of_each(async |node| Ok((node, self.whereabouts_at(node, number).await?))).await?;
            if before.windows(2).all(|pair| pair[0] == pair[1]) && self.ledger_extents(&nodes).await? == before {
                return Ok(answers);
            }
        }
    }

    async fn whereabouts_at(&self, node: u8, number: u32) -> anyhow::Result<Option<Whereabouts>> {
        let path = format!("/where?of=acme/web%23{number}");
        let answer = ask(&self.weather, Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, &path) }).await?;
        match answer.status {
            200 => Ok(Some(Whereabouts { staleness_ms: None, ..serde_json::from_value(answer.body)? })),
            404 => Ok(None),
            status => bail!("n{node} answered {path} with {status} {}", answer.text),
        }
    }
}
