//! Reads that look at all artifacts of a prefix: the list in the order of `since`, and the counts of statuses.
//!
//! No index serves them, so a post writes no row for them. Each keeps only its result in memory, and yields to other tasks as it goes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{Projection, Winner, status_group};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{self, ScannedHead};

use crate::error::ReadError;
use crate::projection::layout;
use crate::projection::pages::{ListFilter, ListPage, PAGE_ATTRIBUTE_BYTES_MAX, Selector, Summary, YIELD_ROWS};
use crate::projection::past::UnknownArtifacts;
use crate::projection::projections::Projections;

/// The most artifacts that a scan looks at. Retired artifacts do not count.
pub const SCANNED_MAX: usize = 250_000;

const FOLDERS_MAX: usize = 100;

/// An order by the time since which artifacts have their statuses. Artifacts with the same time go by id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SinceOrder {
    OldestFirst,
    NewestFirst,
}

/// Where an artifact stands in that order.
pub type SinceKey = (UnixNanos, ArtifactId);

impl SinceOrder {
    /// A number that rises along the list.
    const fn rank(self, since: UnixNanos) -> u64 {
        match self {
            Self::OldestFirst => since.get(),
            Self::NewestFirst => u64::MAX - since.get(),
        }
    }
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
    /// A page of the projections whose ids match, from the one after `after` on. `None` if the prefix has more than [`SCANNED_MAX`].
    pub async fn list_by_since(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        matches: impl Fn(&str) -> bool,
        (order, after): (SinceOrder, Option<&SinceKey>),
        limit: usize,
    ) -> Result<Option<ListPage<Summary, SinceKey>>, ReadError> {
        let after = after.map(|(since, artifact)| (order.rank(*since), artifact.as_str()));
        let mut first: BTreeMap<(u64, ArtifactId), Projection> = BTreeMap::new();
        let mut bytes = 0;
        // The rank of the first artifact that is left for the next page. Ids come in their order, so later ones of that rank follow it.
        let mut end = None;
        let mut selector = Selector::new(filter);
        let keep = |id: &str, since: UnixNanos, head: ScannedHead<'_>| {
            let rank = order.rank(since);
            let is_on_another_page = Some((rank, id)) <= after || end.is_some_and(|end| end <= rank);
            if is_on_another_page || !selector.selects(id, &head)? || !matches(id) {
                return Ok(());
            }
            let projection = head.into_whole()?.projection;
            bytes += projection.registers.named_bytes();
            first.insert((rank, ArtifactId::parse(id)?), projection);
            while first.len() > limit || (bytes > PAGE_ATTRIBUTE_BYTES_MAX && first.len() > 1) {
                let ((rank, _), dropped) = first.pop_last().expect("the page is not empty");
                bytes -= dropped.registers.named_bytes();
                end = Some(rank);
            }
            Ok(())
        };
        let (is_complete, unknown) = self.scan(tenant, filter, keep).await?;
        if !is_complete {
            return Ok(None);
        }
        let summaries = first.into_iter().filter_map(|((_, artifact), projection)| Summary::of(artifact, projection));
        let mut items: Vec<Summary> = summaries.collect();
        if filter.as_of.is_some() {
            self.set_present_tokens(tenant, &mut items).await?;
        }
        let last = if end.is_some() { items.last() } else { None };
        let next = last.map(|last| (last.winner.since(), last.artifact.clone()));
        // They have no place in this order, so the first page has them all.
        let unknown = if after.is_none() { unknown } else { UnknownArtifacts::default() };
        Ok(Some(ListPage { items, next, unknown }))
    }

    /// Counts the projections by the groups of their statuses, and finds their folders.
    pub async fn census(&self, tenant: &TenantId, filter: ListFilter<'_>) -> Result<Census, ReadError> {
        let mut statuses = BTreeMap::<Status, Tally>::new();
        let mut folders = Vec::new();
        let mut selector = Selector::new(filter);
        let count = |id: &str, since: UnixNanos, head: ScannedHead<'_>| {
            if !selector.selects(id, &head)? {
                return Ok(());
            }
            if let Some(winner) = head.base.projection.winner {
                let tally = statuses.entry(winner.status).or_insert(Tally { count: 0, oldest: since });
                tally.count += 1;
                tally.oldest = tally.oldest.min(since);
            }
            note_folder(&mut folders, filter.prefix, id);
            Ok(())
        };
        let (is_complete, unknown) = self.scan(tenant, filter, count).await?;
        Ok(Census { groups: groups(statuses).await, folders, is_complete, unknown })
    }

    /// Calls `visit` for each projected artifact, by id. Returns whether it has come to the end of the prefix, and what it had to leave out.
    async fn scan(
        &self,
        tenant: &TenantId,
        filter: ListFilter<'_>,
        mut visit: impl FnMut(&str, UnixNanos, ScannedHead<'_>) -> Result<(), RecordError>,
    ) -> Result<(bool, UnknownArtifacts), ReadError> {
        let mut unknown = UnknownArtifacts::default();
        let mut projected = 0;
        let mut newest = 0;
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
            visit(id, since, head)?;
        }
        self.wait_durable(newest).await?;
        Ok((projected <= SCANNED_MAX, unknown))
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
