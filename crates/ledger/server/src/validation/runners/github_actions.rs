//! Builds with GitHub Actions: dispatches a workflow, and polls its run.
//!
//! A dispatch has no idempotency key, and the API does not show the inputs of a run. So the workflow puts the attempt's mark into its
//! `run-name`, by which a run is found if no answer has named it.
//!
//! `client` explains the errors of requests. `resources` has GitHub's JSON and its meaning. `artifact` unpacks the results file.

mod artifact;
mod client;
mod resources;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http::{HeaderValue, Method, StatusCode, header};
use parking_lot::Mutex;
use plimsoll_domain::text::decode_lossy;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::OUTPUT_BYTES_MAX;
use plimsoll_ledger_domain::validation::{AttemptOutcome, CommitId, Label, Run, SLOTS_MAX};
use plimsoll_ledger_wire::http::v1::BuildResults;
use plimsoll_ledger_wire::results_file::ResultsError;
use plimsoll_server::http::remote_server::{Dialer, Keep};
use plimsoll_storage::options::WallClock;
use serde_json::json;

use self::artifact::ArtifactPage;
use self::client::{Client, parse, successful};
use self::resources::{Dispatched, Job, JobPage, RunPage, WorkflowRun};
use crate::forge_api::account::{Account, Sessions, Token};
use crate::forge_api::address::ApiAddress;
use crate::forge_api::client::{Call, error_message};
use crate::forge_api::forge::Forge;
use crate::validation::runner::{Build, RunStatus, Runner, RunnerError};

/// GitHub usually lists a new run within seconds.
const LISTING_DELAY: Duration = Duration::from_secs(120);

/// A lookup includes runs from this long before the attempt, in case the node's clock is ahead of GitHub's.
const CLOCK_SKEW_MAX_NANOS: u64 = 3_600 * 1_000_000_000;

/// GitHub returns at most 1,000 runs for a filter, 100 to a page.
const PAGES_MAX: usize = 10;

/// Asks for the id of the run in the answer to a dispatch. Older Enterprise Servers refuse a dispatch that has it.
const RUN_DETAILS: &str = "return_run_details";

/// The settings of `runner = { github_actions = … }`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActionsOptions {
    /// The repository of the workflow, as `owner/name`. It must be fit for the path of a URL.
    pub repository: String,
    /// The file name or id of the workflow. It must be fit for the path of a URL.
    pub workflow: String,
    pub api: ApiAddress,
    /// The file is read for each request, so the token can be rotated.
    pub token_file: PathBuf,
    /// The branch or tag whose version of the workflow runs.
    pub reference: String,
    /// The time between two polls of a run. It must not be zero.
    pub poll: Duration,
}

/// The runner of one queue.
pub struct GithubActions {
    options: ActionsOptions,
    client: Client,
    clock: WallClock,
    /// The newest runs, by id.
    polled: Mutex<BTreeMap<u64, PolledRun>>,
}

/// What the latest poll of a run has found.
struct PolledRun {
    /// An answer of 304 does not count against the primary rate limit.
    entity_tag: HeaderValue,
    status: RunStatus,
    /// The job that explains a failed run. Finding the status of such a run reads its jobs anyway.
    decisive_job: Option<u64>,
}

impl GithubActions {
    /// `account` is that of the options' API and token file.
    pub(crate) fn new(options: ActionsOptions, sessions: Sessions, dialer: Dialer, clock: WallClock) -> Self {
        let token = Token::File(options.token_file.clone());
        let account = Account { forge: Forge::Github, api: options.api.clone(), token };
        let client = Client::new(account, sessions, dialer, Arc::clone(&clock));
        Self { options, client, clock, polled: Mutex::default() }
    }

    fn path(&self, rest: &str) -> String {
        format!("{}/repos/{}/actions/{rest}", self.options.api.path(), self.options.repository)
    }

    fn workflow_path(&self, rest: &str) -> String {
        self.path(&format!("workflows/{}{rest}", self.options.workflow))
    }

    async fn jobs(&self, run: &Run) -> Result<Vec<Job>, RunnerError> {
        let mut next = Some(self.path(&format!("runs/{}/jobs?per_page=100", run.id)));
        let mut jobs = Vec::new();
        for _ in 0..PAGES_MAX {
            let Some(page) = self.client.next_page::<JobPage>(&mut next).await? else { break };
            jobs.extend(page.jobs);
        }
        Ok(jobs)
    }

    async fn decisive_job(&self, run: &Run) -> Result<Option<u64>, RunnerError> {
        let known = run.id.as_str().parse().ok().and_then(|id| self.polled.lock().get(&id)?.decisive_job);
        match known {
            Some(job) => Ok(Some(job)),
            None => Ok(resources::decisive_job(&self.jobs(run).await?)),
        }
    }

    fn remember(&self, id: u64, run: PolledRun) {
        let mut polled = self.polled.lock();
        polled.insert(id, run);
        if polled.len() > 2 * SLOTS_MAX as usize {
            polled.pop_first();
        }
    }
}

