//! Reads environments and their histories.

use std::iter;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::environments::{Deployment, Environment, EnvironmentName, Place, TieBreak};
use plimsoll_ledger_domain::{Key, Row, Sequence, rows};
use plimsoll_storage::engine::{Direction, KeyRange};

use super::{AsOf, Ledger, LedgerError, layout};

impl Ledger {
    /// Changes whenever an environment of the tenant or its history does, and is `None` meanwhile.
    pub fn environments_as_of(&self, tenant: &TenantId) -> Option<AsOf> {
        // Every report writes the row of its environment, even a late one that changes only the history.
        self.changes.as_of(&layout::environments(tenant))
    }

    /// An environment, unless it was deleted.
    pub fn environment(&self, tenant: &TenantId, name: &EnvironmentName) -> Result<Option<Environment>, LedgerError> {
        rows::environment(&self.tenant(tenant), name)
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
        let pick = |row| if let Row::Environment(environment) = row { Some(environment) } else { None };
        self.scan_rows(tenant, (range, Direction::Forward), pick).take(limit).collect()
    }

    /// The deployments of an environment before a place, newest first, also those from before it was deleted.
    pub fn deployments(
        &self,
        tenant: &TenantId,
        name: &EnvironmentName,
        before: Option<Place>,
    ) -> impl Iterator<Item = Result<Deployment, LedgerError>> {
        let prefix = layout::timed_deployments(tenant, name);
        let end = before.map(|before| [&prefix[..], &before.at.get().saturating_add(1).to_be_bytes()].concat());
        let timed =
            self.scan_rows(tenant, (KeyRange::prefix_before(&prefix, end), Direction::Backward), Row::into_deployment);
        let event = match before.map(|before| before.tie_break) {
            Some(TieBreak::Untimed(event)) => Some(event),
            Some(TieBreak::Timed(_)) | None => None,
        };
        let is_too_new = move |found: &Deployment| before.is_some_and(|before| found.place() >= before);
        merge_histories(timed, self.untimed_deployments(tenant, name, event))
            .skip_while(move |found| found.as_ref().is_ok_and(is_too_new))
    }

    /// Those before an event that were reported without a time.
    pub(super) fn untimed_deployments(
        &self,
        tenant: &TenantId,
        name: &EnvironmentName,
        before: Option<Sequence>,
    ) -> impl Iterator<Item = Result<Deployment, LedgerError>> {
        let before = before.map(|before| layout::row(tenant, &Key::Deployment(name.clone(), before)));
        let range = KeyRange::prefix_before(&layout::deployments(tenant, name), before);
        self.scan_rows(tenant, (range, Direction::Backward), Row::into_deployment)
    }
}

/// Merges two lists of deployments that both have the newest first. An error comes as soon as it is met.
pub fn merge_histories(
    left: impl Iterator<Item = Result<Deployment, LedgerError>>,
    right: impl Iterator<Item = Result<Deployment, LedgerError>>,
) -> impl Iterator<Item = Result<Deployment, LedgerError>> {
    let (mut left, mut right) = (left.peekable(), right.peekable());
    iter::from_fn(move || match (left.peek(), right.peek()) {
        (Some(Ok(older)), Some(Ok(newer))) if older.place() < newer.place() => right.next(),
        (None, _) | (_, Some(Err(_))) => right.next(),
        _ => left.next(),
    })
}
