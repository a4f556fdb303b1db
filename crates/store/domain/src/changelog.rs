//! What happened to an artifact, as people read it.
//!
//! Some transitions only serve the merge. A job repeats a status or a link, and `track` dates a title at the last commit that changed the
//! title or the path. Earlier releases linked a pull request by repeating the status with an old date. Read literally, those tell of
//! changes that never happened. The API returns them as they are stored; the console and `plimsoll history` show the result of [`changes`].

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use crate::command_ids;
use crate::projection::{Fact, Place, Transition};
use crate::timestamp::UnixNanos;

/// The commands place a transition this far from another one, to decide which of the two wins.
const NANOSECOND: Duration = Duration::from_nanos(1);

/// A ref has the time of its writer's clock. Within this margin, the time of the node is more reliable.
const CLOCK_MARGIN: Duration = Duration::from_secs(60);

/// A transition. After [`changes`], it has only the values that it changed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Change<'a> {
    pub id: &'a str,
    pub stamp: &'a str,
    pub author: Option<&'a str>,
    pub happened_at: UnixNanos,
    pub posted_at: UnixNanos,
    pub status: Option<&'a str>,
    /// Since when the artifact has had the status, if the transition gives a time before its own.
    pub since: Option<UnixNanos>,
    pub title: Option<&'a str>,
    pub url: Option<&'a str>,
    /// `null` is a removal.
    pub attributes: Vec<(&'a str, &'a Value)>,
    pub refs: Vec<ChangedRef<'a>>,
    /// These and the restored refs have a URL if one of the transitions given to [`changes`] resolves them.
    pub removed_refs: Vec<ChangedRef<'a>>,
    pub restored_refs: Vec<ChangedRef<'a>>,
}

/// A produced ref. A pending one has neither a URL nor a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChangedRef<'a> {
    pub repository: &'a str,
    pub key: &'a str,
    pub url: Option<&'a str>,
    pub created_at: Option<&'a str>,
}

/// The changes in a part of a history. `older` has the transitions before that part, which tell whether a value is new.
/// All lists have the latest first.
pub fn changes<'a>(
    transitions: impl IntoIterator<Item = impl Into<Change<'a>>>,
    older: impl IntoIterator<Item = impl Into<Change<'a>>>,
) -> Vec<Change<'a>> {
    let mut changes: Vec<Change<'a>> = transitions.into_iter().map(Into::into).collect();
    let wanted = changes.len();
    changes.extend(older.into_iter().map(Into::into));
    drop_repeated_statuses(&mut changes);
    drop_continued_statuses(&mut changes);
    drop_unchanged_titles_and_urls(&mut changes);
    drop_unchanged_attributes(&mut changes);
    drop_unchanged_marks(&mut changes);
    resolve_marked_refs(&mut changes);
    changes.iter_mut().for_each(Change::drop_pending_forms);
    drop_repeated_links(&mut changes);
    changes.truncate(wanted);
    changes.retain(|change| change.status.is_some() || change.has_metadata() || !change.refs.is_empty());
    changes.sort_by_key(|change| Reverse(change.happened_at));
    changes
}

/// When a fact set a status, linked a ref or retired its artifact. `None` if it did none of these.
pub fn place_of(fact: &Fact) -> Option<Place> {
    match fact.transition() {
        Some(_) if !sets_status(fact) && fact.refs().is_empty() => None,
        Some(transition) if command_ids::is_repeat_of_set(transition.id.as_str()) => {
            let created = fact.refs().iter().filter_map(|produced| Some(&*produced.resolution.as_ref()?.created_at));
            Some(Place::new(Some(linked_at(created, fact.first.time)), fact.first))
        }
        // A repeated status is no news, so it stands where the status began. A restored artifact is news.
        Some(Transition { id, since: Some(since), .. })
            if fact.refs().is_empty() && !command_ids::is_of_undelete(id.as_str()) =>
        {
            Some(Place::new(Some(*since), fact.first).min(fact.place()))
        }
        _ => Some(fact.place()),
    }
}

/// Whether a fact has a status for its own sake.
pub fn sets_status(fact: &Fact) -> bool {
    fact.transition()
        .is_some_and(|transition| transition.status.is_some() && !command_ids::is_repeat_of_set(transition.id.as_str()))
}

/// The refs have the time of `set --at`, and keep their time in an import.
fn linked_at<'a>(created: impl Iterator<Item = &'a str>, posted_at: UnixNanos) -> UnixNanos {
    let latest = created.filter_map(UnixNanos::from_rfc3339).max();
    latest.filter(|time| posted_at.since(*time) > CLOCK_MARGIN).unwrap_or(posted_at)
}

