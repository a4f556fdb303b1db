//! The half of a job that looks at the queued artifacts, and acts on those that have entered the selection.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use plimsoll_client::wire::http::v1::{FreshnessState, Projection, WriteSelection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{BackOff, Client, FreshnessTracker, HistoryQuery, PageQuery, UnixNanos, WriteOrder};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::command::{Command, Run, RunError};
use super::entry::{KNOWN_WRITES_MAX, Memory, NEVER, Search, Verdict, amended_at, transition_digest};
use super::follower::version_time;
use super::job::Job;
use super::lost::{DecisionKey, unreported};
use super::state::{Attempt, Clock, Outcome, Owner, Queued};
use super::{WatchArguments, artifact_line};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{Printer, counted};
use crate::projections::conflicts::with_lost;

/// The pauses between the attempts for one artifact.
const RETRY_PAUSES: BackOff = BackOff::new(Duration::from_secs(1), Duration::from_mins(5));

/// How often an artifact is read again at once, if it has changed between the reads of its state and its history.
const READS_MAX: usize = 5;

/// The context of the digest that is the key of a run.
const KEY_CONTEXT: &str = "plimsoll job 2027-01-05 key of a run";

pub(super) struct Worker<'a> {
    job: &'a Job,
    arguments: &'a WatchArguments,
    command: Option<Command<'a>>,
    printer: RefCell<&'a mut Printer>,
    started: Instant,
    failures: Cell<u64>,
}

/// What the reads of an artifact have found.
enum Finding {
    NoRun(Outcome),
    /// A run is due. The outcome is that of its success. The run for a lost decision needs no attempt, because its key cannot change.
    Due(Box<Run>, Option<Attempt>, Outcome),
}

impl<'a> Worker<'a> {
    pub(super) fn new(
        job: &'a Job,
        arguments: &'a WatchArguments,
        command: Option<Command<'a>>,
        printer: &'a mut Printer,
    ) -> Self {
        Self {
            job,
            arguments,
            command,
            printer: RefCell::new(printer),
            started: Instant::now(),
            failures: Cell::new(0),
        }
    }

    /// Works until the job stops. With `--once`, it gives each artifact one attempt.
    pub(super) async fn run(&self) -> Result<(), Failure> {
        let mut readers = self.job.reader.subscribe();
        let mut visits = FuturesUnordered::new();
        let mut busy = BTreeMap::new();
        loop {
            let is_stopping = *self.job.is_stopping.borrow();
            let reader = readers.borrow_and_update().clone().filter(|_| !is_stopping);
            let mut pause = Duration::MAX;
            if let Some(reader) = &reader {
                let due;
                (due, pause) = self.take_due(&mut busy)?;
                visits.extend(due.into_iter().map(|queued| self.visit(reader.clone(), queued)));
            }
            if busy.is_empty() && (is_stopping || (self.arguments.once && reader.is_some())) {
                return self.summary();
            }
            tokio::select! {
                biased;
                // A result is recorded before anything else starts.
                Some(visited) = visits.next() => drop(busy.remove(&visited?)),
                () = self.job.stopping(), if !is_stopping => {}
                _ = readers.changed() => {}
                () = sleep(pause) => {}
            }
        }
    }

    /// Returns the artifacts that can be visited now, and the time until the next retry. `busy` says for each visit whether it is a retry.
    fn take_due(&self, busy: &mut BTreeMap<String, bool>) -> Result<(Vec<Queued>, Duration), Failure> {
        let visits_max = usize::from(self.arguments.parallel);
        // Retries leave one place free, so that commands which fail slowly do not hold up other artifacts.
        let retries_max = (visits_max - 1).max(1);
        let now = if self.arguments.once { Clock::START } else { Clock::after(self.started.elapsed()) };
        let mut due = Vec::new();
        for queued in self.job.state.borrow_mut().queued(visits_max)? {
            if busy.contains_key(&queued.artifact_id) {
                continue;
            }
            let retries = busy.values().filter(|is_retry| **is_retry).count();
            if busy.len() >= visits_max || (queued.is_retry() && retries >= retries_max) {
                break;
            }
            if queued.ready_at > now {
                return Ok((due, queued.ready_at.since(now)));
            }
            busy.insert(queued.artifact_id.clone(), queued.is_retry());
            due.push(queued);
        }
        Ok((due, Duration::MAX))
    }

