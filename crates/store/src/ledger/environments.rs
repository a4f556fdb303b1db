//! Reads environments and their histories.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::environments::{Deployment, Environment, EnvironmentName};
use plimsoll_domain::ledger::{Key, Row, Rows as _, Sequence};

use super::{Ledger, LedgerError, layout};
use crate::engine::{Direction, KeyRange};

impl Ledger {
    /// An environment, unless it was deleted.
    pub fn environment(&self, tenant: &TenantId, name: &EnvironmentName) -> Result<Option<Environment>, LedgerError> {
        Ok(self.tenant(tenant).row(&Key::Environment(name.clone()))?.and_then(environment))
    }

    /// Up to `limit` environments after a name, in the order of their names.
    pub fn environments(
        &self,
        tenant: &TenantId,
        after: Option<&EnvironmentName>,
        limit: usize,
    ) -> Result<Vec<Environment>, LedgerError> {
        let after = after.map(|after| layout::row(tenant, &Key::Environment(after.clone())));
        let range = KeyRange::prefix_after(&layout::environments(tenant), after);
        self.scan_rows(tenant, (range, Direction::Forward), environment).take(limit).collect()
    }

    /// The deployments of an environment before an event, newest first, also those from before it was deleted.
    pub fn deployments(
        &self,
        tenant: &TenantId,
        name: &EnvironmentName,
        before: Option<Sequence>,
    ) -> impl Iterator<Item = Result<Deployment, LedgerError>> {
        let before = before.map(|before| layout::row(tenant, &Key::Deployment(name.clone(), before)));
        let range = KeyRange::prefix_before(&layout::deployments(tenant, name), before);
        let pick = |row| if let Row::Deployment(_, deployment) = row { Some(deployment) } else { None };
        self.scan_rows(tenant, (range, Direction::Backward), pick)
    }
}

fn environment(row: Row) -> Option<Environment> {
    if let Row::Environment(environment) = row { Some(environment) } else { None }
}
