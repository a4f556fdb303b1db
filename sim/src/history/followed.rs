//! What a follower of the change feed knows, and the invariant *followed*.
//!
//! Before each connection, the follower reads what the node shows. The node owes it an event for each artifact that it knows in an
//! older state, and must have sent them all when the stream says that it is at the end of the feed.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::projection::Token;
use serde_json::Value;

use super::store::Store;

/// The version of an artifact in a response or an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) token: Token,
    pub(crate) is_retired: bool,
}

/// By artifact.
pub(crate) type Versions = BTreeMap<String, Version>;

impl Version {
    /// Reads an event, an item of the list, a cursor, or the problem document for a deleted artifact.
    pub(crate) fn of(json: &Value) -> Option<Self> {
        match json["retired_version"].as_str() {
            Some(text) => Self::retired(text),
            None => Self::alive(json["committed_version"].as_str()?),
        }
    }

    pub(crate) fn alive(text: &str) -> Option<Self> {
        Some(Self { token: Token::parse(text).ok()?, is_retired: false })
    }

    pub(crate) fn retired(text: &str) -> Option<Self> {
        Some(Self { token: Token::parse(text).ok()?, is_retired: true })
    }
}

/// All followers of a run.
#[derive(Debug, Default)]
pub(crate) struct Followers {
    by_prefix: BTreeMap<&'static str, Followed>,
    /// The artifacts for which a client has sent a deletion. No list has them, so the followers ask for their cursors.
    pub(crate) deleted: BTreeSet<String>,
}

impl Followers {
    /// The follower of a prefix.
    pub(crate) fn of(&mut self, prefix: &'static str) -> &mut Followed {
        self.by_prefix.entry(prefix).or_insert_with(|| Followed { prefix, ..Followed::default() })
    }

    pub(crate) fn broken(&self) -> Vec<String> {
        self.by_prefix.values().flat_map(|followed| followed.broken.clone()).collect()
    }
}

/// One follower. It sends one request at a time, so each response is later than all that it has recorded.
#[derive(Debug, Default)]
pub(crate) struct Followed {
    prefix: &'static str,
    /// `None` until it has read the list.
    pub(crate) position: Option<String>,
    known: BTreeMap<String, Known>,
    /// The latest version that each store has shown in a read or an event.
    shown: BTreeMap<Store, Versions>,
    /// The events that the present connection has yet to bring.
    owed: Versions,
    pub(crate) broken: Vec<String>,
}

/// The version that the follower would show to its users.
#[derive(Debug, Clone, Copy)]
struct Known {
    version: Version,
    source: Store,
}

impl Followed {
    /// Starts again with a position, and with what a store has shown at that position.
    pub(crate) fn begin(&mut self, position: String, source: Store, listed: &Versions) {
        self.position = Some(position);
        self.known = listed.iter().map(|(id, version)| (id.clone(), Known { version: *version, source })).collect();
    }

    /// Records a version from a read or an event, and checks that the store has not shown a later one before.
    pub(crate) fn observe(&mut self, store: Store, artifact: &str, version: Version) {
        let latest = self.shown.entry(store).or_default().entry(artifact.to_owned()).or_insert(version);
        if version.token.is_older_than(latest.token) {
            let node = store.0;
            self.broken.push(format!("n{node} showed {artifact} at {}, and then at {}", latest.token, version.token));
        } else {
            *latest = version;
        }
    }

    /// Begins a connection to a store that has just shown these versions.
    pub(crate) fn connect(&mut self, store: Store, shown: &Versions) {
        let is_owed = |artifact: &str, version: Version| match self.known.get(artifact) {
            None => true,
            // Another digest under the same time is a change too. Between two stores, it is not known which is later.
            Some(known) if known.source == store => known.version != version,
            Some(known) => known.version.token.is_older_than(version.token),
        };
        let owed = shown.iter().filter(|(artifact, version)| is_owed(artifact, **version));
        self.owed = owed.map(|(artifact, version)| (artifact.clone(), *version)).collect();
    }

    /// Applies an event as the manual says.
    pub(crate) fn hear(&mut self, source: Store, artifact: &str, version: Version) {
        if !artifact.starts_with(self.prefix) {
            self.broken.push(format!("n{} sent {artifact} in the feed of the prefix {}", source.0, self.prefix));
        }
        self.owed.remove(artifact);
        if self.known.get(artifact).is_none_or(|known| !version.token.is_older_than(known.version.token)) {
            self.known.insert(artifact.to_owned(), Known { version, source });
        }
    }

    /// The connection has reached the end of its node's feed, so no event may be owed any more.
    pub(crate) fn check_nothing_is_owed(&mut self, node: u8) {
        for (artifact, version) in std::mem::take(&mut self.owed) {
            let token = version.token;
            let is_known_alive = self.known.get(&artifact).is_some_and(|known| !known.version.is_retired);
            let message = if version.is_retired && is_known_alive {
                format!("missed deletion: the follower still shows {artifact}, and n{node} has it deleted at {token}")
            } else {
                format!("missed change: the feed of n{node} has left out {artifact} at {token}")
            };
            if !self.broken.contains(&message) {
                tracing::warn!(prefix = self.prefix, known = ?self.known.get(&artifact), ?version, "{message}");
                self.broken.push(message);
            }
        }
    }

