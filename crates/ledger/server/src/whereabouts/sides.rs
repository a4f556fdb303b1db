//! Finds the commit that one side of a comparison names: an environment first, then `green`, a tag, a branch, or a commit.

use std::iter;
use std::sync::Arc;

use plimsoll_conventions::history::Vertex;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::environments::{Deployment, Environment, EnvironmentName, Objections};
use plimsoll_ledger_domain::validation::ProjectName;
use plimsoll_ledger_domain::whereabouts::{CommitRef, EnvironmentPrefix, TagRef};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{ComparisonSide, SideKind};

use super::comparison::Comparer;
use crate::environments::kept_list::{DEPLOYMENTS_MAX, ListedEnvironment};
use crate::environments::view::Environments;

/// The kinds of sides, in the order in which a name is tried.
const KINDS: [SideKind; 5] =
    [SideKind::Environment, SideKind::Green, SideKind::Tag, SideKind::Branch, SideKind::Commit];

#[derive(Debug, Clone)]
pub(crate) struct Side {
    pub(crate) kind: SideKind,
    pub(crate) name: String,
    pub(crate) commit: Vertex,
}

/// A deployment of a known commit.
pub(crate) struct DeployedCommit {
    pub(crate) sequence: Sequence,
    pub(crate) at: UnixNanos,
    pub(crate) commit: Vertex,
}

/// The sides within one repository.
pub(crate) struct Sides<'a> {
    pub(crate) comparer: &'a Comparer,
    pub(crate) environments: &'a Environments<'a>,
}

