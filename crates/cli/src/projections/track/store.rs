//! The requests of `track`: histories, and batches of transitions.

use std::collections::BTreeMap;

use anyhow::Context as _;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::wire::http::v1::{BatchBody, HistoryEntry, NewTransition};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, Error, PageQuery, UnixNanos};

use super::plan::{Answer, Stored, Transition};
use super::report::Progress;
use crate::failure::Failure;

/// Few enough for progress to show, and enough to hide the round trips.
const BATCH_LINES: usize = 2_000;

/// Hides the round trips to another region, and leaves the node to others too.
const READS_AT_ONCE_MAX: usize = 16;

/// The most that a node puts on a page.
const PAGE_ITEMS: u32 = 1_000;

const OLD_RELEASE: &str = "track needs transitions with a time (occurred_at): upgrade all nodes of the cluster first.";

pub(super) struct Store<'a> {
    pub(super) client: &'a Client,
    pub(super) progress: Progress,
}

impl Store<'_> {
    /// What the node has of each artifact, also of unknown ones.
    pub(super) async fn read(
        &self,
        artifacts: impl Iterator<Item = &str>,
    ) -> Result<BTreeMap<String, Stored>, Failure> {
        let artifacts: Vec<&str> = artifacts.collect();
        self.progress.begin("reading the store", artifacts.len());
        let reads = stream::iter(artifacts).map(|artifact| async move {
            match self.history(artifact).await {
                Ok(stored) => Ok((artifact.to_owned(), stored)),
                Err(error) => {
                    let is_old = error.kind() == Some(Kind::BadRequest) && self.is_of_an_old_release().await;
                    let tried = format!("read the history of {artifact:?}");
                    Err(Failure::Request { tried, error: Box::new(error), hint: is_old.then(|| OLD_RELEASE.into()) })
                }
            }
        });
        reads.buffer_unordered(READS_AT_ONCE_MAX).inspect(|_| self.progress.advance(1)).try_collect().await
    }

    async fn history(&self, artifact: &str) -> Result<Stored, Error> {
        let (mut stored, mut query) = (Stored::default(), PageQuery { limit: Some(PAGE_ITEMS), page: None });
        loop {
            let page = match self.client.history_even_if_retired(artifact, &query).await {
                Err(error) if error.kind() == Some(Kind::NotProjected) => return Ok(stored),
                page => page?,
            };
            stored.retired_at = page.retirement.and_then(|retirement| UnixNanos::from_rfc3339(&retirement.retired_at));
            let entries = page.items.into_iter().filter(|entry| !entry.callback);
            stored.history.extend(entries.map(|entry| transition(artifact, entry)));
            query.page = page.next;
            if query.page.is_none() {
                return Ok(stored);
            }
        }
    }

    /// Returns an answer for each transition, or fails at the first that is refused.
    pub(super) async fn post(&self, transitions: &[Transition]) -> Result<Vec<Answer>, Failure> {
        self.progress.begin("posting", transitions.len());
        let mut answers = Vec::with_capacity(transitions.len());
        for batch in transitions.chunks(BATCH_LINES) {
            let lines: Vec<Bytes> = batch.iter().map(line).collect::<Result<_, _>>()?;
            let results = self.client.post_batch(&lines).await.map_err(|failure| {
                let hint = (failure.error.kind() == Some(Kind::UpgradeNeeded)).then(|| OLD_RELEASE.into());
                Failure::Request { tried: "post the transitions".to_owned(), error: Box::new(failure.error), hint }
            })?;
            for (transition, result) in batch.iter().zip(results) {
                match result.body {
                    BatchBody::Accepted(body) => {
                        answers.push(Answer { is_new: result.status == 201, is_superseded: body.superseded });
                    }
                    BatchBody::Problem(problem) => return Err(self.refusal(transition, problem).await),
                }
            }
            self.progress.advance(batch.len());
        }
        Ok(answers)
    }

    async fn refusal(&self, transition: &Transition, problem: Problem) -> Failure {
        let advice = match (problem.known_kind(), problem.field.as_deref()) {
            (Some(Kind::UpgradeNeeded), _) => Some(OLD_RELEASE),
            (_, Some("occurred_at")) if self.is_of_an_old_release().await => Some(OLD_RELEASE),
            (_, Some("occurred_at")) => {
                Some("The clock of this machine is ahead of the node's: correct whichever is wrong.")
            }
            _ => None,
        };
        let advice = advice.map(|advice| format!(". {advice}")).unwrap_or_default();
        let detail = format!("cannot post the status of {:?}: {}{advice}", transition.artifact, problem.detail);
        Failure::Input(Problem { detail, ..problem })
    }

    /// The list of retirements came with the same release as `occurred_at`.
    async fn is_of_an_old_release(&self) -> bool {
        let page = self.client.retirements(None, None, &PageQuery { limit: Some(1), page: None }).await;
        page.is_err_and(|error| error.problem().is_some_and(|problem| problem.status == 404))
    }
}

fn transition(artifact: &str, entry: HistoryEntry) -> Transition {
    let time = entry.occurred_at.as_deref().or_else(|| entry.stamp.get(..UnixNanos::TEXT_BYTES));
    let time = time.and_then(UnixNanos::from_rfc3339).unwrap_or_default();
    Transition { artifact: artifact.to_owned(), id: entry.transition_id, status: entry.status, time }
}

fn line(Transition { artifact, id, status, time }: &Transition) -> Result<Bytes, Failure> {
    let body = NewTransition::new(artifact, id, status).occurred_at(time.to_text());
    Ok(serde_json::to_vec(&body).context("cannot write a transition as JSON")?.into())
}