    /// Stops comparing an artifact.
    pub(crate) fn forget(&mut self, artifact: &str) {
        self.known.remove(artifact);
    }

    /// Once all nodes are equal and nothing was lost, the follower has exactly the versions that a node shows.
    pub(crate) fn check_equal(&mut self, node: u8, shown: &Versions) {
        let known = |artifact: &String| self.known.get(artifact).map(|known| &known.version);
        let mut artifacts = shown.keys().chain(self.known.keys());
        if let Some(artifact) = artifacts.find(|artifact| shown.get(*artifact) != known(artifact)) {
            let there = shown.get(artifact);
            let message =
                format!("the follower ends with {artifact} as {:?}, and n{node} has {there:?}", known(artifact));
            self.broken.push(message);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use plimsoll_domain::id::NodeId;
    use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

    use super::*;

    const N1: Store = (1, 0);
    const N2: Store = (2, 0);

    pub(crate) fn alive(time: u64, digest: u64) -> Version {
        let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) };
        Version { token: Token { stamp, digest }, is_retired: false }
    }

    pub(crate) fn deleted(time: u64) -> Version {
        Version { is_retired: true, ..alive(time, 0) }
    }

    fn only(artifact: &str, version: Version) -> Versions {
        Versions::from([(artifact.to_owned(), version)])
    }

    /// A follower that has heard of `a` from n1.
    fn knowing(version: Version) -> Followed {
        let mut followed = Followed::default();
        followed.hear(N1, "a", version);
        followed
    }

    /// The kind of violation if a store shows these versions, and its feed has no event.
    fn missed(mut followed: Followed, store: Store, shown: &Versions) -> String {
        followed.connect(store, shown);
        followed.check_nothing_is_owed(store.0);
        followed.broken.concat().split(':').next().unwrap().to_owned()
    }

    #[test]
    fn a_missed_change_is_detected() {
        let missed = |store, artifact, version| missed(knowing(alive(5, 1)), store, &only(artifact, version));
        assert_eq!(missed(N1, "a", alive(5, 1)), "");
        assert_eq!(missed(N2, "a", alive(4, 1)), "", "that node is behind");
        assert_eq!(missed(N2, "a", alive(6, 1)), "missed change");
        assert_eq!(missed(N2, "b", alive(1, 1)), "missed change");
        assert_eq!(missed(N1, "a", alive(5, 2)), "missed change");
        assert_eq!(missed(N2, "a", alive(5, 2)), "", "that node may lack an old transition");
    }

    #[test]
    fn a_missed_deletion_has_its_own_message() {
        assert_eq!(missed(knowing(alive(5, 1)), N2, &only("a", deleted(6))), "missed deletion");
        assert_eq!(missed(knowing(deleted(5)), N2, &only("a", deleted(6))), "missed change");
    }

    #[test]
    fn an_event_settles_what_is_owed() {
        let mut followed = knowing(alive(5, 1));
        followed.connect(N2, &only("a", deleted(6)));
        followed.hear(N2, "a", deleted(7));
        followed.check_nothing_is_owed(2);
        assert_eq!(followed.broken, [""; 0]);
    }

    #[test]
    fn a_version_that_goes_back_at_one_store_is_detected() {
        let mut followed = Followed::default();
        followed.observe(N1, "a", deleted(6));
        followed.observe(N2, "a", alive(5, 1));
        followed.observe((1, 1), "a", alive(5, 1));
        assert_eq!(followed.broken, [""; 0], "another node, and a replaced disk");
        followed.observe(N1, "a", alive(5, 1));
        assert_eq!(followed.broken.len(), 1);
    }

    #[test]
    fn an_event_outside_the_prefix_is_detected() {
        let mut followers = Followers::default();
        followers.of("specs/").hear(N1, "specs/a", alive(1, 1));
        followers.of("specs/").hear(N1, "specs-old/a", alive(1, 1));
        assert_eq!(followers.broken(), ["n1 sent specs-old/a in the feed of the prefix specs/"]);
    }

    #[test]
    fn a_follower_that_ends_with_another_version_is_detected() {
        let differs = |shown: &Versions| {
            let mut followed = knowing(alive(5, 9));
            followed.hear(N2, "a", alive(5, 1));
            followed.hear(N2, "a", alive(4, 7));
            followed.check_equal(1, shown);
            !followed.broken.is_empty()
        };
        assert!(!differs(&only("a", alive(5, 1))));
        assert!(differs(&only("a", alive(5, 2))));
        assert!(differs(&only("a", deleted(6))));
        assert!(differs(&Versions::new()));
    }
}
