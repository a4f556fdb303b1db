//! A tenant's environments as this node shows them: those of the ledger, with the reports in its backlog applied.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::environments::{
    Deployment, Environment, EnvironmentName, Event, Objections, Place, Timeline,
};
use plimsoll_ledger_domain::validation::ProjectName;
use plimsoll_ledger_domain::whereabouts::CommitRef;
use plimsoll_ledger_domain::{
    Command, CommandBody, CommandId, Decision, Draft, Epochs, EventBody, Key, Row, RowChange, Sequence, decide, epochs,
    rows,
};
use plimsoll_ledger_storage::{Ledger, LedgerError, merge_histories};
use plimsoll_ledger_wire::http::v1;
use tokio::task::yield_now;

use super::kept_list::{KeptList, KeptLists, ListedEnvironment, Rivals};
use super::order::{self, repository_of, short_name};
use super::settings::ConfiguredEnvironments;
use crate::repositories::all::Repositories;

/// Other tasks run after this many environments.
const PAGE: usize = 100;

pub(crate) struct Environments<'a> {
    pub(crate) ledger: &'a Ledger,
    tenant: &'a TenantId,
    configured: &'a ConfiguredEnvironments,
    pub(crate) repositories: &'a Repositories,
    lists: &'a KeptLists,
    /// The rows that the backlog changes; `None` removes one.
    pending_rows: BTreeMap<Key, Option<Row>>,
    /// The events that the backlog would have now, by the numbers that they would get.
    pending_events: BTreeMap<Sequence, Event>,
    /// Which of those answers each report.
    pending_answers: BTreeMap<CommandId, Sequence>,
}

impl<'a> Environments<'a> {
    pub(crate) fn new(
        consensus: &'a Consensus,
        tenant: &'a TenantId,
        configured: &'a ConfiguredEnvironments,
        repositories: &'a Repositories,
        lists: &'a KeptLists,
        backlog: &[Command],
    ) -> Result<Self, LedgerError> {
        let state = consensus.ledger().tenant(tenant);
        let mut draft = Draft::over(&state);
        let mut pending_events = BTreeMap::new();
        let mut pending_answers = BTreeMap::new();
        for command in backlog.iter().filter(|command| matches!(command.body, CommandBody::Environments(_))) {
            match decide(&draft, command, consensus.now())? {
                Decision::Event(event) => {
                    draft.apply(&event)?;
                    pending_answers.insert(command.id.clone(), event.answered_by());
                    if let EventBody::Environments(body) = event.body {
                        pending_events.insert(event.sequence, body);
                    }
                }
                Decision::Done { by } => drop(pending_answers.insert(command.id.clone(), by)),
                Decision::Refused(_) => {}
            }
        }
        let pending_rows = draft.into_changes().0.map(|change| match change {
            RowChange::Add(row) | RowChange::Put(row) => (row.key(), Some(row)),
            RowChange::Remove(key) => (key, None),
        });
        let pending_rows = pending_rows.collect();
        Ok(Self {
            ledger: consensus.ledger(),
            tenant,
            configured,
            repositories,
            lists,
            pending_rows,
            pending_events,
            pending_answers,
        })
    }

    pub(crate) fn get(&self, name: &EnvironmentName) -> Result<Option<Environment>, LedgerError> {
        match self.pending_rows.get(&Key::Environment(name.clone())) {
            Some(Some(Row::Environment(pending))) => Ok(Some(pending.clone())),
            _ => self.ledger.environment(self.tenant, name),
        }
    }

    pub(super) fn timeline(&self, name: &EnvironmentName) -> Result<Timeline, LedgerError> {
        match self.pending_rows.get(&Key::Timeline(name.clone())) {
            Some(Some(Row::Timeline(pending))) => Ok(pending.clone()),
            _ => Timeline::of(&self.ledger.tenant(self.tenant), name),
        }
    }

    /// The objections of its forge to what runs in an environment; `None` if there are none.
    pub(crate) fn objections(&self, name: &EnvironmentName) -> Result<Option<Objections>, LedgerError> {
        let stored = match self.pending_rows.get(&Key::Objections(name.clone())) {
            Some(Some(Row::Objections(pending))) => Some(pending.clone()),
            _ => rows::objections(&self.ledger.tenant(self.tenant), name)?,
        };
        let Some(stored) = stored else { return Ok(None) };
        Ok(Some(stored.in_force(&self.timeline(name)?)).filter(|all| all.withdrawn.is_some() || all.unclear.is_some()))
    }

