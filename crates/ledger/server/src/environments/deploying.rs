//! Takes the report of a deployment: finds out what runs, gives it its time, and submits it or keeps it for later.

use std::sync::Arc;

use plimsoll_domain::digest::Digest;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::environments::{
    Command, Effect, Environment, EnvironmentName, EnvironmentUrl, Event, Source, Target,
};
use plimsoll_ledger_domain::packages::{PackageId, Subject};
use plimsoll_ledger_domain::whereabouts::{CommitRef, ImageRef, RepositoryName};
use plimsoll_ledger_domain::{self as ledger, CommandId, EventBody, Expected, Key, Refusal, Row, Rows as _, Sequence};
use plimsoll_ledger_storage::{LedgerError, unfoldable};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_storage::error::{Fence, WriteError};
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::displacement::{Build, Service, Services};
use super::reported_commit::{ReportedCommit, candidates, why_unlinked};
use super::reported_image::{Link, link, namesake};
use super::state::AllEnvironments;
use super::view::Environments;
use crate::ledger::errors::{refusal_error, submit_error};
use crate::ledger::requests::Writing;
use crate::reports::backlog::{Attempt, KeepError, Sender, Submitted, with_quorum};
use crate::reports::fields::{SenderTime, web_link};
use crate::repositories::followed::{Followed, WAIT_MAX};

/// One request to `PUT /environments/{name}`.
pub(super) struct Deploying<'a> {
    pub(super) all: &'a AllEnvironments,
    pub(super) writing: &'a Writing,
    pub(super) name: EnvironmentName,
    pub(super) expected: Expected,
    /// Whether the report may wait in the backlog.
    pub(super) may_wait: bool,
}