#[async_trait]
impl Runner for GithubActions {
    fn name(&self) -> &'static str {
        "github_actions"
    }

    fn poll_interval(&self) -> Duration {
        self.options.poll
    }

    fn listing_delay(&self) -> Duration {
        LISTING_DELAY
    }

    async fn start(&self, build: &Build) -> Result<Option<Run>, RunnerError> {
        let inputs = json!({
            "stovepipe_head_uri": build.head.as_str(),
            "stovepipe_base_uri": build.base.as_ref().map_or("", CommitId::as_str),
            "stovepipe_queue": build.queue.as_str(),
            "stovepipe_metadata": json!(build.metadata).to_string(),
        });
        let path = self.workflow_path("/dispatches");
        let reference = &self.options.reference;
        let body = json!({"ref": reference, "inputs": inputs, RUN_DETAILS: true});
        let mut answer = self.client.send(&path, Call::Write(&Method::POST, &body)).await?;
        if answer.status.is_client_error() && error_message(&answer).contains(RUN_DETAILS) {
            answer = self
                .client
                .send(&path, Call::Write(&Method::POST, &json!({"ref": reference, "inputs": inputs})))
                .await?;
        }
        successful(&answer)?;
        Ok(parse(&answer).ok().map(Dispatched::into_run))
    }

    async fn find(&self, build: &Build) -> Result<Option<Run>, RunnerError> {
        let taken_at = build.taken_at.min((self.clock)());
        let since = UnixNanos::new(taken_at.get().saturating_sub(CLOCK_SKEW_MAX_NANOS)).to_text();
        let since = &since[.."2026-04-22T18:04:11".len()];
        let mut next =
            Some(self.workflow_path(&format!("/runs?event=workflow_dispatch&created=%3E%3D{since}Z&per_page=100")));
        for _ in 0..PAGES_MAX {
            let Some(page) = self.client.next_page::<RunPage>(&mut next).await? else { break };
            if let Some(run) = page.with_mark(build.mark) {
                return Ok(Some(run));
            }
        }
        Ok(None)
    }

    async fn status(&self, _: &Build, run: &Run) -> Result<RunStatus, RunnerError> {
        // The queue may have had another runner when the attempt was taken.
        let Ok(id) = run.id.as_str().parse() else { return Ok(RunStatus::Missing) };
        let (tag, known) = self.polled.lock().get(&id).map(|run| (run.entity_tag.clone(), run.status.clone())).unzip();
        let answer = self.client.send(&self.path(&format!("runs/{id}")), Call::Get(tag.as_ref())).await?;
        match (answer.status, known) {
            (StatusCode::NOT_MODIFIED, Some(known)) => Ok(known),
            (StatusCode::NOT_FOUND, _) => {
                // GitHub also answers 404 to a token that has lost its access to the repository.
                successful(&self.client.send(&self.path("workflows?per_page=1"), Call::Get(None)).await?)?;
                Ok(RunStatus::Missing)
            }
            _ => {
                let mut status = parse::<WorkflowRun>(&answer)?.status();
                let has_failed = matches!(status, RunStatus::Ended(AttemptOutcome::Failed, _));
                let jobs = if has_failed { self.jobs(run).await? } else { Vec::new() };
                if resources::failed_without_a_step(&jobs) {
                    let cause = "the jobs failed before their first step, as with a spending limit or a failed payment";
                    status = RunStatus::Ended(AttemptOutcome::NotStarted, Label::new(cause));
                }
                if let Some(entity_tag) = answer.headers.get(header::ETAG).cloned() {
                    let decisive_job = resources::decisive_job(&jobs);
                    self.remember(id, PolledRun { entity_tag, status: status.clone(), decisive_job });
                }
                Ok(status)
            }
        }
    }

    async fn cancel(&self, run: &Run) -> Result<(), RunnerError> {
        let answer = self
            .client
            .send(&self.path(&format!("runs/{}/cancel", run.id)), Call::Write(&Method::POST, &json!({})))
            .await?;
        // 409: the run has ended already.
        if answer.status == StatusCode::CONFLICT { Ok(()) } else { successful(&answer) }
    }

    /// The log of one job. That of the whole run is a ZIP archive, whose end is of no use.
    async fn log(&self, _: &Build, run: &Run) -> Result<String, RunnerError> {
        let Some(job) = self.decisive_job(run).await? else { return Ok(String::new()) };
        let tail = self.client.download(&self.path(&format!("jobs/{job}/logs")), Keep::Last(OUTPUT_BYTES_MAX)).await?;
        // The tail may begin within a character.
        Ok(decode_lossy(&tail).text.trim_start_matches(char::REPLACEMENT_CHARACTER).to_owned())
    }

    async fn results(&self, _: &Build, run: &Run) -> Result<Option<BuildResults>, RunnerError> {
        let list = self.path(&format!("runs/{}/artifacts?name={}&per_page=100", run.id, artifact::NAME));
        let page: ArtifactPage = parse(&self.client.send(&list, Call::Get(None)).await?)?;
        let Some(newest) = page.newest_results() else { return Ok(None) };
        if newest.size_in_bytes > artifact::BYTES_MAX {
            return Ok(Some(BuildResults::Error(ResultsError::TooLarge.to_string())));
        }
        let path = self.path(&format!("artifacts/{}/zip", newest.id));
        Ok(Some(artifact::unpack(&self.client.download(&path, Keep::UpTo(artifact::BYTES_MAX)).await?)))
    }
}

impl fmt::Debug for GithubActions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("GithubActions").field("options", &self.options).finish_non_exhaustive()
    }
}