    /// Looks at an artifact, acts if that is due, and records the result. Returns the artifact's id.
    async fn visit(&self, reader: Client, queued: Queued) -> Result<String, Failure> {
        let mut readers = self.job.reader.subscribe();
        let finding = tokio::select! {
            biased;
            // No command starts after a reason to wait. And a read may be waiting for the position of a node that has died.
            () = self.job.stopping() => Ok(Finding::NoRun(Outcome::Postponed)),
            _ = readers.wait_for(Option::is_none) => Ok(Finding::NoRun(Outcome::Postponed)),
            finding = self.look(&reader, &queued) => finding,
        };
        let outcome = match finding {
            Ok(Finding::NoRun(outcome)) => outcome,
            Ok(Finding::Due(run, attempt, success)) => {
                if let Some(attempt) = attempt {
                    self.job.state.borrow_mut().begin_attempt(&queued.artifact_id, attempt)?;
                }
                match self.act(&run).await? {
                    Ok(()) => success,
                    Err(RunError::Stopped) => Outcome::Postponed,
                    Err(error) => self.failed(&queued, &error.to_string()),
                }
            }
            Err(failure) => {
                let is_read = matches!(failure, Failure::Request { .. } | Failure::Passing { .. });
                let may_be_one_artifact = is_read && failure.exit() != Exit::Config;
                if !may_be_one_artifact || (self.arguments.once && failure.exit() == Exit::Transient) {
                    return Err(failure);
                }
                self.failed(&queued, &failure.summary())
            }
        };
        self.job.state.borrow_mut().finish(&queued, outcome)?;
        Ok(queued.artifact_id)
    }

    async fn look(&self, reader: &Client, queued: &Queued) -> Result<Finding, Failure> {
        let finding = self.read_until_settled(reader, queued).await;
        // The token may have been replaced since the feed was opened.
        let (rights, _) = self.job.rights(reader).await?;
        let prefixes = &rights.read_prefixes;
        if !prefixes.is_empty() && !prefixes.iter().any(|prefix| queued.artifact_id.starts_with(prefix)) {
            return Ok(Finding::NoRun(Outcome::Outside(None)));
        }
        finding
    }

    async fn read_until_settled(&self, reader: &Client, queued: &Queued) -> Result<Finding, Failure> {
        for _ in 0..READS_MAX {
            if let Some(finding) = self.read(reader, queued).await? {
                return Ok(finding);
            }
        }
        Err(Failure::Passing { detail: "its history keeps changing while it is read".to_owned() })
    }

    /// `None` if the artifact has changed between two reads.
    async fn read(&self, reader: &Client, queued: &Queued) -> Result<Option<Finding>, Failure> {
        let owner =
            self.job.state.borrow_mut().owner()?.expect("the follower gives no reader before it has set the owner");
        let remembered = self.job.state.borrow_mut().memory(&queued.artifact_id)?;
        let tracker = FreshnessTracker::default();
        let (artifact, version) = match reader.with_freshness_tracker(&tracker).projection(&queued.artifact_id).await {
            Ok(artifact) => (Some(artifact.clone()), Some(artifact.committed_version)),
            Err(error) if error.kind() == Some(Kind::NotProjected) => {
                (None, error.retired_version().map(str::to_owned))
            }
            Err(error) => return Err(Failure::request("read the artifact")(error)),
        };
        // A node that is behind the job reports another change when it has caught up.
        let is_not_behind = |at: &UnixNanos| remembered.is_none_or(|memory| *at >= memory.last_seen_at());
        let version_at = version.as_deref().map(version_time).transpose()?.filter(is_not_behind);
        let artifact = artifact
            .filter(|artifact| self.job.selection.contains(&artifact.status, &artifact.attributes, &artifact.lost));
        let (Some(artifact), Some(version_at)) = (artifact, version_at) else {
            return Ok(Some(Finding::NoRun(Outcome::Outside(version_at))));
        };
        let freshness = tracker.worst().map_or(FreshnessState::Current, |freshness| freshness.state()).to_string();
        if self.job.selection.is_conflicted {
            return self.find_unreported(&owner, artifact, freshness).map(Some);
        }
        let memory = remembered.unwrap_or(Memory::of_unseen(owner.started_at));
        let transition = transition_digest(&artifact.transition_id);
        let seen = Memory { selected_at: version_at, outside_at: None, transition, ..memory };
        let entered_at = match self.search(reader, &artifact, memory, version_at).await? {
            Verdict::Changed => return Ok(None),
            Verdict::Entered(at) => at,
            Verdict::EnteredUnlessUndeleted(at)
                if !memory.is_explained_by_repair(at, undeleted_at(reader, &artifact).await?) =>
            {
                at
            }
            _ => return Ok(Some(Finding::NoRun(Outcome::Settled(seen)))),
        };
        let repeated = queued.attempt.filter(|attempt| entered_at <= attempt.tried_at);
        let entered_at = repeated.map_or(entered_at, |attempt| attempt.entered_at);
        let run_key = run_key(&owner, &artifact.artifact_id, &entered_at.get().into());
        let run = Run { artifact, lost_decision: None, run_key, freshness };
        let attempt = Attempt { entered_at, tried_at: version_at };
        Ok(Some(Finding::Due(Box::new(run), Some(attempt), Outcome::Settled(Memory { ran_at: version_at, ..seen }))))
    }

