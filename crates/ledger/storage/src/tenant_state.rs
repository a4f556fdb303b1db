//! The state of one tenant, as commands are decided on it.

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::environments::{Deployment, EnvironmentName};
use plimsoll_ledger_domain::{Key, Origin, Row, Rows, Sequence};
use plimsoll_ledger_wire::record::{decode_event, decode_row};
use plimsoll_storage::engine::Table;

use super::reading::Ledger;
use super::{LedgerError, layout};

#[derive(Debug, Clone)]
pub struct TenantState {
    ledger: Ledger,
    tenant: TenantId,
}

impl TenantState {
    pub(super) const fn new(ledger: Ledger, tenant: TenantId) -> Self {
        Self { ledger, tenant }
    }
}

impl Rows for TenantState {
    type Error = LedgerError;

    fn row(&self, key: &Key) -> Result<Option<Row>, LedgerError> {
        let value = self.ledger.engine().get(Table::LedgerState, &layout::row(&self.tenant, key))?;
        let Some(row) = value.map(|value| decode_row(&value)).transpose()? else { return Ok(None) };
        // The rules rely on a row matching its key.
        if row.key() == *key { Ok(Some(row)) } else { Err(self.damaged("a row is not the one of its key")) }
    }

    fn origin(&self, event: Sequence) -> Result<Option<Origin>, LedgerError> {
        let value = self.ledger.engine().get(Table::LedgerEvent, &layout::event(&self.tenant, event))?;
        Ok(value.map(|value| decode_event(&value)).transpose()?.map(|event| event.origin))
    }

    fn untimed_deployments(&self, name: &EnvironmentName, limit: usize) -> Result<Vec<Deployment>, LedgerError> {
        self.ledger.untimed_deployments(&self.tenant, name, None).take(limit).collect()
    }

    fn damaged(&self, what: &'static str) -> LedgerError {
        LedgerError::State { tenant: self.tenant.clone(), what }
    }
}
