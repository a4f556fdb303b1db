//! Waits until all stores have the newest format, which they must get once no member runs the previous release.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{Judge, PAUSE};
use crate::workload::now;

/// Members refuse to remove a node for as long as it counts as connected.
const UPGRADED_WITHIN: Duration = Duration::from_secs(90);

/// The time for a store to notice that all members are upgraded.
const NOTICED_WITHIN: Duration = Duration::from_secs(2);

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
        while !self.are_all_upgraded() {
            if now() >= begun + NOTICED_WITHIN {
                self.forget_lost_members().await;
                has_removed = true;
            }
            sleep(PAUSE).await;
        }
        if has_removed {
            self.agreeing().await;
        }
    }

    fn are_all_upgraded(&self) -> bool {
        self.hosts.iter().all(|host| host.has_left() || host.observed().is_upgraded(host.store()))
    }
}
