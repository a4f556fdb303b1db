//! What the follower of the change feed knows, and the invariant *followed*: wherever it goes on, it misses nothing.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::projection::Token;
use plimsoll_domain::timestamp::Timestamp;

/// An artifact as a node has told it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) token: Token,
    pub(crate) is_retired: bool,
}

/// By artifact.
pub(crate) type Versions = BTreeMap<String, Version>;

#[derive(Debug, Clone, Default)]
pub(crate) struct Followed {
    /// `None` until it has read the list.
    pub(crate) position: Option<String>,
    pub(crate) versions: Versions,
    /// The time of the latest fact that its node had when it began, in nanoseconds. The list leaves out what was retired by then.
    pub(crate) listed_at: u64,
    /// By artifact: the posts that have a title and no status. They change the version of a retired artifact, and make no event for it.
    titles: BTreeMap<String, TitlePosts>,
    pub(crate) broken: Vec<String>,
}

/// What the clients know about the stamps of an artifact's titles.
#[derive(Debug, Clone, Default)]
struct TitlePosts {
    stamps: BTreeSet<Timestamp>,
    /// A post without an answer may have got any stamp.
    unanswered: u32,
}

impl Followed {
    /// A client is about to post a title without a status.
    pub(crate) fn title_sent(&mut self, artifact: &str) {
        self.titles.entry(artifact.to_owned()).or_default().unanswered += 1;
    }

    /// A node has accepted such a post, or refused it for good. A repeated or refused post has no stamp of its own.
    pub(crate) fn title_answered(&mut self, artifact: &str, stamp: Option<Timestamp>) {
        let posts = self.titles.get_mut(artifact).expect("the title was sent");
        posts.unanswered -= 1;
        posts.stamps.extend(stamp);
    }

    /// Whether the feed owes no event for a version, because a title may have made it while the artifact was retired.
    fn is_silent(&self, artifact: &str, version: Version) -> bool {
        let Some(posts) = self.titles.get(artifact) else { return false };
        version.is_retired && (posts.unanswered > 0 || posts.stamps.contains(&version.token.stamp))
    }

    /// Applies an event as the manual says.
    pub(crate) fn hear(&mut self, artifact: String, version: Version) {
        let known = self.versions.entry(artifact).or_insert(version);
        if !version.token.is_older_than(known.token) {
            *known = version;
        }
    }

    /// The follower has read the feed of a node to its end, and that node had shown these versions before.
    pub(crate) fn check_not_behind(&mut self, node: u8, shown: &Versions) {
        let is_missed = |(artifact, version): &(&String, &Version)| match self.versions.get(*artifact) {
            Some(known) => known.token.is_older_than(version.token),
            None => version.token.updated_at().get() > self.listed_at,
        };
        let missed = shown.iter().filter(is_missed).find(|(artifact, version)| !self.is_silent(artifact, **version));
        self.broken.extend(missed.map(|(artifact, version)| {
            format!("the feed of n{node} has left out {artifact} at {}, after a switch of nodes", version.token)
        }));
    }

    /// The same once all nodes are equal, and nothing was lost. Now the digests must agree too.
    pub(crate) fn check_equal(&mut self, node: u8, shown: &Versions) {
        let projected = |versions: &Versions, artifact: &String| {
            versions.get(artifact).filter(|one| !one.is_retired).map(|one| one.token)
        };
        let mut artifacts = shown.keys().chain(self.versions.keys());
        let differing = artifacts.find(|artifact| projected(shown, artifact) != projected(&self.versions, artifact));
        let broken = differing.map(|artifact| {
            let (known, there) = (self.versions.get(artifact), shown.get(artifact));
            format!("the follower ends with {artifact} as {known:?}, and n{node} has {there:?}")
        });
        self.broken.extend(broken);
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::NodeId;
    use plimsoll_domain::timestamp::UnixNanos;

    use super::*;

    fn version(time: u64, digest: u64) -> Version {
        let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) };
        Version { token: Token { stamp, digest }, is_retired: false }
    }

    /// How often a follower that has heard `a` at time 5 is behind, and how often it differs.
    fn judged(artifact: &str, shown: Version) -> (usize, usize) {
        let mut followed = Followed { listed_at: 3, ..Followed::default() };
        for heard in [version(5, 9), version(5, 1), version(4, 7)] {
            followed.hear("a".into(), heard);
        }
        let shown = Versions::from([("a".into(), version(5, 1)), (artifact.into(), shown)]);
        followed.check_not_behind(1, &shown);
        let behind = followed.broken.len();
        followed.check_equal(1, &shown);
        (behind, followed.broken.len() - behind)
    }

    #[test]
    fn a_missed_change_retirement_or_digest_is_detected() {
        assert_eq!(judged("a", version(5, 1)), (0, 0));
        assert_eq!(judged("a", version(6, 1)), (1, 1));
        assert_eq!(judged("a", Version { is_retired: true, ..version(6, 1) }), (1, 1));
        assert_eq!(judged("a", version(5, 2)), (0, 1));
        assert_eq!(judged("b", version(4, 1)), (1, 1));
        assert_eq!(
            judged("b", version(3, 1)),
            (0, 1),
            "a node that is behind may show what was retired before the list"
        );
    }

    #[test]
    fn only_the_version_that_a_title_gives_a_retired_artifact_needs_no_event() {
        let retired = |time| Version { is_retired: true, ..version(time, 1) };
        let is_missed = |followed: &Followed, shown: Version| {
            let mut followed = followed.clone();
            followed.check_not_behind(1, &Versions::from([("a".into(), shown)]));
            !followed.broken.is_empty()
        };
        let mut followed = Followed::default();
        followed.hear("a".into(), retired(5));
        followed.title_sent("b");
        assert!(is_missed(&followed, retired(6)), "the title is for another artifact");

        followed.title_sent("a");
        assert!(!is_missed(&followed, retired(7)), "the stamp of the title is not known yet");

        followed.title_answered("a", Some(retired(6).token.stamp));
        assert!(!is_missed(&followed, retired(6)));
        assert!(is_missed(&followed, retired(7)), "this is not the stamp of the title");
        assert!(is_missed(&followed, version(6, 1)), "a title makes an event for an artifact that is not retired");
    }
}
