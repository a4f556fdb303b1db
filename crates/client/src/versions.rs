//! The order of an artifact's versions, and a follower's memory of them.

use std::collections::BTreeMap;

use plimsoll_domain::projection::Token;
use plimsoll_wire::http::v1::Change;

/// A follower remembers the latest this many artifacts at least, and twice as many at most: about 15 MiB.
const ARTIFACTS_MAX: usize = 50_000;

/// Whether a version of an artifact is older than another, as in the response of a node that is behind.
///
/// Versions are ordered by time and node. Of two with the same time and node and different digests, neither is older: that is a change.
/// A text that is not a version is not older than anything, nor newer.
#[must_use]
pub fn is_older(version: &str, than: &str) -> bool {
    Token::parse(version).is_ok_and(|version| Token::parse(than).is_ok_and(|than| version.is_older_than(than)))
}

/// The versions that a follower has handed out lately.
#[derive(Default)]
pub(crate) struct RecentVersions {
    latest: BTreeMap<String, String>,
    earlier: BTreeMap<String, String>,
}

impl RecentVersions {
    /// Takes note of a change, and returns whether to hand it out: not if it is older than the one before. A repeat is handed out, as the
    /// read that the first one caused may have gone by the position of a node that was behind.
    pub(crate) fn note(&mut self, change: &Change) -> bool {
        let version = change.committed_version.as_ref().or(change.retired_version.as_ref());
        let known = self.latest.get(&change.artifact_id).or_else(|| self.earlier.get(&change.artifact_id));
        if version.zip(known).is_some_and(|(version, known)| is_older(version, known)) {
            return false;
        }
        if self.latest.len() >= ARTIFACTS_MAX {
            self.earlier = std::mem::take(&mut self.latest);
        }
        self.latest.insert(change.artifact_id.clone(), version.cloned().unwrap_or_default());
        true
    }
}
