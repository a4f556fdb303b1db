//! The task that fetches the diffs of reverts. It takes those that requests wait for, then the newest, and then those that have failed.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_conventions::history::{Diffs, Finding, Findings, History, Vertex};
use plimsoll_domain::back_off::BackOff;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_scm::{DiffSource, ScmError};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until};

use super::followed::{Followed, View};

/// The reverts of one batch share their fetches.
const BATCH_MAX: usize = 32;

/// Neighbouring batches need mostly the same diffs, which are kept up to this [size](Diffs::size). That is some tens of megabytes.
const KEPT_DIFFS_MAX: usize = 500_000;

/// After second attempts have failed for this long, the host probably hangs, and the rest of the batch is left for later.
const FAILING_TIME_MAX: Duration = Duration::from_secs(60);

const RETRY_BACK_OFF: BackOff = BackOff::new(Duration::from_secs(5), Duration::from_secs(3_600));

struct Examiner<'a> {
    followed: &'a Followed,
    source: &'a dyn DiffSource,
    diffs: Diffs,
    /// The reverts with missing diffs that are due for another attempt.
    retries: VecDeque<CommitId>,
    retry_at: Option<Instant>,
    back_off: BackOff,
}

/// `permits` limits the examinations of all repositories at one host.
pub(super) async fn run((followed, permits): (Arc<Followed>, Arc<Semaphore>)) {
    let Some(source) = followed.upstream.as_ref().and_then(|upstream| upstream.diffs()) else { return };
    let mut views = followed.watch_history();
    let mut wanted = followed.wanted_reverts.subscribe();
    let mut examiner = Examiner {
        followed: &followed,
        source,
        diffs: Diffs::default(),
        retries: VecDeque::new(),
        retry_at: None,
        back_off: RETRY_BACK_OFF,
    };
    loop {
        while let Some((history, batch)) = examiner.next_batch() {
            let _permit = permits.acquire().await;
            examiner.examine_batch(&history, batch).await;
        }
        examiner.diffs = Diffs::default();
        examiner.plan_retry();
        tokio::select! {
            biased;
            () = sleep_until(examiner.retry_at.unwrap_or_else(Instant::now)), if examiner.retry_at.is_some() => {
                examiner.retry_at = None;
                examiner.retries = followed.missing_diffs().into_iter().map(|(revert, _)| revert).collect();
            }
            _ = wanted.changed() => {}
            _ = views.changed() => {}
        }
    }
}

impl Examiner<'_> {
    fn next_batch(&mut self) -> Option<(Arc<History>, Vec<Vertex>)> {
        let view = self.followed.graph.snapshot();
        let mut batch = self.wanted(&view);
        if batch.is_empty() {
            batch = self.followed.newest_unexamined(&view);
        }
        while batch.is_empty() {
            batch.extend(view.history.find(self.retries.pop_front()?.as_str()));
        }
        batch.truncate(BATCH_MAX);
        Some((view.history, batch))
    }

    /// The reverts that requests wait for, newest first.
    fn wanted(&self, view: &View) -> Vec<Vertex> {
        let mut reverts = Vec::new();
        self.followed.wanted_reverts.send_if_modified(|wanted| {
            wanted.retain(|id| view.is_unexamined(id));
            reverts.extend(wanted.iter().filter_map(|id| view.history.find(id.as_str())));
            // This task is the only receiver, and must not wake itself.
            false
        });
        reverts.sort_unstable_by_key(|revert| view.history.committed_at(*revert));
        reverts.reverse();
        reverts
    }

    fn plan_retry(&mut self) {
        if self.followed.missing_diffs().is_empty() {
            self.back_off.reset();
        } else if self.retry_at.is_none() {
            self.retry_at = Some(Instant::now() + self.back_off.failed());
        }
    }

    async fn examine_batch(&mut self, history: &Arc<History>, batch: Vec<Vertex>) {
        let findings = match self.examine(history, &batch).await {
            Ok(findings) => findings,
            Err(error) => self.examine_singly(history, batch, error).await,
        };
        self.followed.graph.add_findings(findings).await;
    }

    /// One missing object fails a whole batch, so each of its reverts gets a second attempt by itself.
    async fn examine_singly(&mut self, history: &Arc<History>, batch: Vec<Vertex>, of_batch: ScmError) -> Findings {
        let mut findings = Findings::new();
        let mut failing = Duration::ZERO;
        for revert in batch {
            let began = Instant::now();
            let outcome =
                if failing < FAILING_TIME_MAX { self.examine(history, &[revert]).await } else { Err(of_batch.clone()) };
            match outcome {
                Ok(found) => findings.extend(found),
                Err(error) => {
                    failing += began.elapsed();
                    findings.extend(self.give_up(history.id(revert), &error));
                }
            }
        }
        findings
    }

    fn give_up(&mut self, commit: CommitId, error: &ScmError) -> Findings {
        let Followed { settings, label, graph, .. } = self.followed;
        if !graph.snapshot().findings.contains_key(&commit) {
            tracing::warn!(tenant = %settings.tenant, repository = %label, %commit, %error, "cannot fetch the diff of a revert");
            // A new failure may be brief, even while older ones last.
            self.back_off.reset();
            self.retry_at = None;
        }
        Findings::from([(commit, Finding::Unavailable(error.to_string()))])
    }

    async fn examine(&mut self, history: &Arc<History>, reverts: &[Vertex]) -> Result<Findings, ScmError> {
        if self.diffs.size() > KEPT_DIFFS_MAX {
            self.diffs = Diffs::default();
        }
        let mut findings = Findings::new();
        loop {
            let history = Arc::clone(history);
            let reverts = reverts.to_vec();
            let diffs = take(&mut self.diffs);
            let examination = spawn_blocking(move || {
                let outcome = history.examine(&reverts, &diffs, &mut findings);
                (outcome, diffs, findings)
            });
            let (outcome, diffs, found) =
                examination.await.map_err(|error| ScmError::failed(format!("cannot examine it: {error}")))?;
            self.diffs = diffs;
            findings = found;
            let Err(missing) = outcome else { return Ok(findings) };
            let files = self.source.changed_files(&missing.commits).await?;
            for ((commit, _), files) in missing.commits.iter().zip(files) {
                self.diffs.insert_files(commit, files);
            }
            let lines = self.source.changed_lines(&missing.edits).await?;
            for (edit, lines) in missing.edits.into_iter().zip(lines) {
                self.diffs.insert_lines(edit, lines);
            }
        }
    }
}
