//! The tags that are releases, and which of them are shown for a change.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::containment::{ChangeStatus, Containment, Presence};
use super::graph::Vertex;
use super::refs::matches_pattern;
use super::version::{Version, has_version};

/// The most releases of one prefix that are shown as having a change.
const SHOWN_MAX: usize = 5;

/// A tag that has a change, or a later tag of its line that reverts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Release<'a> {
    pub tag: &'a str,
    pub commit: Vertex,
    pub is_pre_release: bool,
    pub status: ChangeStatus,
}

#[derive(Default)]
pub(super) struct Releases {
    /// The tags of each prefix from old to new. Plain versions are first, and then the prefix with the most tags.
    series: Vec<Vec<Tag>>,
    /// The best name for a commit, as indexes into `series`.
    names: BTreeMap<Vertex, (usize, usize)>,
}

struct Tag {
    version: Version,
    name: String,
    commit: Vertex,
}

impl Releases {
    /// Without patterns, the tags with a version are releases.
    pub(super) fn new<'a>(tags: impl Iterator<Item = (&'a String, Vertex)>, patterns: &[String]) -> Self {
        let is_release = |name: &str| match patterns {
            [] => has_version(name),
            patterns => patterns.iter().any(|pattern| matches_pattern(pattern, name)),
        };
        let mut by_prefix = BTreeMap::<String, Vec<Tag>>::new();
        for (name, commit) in tags.filter(|(name, _)| is_release(name)) {
            let version = Version::of(name);
            by_prefix.entry(version.prefix.clone()).or_default().push(Tag { version, name: name.clone(), commit });
        }
        let mut series: Vec<_> = by_prefix.into_values().map(without_floating).collect();
        series.sort_by_key(|tags| Reverse((tags[0].version.prefix.is_empty(), tags.len())));
        let mut names = BTreeMap::new();
        for is_final in [true, false] {
            for (index, tags) in series.iter().enumerate() {
                for (place, tag) in tags.iter().enumerate().filter(|(_, tag)| tag.version.is_final == is_final) {
                    names.entry(tag.commit).or_insert((index, place));
                }
            }
        }
        Self { series, names }
    }

    pub(super) fn name_of(&self, commit: Vertex) -> Option<&str> {
        self.names.get(&commit).map(|(index, place)| self.series[*index][*place].name.as_str())
    }

    /// Of each prefix, the lowest version that has the change itself, and then the first version of each line that got it later: as a
    /// copy, or by a merge from an older line.
    ///
    /// A change in `v2.1.0` with a backport in `v2.0.3` shows these two tags, and neither `v2.2.0` nor `v2.0.4`. A tag that reverts the
    /// change directly follows the release of its line, which clients rely on. Pre-releases count only while no release has the change.
    pub(super) fn of(&self, containment: &Containment) -> Vec<Release<'_>> {
        let has_it = |tag: &&Tag| containment.at(tag.commit).presence == Presence::Present;
        let is_released = self.series.iter().flatten().filter(has_it).any(|tag| tag.version.is_final);
        let mut shown = Vec::new();
        for tags in &self.series {
            let mut commits = BTreeSet::new();
            let counted = || tags.iter().filter(|tag| tag.version.is_final == is_released);
            let (mut own, mut copies): (Vec<_>, Vec<_>) =
                counted().filter(has_it).partition(|tag| containment.at(tag.commit).has_original);
            own.dedup_by_key(|tag| tag.version.line());
            copies.dedup_by_key(|tag| tag.version.line());
            // A copy on the trunk is in all later lines. They come last, so that its first release is shown.
            let mut causes = BTreeSet::new();
            let (copies, heirs): (Vec<_>, Vec<_>) =
                copies.into_iter().partition(|tag| causes.insert(containment.at(tag.commit).cause));
            let copies = copies.iter().rev().chain(heirs.iter().rev());
            let reverting = |first: &Tag| {
                let later =
                    counted().filter(|tag| tag.version.line() == first.version.line() && tag.version > first.version);
                later.rev().take_while(|tag| containment.at(tag.commit).presence == Presence::Reverted).last()
            };
            // A later line may keep what the first line has reverted: `v2.2.0` is shown too if `v2.1.1` reverts the change.
            let lasting =
                own.iter().skip(1).find(|tag| reverting(tag).is_none()).filter(|_| reverting(own[0]).is_some());
            // A fix of `v1.0.1` that is merged forward is new in `v2.0.1`, and was always in `v2.1.0`.
            let mut line_starts: Vec<_> = counted().map(|tag| &tag.version).collect();
            line_starts.dedup_by_key(|version| version.line());
            let is_patch = |first: &&&Tag| line_starts.binary_search(&&first.version).is_err();
            let merged_forward = own.iter().skip(1).filter(is_patch);
            for first in own.first().into_iter().chain(lasting).chain(merged_forward).chain(copies).copied() {
                if commits.len() == SHOWN_MAX || !commits.insert(first.commit) {
                    continue;
                }
                shown.extend([first].into_iter().chain(reverting(first)).map(|tag| Release {
                    tag: &tag.name,
                    commit: tag.commit,
                    is_pre_release: !tag.version.is_final,
                    status: containment.at(tag.commit),
                }));
            }
        }
        shown
    }
}

/// Sorts the tags of one prefix. `v1.2` beside `v1.2.3` on one commit moves with each patch, and is no release of its own.
fn without_floating(mut tags: Vec<Tag>) -> Vec<Tag> {
    let precise: BTreeSet<Vertex> = tags.iter().filter(|tag| tag.version.precision > 2).map(|tag| tag.commit).collect();
    tags.retain(|tag| tag.version.precision > 2 || !precise.contains(&tag.commit));
    tags.sort_by(|one, other| one.version.cmp(&other.version));
    tags
}
