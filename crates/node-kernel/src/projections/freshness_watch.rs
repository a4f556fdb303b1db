//! Wakes the event streams when the node's freshness changes, so that their readers need not wait for a heartbeat.
//!
//! Nothing happens when a peer goes silent, so the freshness has to be polled. One task does that for all streams, and only while any is open.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};

use crate::http::app::App;
use crate::http::freshness;

/// A node is stale after 13 s by default, and its readers must know within 15 s.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct FreshnessWatch {
    changed: watch::Sender<()>,
    subscribed: Notify,
}

impl FreshnessWatch {
    /// The receiver is notified when the state or the missing regions change.
    pub(super) fn subscribe(&self) -> watch::Receiver<()> {
        let receiver = self.changed.subscribe();
        self.subscribed.notify_one();
        receiver
    }

    pub(super) async fn run(self: Arc<Self>, app: App) {
        loop {
            self.check_while_subscribed(&app).await;
            self.subscribed.notified().await;
        }
    }

    async fn check_while_subscribed(&self, app: &App) {
        let mut before = freshness::of_node(app);
        while self.changed.receiver_count() > 0 {
            app.clock.ticker().tick(CHECK_INTERVAL).await;
            let now = freshness::of_node(app);
            if now.state != before.state || now.regions_missing != before.regions_missing {
                self.changed.send_replace(());
            }
            before = now;
        }
    }
}
