//! The part of `plimsoll status` about tokens: the issuers, and the tokens that the node has refused.

use plimsoll_client::wire::http::v1::{ClusterStatus, IssuerStatus, RefusedTokens};

use crate::printer::table::{NOTHING, table, to_the_second};

/// Empty, or tables that each follow an empty line.
pub(super) fn text(status: &ClusterStatus) -> String {
    let mut lines = vec![String::new()];
    if !status.issuers.is_empty() {
        let header = ["issuer", "keys", "error"].map(str::to_owned);
        let rows = status.issuers.iter().cloned().map(|IssuerStatus { url, keys, trouble }| {
            [url, keys.to_string(), trouble.unwrap_or_else(|| NOTHING.to_owned())]
        });
        lines.extend([String::new(), table([header].into_iter().chain(rows))]);
    }
    if !status.refused_tokens.is_empty() {
        let header = ["tokens refused", "since the start", "last", "cause"].map(str::to_owned);
        let rows = status.refused_tokens.iter().cloned().map(|RefusedTokens { reason, count, last_at, last_cause }| {
            [reason, count.to_string(), to_the_second(&last_at), last_cause]
        });
        lines.extend([String::new(), table([header].into_iter().chain(rows))]);
    }
    lines.join("\n")
}
