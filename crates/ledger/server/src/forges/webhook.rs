//! What the webhooks of all forges share: authentication, the way from a report to its repository, and the health of the source.
//!
//! Gitea waits five seconds for an answer, and GitLab disables a hook that gets errors. So a delivery waits for git and for the ledger
//! only briefly, and its commands are submitted side by side.

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_server::http::concurrency_limits::Permit;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{MediaType, check_media_type, read_up_to};
use plimsoll_server::http::secret::Secret;
use plimsoll_server::http::signature::{Signature, is_signed};
use plimsoll_server::{parameters, problems};
use plimsoll_wire::http::v1::SourceKind;
use plimsoll_wire::problem::Kind;
use serde::Deserialize;
use tokio::time::{Instant, timeout};

use super::deployments::fetch_for;
use super::gitlab;
use super::listing::Listing;
use super::recorder::{RecordError, Recorder, Relevance, relevance};
use super::report::{Check, Deployment, Maker, Report};
use super::standing::{Standing, standing};
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::forges::state::Forges;
use crate::ledger::requests::ledger_of;
use crate::reports::sources::SourceHealth;
use crate::repositories::followed::Followed;
use crate::validation::ingest::refresh;
use crate::validation::queue_handle::QueueHandle;

problems! {
    pub(super) OfDelivery with JSON_BODY: NoSuchRoute, LedgerNotFormed, UpgradeNeeded, NoMajority, ClockFenced, DiskFull, ProductUnavailable;
}

/// GitHub and GitLab cap their payloads at this.
const BODY_BYTES_MAX: usize = 25 << 20;

/// How long a push waits for git.
const PUSH_WAIT_MAX: Duration = Duration::from_secs(3);

/// How long a status or a deployment waits for git. It may then wait two seconds for the ledger.
const STATUS_WAIT_MAX: Duration = Duration::from_secs(1);

/// The same for a deployment that no poll will find. GitHub and GitLab give a delivery ten seconds.
const LAST_CHANCE_WAIT_MAX: Duration = Duration::from_secs(5);

/// How long a deployment at GitLab waits for the API to name its job.
const JOB_WAIT_MAX: Duration = Duration::from_secs(2);

parameters! {
    pub(super) struct TenantPath in Path {
        /// The tenant whose secret signs the delivery.
        #[param(value_type = String)]
        tenant: TenantId = TenantId::parse,
    }
}

/// A tenant's webhook for one forge.
pub(super) struct Webhook<'a> {
    forges: &'a Forges,
    tenant: &'a TenantId,
    forge: Forge,
    secrets: Vec<&'a Secret>,
    health: Arc<SourceHealth>,
}

/// Makes the configured webhooks show in the status before their first delivery, and also the checks that no forge can report.
pub(crate) fn register(forges: &Forges) {
    for followed in forges.repositories.all().filter(|followed| followed.settings.forge.is_none()) {
        let tenant = &followed.settings.tenant;
        let has_webhook =
            Forge::ALL.into_iter().flat_map(|forge| secrets(forges, forge)).any(|(owner, _)| owner == tenant);
        for queue in followed.queues.iter().filter(|queue| !has_webhook && !queue.settings.checks.is_empty()) {
            let health = forges.reports.sources.get(tenant, SourceKind::Poll, queue.settings.name.as_str());
            health.failed(
                "no forge reports the checks of this queue: set `forge` for its repository in [[repositories]]",
            );
        }
    }
    for forge in Forge::ALL {
        for (tenant, _) in secrets(forges, forge) {
            forges.reports.sources.get(tenant, SourceKind::Webhook, forge.name());
        }
    }
}

impl<'a> Webhook<'a> {
    pub(super) fn of(forges: &'a Forges, tenant: &'a TenantId, forge: Forge) -> Result<Self, ApiError> {
        let own = secrets(forges, forge).iter().filter(|(owner, _)| owner == tenant);
        let secrets: Vec<&Secret> = own.map(|(_, secret)| secret).collect();
        let name = forge.name();
        if secrets.is_empty() {
            let detail = format!("this node accepts no webhooks for the tenant: {name}_secrets has no secret for it");
            return Err(ApiError::new(Kind::NoSuchRoute, detail));
        }
        Ok(Self {
            forges,
            tenant,
            forge,
            secrets,
            health: forges.reports.sources.get(tenant, SourceKind::Webhook, name),
        })
    }