fn drop_repeated_statuses(changes: &mut [Change<'_>]) {
    let mut following = None;
    for change in changes {
        if command_ids::is_repeat_of_set(change.id) && (change.status.is_some() || !change.refs.is_empty()) {
            change.status = None;
            change.title = None;
            change.url = None;
            change.attributes.clear();
            if !command_ids::is_of_moved_ref(change.id) {
                change.removed_refs.clear();
            }
            // The copy of a pending ref does not say when the ref was opened.
            change.refs.retain(|one| one.url.is_some() || !command_ids::is_of_moved_ref(change.id));
            change.happened_at = linked_at(change.refs.iter().filter_map(|one| one.created_at), change.posted_at);
        }
        let Some(status) = change.status else { continue };
        if command_ids::is_of_track(change.id) && following == Some((status, change.happened_at.after(NANOSECOND))) {
            // A run with the whole history has moved the reading of a shallow clone below its own.
            change.status = None;
        } else {
            following = Some((status, change.happened_at));
        }
    }
}

/// A repeat of a status keeps its age, unless it has another `since`. It is no change, but each author's first post of a status is a decision.
fn drop_continued_statuses(changes: &mut [Change<'_>]) {
    let mut current = None;
    let mut authors = BTreeSet::new();
    for change in changes.iter_mut().rev() {
        let Some(status) = change.status else { continue };
        let keeps_age =
            current.is_some_and(|(before, age)| before == status && change.since.is_none_or(|since| since == age));
        if !keeps_age {
            current = Some((status, change.since.unwrap_or(change.happened_at)));
            authors.clear();
        }
        let is_new_author = authors.insert(change.author);
        if keeps_age && (change.since.is_some() || !is_new_author) {
            change.status = None;
            change.since = None;
        }
    }
}

fn drop_repeated_links(changes: &mut [Change<'_>]) {
    let mut linked = BTreeSet::new();
    for change in changes.iter_mut().rev() {
        change.refs.retain(|one| one.url.is_none() || linked.insert((one.repository, one.key, one.url)));
    }
}

fn drop_unchanged_attributes(changes: &mut [Change<'_>]) {
    let mut current = BTreeMap::new();
    for change in changes.iter_mut().rev() {
        change.attributes.retain(|&(name, value)| match current.insert(name, value) {
            Some(before) => before != value,
            // `track` posts the removal of a field even when the store has never had its value.
            None => !(value.is_null() && command_ids::is_of_track(change.id)),
        });
        if change.is_undelete() {
            change.attributes.clear();
        }
    }
}

fn drop_unchanged_marks(changes: &mut [Change<'_>]) {
    let mut removed = BTreeSet::new();
    for change in changes.iter_mut().rev() {
        change.removed_refs.retain(|one| removed.insert((one.repository, one.key)));
        change.restored_refs.retain(|one| removed.remove(&(one.repository, one.key)));
    }
}

/// A transition names the refs that it removes or restores only by their keys. Several keys can stand for one pull request.
fn resolve_marked_refs(changes: &mut [Change<'_>]) {
    let resolved = changes.iter().rev().flat_map(|change| &change.refs).filter(|one| one.url.is_some());
    let resolved: BTreeMap<_, _> = resolved.map(|one| ((one.repository, one.key), *one)).collect();
    for marked in changes.iter_mut().flat_map(|change| [&mut change.removed_refs, &mut change.restored_refs]) {
        for one in marked.iter_mut() {
            *one = resolved.get(&(one.repository, one.key)).copied().unwrap_or(*one);
        }
        let mut urls = BTreeSet::new();
        marked.retain(|one| one.url.is_none_or(|url| urls.insert(url)));
    }
}

fn drop_unchanged_titles_and_urls(changes: &mut [Change<'_>]) {
    let (mut title, mut url) = (None, None);
    let mut previous_at = None;
    for change in changes.iter_mut().rev().filter(|change| change.title.is_some() || change.url.is_some()) {
        change.title = changed_value(change.id, change.title, &mut title);
        change.url = changed_value(change.id, change.url, &mut url);
        let is_correction = previous_at == Some(change.happened_at.before(NANOSECOND));
        previous_at = Some(change.happened_at);
        // No commit has caused these, but a run with another remote or of another release.
        if command_ids::is_of_track(change.id) && change.status.is_none() && (is_correction || change.title.is_none()) {
            change.happened_at = change.posted_at;
        }
    }
}

/// Updates the current title or URL, and returns the posted one if it is new. A document has had the first value that `track` posts
/// for an unknown time.
fn changed_value<'a>(id: &str, posted: Option<&'a str>, current: &mut Option<&'a str>) -> Option<&'a str> {
    let posted = posted?;
    let is_new = match current.replace(posted) {
        Some(before) => before != posted,
        None => !command_ids::is_of_track(id) && !command_ids::is_of_undelete(id),
    };
    is_new.then_some(posted)
}

impl Change<'_> {
    /// Whether it brings back a retired artifact.
    pub fn is_undelete(&self) -> bool {
        command_ids::is_of_undelete(self.id)
    }

    /// Whether it has a title, a URL or attributes, or removes or restores a ref.
    pub const fn has_metadata(&self) -> bool {
        let has_marks = !self.removed_refs.is_empty() || !self.restored_refs.is_empty();
        self.title.is_some() || self.url.is_some() || !self.attributes.is_empty() || has_marks
    }

    /// A transition can have both forms of one ref.
    fn drop_pending_forms(&mut self) {
        let resolved = self.refs.iter().filter(|one| one.url.is_some());
        let resolved: BTreeSet<_> = resolved.map(|one| (one.repository, one.key)).collect();
        self.refs.retain(|one| one.url.is_some() || !resolved.contains(&(one.repository, one.key)));
    }
}
