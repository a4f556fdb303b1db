//! All repositories of a node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::whereabouts::RepositoryName;

use super::followed::Followed;
use super::joining::join;
use super::setup::RepositorySetup;
use crate::validation::queues::Queues;

/// The repositories by tenant. Cheap to clone.
#[derive(Clone, Default)]
pub struct Repositories(Arc<BTreeMap<TenantId, Vec<Arc<Followed>>>>);

impl Repositories {
    /// Every queue belongs to one of them. Nothing is fetched until the tasks of [`super::fetching`] run.
    pub fn new(setups: &[RepositorySetup], queues: &Queues) -> Self {
        let of_queues = queues.all().map(|queue| &queue.settings.tenant);
        let tenants: BTreeSet<_> = setups.iter().map(|setup| &setup.settings.tenant).chain(of_queues).collect();
        let of_tenant = |tenant: &TenantId| {
            let setups: Vec<_> = setups.iter().filter(|setup| setup.settings.tenant == *tenant).collect();
            let entries = join(&setups, &queues.of(tenant).collect::<Vec<_>>()).into_iter();
            (tenant.clone(), entries.map(|(label, entry)| Arc::new(Followed::new(label, entry))).collect())
        };
        Self(Arc::new(tenants.into_iter().map(of_tenant).collect()))
    }

    /// Repositories whose history is only the lines of these queues.
    #[cfg(test)]
    pub(crate) fn of_queues(queues: &Queues) -> Self {
        Self::new(&[], queues)
    }

    /// The repositories of a tenant, by label.
    pub fn of(&self, tenant: &TenantId) -> &[Arc<Followed>] {
        self.0.get(tenant).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Followed>> {
        self.0.values().flatten()
    }

    /// The repository that people mean by a name. It may have a host before it, or be only the last part if no other name ends so.
    /// The empty name means the tenant's only repository.
    pub(crate) fn named(&self, tenant: &TenantId, name: &RepositoryName) -> Option<&Arc<Followed>> {
        let (all, text) = (self.of(tenant), name.as_str());
        if text.is_empty() {
            return only(all.iter());
        }
        let exactly = |text: &str| all.iter().find(|followed| name_of(followed) == Some(text));
        exactly(text).or_else(|| match text.split_once('/') {
            Some((host, path)) => exactly(path).filter(|_| host.contains(['.', '@'])),
            None => only(
                all.iter().filter(|followed| name_of(followed).and_then(|name| name.rsplit('/').next()) == Some(text)),
            ),
        })
    }
}

fn name_of(followed: &Followed) -> Option<&str> {
    followed.name.as_ref().map(RepositoryName::as_str)
}

/// The item, if there is exactly one.
pub(crate) fn only<Item>(items: impl IntoIterator<Item = Item>) -> Option<Item> {
    let mut items = items.into_iter();
    items.next().filter(|_| items.next().is_none())
}
