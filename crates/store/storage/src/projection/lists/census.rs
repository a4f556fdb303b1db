//! The results of counts, and the steps towards them that the index and the scans share.

use std::cmp::{Ordering, Reverse};

use plimsoll_domain::timestamp::UnixNanos;

use crate::projection::unknown::UnknownArtifacts;

const FOLDERS_MAX: usize = 100;

/// The most spellings that are listed for a group.
const SPELLINGS_MAX: usize = 10;

/// The statuses of the selected artifacts in numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Census {
    /// The largest ones, in that order. Groups of the same size go by their names.
    pub groups: Vec<GroupCount>,
    /// The number of all groups.
    pub distinct: u64,
    /// The number of artifacts.
    pub total: u64,
    /// The first folders right below the prefix, by id.
    pub folders: Vec<Folder>,
    pub unknown: UnknownArtifacts,
}

/// The texts of one field in numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TextCensus {
    /// The most frequent texts with their counts, in that order. Equal counts go by the bytes of their texts.
    pub texts: Vec<(String, u64)>,
    pub distinct: u64,
    /// The number of artifacts that have none.
    pub without_text: u64,
    pub unknown: UnknownArtifacts,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupCount {
    pub group: String,
    pub count: u64,
    pub oldest: UnixNanos,
    /// The most frequent ones, in that order.
    pub spellings: Vec<String>,
}

/// Both paths end with `/`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder {
    pub path: String,
    /// The deepest folder that has all its artifacts: `web/docs/adr/` for `web/`.
    pub deepest: String,
}

/// The artifacts with one status.
#[derive(Clone, Copy)]
pub(super) struct Tally {
    pub(super) count: u64,
    pub(super) oldest: UnixNanos,
}

impl Tally {
    pub(super) const NONE: Self = Self { count: 0, oldest: UnixNanos::new(u64::MAX) };

    #[inline]
    pub(super) fn add(&mut self, since: UnixNanos) {
        self.count += 1;
        self.oldest = self.oldest.min(since);
    }
}

impl GroupCount {
    /// Takes the statuses of the group.
    pub(super) fn of<'a>(group: &str, statuses: impl Iterator<Item = (&'a str, Tally)>) -> Self {
        let mut all = Tally::NONE;
        let counted = statuses.filter(|(_, tally)| tally.count > 0).map(|(status, tally)| {
            all = Tally { count: all.count + tally.count, oldest: all.oldest.min(tally.oldest) };
            (Reverse(tally.count), status)
        });
        let spellings = least(counted, SPELLINGS_MAX, Ord::cmp).into_iter().map(|(_, status)| status.to_owned());
        Self { group: group.to_owned(), spellings: spellings.collect(), count: all.count, oldest: all.oldest }
    }
}

/// Finds the folders right below a prefix.
pub(super) struct Folders<'a> {
    prefix: &'a str,
    pub(super) found: Vec<Folder>,
}

impl<'a> Folders<'a> {
    pub(super) const fn below(prefix: &'a str) -> Self {
        Self { prefix, found: Vec::new() }
    }

    /// Takes ids in their order. Returns the path of the id's folder, or `None` if it has none or there are too many.
    pub(super) fn note(&mut self, id: &str) -> Option<&str> {
        if let Some(last) = self.found.last_mut().filter(|last| id.starts_with(&last.path)) {
            while !id.starts_with(&last.deepest) {
                last.deepest.pop();
                last.deepest.truncate(folder_of(&last.deepest).len());
            }
        } else {
            let (name, _) = id.strip_prefix(self.prefix)?.split_once('/').filter(|_| self.found.len() < FOLDERS_MAX)?;
            self.found.push(Folder { path: format!("{}{name}/", self.prefix), deepest: folder_of(id).to_owned() });
        }
        self.found.last().map(|last| last.path.as_str())
    }
}

/// A path up to its last `/`.
fn folder_of(path: &str) -> &str {
    path.rfind('/').map_or("", |slash| &path[..=slash])
}

/// The `limit` items with the greatest counts, and the number of all that count more than 0. Of equal counts, the earlier item comes first.
pub(super) fn most_frequent<Item: Copy>(
    counted: impl Iterator<Item = (Item, u64)>,
    limit: usize,
) -> (Vec<(Item, u64)>, u64) {
    let mut distinct = 0;
    let ranked = counted.filter(|(_, count)| *count > 0).map(|(item, count)| {
        distinct += 1;
        ((Reverse(count), distinct), item)
    });
    let most = least(ranked, limit, |one, other| one.0.cmp(&other.0));
    (most.into_iter().map(|((Reverse(count), _), item)| (item, count)).collect(), distinct)
}

/// The `limit` least items in their order, in one pass that keeps at most twice as many. `limit` is at least 1.
pub(super) fn least<Item: Copy>(
    items: impl Iterator<Item = Item>,
    limit: usize,
    compare: impl Fn(&Item, &Item) -> Ordering,
) -> Vec<Item> {
    let mut kept = Vec::new();
    let mut greatest = None;
    items.for_each(|item| {
        if greatest.is_none_or(|greatest| compare(&item, &greatest).is_lt()) {
            kept.push(item);
        }
        if kept.len() / 2 >= limit {
            greatest = Some(*kept.select_nth_unstable_by(limit - 1, &compare).1);
            kept.truncate(limit);
        }
    });
    kept.sort_unstable_by(compare);
    kept.truncate(limit);
    kept
}