    fn find_unreported(&self, owner: &Owner, artifact: Projection, freshness: String) -> Result<Finding, Failure> {
        let reported = self.job.state.borrow_mut().reported(&artifact.artifact_id)?;
        let Some(decision) = unreported(&artifact.lost, &reported).cloned() else {
            return Ok(Finding::NoRun(Outcome::NothingToReport));
        };
        let key = DecisionKey::of(&decision);
        let run_key = run_key(owner, &artifact.artifact_id, &key.0.into());
        let run = Run { artifact, lost_decision: Some(decision), run_key, freshness };
        Ok(Finding::Due(Box::new(run), None, Outcome::Reported(key)))
    }

    async fn search(
        &self,
        reader: &Client,
        artifact: &Projection,
        memory: Memory,
        version_at: UnixNanos,
    ) -> Result<Verdict, Failure> {
        let mut search = Search::new(&self.job.selection, memory, (version_at, &artifact.transition_id));
        let with_undone = HistoryQuery { undone: true, ..HistoryQuery::default() };
        let mut query = PageQuery { limit: Some(2 * KNOWN_WRITES_MAX), page: None };
        loop {
            let page = match reader.history(&artifact.artifact_id, &with_undone, &query).await {
                Err(error) if error.kind() == Some(Kind::NotProjected) => return Ok(Verdict::Changed),
                page => page.map_err(Failure::request("read the history"))?,
            };
            if !search.read(&page.items) || page.next.is_none() {
                return Ok(search.verdict());
            }
            query.page = page.next;
        }
    }

    /// The outer error ends the job.
    async fn act(&self, run: &Run) -> Result<Result<(), RunError>, Failure> {
        let Projection { artifact_id, status, attributes, .. } = &run.artifact;
        let Some(command) = &self.command else {
            let mut printer = self.printer.borrow_mut();
            printer.answer(run, || {
                with_lost(artifact_line(artifact_id.clone(), Some(status), attributes), run.lost_decision.as_slice())
            })?;
            return printer.flush().map(Ok);
        };
        let result = command.run(run, self.job.stopping()).await;
        if result.is_ok() {
            let value = json!({"done": {"artifact_id": artifact_id, "run_key": run.run_key}});
            self.job.notices.remark_or(&value, || format!("plimsoll: {artifact_id}: done"));
        }
        Ok(result)
    }

    fn failed(&self, Queued { artifact_id, failures, .. }: &Queued, reason: &str) -> Outcome {
        self.failures.set(self.failures.get() + 1);
        let pause = RETRY_PAUSES.after(failures.saturating_add(1));
        let value = json!({"failed": {"artifact_id": artifact_id, "detail": reason}});
        self.job.notices.remark_or(&value, || match self.arguments.once {
            true => format!("plimsoll: {artifact_id}: {reason}"),
            false => format!("plimsoll: {artifact_id}: {reason}; trying again in {} s", pause.as_secs()),
        });
        Outcome::Retry(Clock::after(self.started.elapsed() + pause))
    }

    fn summary(&self) -> Result<(), Failure> {
        match self.failures.get() {
            _ if !self.arguments.once => Ok(()),
            0 if *self.job.is_stopping.borrow() => {
                Err(Failure::Passing { detail: "the job was stopped before it had done all that is due".to_owned() })
            }
            0 => Ok(()),
            failures => Err(anyhow::anyhow!("the job has failed for {}", counted(failures, "artifact")).into()),
        }
    }
}

/// When a deletion of the artifact was last undone. Histories do not show that.
async fn undeleted_at(reader: &Client, artifact: &Projection) -> Result<UnixNanos, Failure> {
    let mut deletions = WriteSelection::default();
    (deletions.deletions, deletions.artifact_id) = (true, Some(artifact.artifact_id.clone()));
    let mut log = reader.writes(&deletions, WriteOrder::NewestFirst);
    let mut latest = NEVER;
    while let Some(writes) = log.next_page().await.map_err(Failure::request("read the deletions"))? {
        let undos = writes.iter().filter_map(|write| write.amendments.undone.as_ref());
        latest = undos.map(amended_at).fold(latest, UnixNanos::max);
    }
    Ok(latest)
}

/// It does not depend on the state file, so a job that has lost its latest records gives the same key again. `occasion` names the entry into
/// the selection, or the lost decision.
fn run_key(owner: &Owner, artifact_id: &str, occasion: &Value) -> String {
    let entry = json!([owner.tenant, owner.selection, artifact_id, occasion]).to_string();
    data_encoding::HEXLOWER.encode(&blake3::derive_key(KEY_CONTEXT, entry.as_bytes())[..16])
}
