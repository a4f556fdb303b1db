//! Reads that look at all artifacts of a prefix: the counts of statuses and of values. [`super::sorted`] has the sorted lists.
//!
//! No index serves them, so a post writes no row for them. Each keeps only its result in memory, and yields to other tasks as it goes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;

use plimsoll_domain::id::{Status, TenantId};
use plimsoll_domain::projection::{AttributeName, Winner, status_group};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{self, ScannedHead};

use crate::error::ReadError;
use crate::projection::layout;
use crate::projection::pages::{ListFilter, Selector, YIELD_ROWS};
use crate::projection::past::UnknownArtifacts;
use crate::projection::projections::Projections;

/// The most artifacts that a scan looks at. Retired artifacts do not count.
pub const SCANNED_MAX: usize = 250_000;

const FOLDERS_MAX: usize = 100;

/// The most memory for the different values of an attribute, where each counts with what its entry takes.
const VALUES_BYTES_MAX: usize = 16 << 20;
const VALUE_ENTRY_BYTES: usize = 32;

/// The values of one attribute in numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueCensus {
    /// The most frequent values with their counts, in that order.
    pub values: Vec<(String, u64)>,
    pub distinct: u64,
    pub without_value: u64,
    /// `false` if there were too many artifacts or values to count them all.
    pub is_complete: bool,
    pub unknown: UnknownArtifacts,
}

/// The artifacts of a prefix in numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Census {
    /// The largest first.
    pub groups: Vec<GroupCount>,
    /// The first folders right below the prefix, by id.
    pub folders: Vec<Folder>,
    /// `false` if the prefix has more than [`SCANNED_MAX`] artifacts.
    pub is_complete: bool,
    pub unknown: UnknownArtifacts,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupCount {
    pub group: String,
    pub count: u64,
    pub oldest: UnixNanos,
    /// The most frequent first.
    pub spellings: Vec<Status>,
}

/// Both paths end with `/`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder {
    pub path: String,
    /// The deepest folder that has all its artifacts: `web/docs/adr/` for `web/`.
    pub deepest: String,
}

/// The artifacts with one status.
struct Tally {
    count: u64,
    oldest: UnixNanos,
}

impl Projections {
    /// Counts the projections by the groups of their statuses, and finds their folders.
    pub async fn census(&self, tenant: &TenantId, filter: ListFilter<'_>) -> Result<Census, ReadError> {
        let mut statuses = BTreeMap::<Status, Tally>::new();
        let mut folders = Vec::new();
        let mut selector = Selector::new(filter);
        let count = |id: &str, since: UnixNanos, head: ScannedHead<'_>| {
            if !selector.selects(id, &head)? {
                return Ok(ControlFlow::Continue(()));
            }
            if let Some(winner) = head.base.projection.winner {
                let tally = statuses.entry(winner.status).or_insert(Tally { count: 0, oldest: since });
                tally.count += 1;
                tally.oldest = tally.oldest.min(since);
            }
            note_folder(&mut folders, filter.prefix, id);
            Ok(ControlFlow::Continue(()))
        };
        let (is_complete, unknown) = self.scan(tenant, filter, count).await?;
        Ok(Census { groups: groups(statuses).await, folders, is_complete, unknown })
    }

    /// Counts the projections by the values of an attribute, and returns the `limit` most frequent ones.
    pub async fn value_census(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        name: &AttributeName,
        limit: usize,
    ) -> Result<ValueCensus, ReadError> {
        let mut counts = ValueCounts::default();
        let mut selector = Selector::new(filter);
        let count = |id: &str, _: UnixNanos, head: ScannedHead<'_>| {
            if selector.selects(id, &head)? {
                counts.add(head.attributes()?.texts_of(name));
            }
            Ok(if counts.bytes > VALUES_BYTES_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        };
        let (is_complete, unknown) = self.scan(tenant, filter, count).await?;
        let (distinct, without_value) = (counts.by_value.len() as u64, counts.without_value);
        Ok(ValueCensus { values: counts.most_frequent(limit), distinct, without_value, is_complete, unknown })
    }

    /// Scans the prefix only for the filter's observer, until that has seen enough.
    pub async fn survey(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        has_seen_enough: impl Fn() -> bool,
    ) -> Result<(), ReadError> {
        let flow = || if has_seen_enough() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) };
        self.scan(tenant, filter, |_, _, _| Ok(flow())).await?;
        Ok(())
    }

    /// Calls `visit` for each projected artifact, by id. Returns whether it has come to the end of the prefix, and what it had to leave out.
    pub(super) async fn scan(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        mut visit: impl FnMut(&str, UnixNanos, ScannedHead<'_>) -> Result<ControlFlow<()>, RecordError>,
    ) -> Result<(bool, UnknownArtifacts), ReadError> {
        let mut unknown = UnknownArtifacts::default();
        let mut projected = 0;
        let mut newest = 0;
        let mut is_stopped = false;
        for (looked_at, row) in self.heads(tenant, filter, None).enumerate() {
            if looked_at % YIELD_ROWS == YIELD_ROWS - 1 {
                tokio::task::yield_now().await;
            }
            let (key, value) = row?;
            let id = layout::head_artifact(tenant, &key).unwrap_or_default();
            // An artifact that was absent then has cost a read of its history too.
            let Some(value) = self.row_as_of((tenant, id), value, filter.as_of, &mut unknown).await? else {
                projected += 1;
                if projected > SCANNED_MAX {
                    break;
                }
                continue;
            };
            let head = v2::scan_head(&value)?;
            newest = newest.max(head.base.sequence);
            let Some(since) = head.base.projection.winner.as_ref().map(Winner::since) else { continue };
            projected += 1;
            if projected > SCANNED_MAX {
                break;
            }
            if let Some(observer) = filter.observer {
                observer.look_at(&head)?;
            }
            is_stopped = visit(id, since, head)?.is_break();
            if is_stopped {
                break;
            }
        }
        self.wait_durable(newest).await?;
        let is_complete = !is_stopped && projected <= SCANNED_MAX;
        if !is_stopped && let Some(observer) = filter.observer {
            observer.scan_ended(is_complete);
        }
        Ok((is_complete, unknown))
    }
}

