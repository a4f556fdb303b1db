//! Heartbeats for the watchdog of systemd.

use sd_notify::NotifyState;
use tokio::time::sleep;

/// Runs as a task, on the threads that serve requests: if all of them hang, the heartbeats stop. It ends at once without `WatchdogSec`.
///
/// It does not check the disk or the cluster. A restart would mend neither, and the node reports both itself.
pub(super) async fn feed() {
    let Some(timeout) = sd_notify::watchdog_enabled() else { return };
    loop {
        if let Err(error) = sd_notify::notify(&[NotifyState::Watchdog]) {
            tracing::warn!(%error, "cannot send a heartbeat to the watchdog of systemd");
        }
        sleep(timeout / 4).await;
    }
}
