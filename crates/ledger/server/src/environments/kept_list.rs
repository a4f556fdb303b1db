//! The environments of each tenant, in their order. An answer of `where` and most pages of the console need all of them, and a team may
//! have one for each pull request. So the list is kept until an environment of the tenant changes.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::environments::{Deployment, Environment};
use plimsoll_ledger_storage::{AsOf, LedgerError};

use super::view::Environments;
use crate::packages::package_index::Source;

/// How far an answer looks back in the history of an environment.
pub(crate) const DEPLOYMENTS_MAX: usize = 30;

#[derive(Default)]
pub struct KeptLists(Mutex<BTreeMap<TenantId, Arc<KeptList>>>);

pub(super) struct KeptList {
    pub(super) as_of: AsOf,
    pub(super) shown: Arc<[ListedEnvironment]>,
    /// A fetch can decide which of these are hidden, without any change to the ledger.
    pub(super) rivals: Vec<Rivals>,
}

/// A forge's `acme/web/production`, and the environment `production`, which may hide it.
pub(super) struct Rivals {
    pub(super) of_forge: Environment,
    pub(super) other: Environment,
    pub(super) is_hidden: bool,
}

/// An environment, with what all its readers would otherwise parse and read again.
pub(crate) struct ListedEnvironment {
    pub(crate) environment: Environment,
    /// The commit or tag that runs there.
    pub(crate) source: Option<Source>,
    earlier: OnceLock<Vec<Deployment>>,
}

impl KeptLists {
    pub(super) fn get(&self, tenant: &TenantId, as_of: AsOf) -> Option<Arc<KeptList>> {
        self.0.lock().get(tenant).filter(|list| list.as_of == as_of).cloned()
    }

    pub(super) fn keep(&self, tenant: &TenantId, list: KeptList) {
        self.0.lock().insert(tenant.clone(), Arc::new(list));
    }
}

impl ListedEnvironment {
    pub(crate) fn new(environment: Environment) -> Self {
        Self { source: Source::of(environment.current.subject.as_str()), environment, earlier: OnceLock::new() }
    }

    /// The deployments before the current one, newest first. It has one more than [`DEPLOYMENTS_MAX`] if the history is longer than that.
    pub(crate) fn earlier(&self, environments: &Environments<'_>) -> Result<&[Deployment], LedgerError> {
        if let Some(earlier) = self.earlier.get() {
            return Ok(earlier);
        }
        let Environment { name, current, .. } = &self.environment;
        let history = environments.history(name, Some(current.place()));
        let earlier = history.take(DEPLOYMENTS_MAX + 1).collect::<Result<_, _>>()?;
        Ok(self.earlier.get_or_init(|| earlier))
    }
}
