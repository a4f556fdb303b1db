//! What a command needs to know before it deletes or restores many artifacts: whether the node is current, and where the token may do it.

use plimsoll_client::wire::http::v1::{Rights, UndoRequest};
use plimsoll_client::{Client, Error, Repair};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_node::platform::system_time;

/// Lets the node fetch the writes of the other members, as it does before each undo. The result says whether it has them all. It fails if
/// the token can repair nothing below the prefix.
pub(super) async fn catch_up(client: &Client, prefix: Option<&str>) -> Result<Repair, Error> {
    let mut nothing = UndoRequest::default();
    nothing.selection.since = Some(system_time().to_text());
    nothing.selection.prefix = prefix.map(str::to_owned);
    nothing.selection.deletions = true;
    nothing.dry_run = true;
    client.undo(&nothing).await
}

/// The artifacts that a token can delete. It may be able to read more.
pub(super) fn repairable(rights: &Rights) -> Prefixes {
    if rights.scopes.iter().any(|scope| scope == "write") { Prefixes::ALL } else { prefixes(&rights.repair_prefixes) }
}

/// The artifacts that a token can restore. If there are none, it gives all, so that the node says why it refuses them.
pub(super) fn restorable(rights: &Rights) -> Prefixes {
    let within = repairable(rights).union(&prefixes(&rights.write_prefixes));
    if within.is_empty() { Prefixes::ALL } else { within }
}

fn prefixes(texts: &[String]) -> Prefixes {
    if texts.iter().any(String::is_empty) {
        return Prefixes::ALL;
    }
    Prefixes::of(texts.iter().filter_map(|prefix| ArtifactId::parse(prefix.as_str()).ok()))
}
