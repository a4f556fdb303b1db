//! Decides which reports of a forge count, and submits those that are new to the ledger.

use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::{OptionFuture, join3};
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::directives::{self, MergeDescription, News, PullRequestState, PullRequestUrl};
use plimsoll_ledger_domain::environments::{
    self, EnvironmentName, EnvironmentUrl, Target, Timeline, Timing, TooFarAhead, counts_from,
};
use plimsoll_ledger_domain::packages::Subject;
use plimsoll_ledger_domain::validation::{Action, CommitId, Label};
use plimsoll_ledger_domain::whereabouts::EnvironmentPrefix;
use plimsoll_ledger_domain::{Command, CommandBody, CommandId, Expected};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_storage::error::WriteError;
use thiserror::Error;
use tokio::task::yield_now;
use tracing::warn;

use super::objections::{Running, objections};
use super::report::{Check, Deployment, Outcome, PullRequest};
use super::standing::Standing;
use crate::forge_api::forge::Forge;
use crate::reports::backlog::{Backlog, KeepError, Sender};
use crate::reports::fields::{check_none_ahead, web_link};
use crate::reports::is_news;
use crate::repositories::followed::Followed;
use crate::validation::queue_handle::QueueHandle;

/// Events are shown as JSON, which has no exact integers above this value.
const ID_MAX: u64 = (1 << 53) - 1;

/// Other tasks get their turn after this many pull requests were read, which takes some milliseconds.
const ROWS_AT_ONCE: usize = 1_000;

/// Writes to the ledger of a tenant in the name of a forge.
pub(super) struct Recorder<'a> {
    pub(super) ledger: &'a Consensus,
    pub(super) tenant: &'a TenantId,
    forge: Forge,
    backlog: Option<&'a Backlog>,
    submitted: AtomicU64,
}

