//! Waits until all stores have the newest format. Until then, nodes give ages and quotas as the previous release does.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{Judge, PAUSE};
use crate::host::Host;
use crate::workload::now;

/// Members refuse to remove a node for as long as it counts as connected.
const UPGRADED_WITHIN: Duration = Duration::from_secs(90);

/// The time for a store to notice that all members are upgraded, or to correct its ages after that.
const UPGRADE_STEP: Duration = Duration::from_secs(2);

impl Judge {
    /// Returns whether all stores are upgraded, and the nodes are equal.
    pub(super) async fn finish_upgrade(&self) -> bool {
        // A store is upgraded only once it has a write.
        if let Some(node) = self.nodes().pop()
            && self.got(node, "/cluster").await.is_ok_and(|status| status["facts"] == 0)
        {
            return true;
        }
        let is_finished = timeout(UPGRADED_WITHIN, self.upgrading()).await.is_ok();
        if !is_finished {
            let states = self.states().await.join("; ");
            let trouble = format!("all members run the newest version, and the upgrade does not end: {states}");
            self.find(|found| found.troubles.push(trouble));
        }
        is_finished
    }

    /// A lost member of the previous release holds the upgrade back until an operator removes it.
    async fn upgrading(&self) {
        let begun = now();
        let mut has_removed = false;
        loop {
            match self.last_upgraded_at() {
                Some(at) if now() >= at + UPGRADE_STEP => break,
                None if now() >= begun + UPGRADE_STEP => {
                    self.forget_lost_members().await;
                    has_removed = true;
                }
                _ => {}
            }
            sleep(PAUSE).await;
        }
        if has_removed {
            self.agreeing().await;
        }
    }

    /// `None` if a store is not upgraded.
    fn last_upgraded_at(&self) -> Option<Duration> {
        let upgraded_at = |host: &Host| host.observed().upgraded_at(host.store());
        let mut running = self.hosts.iter().filter(|host| !host.has_left());
        running.try_fold(Duration::ZERO, |last, host| Some(last.max(upgraded_at(host)?)))
    }
}
