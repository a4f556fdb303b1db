//! The steps after the merge: which packages contain a change, and where it runs.

use std::collections::BTreeMap;

use plimsoll_domain::ledger::environments::{Deployment, Environment};
use plimsoll_domain::ledger::packages::Package;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::whereabouts::CommitRef;
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::http::v1::{StepKind, StepState};
use tokio::task::yield_now;

use super::branches::Landing;
use super::change::Change;
use super::lookup::Lookup;
use super::report::{Need, Report};

/// The most packages that are shown: of each name the first that contains the change.
const PACKAGES_MAX: usize = 100;

/// How many deployments of an environment are read to find the first one with the change. This is most of the time of an answer.
const DEPLOYMENTS_MAX: usize = 30;

/// Other tasks run after this many environments.
const ENVIRONMENT_PAGE: usize = 100;

/// Whether the commit of a build has the change. Of the answers of several branches, the first in this order counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Containment {
    Contains,
    Reverted,
    /// It is this many commits older.
    Behind(u64),
    /// It is of the same repository, and on none of the branches that have the change.
    Unknown,
}

/// A change with the branches that it is on.
struct Delivery<'a> {
    lookup: &'a Lookup<'a>,
    commit: Option<CommitRef>,
    package: Option<&'a Package>,
    landings: &'a [Landing],
}

pub(super) async fn add_steps(
    lookup: &Lookup<'_>,
    change: &Change,
    landings: &[Landing],
    report: &mut Report,
) -> Result<(), LedgerError> {
    let delivery = Delivery { lookup, commit: change.commit(), package: change.package.as_ref(), landings };
    if delivery.commit.is_none() && delivery.package.is_none() && landings.is_empty() {
        return Ok(());
    }
    let lacks_package = delivery.add_packages(report).await?;
    let runs_somewhere = delivery.add_environments(report).await?;
    if lacks_package && !runs_somewhere {
        report.wait_for(Need::Package, None, "no package of its repository contains it yet");
    }
    Ok(())
}