/// Why a report was not recorded. Recording it again is always safe.
#[derive(Debug, Error)]
pub(super) enum RecordError {
    #[error(transparent)]
    Read(#[from] LedgerError),
    #[error(transparent)]
    Write(#[from] KeepError),
    #[error("a report is from the future: compare the clocks of the forge and the node")]
    Future(#[from] TooFarAhead),
    #[error("the latest deployment of an environment has a time in the future: {0}")]
    BehindStampAhead(WriteError),
    #[error("<repository>/<environment> of a deployment is too long for the name of an environment")]
    Name,
    #[error("the id of a report must be at most {ID_MAX}")]
    Id,
}

/// Whether a check counts for a queue.
#[derive(PartialEq, Eq)]
pub(super) enum Relevance {
    Counts,
    /// The check names no branch, and its commit is not on the queue's line, or not yet.
    OffTheLine,
    Unrelated,
}

pub(super) async fn relevance(queue: &QueueHandle, check: &Check) -> Result<Relevance, LedgerError> {
    if !queue.settings.checks.contains(&check.result.check) {
        return Ok(Relevance::Unrelated);
    }
    Ok(match &check.branch {
        Some(branch) if *branch == queue.settings.branch => Relevance::Counts,
        Some(_) => Relevance::Unrelated,
        None if queue.read(|state| state.position(&check.commit)).await?.is_some() => Relevance::Counts,
        None => Relevance::OffTheLine,
    })
}

impl<'a> Recorder<'a> {
    pub(super) const fn new(ledger: &'a Consensus, tenant: &'a TenantId, forge: Forge) -> Self {
        Self { ledger, tenant, forge, backlog: None, submitted: AtomicU64::new(0) }
    }

    /// The number of reports that were new.
    pub(super) fn submitted(&self) -> u64 {
        self.submitted.load(Ordering::Relaxed)
    }

    /// Keeps commands on disk while there is no quorum. A poller needs no backlog, as it can ask again.
    pub(super) const fn with_backlog(self, backlog: &'a Backlog) -> Self {
        Self { backlog: Some(backlog), ..self }
    }

    /// The URLs with this prefix of the open pull requests that directives name.
    pub(super) async fn open_pull_requests(&self, prefix: &str) -> Result<Vec<PullRequestUrl>, LedgerError> {
        let mut open = Vec::new();
        let mut after = None;
        loop {
            let page = self.ledger.ledger().open_pull_requests(self.tenant, prefix, after.as_ref(), ROWS_AT_ONCE)?;
            open.extend(page.open);
            after = page.next;
            if after.is_none() {
                return Ok(open);
            }
            yield_now().await;
        }
    }

    /// Records the merge commit of any pull request, and the state of one that the ledger knows or that was closed without a merge. Returns
    /// what was new about the state.
    pub(super) async fn pull_request(&self, reported: &PullRequest) -> Result<News, RecordError> {
        let PullRequest { url, state, updated_at, merge_commit, description, repository, .. } = reported;
        let report = directives::Report {
            url: url.clone(),
            state: *state,
            updated_at: Some(*updated_at),
            repository: *repository,
        };
        let known = self.ledger.ledger().pull_request(self.tenant, url)?;
        let news = match &known {
            Some(known) => known.news(&report),
            // Otherwise a commit with its number would pass for its merge.
            None if *state == PullRequestState::Closed => News::State,
            None => News::Nothing,
        };
        let is_wanted = match news {
            News::State => true,
            // With the newer time, the ledger can tell that a late webhook is outdated.
            News::Seen => known.is_some_and(|known| known.is_named()),
            News::Nothing | News::Merged => false,
            News::OtherRepository => return Ok(news),
        };
        // Each report has an id of its own: a client may have reported another state since the last one.
        let state = is_wanted.then(|| self.state(self.ledger.draw_command_id(), report));
        let merge = merge_commit.clone().map(|commit| self.merge(url.clone(), commit));
        let described = description.clone().map(|description| self.description(description));
        let (state, merge, described) =
            join3(OptionFuture::from(state), OptionFuture::from(merge), OptionFuture::from(described)).await;
        [state, merge, described].into_iter().flatten().collect::<Result<(), _>>()?;
        Ok(news)
    }

    pub(super) async fn state(&self, id: CommandId, report: directives::Report) -> Result<(), KeepError> {
        self.submit(self.command(id, CommandBody::Directives(directives::Command::RecordPullRequest(report)))).await
    }

    pub(super) async fn merge(&self, url: PullRequestUrl, commit: CommitId) -> Result<(), KeepError> {
        self.submit_news(CommandBody::Directives(directives::Command::RecordMerge { url, commit })).await
    }

    pub(super) async fn description(&self, description: MergeDescription) -> Result<(), KeepError> {
        self.submit_news(CommandBody::Directives(directives::Command::DescribeMerge(description))).await
    }

    /// `required` are the checks that must pass for this commit.
    pub(super) async fn check(
        &self,
        queue: &QueueHandle,
        check: &Check,
        required: &[Label],
    ) -> Result<(), RecordError> {
        if relevance(queue, check).await? == Relevance::Counts {
            check_id(check.result.id)?;
            // A result from the far future could never be replaced.
            counts_from(check.result.at, self.ledger.now())?;
            let required = required.to_vec();
            let action = Action::Report { commit: check.commit.clone(), result: check.result.clone(), required };
            self.submit_news(queue.command(action)).await?;
        }
        Ok(())
    }

    /// Takes green back from a commit that had been excused from a workflow.
    pub(super) async fn require_again(
        &self,
        queue: &QueueHandle,
        commit: &CommitId,
        check: &Label,
    ) -> Result<(), RecordError> {
        Ok(self.submit_news(queue.command(Action::Require { commit: commit.clone(), check: check.clone() })).await?)
    }

    /// Records a deployment, or an objection to the deployment that runs.
    pub(super) async fn deployment(
        &self,
        followed: &Followed,
        record: &Deployment,
        standing: Standing,
    ) -> Result<(), RecordError> {
        let Deployment { id, at, outcome, environment, commit, url, .. } = record;
        let counts = followed.settings.forge.as_ref().is_some_and(|options| options.counts(environment));
        let Some(repository) = followed.name.as_ref().filter(|_| counts) else { return Ok(()) };
        check_id(id.number)?;
        let name = EnvironmentPrefix(Some(repository)).full_name(environment).ok_or(RecordError::Name)?;
        let subject = Subject::parse(format!("{repository}@{commit}")).map_err(|_| RecordError::Name)?;
        let timing = Timing::claimed(*id, *at, self.ledger.now())?;
        if matches!(standing, Standing::Deployment) && *outcome == Outcome::Succeeded {
            let url = url.as_deref().and_then(|url| EnvironmentUrl::parse(web_link("url", url).ok()?).ok());
            return self.deploy(name, subject, url, timing).await;
        }
        let running = match self.ledger.ledger().environment(self.tenant, &name)?.map(|known| known.current) {
            Some(current) if current.report == Some(*id) => Running::ThisRecord,
            Some(current) if current.subject == subject => Running::SameCommit,
            Some(_) | None => Running::OtherCommit,
        };
        let Some(objections) = objections(&name, record, timing.at, standing, running) else { return Ok(()) };
        let reason = objections.unclear.as_ref().map(|unclear| unclear.reason.clone());
        let submitted_before = self.submitted();
        self.submit_news(environments::Command::Object(Box::new(objections)).into()).await?;
        if let Some(reason) = reason
            && self.submitted() > submitted_before
        {
            warn!(
                %repository, environment, job = record.maker.job_name(), %reason,
                "a record is not taken for a deployment: see \"Say what deploys\" in the guide to forges"
            );
        }
        Ok(())
    }

    async fn deploy(
        &self,
        name: EnvironmentName,
        subject: Subject,
        url: Option<EnvironmentUrl>,
        timing: Timing,
    ) -> Result<(), RecordError> {
        let (target, timing) = (Target::Commit(subject), Some(timing));
        let deploy =
            environments::Command::Deploy { name: name.clone(), target, url, expected: Expected::Unsaid, timing };
        // Each poll lists old deployments again, and a clock that is ahead must not turn them into errors.
        if !is_news(self.ledger, &self.command(self.ledger.draw_command_id(), deploy.clone().into())) {
            return Ok(());
        }
        let timeline = Timeline::of(&self.ledger.ledger().tenant(self.tenant), &name)?;
        let now = self.ledger.now();
        check_none_ahead(timeline.next_time(now), now).map_err(RecordError::BehindStampAhead)?;
        Ok(self.submit_news(deploy.into()).await?)
    }

    async fn submit_news(&self, body: CommandBody) -> Result<(), KeepError> {
        let command = self.command(self.ledger.draw_command_id(), body);
        if is_news(self.ledger, &command) { self.submit(command).await } else { Ok(()) }
    }

    async fn submit(&self, command: Command) -> Result<(), KeepError> {
        self.submitted.fetch_add(1, Ordering::Relaxed);
        let submitted = match self.backlog {
            Some(backlog) => backlog.submit_or_keep(self.ledger, command, Sender::Forge).await.map(drop),
            None => self.ledger.submit(command).await.map(drop).map_err(KeepError::Submit),
        };
        match submitted {
            // A pull request was merged meanwhile, say. Repeating the command would not help.
            Err(KeepError::Submit(SubmitError::Refused(refusal))) => {
                tracing::debug!(tenant = %self.tenant, %refusal, "the ledger refuses a report of a forge");
                Ok(())
            }
            submitted => submitted,
        }
    }

    fn command(&self, id: CommandId, body: CommandBody) -> Command {
        let actor = Actor::parse(self.forge.name()).expect("it has no control characters");
        Command { tenant: self.tenant.clone(), actor, id, body }
    }
}

const fn check_id(id: u64) -> Result<(), RecordError> {
    if id <= ID_MAX { Ok(()) } else { Err(RecordError::Id) }
}
