//! When each webhook, forge and URL has last delivered to this node, and why it fails. It is kept in memory.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::validation::Label;
use plimsoll_wire::http::v1::{SourceKind, SourceStatus};

type SourceId = (TenantId, SourceKind, String);

#[derive(Default)]
pub struct Sources(Mutex<BTreeMap<SourceId, Arc<SourceHealth>>>);

pub(crate) struct SourceHealth(Mutex<SourceStatus>);

impl Sources {
    /// Registers a source at its first use. Its name must come from the configuration, as none is ever removed.
    pub(crate) fn get(&self, tenant: &TenantId, kind: SourceKind, name: &str) -> Arc<SourceHealth> {
        let new = || SourceStatus {
            tenant: tenant.to_string(),
            kind: kind.to_string(),
            name: name.to_owned(),
            delivered_at: None,
            error: None,
        };
        let id = (tenant.clone(), kind, name.to_owned());
        Arc::clone(self.0.lock().entry(id).or_insert_with(|| Arc::new(SourceHealth(Mutex::new(new())))))
    }

    /// A node that no longer leads no longer polls, so it does not show the errors of its last polls.
    pub fn status(&self, ledger: Option<&Consensus>) -> Vec<SourceStatus> {
        let polls = ledger.is_some_and(Consensus::leads);
        let mut sources: Vec<SourceStatus> = self.0.lock().values().map(|health| health.0.lock().clone()).collect();
        for idle in sources.iter_mut().filter(|source| !polls && source.kind() != SourceKind::Webhook) {
            idle.error = None;
        }
        sources
    }
}

impl SourceHealth {
    pub(crate) fn delivered(&self, now: UnixNanos) {
        let mut status = self.0.lock();
        status.delivered_at = Some(now.to_text());
        if status.error.take().is_some() {
            tracing::info!(tenant = status.tenant, kind = status.kind, source = status.name, "a source delivers again");
        }
    }

    /// Only the first failure in a row is logged.
    pub(crate) fn failed(&self, error: impl Display) {
        let error = Label::new(&error.to_string());
        let mut status = self.0.lock();
        if status.error.replace(error.to_string()).is_none() {
            tracing::warn!(tenant = status.tenant, kind = status.kind, source = status.name, %error, "a source fails");
        }
    }
}