impl Deploying<'_> {
    pub(super) async fn run(&self, mut report: v1::DeploymentReport) -> Result<v1::DeploymentReceipt, ApiError> {
        self.check_new_name()?;
        let parse_url = |text: &str| EnvironmentUrl::parse(web_link("url", text)?).map_err(|rule| invalid("url", rule));
        let url = report.url.as_deref().map(parse_url).transpose()?;
        let time = self.time(report.deployed_at.take().as_deref())?;
        let may_displace = report.replace_repository;
        let (target, unlinked) = self.target(report).await?;
        if !may_displace {
            self.check_same_service(&target)?;
        }
        let untimed =
            Command::Deploy { name: self.name.clone(), target, url, expected: self.expected.clone(), timing: None };
        let submitted = self.submit(untimed, time).await?;
        self.receipt(submitted, unlinked).await
    }

    fn environments(&self) -> Result<Environments<'_>, LedgerError> {
        self.all.of(&self.writing.ledger, &self.writing.tenant)
    }

    /// A stray space would make a second environment that looks like the first. One that is stored under such a name stays reachable.
    fn check_new_name(&self) -> Result<(), ApiError> {
        let is_blank = |letter: char| letter.is_whitespace() || matches!(letter, '\u{200b}' | '\u{2060}' | '\u{feff}');
        if self.name.as_str() != self.name.as_str().trim_matches(is_blank)
            && self.environments()?.get(&self.name)?.is_none()
        {
            return Err(invalid("name", "must not begin or end with white space"));
        }
        Ok(())
    }

    fn check_same_service(&self, target: &Target) -> Result<(), ApiError> {
        let Writing { ledger, tenant, .. } = self.writing;
        let reported = match target {
            Target::Commit(subject) => Some(subject.clone()),
            Target::Package(id) => ledger.ledger().package(tenant, *id)?.map(|package| package.subject),
        };
        let Some((environment, reported)) = self.environments()?.get(&self.name)?.zip(reported) else { return Ok(()) };
        let services =
            Services { repositories: &self.all.repositories, tenant, configured: self.configured_repository() };
        let running =
            Build { subject: &environment.current.subject, is_package: environment.current.package.is_some() };
        let reported = Build { subject: &reported, is_package: matches!(target, Target::Package(_)) };
        let Some([old, new]) = services.conflict(running, reported) else { return Ok(()) };
        let advice = match (&old, &new) {
            (Service::Repository(_), Service::Image(_)) => {
                format!(". If the image is built from {old}, set `repository` in [[environments]]")
            }
            _ => String::new(),
        };
        let detail = format!(
            "{} runs {old}, and this report is of {new}: give each service its own environment. To replace {old}, add \
             --replace-repository, or replace_repository in the API{advice}",
            self.name
        );
        Err(ApiError::new(Kind::InvalidField, detail).in_field("replace_repository"))
    }

    /// A report that may wait needs a time, also if its sender has given none. If this node's clock is wrong, the leader gives it one.
    fn time(&self, claimed: Option<&str>) -> Result<Option<SenderTime>, ApiError> {
        let is_clock_wrong = self.writing.is_clock_wrong();
        if claimed.is_none() && (!self.may_wait || is_clock_wrong) {
            return Ok(None);
        }
        if is_clock_wrong {
            return Err(WriteError::Fenced(Fence::Clock).into());
        }
        let now = self.writing.ledger.now();
        let arrival = self.environments()?.timeline(&self.name)?.next_time(now);
        SenderTime::parse("deployed_at", claimed, arrival, now).map(Some)
    }

    /// What runs, and why an image is not linked to a commit.
    async fn target(&self, report: v1::DeploymentReport) -> Result<(Target, Option<String>), ApiError> {
        let target = match (report.package_id, report.manifest_digest, report.commit, report.image) {
            (Some(id), None, None, None) => Target::Package(id.parse().map_err(|rule| invalid("package_id", rule))?),
            (None, Some(digest), None, None) => {
                let digest: Digest = digest.parse().map_err(|rule| invalid("manifest_digest", rule))?;
                Target::Package(self.package_with(&digest).await?.ok_or_else(|| refusal_error(Refusal::NoSuchPackage))?)
            }
            (None, None, Some(commit), None) => self.target_of_commit(&commit).await?,
            (None, None, None, Some(image)) => return self.target_of_image(image.trim()).await,
            _ => {
                return Err(ApiError::new(
                    Kind::InvalidField,
                    "give exactly one of package_id, manifest_digest, commit and image",
                ));
            }
        };
        Ok((target, None))
    }

    async fn target_of_commit(&self, text: &str) -> Result<Target, ApiError> {
        // A digest without its prefix looks like a commit of a repository that uses SHA-256.
        if let Some(named) = CommitRef::parse(text)
            && let Ok(digest) = format!("blake3:{}", named.digits()).parse()
            && let Some(id) = self.package_with(&digest).await?
        {
            return Ok(Target::Package(id));
        }
        let reported = ReportedCommit::parse(&self.all.repositories, &self.writing.tenant, self.candidates(), text)?;
        // The same text may have meant another commit the first time: tags move, and nodes fetch them at different times.
        Ok(Target::Commit(match self.first_subject().await?.filter(|first| reported.was_stored_as(first)) {
            Some(first) => first,
            None => reported.subject().await?,
        }))
    }

    async fn target_of_image(&self, text: &str) -> Result<(Target, Option<String>), ApiError> {
        let image =
            ImageRef::parse(text).ok_or_else(|| invalid("image", "must be one image, such as acme/web:v1.4.2"))?;
        let own = match self.configured_repository() {
            Some(_) => self.candidates().first(),
            None => namesake(image, self.candidates()),
        };
        Ok(match link(image, self.candidates(), own).await? {
            Link::To(commit) => (self.target_of_commit(&commit).await?, None),
            Link::Missing(cause) => {
                (Target::Commit(Subject::parse(text).map_err(|rule| invalid("image", rule))?), Some(cause))
            }
        })
    }

    fn candidates(&self) -> &[Arc<Followed>] {
        candidates(&self.all.repositories, &self.writing.tenant, self.configured_repository())
    }

    fn configured_repository(&self) -> Option<&RepositoryName> {
        self.all.configured.get(&self.writing.tenant, &self.name)?.repository.as_ref()
    }

    async fn package_with(&self, manifest: &Digest) -> Result<Option<PackageId>, ApiError> {
        // The package may have been pushed a moment ago in another region.
        self.catch_up().await.map_err(submit_error)?;
        Ok(self.writing.ledger.ledger().package_by_manifest(&self.writing.tenant, manifest)?)
    }

    /// The subject of the first report with this idempotency key, which another node may have taken.
    async fn first_subject(&self) -> Result<Option<Subject>, ApiError> {
        if matches!(self.writing.id, CommandId::Given(_)) {
            self.catch_up().await.map_err(submit_error)?;
        }
        let first = self.own_event(&self.environments()?)?;
        Ok(first.as_ref().and_then(Event::deployment).map(|deployment| deployment.subject.clone()))
    }

    async fn catch_up(&self) -> Result<(), SubmitError> {
        let catching_up = self.writing.ledger.catch_up_with_latest();
        if self.may_wait { with_quorum(&self.writing.ledger, catching_up).await.map(drop) } else { catching_up.await }
    }

    async fn submit(&self, untimed: Command, time: Option<SenderTime>) -> Result<Submitted, ApiError> {
        let Writing { ledger, tenant, actor, id, .. } = self.writing;
        let Some(SenderTime { at, claimed }) = time else {
            return self.writing.submit(untimed).await.map(Submitted::Recorded);
        };
        let timed = untimed.timed(Source::Job, at, claimed);
        if !self.may_wait {
            return self.writing.submit(timed).await.map(Submitted::Recorded);
        }
        let waiting = self.all.reports.backlog.of(tenant);
        let command = ledger::Command {
            tenant: tenant.clone(),
            actor: actor.clone(),
            id: id.clone(),
            body: timed.clone().into(),
        };
        let backlog = &self.all.reports.backlog;
        // A retry must not give a report in the backlog a later time.
        let attempt = if waiting.iter().any(|kept| kept.id == *id) {
            Attempt::NoQuorum
        } else {
            with_quorum(ledger, self.writing.try_to_submit(timed)).await.map_err(submit_error)?
        };
        let kept = match attempt {
            Attempt::Done(by) => Ok(Submitted::Recorded(by)),
            Attempt::NoQuorum => backlog.keep(ledger, command, Sender::Job).await,
            Attempt::Unanswered => backlog.keep_unanswered(ledger, command, Sender::Job).await,
        };
        kept.map_err(|error| match error {
            KeepError::Submit(error) => self.writing.api_error(error),
            error => error.into(),
        })
    }

    /// The environment as the report has left it, so that a retry gets the first answer.
    async fn receipt(&self, submitted: Submitted, unlinked: Option<String>) -> Result<v1::DeploymentReceipt, ApiError> {
        let environments = self.environments()?;
        let event = match submitted {
            Submitted::Recorded(by) => self.event(by)?,
            Submitted::Kept => self.own_event(&environments)?,
        };
        let (reported, environment, current) = match event {
            Some(Event::Deployed(environment)) => (environment.current.clone(), Some(*environment), true),
            Some(Event::Reported(_, reported)) if self.was_known(submitted)? => {
                let (known, now) = (reported.deployment, environments.get(&self.name)?);
                let runs =
                    now.as_ref().is_some_and(|now| now.current.is_same(&known) && now.current.place() <= known.place());
                (known, now, runs)
            }
            Some(Event::Reported(effect, reported)) => {
                (reported.deployment, reported.environment, effect != Effect::Late)
            }
            // The quorum has come back this moment, and has not recorded the report as a new one. A retry gets its answer.
            Some(Event::Deleted(..) | Event::Objected(_)) | None => {
                return Err(self.writing.api_error(SubmitError::OutcomeUnknown));
            }
        };
        let is_kept = submitted == Submitted::Kept;
        let deadline = if is_kept { Instant::now() } else { Instant::now() + WAIT_MAX };
        let warning = match unlinked {
            Some(cause) => Some(cause),
            None => why_unlinked(&self.all.repositories, &self.writing.tenant, &reported.subject, deadline).await,
        };
        let deleted = || Environment {
            name: self.name.clone(),
            created_by: reported.sequence,
            current: reported,
            retained: Vec::new(),
        };
        let mut environment =
            environments.environment_json(&environment.unwrap_or_else(deleted), &environments.epochs()?)?;
        environment.current.pending = is_kept;
        Ok(v1::DeploymentReceipt { environment, current, warning })
    }

    /// Whether another request has brought the same report. Much may have happened since.
    fn was_known(&self, submitted: Submitted) -> Result<bool, LedgerError> {
        let Submitted::Recorded(by) = submitted else { return Ok(false) };
        let origin = self.writing.ledger.ledger().tenant(&self.writing.tenant).origin(by)?;
        Ok(origin.is_some_and(|origin| origin.command != self.writing.id))
    }

    /// The event that answers this request's idempotency key, in the backlog or in the ledger.
    fn own_event(&self, environments: &Environments<'_>) -> Result<Option<Event>, LedgerError> {
        let Writing { ledger, tenant, id, .. } = self.writing;
        match ledger.ledger().tenant(tenant).row(&Key::Answer(id.clone()))? {
            Some(Row::Answer(_, answer)) => self.event(answer.by),
            _ => Ok(environments.pending_event(id).cloned()),
        }
    }

    fn event(&self, sequence: Sequence) -> Result<Option<Event>, LedgerError> {
        let recorded = self.writing.ledger.ledger().event(&self.writing.tenant, sequence)?;
        match recorded.map(|recorded| recorded.event().map_err(unfoldable)).transpose()?.map(|event| event.body) {
            Some(EventBody::Environments(event)) => Ok(Some(event)),
            _ => Ok(None),
        }
    }
}
