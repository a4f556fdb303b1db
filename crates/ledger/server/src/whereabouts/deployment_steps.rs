//! The steps after the merge: which packages contain a change, and where it runs.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_conventions::history::{ChangeStatus, Presence, Vertex};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::environments::{Deployment, Environment};
use plimsoll_ledger_domain::packages::Package;
use plimsoll_ledger_domain::validation::ProjectName;
use plimsoll_ledger_domain::whereabouts::CommitRef;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{StepKind, StepState};
use plimsoll_server::http::brief_reads::is_brief;
use tokio::task::yield_now;

use super::answer_builder::{AnswerBuilder, Need, stale};
use super::asked_change::AskedChange;
use super::branch_steps::{self, ChangeOnBranch, project_validation};
use super::explanation::objection;
use super::located_change::{LocatedChange, add_doubt, miss_if_newer};
use super::lookup::Lookup;
use super::verdict::Validation;
use crate::environments::kept_list::{DEPLOYMENTS_MAX, ListedEnvironment};
use crate::environments::order::short_name;
use crate::packages::package_index::Source;

/// The most packages that are shown: of each name, the first package that contains the change.
const PACKAGES_MAX: usize = 100;

/// Other tasks run after this many environments, whose histories may have been read.
const ENVIRONMENTS_AT_ONCE: usize = 8;

/// What is known of the commit of a build.
#[derive(Clone, Copy)]
enum Built<'a, 'b> {
    /// The commit is in the history of a repository that has the change.
    Known(&'b LocatedChange<'a>, Vertex, ChangeStatus),
    /// It is the very commit or package that was asked for, and in no history.
    Same,
    /// It is of the change's repository, whose history lacks it.
    Unknown(&'b LocatedChange<'a>),
}

/// Compares packages and deployments with a change, in the repositories that have it.
struct DeploymentSteps<'a, 'b> {
    lookup: &'b Lookup<'a>,
    commit: Option<CommitRef>,
    package: Option<&'b Package>,
    locations: &'b [LocatedChange<'a>],
    branches: &'b [ChangeOnBranch<'b>],
}

/// The verdict that an environment with a project waits for.
struct ProjectGate<'a> {
    project: &'a ProjectName,
    queue: &'a str,
    validation: Validation,
}

impl ProjectGate<'_> {
    fn reason(&self) -> String {
        let Validation { state, commit, explanation, warning, .. } = &self.validation;
        let warning = warning.as_ref().map(|warning| format!(" ({warning})")).unwrap_or_default();
        match state {
            StepState::Green => format!("{} is green for {}", commit.short(), self.project),
            _ => format!("{}{warning}", explanation.trim_end_matches('.')),
        }
    }
}

/// Adds the steps on branches, and then those of this module. Returns whether a followed repository has the change.
pub(super) async fn add_steps_from_merge(
    lookup: &Lookup<'_>,
    change: &AskedChange,
    answer: &mut AnswerBuilder,
) -> Result<bool, LedgerError> {
    let locations = LocatedChange::all_of(lookup, change).await?;
    let branches = branch_steps::add_steps(lookup, change, &locations, answer).await?;
    if !is_brief() {
        add_steps(lookup, change, &locations, &branches, answer).await?;
    }
    answer.stale_history =
        locations.iter().map(|located| &**located.repository).chain(change.followed(lookup)).find_map(stale);
    Ok(!locations.is_empty())
}