    /// Up to `limit` environments after a name, by name, without the hidden ones.
    pub(super) async fn by_name(
        &self,
        after: Option<EnvironmentName>,
        limit: usize,
    ) -> Result<Vec<Environment>, LedgerError> {
        self.select(after, limit, |environment| Ok(!self.is_hidden(environment)?)).await
    }

    /// All but the hidden ones, in the order in which they get a change.
    pub(crate) async fn in_order(&self) -> Result<Arc<[ListedEnvironment]>, LedgerError> {
        // A list with reports from the backlog is not kept, because the ledger cannot tell when those change.
        let as_of = self.ledger.environments_as_of(self.tenant).filter(|_| self.pending_rows.is_empty());
        if let Some(list) = as_of.and_then(|as_of| self.lists.get(self.tenant, as_of))
            && list.rivals.iter().all(|pair| pair.is_hidden == self.hides(&pair.other, &pair.of_forge))
        {
            return Ok(Arc::clone(&list.shown));
        }
        let mut rivals = Vec::new();
        let is_shown = |environment: &Environment| {
            let Some(other) = self.rival_of(environment)? else { return Ok(true) };
            let is_hidden = self.hides(&other, environment);
            rivals.push(Rivals { of_forge: environment.clone(), other, is_hidden });
            Ok(!is_hidden)
        };
        let mut all = self.select(None, usize::MAX, is_shown).await?;
        order::sort(&mut all, self.configured, self.tenant);
        let shown = all.into_iter().map(ListedEnvironment::new).collect();
        if let Some(as_of) = as_of {
            self.lists.keep(self.tenant, KeptList { as_of, shown: Arc::clone(&shown), rivals });
        }
        Ok(shown)
    }

    /// The names that `after` leads to from an environment, nearest first.
    pub(crate) fn configured_before(&self, name: &str) -> Result<Vec<EnvironmentName>, LedgerError> {
        let environment = EnvironmentName::parse(name).map_or(Ok(None), |name| self.get(&name))?;
        Ok(environment.map(|one| order::predecessors(&one, self.configured, self.tenant)).unwrap_or_default())
    }

