//! The order in which environments get a change: the order of their first reports, unless `after` says otherwise.

use std::collections::BTreeMap;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::environments::{Environment, EnvironmentName};
use plimsoll_ledger_domain::whereabouts::{CommitRef, EnvironmentPrefix, RepositoryName, TagRef};

use super::settings::ConfiguredEnvironments;

pub(super) fn sort(environments: &mut [Environment], configured: &ConfiguredEnvironments, tenant: &TenantId) {
    let created: BTreeMap<_, _> = environments.iter().map(|one| (one.name.clone(), one.created_by)).collect();
    environments.sort_by_cached_key(|environment| {
        let earlier = predecessors(environment, configured, tenant);
        // An environment moves behind the youngest of its predecessors.
        let youngest = earlier.iter().chain([&environment.name]).filter_map(|name| created.get(name)).max();
        (youngest.copied(), earlier.len(), environment.created_by)
    });
}

/// The names of the environments that come before this one, nearest first. `staging` also stands for a forge's `acme/web/staging`.
pub(super) fn predecessors(
    environment: &Environment,
    configured: &ConfiguredEnvironments,
    tenant: &TenantId,
) -> Vec<EnvironmentName> {
    let short = short_name(environment).filter(|_| configured.get(tenant, &environment.name).is_none());
    let repository = repository_of(environment);
    let prefix = EnvironmentPrefix(repository.as_ref());
    let names = configured.predecessors(tenant, short.as_ref().unwrap_or(&environment.name));
    names.flat_map(|name| [name.clone(), prefix.full_name(name.as_str()).unwrap_or_else(|| name.clone())]).collect()
}

/// `production` for `acme/web/production`, if a commit of `acme/web` runs there.
pub(crate) fn short_name(environment: &Environment) -> Option<EnvironmentName> {
    let short = EnvironmentPrefix(repository_of(environment).as_ref()).short_name(environment.name.as_str())?;
    EnvironmentName::parse(short).ok()
}

/// The repository that the report of what runs has named.
pub(crate) fn repository_of(environment: &Environment) -> Option<RepositoryName> {
    let subject = environment.current.subject.as_str();
    match CommitRef::at_end_of(subject) {
        Some(commit) => commit.named().cloned(),
        None => TagRef::parse(subject).map(|tag| tag.repository),
    }
}
