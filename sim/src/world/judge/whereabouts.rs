//! Asks each node where each pull request is.

use anyhow::{Context as _, bail};
use http::Method;
use plimsoll_wire::http::v1::Whereabouts;
use tokio::time::timeout;

use super::{Judge, PATIENCE};
use crate::client::{Asking, ask};
use crate::validation::PULL_REQUESTS;

impl Judge {
    pub(super) async fn compare_whereabouts(&self) -> anyhow::Result<()> {
        for number in PULL_REQUESTS {
            let answers = timeout(self.plan.scenario.calm, self.whereabouts_at_rest(number)).await;
            let answers = answers.context("the ledger does not come to rest")??;
            tracing::info!(number, answer = ?answers.first(), "where a pull request is");
            if let Some([one, other]) = answers.array_windows().find(|[(_, one), (_, other)]| one != other) {
                let what =
                    format!("n{} and n{} differ on where #{number} is: {:?} and {:?}", one.0, other.0, one.1, other.1);
                self.find(|found| found.disagreements.push(what));
            }
        }
        Ok(())
    }

    /// The answer of each node, with no event in between.
    async fn whereabouts_at_rest(&self, number: u32) -> anyhow::Result<Vec<(u8, Option<Whereabouts>)>> {
        loop {
            let (before, mut answers) = (self.ledger_extents().await?, Vec::new());
            for node in self.nodes() {
                answers.push((node, self.whereabouts_at(node, number).await?));
            }
            if before.windows(2).all(|pair| pair[0] == pair[1]) && self.ledger_extents().await? == before {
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
