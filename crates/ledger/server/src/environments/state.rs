//! The state of the routes of environments, and the start of their tasks.

use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_server::http::app::App;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::tasks::health::Product;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_wire::http::v1::SourceKind;

use super::kept_list::KeptLists;
use super::settings::ConfiguredEnvironments;
use super::version_url::VersionPoller;
use super::view::Environments;
use crate::ledger::node_ledger::consensus_of;
use crate::reports::state::Reports;
use crate::repositories::all::Repositories;

pub const ENVIRONMENTS: Product = "environments";

/// The environments of all tenants.
pub struct AllEnvironments {
    pub configured: ConfiguredEnvironments,
    pub repositories: Repositories,
    pub reports: Arc<Reports>,
    pub lists: KeptLists,
}

impl AllEnvironments {
    /// Starts to poll the URLs that show a version, if there are a ledger and a way to other servers.
    pub fn start(self, app: &App, supervisor: &mut Supervisor, dialer: Option<&Dialer>) -> Arc<Self> {
        for settings in self.configured.iter() {
            if let Some(name) =
                settings.repository.as_ref().filter(|name| self.repositories.named(&settings.tenant, name).is_none())
                && !app.runs_only_projections
            {
                tracing::warn!(
                    tenant = %settings.tenant, environment = %settings.name, repository = %name,
                    "the repository of an environment is not followed: add it to [[repositories]], or correct its name"
                );
            }
            let (Some(url), Some(ledger), Some(dialer)) = (&settings.version_url, consensus_of(app), dialer) else {
                continue;
            };
            let poller = VersionPoller {
                settings: settings.clone(),
                url: url.clone(),
                dialer: dialer.clone(),
                ledger: ledger.clone(),
                repositories: self.repositories.clone(),
                health: self.reports.sources.get(&settings.tenant, SourceKind::VersionUrl, settings.name.as_str()),
            };
            supervisor.spawn(ENVIRONMENTS, Arc::new(poller), VersionPoller::run);
        }
        Arc::new(self)
    }

    /// A tenant's environments as this node shows them now.
    pub(crate) fn of<'a>(
        &'a self,
        ledger: &'a Consensus,
        tenant: &'a TenantId,
    ) -> Result<Environments<'a>, LedgerError> {
        let backlog = self.reports.backlog.of(tenant);
        Environments::new(ledger, tenant, &self.configured, &self.repositories, &self.lists, &backlog)
    }
}
