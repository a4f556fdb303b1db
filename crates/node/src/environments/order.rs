//! The order in which environments get a change: that of their first reports, unless `after` says otherwise.

use std::collections::BTreeMap;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::environments::{Environment, EnvironmentName};
use plimsoll_domain::whereabouts::{CommitRef, RepositoryName, TagRef};

use super::settings::ConfiguredEnvironments;

pub(super) fn sort(environments: &mut [Environment], configured: &ConfiguredEnvironments, tenant: &TenantId) {
    let created: BTreeMap<_, _> = environments.iter().map(|one| (one.name.clone(), one.created_by)).collect();
    environments.sort_by_cached_key(|environment| {
        let earlier = predecessors(environment, configured, tenant);
        // An environment moves behind the youngest of those that come before it.
        let youngest = earlier.iter().chain([&environment.name]).filter_map(|name| created.get(name)).max();
        (youngest.copied(), earlier.len(), environment.created_by)
    });
}

/// The names of those that come before an environment, nearest first. `staging` also stands for a forge's `acme/web/staging`.
pub(super) fn predecessors(
    environment: &Environment,
    configured: &ConfiguredEnvironments,
    tenant: &TenantId,
) -> Vec<EnvironmentName> {
    let short = short_name(environment).filter(|_| configured.get(tenant, &environment.name).is_none());
    let repository = repository_of(environment);
    let at_forge = |name: &EnvironmentName| EnvironmentName::parse(format!("{}/{name}", repository.as_ref()?)).ok();
    let names = configured.predecessors(tenant, short.as_ref().unwrap_or(&environment.name));
    names.flat_map(|name| [name.clone(), at_forge(name).unwrap_or_else(|| name.clone())]).collect()
}

/// `production` for `acme/web/production`, if a commit of `acme/web` runs there.
pub(crate) fn short_name(environment: &Environment) -> Option<EnvironmentName> {
    let rest = environment.name.as_str().strip_prefix(repository_of(environment)?.as_str())?;
    EnvironmentName::parse(rest.strip_prefix('/')?).ok()
}

/// The repository that the report of what runs has named.
pub(crate) fn repository_of(environment: &Environment) -> Option<RepositoryName> {
    let subject = environment.current.subject.as_str();
    match CommitRef::at_end_of(subject) {
        Some(commit) => commit.named().cloned(),
        None => TagRef::parse(subject).map(|tag| tag.repository),
    }
}
