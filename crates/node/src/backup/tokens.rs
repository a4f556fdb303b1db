//! Tells the operator when a backup omits the managed API tokens, or a snapshot may bring revoked ones back.

use std::time::Duration;

use http::HeaderMap;
use plimsoll_node_kernel::http::app::App;
use plimsoll_node_kernel::http::client_release;
use tokio::time::sleep;

/// 0.1.7 is the first release that saves tokens.
const FIRST_PATCH_WITH_TOKENS: u32 = 7;
const FIRST_PATCH_WITH_PREFIXES: u32 = 9;

const READINESS_INTERVAL: Duration = Duration::from_millis(100);

/// The warning for a program that would leave out some of this node's tokens.
pub(super) fn omission(app: &App, headers: &HeaderMap) -> Option<&'static str> {
    let known = app.managed_tokens.read();
    if client_release::is_before(FIRST_PATCH_WITH_TOKENS, headers) && !known.set.is_empty() {
        return Some(
            "`plimsoll backup` of 0.1.6 or earlier leaves out the managed API tokens. Upgrade the program that makes the backups",
        );
    }
    let omits_limited =
        !knows_prefixes(headers) && known.set.valid(app.access.now()).any(|token| token.limits.is_limited());
    omits_limited.then_some("`plimsoll backup` of 0.1.8 or earlier leaves out the API tokens with prefixes. Upgrade the program that makes the backups")
}

/// Whether the program can read a token that is limited to prefixes.
pub(super) fn knows_prefixes(headers: &HeaderMap) -> bool {
    !client_release::is_before(FIRST_PATCH_WITH_PREFIXES, headers)
}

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