    /// The whole body, if it is signed as GitHub and Gitea do it.
    pub(super) async fn read_hub_signed(&self, headers: &HeaderMap, body: Body) -> Result<Bytes, ApiError> {
        let signature = headers.get("x-hub-signature-256").and_then(|value| Signature::parse(value.as_bytes()));
        let signature =
            signature.ok_or_else(|| self.unsigned("the header X-Hub-Signature-256 must be `sha256=` and 64 digits"))?;
        self.read(headers, body, |secret, body| is_signed(secret, body, &signature)).await
    }

    /// The whole body, if it is authentic under one of the tenant's secrets.
    pub(super) async fn read(
        &self,
        headers: &HeaderMap,
        body: Body,
        is_authentic: impl Fn(&Secret, &[u8]) -> bool,
    ) -> Result<Bytes, ApiError> {
        check_media_type(headers, MediaType::Json)
            .inspect_err(|_| self.health.failed("the content type of the webhook must be application/json"))?;
        // The signature can be checked only once the body is there.
        let body =
            read_up_to(BODY_BYTES_MAX, self.forges.app.requests.body_memory.of_anonymous(), headers, body).await?;
        if self.secrets.iter().any(|secret| is_authentic(secret, &body)) {
            return Ok(body);
        }
        let detail = format!("the body is not signed with the tenant's secret in {}_secrets", self.forge.name());
        Err(self.unsigned(&detail))
    }

    pub(super) fn unsigned(&self, detail: &str) -> ApiError {
        self.health.failed(detail);
        let challenge = HeaderValue::from_static("Hub-Signature realm=\"plimsoll\"");
        ApiError::new(Kind::Unauthenticated, detail).header(header::WWW_AUTHENTICATE, challenge)
    }

    /// Records a report about the repository that the forge calls `path`.
    pub(super) async fn record(&self, path: &str, report: Report) -> Result<(), ApiError> {
        let _permit = self.permit()?;
        match (report, self.repository(&RepositoryName::new(path))) {
            // Directives name pull requests of any repository.
            (Report::PullRequest(pull_request), _) => _ = self.recorder()?.pull_request(&pull_request).await?,
            (_, None) => {}
            (Report::Push { moved }, Some(followed)) => {
                followed.pushed();
                let queues = followed.queues.iter().filter(|queue| moved == Some(queue.settings.branch_ref()));
                join_all(queues.map(|queue| read_branch(queue, PUSH_WAIT_MAX))).await;
            }
            (Report::Check(check), Some(followed)) => {
                if !(check.needs_listing && is_polled(followed)) {
                    try_join_all(followed.queues.iter().map(|queue| self.record_check(queue, &check))).await?;
                }
            }
            (Report::Deployment(record), Some(followed)) => self.record_deployment(followed, record).await?,
        }
        Ok(())
    }

    /// Answers an authentic delivery, and notes how it went.
    pub(super) fn answer(&self, outcome: Result<(), ApiError>) -> Result<StatusCode, ApiError> {
        match &outcome {
            Ok(()) => self.health.delivered(self.forges.app.clock.time()),
            // The detail may quote the body, so only the sender gets it.
            Err(error) => self.health.failed(format!("a delivery was answered with {}", error.kind().name())),
        }
        outcome.map(|()| StatusCode::NO_CONTENT)
    }

