//! Tells pull requests and webhooks what a deployment has changed.
//!
//! The ledger is the outbox. At the leader, an `announcer` for each consumer reads the deployments after its cursor, and advances the
//! cursor after the effect. So the next leader repeats at most one deployment, which has to be harmless.
//!
//! - `rollout` finds the commits before and after a deployment.
//! - `commenter` keeps one comment on each pull request, with the text of `comment`.
//! - `webhook_event` makes `environment.deployed`.

mod announcer;
mod comment;
mod commenter;
mod rollout;
mod webhook_event;

use std::sync::Arc;

use plimsoll_server::tasks::supervisor::Supervisor;

use self::announcer::Announcers;
use crate::environments::state::AllEnvironments;
use crate::forges::state::Forges;
use crate::ledger::node_ledger::consensus_of;
use crate::validation::leader::webhooks::{DEPLOYED, Webhook};

pub fn start(
    supervisor: &mut Supervisor,
    forges: &Arc<Forges>,
    environments: &Arc<AllEnvironments>,
    webhooks: &[Arc<Webhook>],
) {
    let (Some(ledger), Some(dialer)) = (consensus_of(&forges.app), &forges.dialer) else { return };
    let announcers = Announcers {
        forges: Arc::clone(forges),
        environments: Arc::clone(environments),
        ledger: ledger.clone(),
        started_at: ledger.now(),
    };
    for webhook in webhooks.iter().filter(|webhook| webhook.options.events.contains(&DEPLOYED)) {
        let announcers = announcers.clone();
        supervisor.spawn("announcements", Arc::clone(webhook), move |webhook| announcers.clone().run_webhook(webhook));
    }
    for announcer in announcers.of_repositories(dialer) {
        supervisor.spawn("announcements", Arc::new(announcer), async |announcer| announcer.run().await);
    }
}
