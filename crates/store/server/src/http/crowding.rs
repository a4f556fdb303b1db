//! Closes idle keep-alive connections when few connections are free.
//!
//! A page keeps up to three connections for its reads, besides that of its feed. Ten thousand pages that load within the idle timeout would
//! take all connections, although most of them carry nothing.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::idle_connections::Activity;

/// A client that sends requests more often keeps its connection, so that none of them meets the close.
const IDLE_MIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Crowding {
    connections: Mutex<Vec<Weak<Activity>>>,
    is_crowded: Notify,
}

impl Crowding {
    pub(super) fn add(&self, connection: &Arc<Activity>) {
        let mut connections = self.connections.lock();
        if connections.len() == connections.capacity() {
            connections.retain(|connection| connection.strong_count() > 0);
            // So the next search is as many connections away as this one has looked at.
            let open = connections.len();
            connections.reserve(open);
        }
        connections.push(Arc::downgrade(connection));
    }

    pub(super) fn make_room(&self) {
        self.is_crowded.notify_one();
    }

    /// Never returns.
    pub(super) async fn run(&self) {
        loop {
            self.is_crowded.notified().await;
            let idle = self.idle_connections();
            sleep(IDLE_MIN).await;
            for (connection, signs) in idle {
                if connection.signs_if_idle() == Some(signs) {
                    connection.close();
                }
            }
        }
    }

    fn idle_connections(&self) -> Vec<(Arc<Activity>, u64)> {
        let connections = self.connections.lock();
        let open = connections.iter().filter_map(Weak::upgrade);
        open.filter_map(|connection| connection.signs_if_idle().map(|signs| (connection, signs))).collect()
    }
}