impl Sides<'_> {
    /// A prefix such as `tag:` chooses the kind, and `green:web/main` the queue.
    pub(crate) async fn find(&self, text: &str) -> Result<Option<Side>, LedgerError> {
        let (chosen, name) = split_kind(text);
        let history = &self.comparer.history;
        let in_git = self.without_repository(name);
        for kind in KINDS.into_iter().filter(|kind| chosen.is_none_or(|chosen| chosen == *kind)) {
            let commit = match kind {
                SideKind::Environment => match &self.environments_named(name)?[..] {
                    [] => None,
                    // A branch of the same name must not stand in for an environment that runs something unknown.
                    named => return Ok(named.iter().find_map(|environment| self.of_environment(environment))),
                },
                SideKind::Green if chosen.is_some() || name == "green" => {
                    self.green(chosen.map(|_| name), None).await?
                }
                SideKind::Tag => history.tagged(&in_git).and_then(|id| history.find(id.as_str())),
                SideKind::Branch => history.branches().get(&in_git).copied(),
                SideKind::Commit => CommitRef::parse(name)
                    .filter(|commit| commit.may_be_in(self.comparer.repository.name.as_ref()))
                    .and_then(|commit| history.find(commit.digits())),
                _ => None,
            };
            if let Some(commit) = commit.filter(|commit| !history.is_stub(*commit)) {
                let name = if kind == SideKind::Commit { history.id(commit).short().to_owned() } else { in_git };
                return Ok(Some(Side { kind, name, commit }));
            }
        }
        Ok(None)
    }

    /// The environments that run a known commit of the repository, in the order in which they get a change.
    pub(crate) async fn all_environments(&self) -> Result<Vec<Side>, LedgerError> {
        Ok(self.environments.in_order().await?.iter().filter_map(|one| self.of_listed(one)).collect())
    }

    /// Where a side gets its changes from: the environment of its project before it, or else last green, or else the default branch.
    /// `all` is the result of [`Sides::all_environments`].
    pub(crate) async fn upstream_of(&self, side: &Side, all: &[Side]) -> Result<Option<Side>, LedgerError> {
        if let Some(place) = all.iter().position(|one| (one.kind, &one.name) == (side.kind, &side.name)) {
            for name in self.environments.configured_before(&side.name)? {
                // Nothing else may stand in for a configured predecessor that runs something unknown.
                if let Some(before) = self.environments.get(&name)?
                    && !self.environments.is_hidden(&before)?
                {
                    return Ok(self.of_environment(&before));
                }
            }
            let project = self.project_of(side)?;
            for before in all[..place].iter().rev() {
                if self.project_of(before)? == project {
                    return Ok(Some(before.clone()));
                }
            }
            if let Some(commit) = self.green(None, project).await? {
                return Ok(Some(Side { kind: SideKind::Green, name: "green".to_owned(), commit }));
            }
        }
        let history = &self.comparer.history;
        let default = history.default_branch().and_then(|name| history.branches().get_key_value(name));
        Ok(default.map(|(name, commit)| Side { kind: SideKind::Branch, name: name.clone(), commit: *commit }))
    }

    /// The environment of this very name, and then the environment that the repository has under this name at its forge.
    pub(crate) fn environments_named(&self, name: &str) -> Result<Vec<Environment>, LedgerError> {
        let at_forge = EnvironmentPrefix(self.comparer.repository.name.as_ref()).full_name(name);
        let names = EnvironmentName::parse(name).into_iter().chain(at_forge);
        let mut found = Vec::new();
        for environment in names.filter_map(|name| self.environments.get(&name).transpose()) {
            let environment = environment?;
            if environment.name.as_str() == name || !self.environments.is_hidden(&environment)? {
                found.push(environment);
            }
        }
        Ok(found)
    }

    /// The known commits among the latest deployments of an environment, from its current deployment backwards.
    pub(crate) fn deployed_commits(
        &self,
        listed: &ListedEnvironment,
    ) -> Result<impl Iterator<Item = DeployedCommit>, LedgerError> {
        let Environment { created_by, current, .. } = &listed.environment;
        let known = move |Deployment { sequence, subject, deployed_at, .. }: &Deployment| {
            let commit = self.comparer.commit_of(self.environments.repositories, subject)?;
            (sequence >= created_by).then_some(DeployedCommit { sequence: *sequence, at: *deployed_at, commit })
        };
        Ok(iter::once(current).chain(listed.earlier(self.environments)?).take(DEPLOYMENTS_MAX).filter_map(known))
    }

    /// The environments among some sides to which their forge has objections.
    pub(super) fn objections_to<'s>(&self, sides: &'s [Side]) -> Result<Vec<(&'s Side, Objections)>, LedgerError> {
        let mut found = Vec::new();
        for side in sides.iter().filter(|side| side.kind == SideKind::Environment) {
            let Ok(name) = EnvironmentName::parse(&*side.name) else { continue };
            found.extend(self.environments.objections(&name)?.map(|objections| (side, objections)));
        }
        Ok(found)
    }

    fn of_environment(&self, environment: &Environment) -> Option<Side> {
        self.of_listed(&ListedEnvironment::new(environment.clone()))
    }

    pub(super) fn of_listed(&self, ListedEnvironment { environment, source, .. }: &ListedEnvironment) -> Option<Side> {
        let Comparer { repository, history } = self.comparer;
        let commit = source.as_ref()?.commit_in(self.environments.repositories, repository, history)?;
        Some(Side { kind: SideKind::Environment, name: environment.name.to_string(), commit })
    }

    fn project_of(&self, side: &Side) -> Result<Option<&ProjectName>, LedgerError> {
        let environment = EnvironmentName::parse(&*side.name).map_or(Ok(None), |name| self.environments.get(&name))?;
        Ok(environment.and_then(|environment| self.environments.project_of(&environment)))
    }

    /// Last green of a queue: by default of the only queue, or else of the queue of the default branch.
    async fn green(&self, name: Option<&str>, project: Option<&ProjectName>) -> Result<Option<Vertex>, LedgerError> {
        let Comparer { repository, history } = self.comparer;
        let queue = repository.queues.iter().find(|queue| match name {
            Some(name) => queue.settings.name.as_str() == name,
            None => repository.queues.len() == 1 || history.default_branch() == Some(&queue.settings.branch),
        });
        let Some(queue) = queue else { return Ok(None) };
        let last_green = queue.read_verdicts(project, |verdicts| verdicts.queue()).await?.last_green;
        Ok(last_green.and_then(|green| history.find(green.commit.as_str())))
    }

    /// `v1.4.2` for `acme/web@v1.4.2`, unless a tag has that whole name.
    fn without_repository(&self, name: &str) -> String {
        let Comparer { repository: own, history } = self.comparer;
        let is_own = |named: &TagRef| {
            self.environments
                .repositories
                .named(&own.settings.tenant, &named.repository)
                .is_some_and(|one| Arc::ptr_eq(one, own))
        };
        let named = TagRef::parse(name).filter(|named| is_own(named) && history.tagged(name).is_none());
        named.map_or_else(|| name.to_owned(), |named| named.tag)
    }
}

impl Side {
    pub(crate) fn to_json(&self, Comparer { history, .. }: &Comparer) -> ComparisonSide {
        ComparisonSide {
            kind: self.kind.to_string(),
            name: self.name.clone(),
            commit: history.id(self.commit).to_string(),
            tag: history.release_name(self.commit).map(str::to_owned),
            doubt: None,
        }
    }
}

pub(super) fn split_kind(text: &str) -> (Option<SideKind>, &str) {
    match text.split_once(':').map(|(prefix, name)| (SideKind::of(prefix), name)) {
        Some((kind, name)) if kind != SideKind::Other => (Some(kind), name),
        _ => (None, text),
    }
}
