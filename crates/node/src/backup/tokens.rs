//! Tells the operator when a snapshot may bring revoked API tokens back.

use std::time::Duration;

use plimsoll_server::http::app::App;
use tokio::time::sleep;

const READINESS_INTERVAL: Duration = Duration::from_millis(100);

/// Logs the valid tokens after a start with `--restored`, once the node has had its chance to fetch revocations.
pub(crate) async fn log_after_snapshot(app: App) {
    while app.cluster.as_ref().is_some_and(|cluster| !cluster.is_ready()) {
        sleep(READINESS_INTERVAL).await;
    }
    let has_member = app.cluster.iter().flat_map(|cluster| cluster.members()).any(|member| member.is_connected);
    let known = app.managed_tokens.read();
    let valid = known.set.valid_with_ids(app.access.now());
    let tokens =
        Vec::from_iter(valid.map(|(id, token)| format!("{} ({id}) of {}", token.name, token.tenant))).join(", ");
    if tokens.is_empty() {
        return;
    }
    if has_member {
        tracing::info!(
            tokens,
            "these API tokens are valid. If the other members were restored too, repeat the revocations since the snapshots"
        );
    } else {
        tracing::warn!(
            tokens,
            "these API tokens are valid, and no other member can correct the snapshot. Any that were revoked since then work again, \
             so revoke them once more"
        );
    }
}
