//! Learns merges, checks and deployments from GitHub, GitLab and Gitea.
//!
//! A delivery is a hint, and a listing is the truth. Both become the same `report`, which the ledger records once and orders by the
//! forge's time. So deliveries may be lost, repeated or reordered, and a new leader polls without any state of the former one.
//!
//! - `github`, `gitlab` and `gitea` are the adapters: only they know a forge's JSON. They share `commit_status`, and the event of
//!   a push in `webhook`.
//! - `recorder` decides which reports count, and submits them.
//! - `webhook` is the shared part of the routes.
//! - `poller` schedules the repositories of a token, and `pace` keeps them frugal. Each `topic` chooses what to ask: `merges`, `checks` or
//!   `deployments`. `listing` reads pages through [`crate::forge_api`].
//! - `comments` is the only part that writes to a forge.
//! - `settings` make the `options`.

mod checks;
pub(crate) mod comments;
mod commit_status;
mod deployments;
pub mod gitea;
pub mod github;
pub mod gitlab;
mod listing;
mod merges;
mod objections;
pub mod options;
mod pace;
pub(crate) mod poller;
mod polling;
mod recorder;
mod report;
pub mod settings;
mod standing;
pub mod state;
#[cfg(test)]
mod tests;
mod topic;
pub(crate) mod webhook;

use std::sync::Arc;

use plimsoll_server::tasks::supervisor::Supervisor;

use self::state::{FORGES, Forges};
use crate::ledger::node_ledger::consensus_of;

/// Starts a poller for each token, if there are a ledger and a way to other servers.
pub fn start(forges: &Forges, supervisor: &mut Supervisor) {
    webhook::register(forges);
    let Forges { app, github, repositories, reports, dialer, .. } = forges;
    let (Some(ledger), Some(dialer)) = (consensus_of(app), dialer) else { return };
    let clock = app.clock.as_wall_clock();
    let pollers = poller::pollers(ledger, &clock, repositories, github, &reports.sources, |tenant, account| {
        forges.client(tenant, account, dialer)
    });
    for poller in pollers {
        supervisor.spawn(FORGES, Arc::new(poller), async |poller| poller.run().await);
    }
}