    pub(super) fn recorder(&self) -> Result<Recorder<'a>, ApiError> {
        Ok(Recorder::new(ledger_of(&self.forges.app)?, self.tenant, self.forge)
            .with_backlog(&self.forges.reports.backlog))
    }

    pub(super) fn permit(&self) -> Result<Permit, ApiError> {
        self.forges.app.requests.limits.ledger_writes.acquire_for(self.tenant)
    }

    async fn record_check(&self, queue: &Arc<QueueHandle>, check: &Check) -> Result<(), ApiError> {
        if relevance(queue, check).await? == Relevance::OffTheLine {
            // The check may have overtaken the push of its commit.
            read_branch(queue, STATUS_WAIT_MAX).await;
        }
        Ok(self.recorder()?.check(queue, check, &queue.settings.checks).await?)
    }

    async fn record_deployment(&self, followed: &Followed, mut record: Deployment) -> Result<(), ApiError> {
        let Some(options) = followed.settings.forge.as_ref().filter(|options| options.counts(&record.environment))
        else {
            return Ok(());
        };
        let lacks_job = self.forge == Forge::Gitlab && matches!(record.maker, Maker::UnknownJob);
        if lacks_job && let Some(maker) = self.ask_gitlab_for_job(options, &record).await {
            record.maker = maker;
        }
        let standing = if is_polled(followed) {
            fetch_for(followed, options, slice::from_ref(&record), STATUS_WAIT_MAX).await;
            standing(followed, options, &record)
        } else {
            final_standing(followed, options, &record).await
        };
        if lacks_job && matches!(standing, Standing::OfUnknownJob) {
            // So the doubt ends when a poll finds that the record is a deployment.
            record.at = record.at.before(gitlab::deployments::DELIVERED_AFTER_MAX);
        }
        Ok(self.recorder()?.deployment(followed, &record, standing).await?)
    }

    /// `None` if GitLab does not answer in time.
    async fn ask_gitlab_for_job(&self, options: &ForgeOptions, record: &Deployment) -> Option<Maker> {
        let client = self.forges.client(self.tenant, &options.account, self.forges.dialer.as_ref()?);
        let mut listing = Listing::new(&client, options.path.as_str());
        timeout(JOB_WAIT_MAX, gitlab::deployments::maker_of(&mut listing, record.id.number)).await.ok()?.ok()
    }

    /// A repository that is connected to one forge ignores its namesake at another.
    fn repository(&self, path: &RepositoryName) -> Option<&'a Arc<Followed>> {
        self.forges.repositories.of(self.tenant).iter().find(|followed| match &followed.settings.forge {
            Some(options) => options.account.forge == self.forge && options.path == *path,
            None => {
                let mut of_queues = followed.queues.iter().filter_map(|queue| queue.settings.repository.as_deref());
                followed.name.as_ref() == Some(path) || of_queues.any(|name| RepositoryName::new(name) == *path)
            }
        })
    }
}

/// Whether a poll will find what a delivery does not prove.
fn is_polled(followed: &Followed) -> bool {
    followed.settings.forge.as_ref().is_some_and(|options| options.poll.is_some())
}

/// The standing of a deployment that no poll will judge later.
async fn final_standing(followed: &Followed, options: &ForgeOptions, record: &Deployment) -> Standing {
    if matches!(standing(followed, options, record), Standing::AwaitsGit) {
        // This is the last chance, so the rate limit of fetches must not hold it back.
        followed.fetch_now(Instant::now() + LAST_CHANCE_WAIT_MAX).await;
    }
    match standing(followed, options, record) {
        Standing::AwaitsGit => Standing::OffTheBranches,
        standing => standing,
    }
}

/// Git continues to read the branch after `wait_max`. The queue shows any error, as the forge could do nothing about it.
async fn read_branch(queue: &Arc<QueueHandle>, wait_max: Duration) {
    drop(timeout(wait_max, refresh(queue)).await);
}

fn secrets(forges: &Forges, forge: Forge) -> &[(TenantId, Secret)] {
    match forge {
        Forge::Github => &forges.github.secrets,
        Forge::Gitlab => &forges.secrets.gitlab,
        Forge::Gitea => &forges.secrets.gitea,
    }
}

pub(super) fn event_name<'a>(headers: &'a HeaderMap, header: &str) -> Result<&'a str, ApiError> {
    let name = headers.get(header).ok_or_else(|| ApiError::bad_request(header, "must name the event"))?;
    Ok(name.to_str().unwrap_or_default())
}

/// A push at GitLab or Gitea.
#[derive(Deserialize)]
pub(super) struct PushEvent {
    r#ref: String,
    /// The new head; all zeros if the ref was deleted.
    after: String,
}

impl PushEvent {
    pub(super) fn report(self) -> Report {
        Report::Push { moved: self.after.contains(|digit| digit != '0').then_some(self.r#ref) }
    }
}

impl From<RecordError> for ApiError {
    fn from(error: RecordError) -> Self {
        match error {
            RecordError::Read(error) => error.into(),
            RecordError::Write(error) => error.into(),
            RecordError::BehindStampAhead(error) => error.into(),
            RecordError::Future(_) | RecordError::Name | RecordError::Id => {
                Self::new(Kind::InvalidField, error.to_string())
            }
        }
    }
}