impl Delivery<'_> {
    /// `None` if the build is not known to be of the change's repository.
    fn containment(&self, built: &CommitRef) -> Option<Containment> {
        let on_branch = |landing: &Landing| {
            let Landing { repository, line, presence, .. } = landing;
            let Some(at) = built.may_be_in(repository.as_ref()).then(|| line.find(built.digits()))? else {
                return (repository.is_some() && built.repository == *repository).then_some(Containment::Unknown);
            };
            Some(match presence.first().position.number().checked_sub(at.position.number()) {
                _ if presence.is_at(at.position) => Containment::Contains,
                Some(commits) => Containment::Behind(commits),
                None => Containment::Reverted,
            })
        };
        let is_the_change = self.commit.as_ref().is_some_and(|commit| commit.is_same(built));
        is_the_change.then_some(Containment::Contains).or_else(|| self.landings.iter().filter_map(on_branch).min())
    }

    /// Returns whether the repository has packages, and none of them has the change.
    async fn add_packages(&self, report: &mut Report) -> Result<bool, LedgerError> {
        let Lookup { tenant, consensus, indexes, .. } = self.lookup;
        let mut first_by_name = BTreeMap::new();
        let mut has_packages = false;
        for build in indexes.packages.read(consensus, tenant).await?.iter() {
            let containment = self.containment(&build.commit);
            has_packages |= containment.is_some();
            if containment == Some(Containment::Contains) {
                let first = first_by_name.entry(build.name.clone()).or_insert((build.created_by, build.id));
                *first = (build.created_by, build.id).min(*first);
            }
        }
        first_by_name.extend(self.package.map(|asked| (asked.name.clone(), (asked.created_by, asked.id))));
        let mut shown: Vec<_> = first_by_name.into_values().collect();
        shown.sort_unstable();
        for (_, id) in shown.iter().take(PACKAGES_MAX) {
            if let Some(package) = consensus.ledger().package(tenant, *id)? {
                add_package(&package, report);
            }
        }
        Ok(has_packages && shown.is_empty())
    }

    /// Returns whether the change runs in any of them.
    async fn add_environments(&self, report: &mut Report) -> Result<bool, LedgerError> {
        let mut after = None;
        let mut runs_somewhere = false;
        loop {
            let mut page = self.lookup.ledger().environments(self.lookup.tenant, after.as_ref(), ENVIRONMENT_PAGE)?;
            for environment in &page {
                if let Some(containment) = self.of_deployment(&environment.current) {
                    runs_somewhere |= containment == Containment::Contains;
                    self.add_environment(environment, containment, report)?;
                    // Its history may have been read.
                    yield_now().await;
                }
            }
            if page.len() < ENVIRONMENT_PAGE {
                return Ok(runs_somewhere);
            }
            after = page.pop().map(|last| last.name);
            yield_now().await;
        }
    }

    fn of_deployment(&self, deployment: &Deployment) -> Option<Containment> {
        let asked = self.package.and_then(|asked| Some(asked.finalized.as_ref()?.manifest_digest));
        if deployment.package.as_ref().is_some_and(|running| Some(running.manifest_digest) == asked) {
            return Some(Containment::Contains);
        }
        self.containment(&CommitRef::at_end_of(deployment.subject.as_str())?)
    }

    fn add_environment(
        &self,
        environment: &Environment,
        containment: Containment,
        report: &mut Report,
    ) -> Result<(), LedgerError> {
        let Environment { name, current, .. } = environment;
        let commit = CommitRef::at_end_of(current.subject.as_str());
        let runs = format!("it runs {}", commit.as_ref().map_or(current.subject.as_str(), CommitRef::short));
        let (state, need) = match containment {
            Containment::Contains => (StepState::Running, None),
            Containment::Behind(1) => (StepState::Behind, Some((Need::Environment, format!("{runs}, 1 commit older")))),
            Containment::Behind(commits) => {
                (StepState::Behind, Some((Need::Environment, format!("{runs}, {commits} commits older"))))
            }
            Containment::Reverted => {
                (StepState::Reverted, Some((Need::Environment, format!("{runs}, which has the revert"))))
            }
            Containment::Unknown => {
                let queues: Vec<&str> = self.landings.iter().map(|landing| landing.queue.as_str()).collect();
                let reason = format!("{runs}, which is not a known commit of {}", queues.join(" or "));
                (StepState::Unknown, Some((Need::AnotherEnvironment, reason)))
            }
        };
        let (since, message) = match &need {
            Some((need, reason)) => {
                report.wait_for(*need, Some(name.as_str()), reason);
                (None, format!("{name}: {reason}"))
            }
            None => (self.running_since(environment)?, name.to_string()),
        };
        let step = report.add(StepKind::Running, state, since, message);
        step.name = Some(name.to_string());
        step.url = current.url.clone().map(String::from);
        step.reason = need.map(|(_, reason)| reason);
        step.commit = commit.map(|commit| commit.digits().to_owned());
        let package =
            current.package.as_ref().map(|package| (package.id.to_string(), package.manifest_digest.to_string()));
        (step.package_id, step.manifest_digest) = package.unzip();
        step.commits_behind = if let Containment::Behind(commits) = containment { Some(commits) } else { None };
        Ok(())
    }

    /// The time of the first of the latest deployments that all have the change; `None` if there are too many to read.
    fn running_since(&self, environment: &Environment) -> Result<Option<UnixNanos>, LedgerError> {
        let Environment { name, created_by, current, .. } = environment;
        let mut since = current.deployed_at;
        for (count, earlier) in
            self.lookup.ledger().deployments(self.lookup.tenant, name, Some(current.sequence)).enumerate()
        {
            let earlier = earlier?;
            if earlier.sequence < *created_by || self.of_deployment(&earlier) != Some(Containment::Contains) {
                break;
            }
            if count == DEPLOYMENTS_MAX {
                return Ok(None);
            }
            since = earlier.deployed_at;
        }
        Ok(Some(since))
    }
}

fn add_package(package: &Package, report: &mut Report) {
    let digest = package.finalized.as_ref().map(|finalized| finalized.manifest_digest.to_string());
    let (state, at, detail) = match package.finalized.as_ref().zip(digest.as_ref()) {
        Some((finalized, digest)) => (StepState::Finalized, finalized.at, format!("{} {digest:.11}…", package.id)),
        None => (StepState::Open, package.created_at, "is not finalized".to_owned()),
    };
    let step = report.add(StepKind::Packaged, state, Some(at), format!("{} {detail}", package.name));
    step.name = Some(package.name.to_string());
    step.package_id = Some(package.id.to_string());
    step.manifest_digest = digest;
    step.commit = CommitRef::at_end_of(package.subject.as_str()).map(|commit| commit.digits().to_owned());
}
