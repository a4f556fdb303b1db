//! The requests that the peer port serves. `docs/internals/protocol.md` has their frames and timeouts.

use std::fmt;

use plimsoll_domain::id::NodeId;

/// The prefix of all paths of the peer port.
const ROOT: &str = "/peer/";

const LEDGER_TO: &str = "ledger-to/";
const LEDGER_FROM: &str = "ledger-from/";

/// The kind of a request. It is displayed as its path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Endpoint {
    /// The handshake, which must come first on each connection.
    Hello,
    /// Sends roster entries, and gets the whole roster back.
    Roster,
    /// Sends the roster entries that the node may lack. The response has only the caller's own entry, and only if it is gone.
    RosterChanges,
    /// Asks to which of some members the node is connected.
    Connected,
    /// Fetches the members that have left or were removed, including those that the roster no longer lists.
    Departed,
    /// Asks for how long the node has not heard from the members without a connection.
    Absent,
    /// Delivers datagrams of the failure detector.
    Swim,
    /// Reads the node's clock.
    Time,
    /// Asks for the node's condition, and for the hashes of its settings and managed tokens.
    Report,
    /// Runs one step of `plimsoll cluster init`.
    Init,
    /// Fetches the managed tokens that differ.
    GetTokens,
    /// Delivers new or revoked managed tokens.
    PutTokens,
    /// Follows the node's log. This is a stream in both directions.
    Feed,
    /// Runs one step of anti-entropy.
    Differ,
    /// Read repair: fetches the facts that name some refs.
    Refs,
    /// Asks the node to fetch all data of the caller, which is about to leave.
    Fetch,
    /// Asks where the node's log ends, and for the fingerprint of its facts.
    Tip,
    /// Asks for the version of an artifact.
    Token,
    /// Asks which of some facts are stored, by their keys.
    Held,
    /// Asks which of some facts are stored with their times and resolved refs.
    Covered,
    /// Starts a compaction of the node's files, or asks for its state.
    Compaction,
    /// An RPC of the ledger.
    Ledger,
    /// An RPC of the ledger that the node is to relay to this target.
    LedgerTo(NodeId),
    /// A relayed RPC of the ledger from this sender.
    LedgerFrom(NodeId),
    /// Sends large packets in both directions, to find a link that drops them.
    Echo,
    /// Downloads a file of a package.
    Blob,
    /// Asks for the hashes of the pieces of a file.
    Hashes,
    /// Asks whether the node has a file.
    Has,
    /// Uploads a replica of a file, with an acknowledgement for each piece.
    Copy,
    /// Uploads a replica of a small file.
    Keep,
}

/// The names of all endpoints that take no node id.
const NAMES: &[(Endpoint, &str)] = &[
    (Endpoint::Hello, "hello"),
    (Endpoint::Roster, "roster"),
    (Endpoint::RosterChanges, "roster-changes"),
    (Endpoint::Connected, "connected"),
    (Endpoint::Departed, "departed"),
    (Endpoint::Absent, "absent"),
    (Endpoint::Swim, "swim"),
    (Endpoint::Time, "time"),
    (Endpoint::Report, "report"),
    (Endpoint::Init, "init"),
    (Endpoint::GetTokens, "get-tokens"),
    (Endpoint::PutTokens, "put-tokens"),
    (Endpoint::Feed, "feed"),
    (Endpoint::Differ, "differ"),
    (Endpoint::Refs, "refs"),
    (Endpoint::Fetch, "fetch"),
    (Endpoint::Tip, "tip"),
    (Endpoint::Token, "token"),
    (Endpoint::Held, "held"),
    (Endpoint::Covered, "covered"),
    (Endpoint::Compaction, "compaction"),
    (Endpoint::Ledger, "ledger"),
    (Endpoint::Echo, "echo"),
    (Endpoint::Blob, "blob"),
    (Endpoint::Hashes, "hashes"),
    (Endpoint::Has, "has"),
    (Endpoint::Copy, "copy"),
    (Endpoint::Keep, "keep"),
];

impl Endpoint {
    pub(crate) fn of_path(path: &str) -> Option<Self> {
        let name = path.strip_prefix(ROOT)?;
        if let Some(target) = name.strip_prefix(LEDGER_TO) {
            return target.parse().ok().map(Self::LedgerTo);
        }
        if let Some(sender) = name.strip_prefix(LEDGER_FROM) {
            return sender.parse().ok().map(Self::LedgerFrom);
        }
        NAMES.iter().find(|(_, known)| *known == name).map(|(endpoint, _)| *endpoint)
    }

    /// Whether the request and its response have the header with the cluster id.
    pub(crate) const fn carries_cluster_id(self) -> bool {
        matches!(self, Self::Hello | Self::Roster | Self::RosterChanges)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LedgerTo(target) => write!(formatter, "{ROOT}{LEDGER_TO}{target}"),
            Self::LedgerFrom(sender) => write!(formatter, "{ROOT}{LEDGER_FROM}{sender}"),
            _ => {
                let (_, name) = NAMES.iter().find(|(endpoint, _)| endpoint == self).ok_or(fmt::Error)?;
                write!(formatter, "{ROOT}{name}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_endpoint_is_parsed_from_its_own_path() {
        let with_ids = [Endpoint::LedgerTo(NodeId::new(7)), Endpoint::LedgerFrom(NodeId::new(8))];
        for endpoint in NAMES.iter().map(|(endpoint, _)| *endpoint).chain(with_ids) {
            assert_eq!(Endpoint::of_path(&endpoint.to_string()), Some(endpoint));
        }
        assert_eq!(with_ids[0].to_string(), "/peer/ledger-to/0000000000000007");
    }

    #[test]
    fn other_paths_are_no_endpoints() {
        for path in ["/hello", "/peer/", "/peer/hello/", "/peer/ledger-to/", "/peer/ledger-to/x"] {
            assert_eq!(Endpoint::of_path(path), None, "{path}");
        }
    }

    #[test]
    fn the_manual_lists_each_endpoint() {
        let page = include_str!("../../../../../docs/internals/protocol.md");
        for (_, name) in NAMES {
            assert!(page.contains(&format!("\n| `{name}` |")), "{name}");
        }
    }
}