#[derive(Default)]
struct ValueCounts {
    by_value: HashMap<String, ValueTally>,
    artifacts: u64,
    without_value: u64,
    bytes: usize,
}

struct ValueTally {
    count: u64,
    /// The number of the artifact that was counted last. A list may have an item twice.
    latest: u64,
}

impl ValueCounts {
    /// Counts the values of one artifact.
    fn add(&mut self, texts: &[&str]) {
        self.artifacts += 1;
        self.without_value += u64::from(texts.is_empty());
        for text in texts {
            if let Some(tally) = self.by_value.get_mut(*text) {
                tally.count += u64::from(tally.latest != self.artifacts);
                tally.latest = self.artifacts;
            } else {
                self.bytes += text.len() + VALUE_ENTRY_BYTES;
                self.by_value.insert((*text).to_owned(), ValueTally { count: 1, latest: self.artifacts });
            }
        }
    }

    /// Values with equal counts go by their bytes.
    fn most_frequent(self, limit: usize) -> Vec<(String, u64)> {
        let mut values = Vec::from_iter(self.by_value.into_iter().map(|(value, tally)| (Reverse(tally.count), value)));
        if values.len() > limit {
            values.select_nth_unstable(limit);
            values.truncate(limit);
        }
        values.sort_unstable();
        values.into_iter().map(|(Reverse(count), value)| (value, count)).collect()
    }
}

/// Ids come in their order, so those of one folder follow each other.
fn note_folder(folders: &mut Vec<Folder>, prefix: &str, id: &str) {
    if let Some(last) = folders.last_mut().filter(|last| id.starts_with(&last.path)) {
        while !id.starts_with(&last.deepest) {
            last.deepest.pop();
            last.deepest.truncate(folder_of(&last.deepest).len());
        }
        return;
    }
    let Some((name, _)) = id.strip_prefix(prefix).and_then(|rest| rest.split_once('/')) else { return };
    if folders.len() < FOLDERS_MAX {
        folders.push(Folder { path: format!("{prefix}{name}/"), deepest: folder_of(id).to_owned() });
    }
}

/// A path up to its last `/`.
fn folder_of(path: &str) -> &str {
    path.rfind('/').map_or("", |slash| &path[..=slash])
}

async fn groups(statuses: BTreeMap<Status, Tally>) -> Vec<GroupCount> {
    let mut statuses = Vec::from_iter(statuses);
    statuses.sort_by_key(|(_, tally)| Reverse(tally.count));
    let mut by_name = BTreeMap::<String, GroupCount>::new();
    for (status, Tally { count, oldest }) in statuses {
        tokio::task::coop::consume_budget().await;
        let empty = |group: &String| GroupCount { group: group.clone(), count: 0, oldest, spellings: Vec::new() };
        let group = by_name.entry(status_group(status.as_str())).or_insert_with_key(empty);
        group.count += count;
        group.oldest = group.oldest.min(oldest);
        group.spellings.push(status);
    }
    let mut groups = Vec::from_iter(by_name.into_values());
    groups.sort_by_key(|group| Reverse(group.count));
    groups
}