async fn add_steps<'a>(
    lookup: &Lookup<'a>,
    change: &AskedChange,
    locations: &[LocatedChange<'a>],
    branches: &[ChangeOnBranch<'_>],
    answer: &mut AnswerBuilder,
) -> Result<(), LedgerError> {
    let steps =
        DeploymentSteps { lookup, commit: change.commit(), package: change.package.as_ref(), locations, branches };
    if steps.commit.is_none() && steps.package.is_none() && locations.is_empty() {
        return Ok(());
    }
    if steps.add_packages(answer).await? {
        answer.wait_for(Need::Package, None, "no package of its repository contains it yet");
    }
    steps.add_environments(answer).await
}

impl Built<'_, '_> {
    fn has_change(self) -> bool {
        match self {
            Self::Known(.., status) => status.presence == Presence::Present,
            Self::Same => true,
            Self::Unknown(_) => false,
        }
    }
}

impl<'a, 'b> DeploymentSteps<'a, 'b> {
    /// `None` if the build is not known to be of the change's repository.
    fn built_from(&self, source: &Source) -> Option<Built<'a, 'b>> {
        let repositories = self.lookup.environments.repositories;
        let is_named = |located: &&LocatedChange<'_>| source.names(repositories, located.repository);
        let known = self.locations.iter().find_map(|located| {
            let commit = source.commit_in(repositories, located.repository, &located.history)?;
            Some(Built::Known(located, commit, located.containment.at(commit)))
        });
        let is_same = matches!((source, &self.commit), (Source::Commit(built), Some(own)) if own.is_same(built));
        known.or(is_same.then_some(Built::Same)).or_else(|| self.locations.iter().find(is_named).map(Built::Unknown))
    }

    /// Returns whether the repository has packages, and none of them has the change.
    async fn add_packages(&self, answer: &mut AnswerBuilder) -> Result<bool, LedgerError> {
        let Lookup { tenant, consensus, indexes, .. } = self.lookup;
        let mut first_by_name = BTreeMap::new();
        let mut has_packages = false;
        for build in indexes.packages.read(consensus, tenant).await?.iter() {
            let built = self.built_from(&build.source);
            has_packages |= built.is_some();
            if built.is_some_and(Built::has_change) {
                let first = first_by_name.entry(build.name.clone()).or_insert((build.created_by, build.id));
                *first = (build.created_by, build.id).min(*first);
            }
        }
        first_by_name.extend(self.package.map(|asked| (asked.name.clone(), (asked.created_by, asked.id))));
        let mut shown: Vec<_> = first_by_name.into_values().collect();
        shown.sort_unstable();
        for (_, id) in shown.iter().take(PACKAGES_MAX) {
            if let Some(package) = consensus.ledger().package(tenant, *id)? {
                add_package(&package, answer);
            }
        }
        Ok(has_packages && shown.is_empty())
    }

    async fn add_environments(&self, answer: &mut AnswerBuilder) -> Result<(), LedgerError> {
        for some in self.lookup.deployed().await?.chunks(ENVIRONMENTS_AT_ONCE) {
            for listed @ ListedEnvironment { environment, source, .. } in some {
                if let Some(built) = self.of_deployment(&environment.current, source.as_ref()) {
                    let gate = if built.has_change() { None } else { self.gate_of(environment).await? };
                    self.add_environment(listed, built, gate.as_ref(), answer)?;
                }
            }
            yield_now().await;
        }
        Ok(())
    }

    async fn gate_of(&self, environment: &Environment) -> Result<Option<ProjectGate<'_>>, LedgerError> {
        let Some(project) = self.lookup.environments.project_of(environment) else { return Ok(None) };
        let found = project_validation(self.branches, project).await?;
        Ok(found.map(|(queue, validation)| ProjectGate { project, queue, validation }))
    }

    fn of_deployment(&self, deployment: &Deployment, source: Option<&Source>) -> Option<Built<'a, 'b>> {
        let built = source.and_then(|source| self.built_from(source));
        let asked = self.package.and_then(|asked| Some(asked.finalized.as_ref()?.manifest_digest));
        let is_asked = deployment.package.as_ref().is_some_and(|running| Some(running.manifest_digest) == asked);
        if is_asked && !built.is_some_and(Built::has_change) { Some(Built::Same) } else { built }
    }

    fn add_environment(
        &self,
        listed: &ListedEnvironment,
        built: Built<'a, 'b>,
        gate: Option<&ProjectGate<'_>>,
        answer: &mut AnswerBuilder,
    ) -> Result<(), LedgerError> {
        let Environment { name, current, .. } = &listed.environment;
        let commit = if let Some(Source::Commit(commit)) = &listed.source { Some(commit) } else { None };
        let (tag, behind) = match built {
            Built::Known(located, at, _) => (located.history.release_name(at), commits_behind(located, at)),
            Built::Same | Built::Unknown(_) => (None, None),
        };
        let runs = tag.or(commit.map(CommitRef::short)).unwrap_or(current.subject.as_str());
        let (state, lack) = match (built, behind) {
            _ if built.has_change() => (StepState::Running, None),
            (Built::Known(located, _, status), _) if status.presence == Presence::Reverted => {
                let by = located.evidence(status).map_or_else(|| "reverted".to_owned(), |evidence| evidence.message);
                (StepState::Reverted, Some((Need::Environment, format!("where it is {by}"))))
            }
            (_, Some(1)) => (StepState::Behind, Some((Need::Environment, "1 commit older".to_owned()))),
            (_, Some(commits)) => (StepState::Behind, Some((Need::Environment, format!("{commits} commits older")))),
            (Built::Unknown(located), _) => {
                miss_if_newer(self.lookup, located.repository, current.deployed_at);
                (StepState::Unknown, Some((Need::AnotherEnvironment, "which no branch or tag has".to_owned())))
            }
            _ => (StepState::Behind, Some((Need::AnotherEnvironment, "which does not have it".to_owned()))),
        };
        let verdict = gate.map(|gate| format!("; {}", gate.reason())).unwrap_or_default();
        let reason = lack.as_ref().map(|(_, words)| format!("it runs {runs}, {words}{verdict}"));
        if let Some(closed) = gate.filter(|gate| gate.validation.state != StepState::Green) {
            answer.wait_for(Need::ProjectValidation, Some(closed.queue), &closed.reason());
        }
        if let Some(((need, _), reason)) = lack.as_ref().zip(reason.as_ref()) {
            answer.wait_for(*need, Some(name.as_str()), reason);
        }
        let since = if reason.is_none() { self.running_since(listed)? } else { None };
        let message = reason.as_deref().or(tag).map_or_else(|| name.to_string(), |detail| format!("{name}: {detail}"));
        let step = answer.add(StepKind::Running, state, since, message);
        step.name = Some(name.to_string());
        step.url = current.url.clone().map(String::from);
        step.reason = reason;
        step.tag = tag.map(str::to_owned);
        step.commits_behind = behind;
        step.commit = commit.map(|commit| commit.digits().to_owned());
        step.project = gate.map(|gate| gate.project.to_string());
        step.project_state = gate.map(|gate| gate.validation.state.to_string());
        step.short_name = short_name(&listed.environment).map(String::from);
        step.package_id = current.package.as_ref().map(|package| package.id.to_string());
        step.manifest_digest = current.package.as_ref().map(|package| package.manifest_digest.to_string());
        match built {
            Built::Known(located, at, status) if state != StepState::Reverted => located.explain(step, status, at),
            // The message names the revert already.
            Built::Known(located, at, status) => {
                step.evidence = located.evidence(status);
                located.add_doubt(step, status, at);
            }
            Built::Same | Built::Unknown(_) => {}
        }
        let doubt = self.lookup.environments.objections(name)?.and_then(|all| match built {
            Built::Known(located, at, _) => objection(&located.history, &all, &located.containment, at),
            Built::Same => all.withdrawn.or(all.unclear).map(|one| one.reason.to_string()),
            Built::Unknown(_) => None,
        });
        add_doubt(step, doubt);
        Ok(())
    }

    /// The time of the first of the latest deployments that all have the change; `None` if there are too many to read.
    fn running_since(&self, listed: &ListedEnvironment) -> Result<Option<UnixNanos>, LedgerError> {
        let Environment { created_by, current, .. } = &listed.environment;
        let mut since = current.deployed_at;
        for (count, earlier) in listed.earlier(&self.lookup.environments)?.iter().enumerate() {
            let built = self.of_deployment(earlier, Source::of(earlier.subject.as_str()).as_ref());
            if earlier.sequence < *created_by || !built.is_some_and(Built::has_change) {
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

/// How far a commit is before the first commit with the change, on the first-parent line of a queue, of the default branch, or else of the
/// change itself.
fn commits_behind(located: &LocatedChange<'_>, commit: Vertex) -> Option<u64> {
    let LocatedChange { history, heads, containment, .. } = located;
    if containment.at(commit).presence != Presence::Absent {
        return None;
    }
    let of_queues = heads.iter().flatten().filter_map(|head| history.find(head.as_str()));
    let default = history.default_branch().and_then(|name| history.branches().get(name)).copied();
    let first_turns = of_queues.chain(default).filter_map(|head| Some(containment.turns(head).first()?.0));
    let turns: BTreeSet<Vertex> = first_turns.collect();
    let distance = |turn: Vertex| history.distance(commit, turn);
    turns.into_iter().filter_map(distance).min().or_else(|| distance(containment.origin))
}

fn add_package(package: &Package, answer: &mut AnswerBuilder) {
    let digest = package.finalized.as_ref().map(|finalized| finalized.manifest_digest.to_string());
    let (state, at, detail) = match package.finalized.as_ref().zip(digest.as_ref()) {
        Some((finalized, digest)) => (StepState::Finalized, finalized.at, format!("{} {digest:.11}…", package.id)),
        None => (StepState::Open, package.created_at, "is not finalized".to_owned()),
    };
    let step = answer.add(StepKind::Packaged, state, Some(at), format!("{} {detail}", package.name));
    step.name = Some(package.name.to_string());
    step.package_id = Some(package.id.to_string());
    step.manifest_digest = digest;
    step.commit = CommitRef::at_end_of(package.subject.as_str()).map(|commit| commit.digits().to_owned());
}