    /// The project that an environment is configured with, under its whole name or under that at its forge.
    pub(crate) fn project_of(&self, environment: &Environment) -> Option<&'a ProjectName> {
        let settings = |name: &EnvironmentName| self.configured.get(self.tenant, name);
        settings(&environment.name).or_else(|| settings(&short_name(environment)?))?.project.as_ref()
    }

    /// The deployments before a place, newest first.
    pub(crate) fn history(
        &self,
        name: &EnvironmentName,
        before: Option<Place>,
    ) -> impl Iterator<Item = Result<Deployment, LedgerError>> {
        let pending = self.pending_rows.values().rev().filter_map(move |row| match row {
            Some(Row::Deployment(of, one)) if of == name && before.is_none_or(|before| one.place() < before) => {
                Some(Ok(one.clone()))
            }
            _ => None,
        });
        let is_replaced = move |one: &Deployment| {
            one.report.is_some_and(|id| {
                self.pending_rows.contains_key(&Key::TimedDeployment(name.clone(), one.deployed_at, id))
            })
        };
        let stored = self.ledger.deployments(self.tenant, name, before);
        merge_histories(pending, stored.filter(move |one| !one.as_ref().is_ok_and(is_replaced)))
    }

    /// The event that a report in the backlog would have now.
    pub(super) fn pending_event(&self, id: &CommandId) -> Option<&Event> {
        self.pending_events.get(self.pending_answers.get(id)?)
    }

    /// To be read after the deployments whose versions are wanted.
    pub(crate) fn epochs(&self) -> Result<Epochs, LedgerError> {
        epochs(&self.ledger.tenant(self.tenant))
    }

    pub(super) fn environment_json(
        &self,
        environment: &Environment,
        epochs: &Epochs,
    ) -> Result<v1::Environment, LedgerError> {
        Ok(v1::Environment {
            name: environment.name.to_string(),
            current: self.current_json(environment, epochs)?,
            retained_package_ids: environment.retained.iter().map(ToString::to_string).collect(),
        })
    }

    /// The deployment that runs, with the doubt about it.
    pub(crate) fn current_json(
        &self,
        environment: &Environment,
        epochs: &Epochs,
    ) -> Result<v1::Deployment, LedgerError> {
        let objection = self.objections(&environment.name)?.and_then(|all| all.withdrawn.or(all.unclear));
        let doubt = objection.map(|objection| objection.reason.to_string());
        Ok(v1::Deployment { doubt, ..self.deployment_json(&environment.current, epochs) })
    }

    pub(crate) fn deployment_json(&self, deployment: &Deployment, epochs: &Epochs) -> v1::Deployment {
        let package = deployment.package.as_ref();
        let commit = CommitRef::at_end_of(deployment.subject.as_str());
        let pending = self.pending_events.contains_key(&deployment.sequence);
        v1::Deployment {
            version: if pending { 0 } else { deployment.version_in(epochs).number() },
            package_id: package.map(|package| package.id.to_string()),
            package_name: package.map(|package| package.name.to_string()),
            manifest_digest: package.map(|package| package.manifest_digest.to_string()),
            image: (package.is_none() && commit.is_none()).then(|| deployment.subject.to_string()),
            commit: commit.map(|commit| commit.to_string()),
            url: deployment.url.clone().map(String::from),
            deployed_at: deployment.deployed_at.to_text(),
            deployed_by: deployment.deployed_by.to_string(),
            source: Some(deployment.source().name().to_owned()),
            pending,
            doubt: None,
        }
    }

    async fn select(
        &self,
        mut after: Option<EnvironmentName>,
        limit: usize,
        mut is_shown: impl FnMut(&Environment) -> Result<bool, LedgerError>,
    ) -> Result<Vec<Environment>, LedgerError> {
        let mut shown = Vec::new();
        loop {
            let page = self.page(after.as_ref())?;
            after = page.get(PAGE - 1).map(|last| last.name.clone());
            for environment in page {
                if shown.len() < limit && is_shown(&environment)? {
                    shown.push(environment);
                }
            }
            if after.is_none() || shown.len() == limit {
                return Ok(shown);
            }
            yield_now().await;
        }
    }

    fn page(&self, after: Option<&EnvironmentName>) -> Result<Vec<Environment>, LedgerError> {
        let pending = self.pending_rows.values().filter_map(|row| match row {
            Some(Row::Environment(pending)) if Some(&pending.name) > after => Some(pending.clone()),
            _ => None,
        });
        let all = self.ledger.environments(self.tenant, after, PAGE)?.into_iter().chain(pending);
        let by_name: BTreeMap<_, _> = all.map(|environment| (environment.name.clone(), environment)).collect();
        Ok(by_name.into_values().take(PAGE).collect())
    }

    /// A forge can record a wrong commit. So its `acme/web/production` is hidden while a job or a URL reports `acme/web` in `production`.
    pub(crate) fn is_hidden(&self, environment: &Environment) -> Result<bool, LedgerError> {
        Ok(self.rival_of(environment)?.is_some_and(|other| self.hides(&other, environment)))
    }

    /// The environment `production`, for a forge's `acme/web/production`.
    fn rival_of(&self, environment: &Environment) -> Result<Option<Environment>, LedgerError> {
        let name = environment.current.source().is_forge().then(|| short_name(environment)).flatten();
        name.map_or(Ok(None), |name| self.get(&name))
    }

    fn hides(&self, other: &Environment, of_forge: &Environment) -> bool {
        let followed = |one: &Environment| self.repositories.named(self.tenant, &repository_of(one)?);
        match (followed(of_forge), followed(other)) {
            (Some(own), Some(of_other)) => Arc::ptr_eq(own, of_other),
            (Some(own), None) => CommitRef::at_end_of(other.current.subject.as_str()).is_some_and(|commit| {
                commit.may_be_in(own.name.as_ref()) && own.history().find(commit.digits()).is_some()
            }),
            (None, _) => repository_of(of_forge) == repository_of(other),
        }
    }
}
