//! Reads the artifacts that follow git logs, and replays all logs.

use anyhow::{Context as _, bail};
use futures_util::future::try_join_all;
use http::Method;
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;
use tokio::time::sleep;

use super::{Judge, PATIENCE, PAUSE, refs_of, text};
use crate::client::{Asking, ask};
use crate::history::git_log::{Dating, GitLog, Shown, Stage, View};

/// How often the replay is tried: a node may refuse posts for a moment.
const REPLAYS_MAX: u32 = 20;

/// Artifacts that are read at once at one node.
const READS_MAX: usize = 16;

impl Judge {
    /// Writes down what each node shows of each log.
    pub(super) async fn view_git_logs(&self, stage: Stage) {
        let artifacts: Vec<String> = self.history.git_logs().logs.keys().cloned().collect();
        for some in artifacts.chunks(READS_MAX) {
            let at = |node| try_join_all(some.iter().map(move |artifact| self.view(stage, node, artifact)));
            match self.of_each(at).await {
                Ok(views) => self.history.git_logs().views.extend(views.into_iter().flatten()),
                Err(error) => return self.find(|found| found.troubles.push(format!("{error:#}"))),
            }
        }
    }

    async fn view(&self, stage: Stage, node: u8, artifact: &str) -> anyhow::Result<View> {
        let (path, of_history) = (format!("/projections/{artifact}"), format!("/projections/{artifact}/transitions"));
        let asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, &path) };
        let (answer, history) = tokio::join!(ask(&self.weather, asking), self.listed(node, &of_history));
        let answer = answer.with_context(|| format!("n{node}, {path}"))?;
        let entry = |item: &Value| {
            (text(item, "transition_id"), item["occurred_at"].as_str().and_then(UnixNanos::from_rfc3339))
        };
        let shown = match answer.status {
            200 => Some(Shown {
                token: text(&answer.body, "committed_version"),
                status: text(&answer.body, "status"),
                title: answer.body["title"].as_str().map(str::to_owned),
                url: answer.body["url"].as_str().map(str::to_owned),
                attributes: answer.body["attributes"].as_object().cloned().unwrap_or_default(),
                history: history?.iter().map(entry).collect(),
                refs: refs_of(&answer.body),
            }),
            404 => None,
            status => bail!("n{node} answered {path} with {status} {}", answer.text),
        };
        Ok(View { stage, node, artifact: artifact.to_owned(), shown })
    }

    /// Posts all commits with their times in one batch, the latest first. Returns whether all are acknowledged.
    pub(super) async fn replay_git_logs(&self) -> bool {
        let lines: Vec<String> = self.history.git_logs().logs.values().flat_map(lines_of).collect();
        let Some(node) = self.nodes().pop().filter(|_| !lines.is_empty()) else { return false };
        let mut refusal = String::new();
        for _ in 0..REPLAYS_MAX {
            match self.post_batch(node, &lines).await {
                Ok(()) => return true,
                Err(error) => refusal = format!("{error:#}"),
            }
            sleep(PAUSE).await;
        }
        self.find(|found| found.troubles.push(format!("n{node} takes no replay of the git logs: {refusal}")));
        false
    }

    async fn post_batch(&self, node: u8, lines: &[String]) -> anyhow::Result<()> {
        let asking = Asking {
            headers: vec![("content-type", "application/x-ndjson".to_owned())],
            body: lines.concat(),
            patience: PATIENCE,
            ..Asking::of(node, Method::POST, "/projections/transitions/batch")
        };
        let answer = ask(&self.weather, asking).await?;
        let is_accepted = |line: &&str| {
            serde_json::from_str::<Value>(line).is_ok_and(|line| matches!(line["status"].as_u64(), Some(200 | 201)))
        };
        if let Some(refusal) = answer.text.lines().find(|line| !is_accepted(line)) {
            bail!("{refusal}");
        }
        anyhow::ensure!(answer.text.lines().count() == lines.len(), "the answer lacks lines");
        Ok(())
    }
}

fn lines_of(log: &GitLog) -> impl Iterator<Item = String> {
    let posts = log.commits.iter().rev().flat_map(|commit| {
        [commit.title_transition(&log.artifact), Some(commit.transition(&log.artifact, Dating::Timed))]
    });
    posts.flatten().map(|post| format!("{post}\n"))
}
