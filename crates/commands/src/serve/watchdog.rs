//! Tells systemd that the node has started, and sends heartbeats to its watchdog.

use sd_notify::NotifyState;
use tokio::time::sleep;

/// Ends `systemctl start`. It does not wait for the cluster, which may need an operator or the other nodes first.
pub(super) fn report_start() {
    if let Err(error) = sd_notify::notify(&[NotifyState::Ready]) {
        tracing::warn!(%error, "cannot tell systemd that the node has started");
    }
}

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
