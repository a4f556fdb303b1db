//! The state of the webhooks and pollers of forges.

use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_server::http::app::App;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::tasks::health::Product;

use super::github::GithubOptions;
use super::options::WebhookSecrets;
use crate::forge_api::account::{Account, Sessions};
use crate::forge_api::client::Client;
use crate::forge_api::metrics::GithubMetrics;
use crate::reports::state::Reports;
use crate::repositories::all::Repositories;

pub const FORGES: Product = "forges";

pub struct Forges {
    pub app: App,
    pub github: GithubOptions,
    pub secrets: WebhookSecrets,
    pub sessions: Sessions,
    pub repositories: Repositories,
    pub reports: Arc<Reports>,
    pub metrics: Arc<GithubMetrics>,
    /// `None` if the node calls no other server, as in a drill.
    pub dialer: Option<Dialer>,
}

impl Forges {
    pub(crate) fn client(&self, tenant: &TenantId, account: &Account, dialer: &Dialer) -> Client {
        Client::new(account.clone(), self.sessions.clone(), dialer.clone(), self.app.clock.as_wall_clock())
            .counted(&self.metrics, tenant)
    }
}
