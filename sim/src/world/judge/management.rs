//! After the last fault, `cluster init` has to succeed, and all nodes have to agree on each API token.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::{Judge, PAUSE};
use crate::invariants::revoked;
use crate::workload::{Clients, founder, now, token_manager};

/// A node answers `init` after a minute and one more round at the latest.
const INIT_PATIENCE: Duration = Duration::from_secs(80);

impl Judge {
    /// Repeats `init`, because faults may have interrupted all calls so far.
    pub(super) async fn finish_init(&self) {
        let Some(clients) = self.clients().pop().filter(|_| self.plan.scenario.needs_init()) else { return };
        let until = now() + self.plan.scenario.calm;
        while let Err(error) = founder::init(&clients, INIT_PATIENCE).await {
            if now() >= until {
                // A ledger that has lost most of its voters needs a recovery, which comes later.
                if self.lost_votes() < 2 {
                    self.find(|found| found.troubles.push(format!("init fails after the last fault: {error}")));
                }
                return;
            }
            if self.has_lost_founder().await {
                self.ask_for_recovery().await;
            }
            // A member whose disk was wiped can give no promise.
            self.forget_lost_members().await;
            sleep(PAUSE).await;
        }
    }

    /// A new ledger has one voter, and takes no writes yet. If that disk is lost, so is the quorum.
    async fn has_lost_founder(&self) -> bool {
        let has_served = self.history.forming().sightings.iter().any(|sighting| sighting.ledger.is_some());
        if has_served || self.lost_votes() == 0 {
            return false;
        }
        let statuses = self.of_each(async |node| self.got(node, "/cluster").await).await.unwrap_or_default();
        let mut ledgers = statuses.iter().map(|status| &status["ledger"]);
        ledgers.clone().any(|ledger| ledger["id"].is_string()) && ledgers.all(|ledger| ledger["leader"].is_null())
    }

    /// Call this before a recovery gives the ledger another id.
    pub(super) async fn view_ids(&self) {
        if self.plan.scenario.needs_init() {
            join_all(self.clients().iter().map(founder::look)).await;
        }
    }

    /// Tries each token at all nodes, until the answers are right or the calm is over.
    pub(super) async fn view_tokens(&self) {
        let until = now() + self.plan.scenario.calm;
        let clients = self.clients();
        let count = self.history.tokens().len();
        for index in 0..count {
            loop {
                let receptions = join_all(clients.iter().map(|near| token_manager::try_token(near, index))).await;
                let stores = clients.iter().map(|near| near.store(near.nearest));
                self.history.tokens()[index].in_the_end = stores.zip(receptions).collect();
                if revoked::unsettled(&self.history.tokens()[index]).is_none() || now() >= until {
                    break;
                }
                sleep(PAUSE).await;
            }
        }
    }

    /// The clients of each node that has not left.
    pub(super) fn clients(&self) -> Vec<Clients> {
        let near = |nearest| Clients {
            nearest,
            plan: Arc::clone(&self.plan),
            hosts: Arc::clone(&self.hosts),
            weather: self.weather.clone(),
            history: Arc::clone(&self.history),
        };
        self.nodes().into_iter().map(near).collect()
    }
}
