//! The rows of an artifact's history. They say what happened, which is not always what a transition contains.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use plimsoll_domain::changelog::{self, Change, ChangedRef};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{Amendments, HistoryEntry, HistoryPage, LoggedWrite};
use serde_json::Value;

use super::amendments;
use super::attributes::{self, Extent};
use crate::api::Read;
use crate::context::Context;
use crate::links::Url;
use crate::{parts, words};

const REFS_IN_ROW_MAX: usize = 3;
const ATTRIBUTES_IN_ROW_MAX: usize = 6;

/// The maximum number of older transitions to search for a previous value, or for statuses.
const OLDER_MAX: usize = 1_000;

/// The changes of one page, and the undone or lost deletions among them. `url` is the address of the history in the API, without undone writes.
pub(super) async fn rows(context: &Context, url: Url, page: &HistoryPage, deletions: &[LoggedWrite]) -> Read<Markup> {
    let mut older = Vec::new();
    if let Some(next) = &page.next
        && may_repeat_older(&page.items)
    {
        let found = context.api.find::<HistoryPage>(url.with("limit", OLDER_MAX).with("page", next)).await?;
        older = found.map(|page| page.items).unwrap_or_default();
    }
    let remaining = page.items.iter().filter(|entry| entry.amendments.undone.is_none());
    let changes = changelog::changes(remaining, &older);
    let mut changes: BTreeMap<&str, Change<'_>> = changes.into_iter().map(|change| (change.stamp, change)).collect();
    let mut rows = Vec::new();
    for entry in &page.items {
        // A lost decision has a row with its status, even if that repeats the one before. An amended write has one if it changes nothing.
        let change = changes.remove(entry.stamp.as_str()).filter(|change| !entry.lost || change.status.is_some());
        let is_marked = entry.lost || entry.amendments != Amendments::default();
        if let Some(change) = change.or_else(|| is_marked.then(|| entry.into())) {
            let note = html! { @if entry.lost { (lost_note()) } };
            rows.push((
                change.happened_at,
                row(context, &change, &description(context, &change), &note, &entry.amendments),
            ));
        }
    }
    for deletion in deletions {
        let change = change_of(deletion);
        let note = html! { @if deletion.lost { (lost_note()) } };
        rows.push((change.happened_at, row(context, &change, &html! { "Deleted" }, &note, &deletion.amendments)));
    }
    rows.sort_by_key(|(happened_at, _)| Reverse(*happened_at));
    let has_only_repeats = rows.is_empty() && !page.items.is_empty();
    Ok(html! {
        @if has_only_repeats { li { span.fact.soft { (words::count(page.items.len(), "transition")) " without a change" } } }
        @for (_, row) in rows { (row) }
    })
}

/// Whether it takes the older transitions to tell what these have changed.
fn may_repeat_older(entries: &[HistoryEntry]) -> bool {
    let mut statuses = entries.iter().rev().filter(|entry| !entry.callback).map(|entry| &entry.status);
    let begins_with_repeat = statuses.next().is_some_and(|oldest| statuses.next() == Some(oldest));
    begins_with_repeat || entries.iter().any(|entry| entry.since.is_some() || Change::from(entry).has_metadata())
}

/// All that a write of the log contains.
pub(super) fn change_of(write: &LoggedWrite) -> Change<'_> {
    let posted_at = UnixNanos::from_rfc3339(&write.accepted_at).unwrap_or_default();
    let happened_at = write.occurred_at.as_deref().and_then(UnixNanos::from_rfc3339).unwrap_or(posted_at);
    Change {
        id: write.transition_id.as_deref().unwrap_or_default(),
        stamp: &write.stamp,
        author: write.author.as_deref(),
        happened_at,
        posted_at,
        status: write.status.as_deref(),
        since: write.since.as_deref().and_then(UnixNanos::from_rfc3339).filter(|since| *since < happened_at),
        title: write.title.as_deref(),
        url: write.url.as_deref(),
        attributes: write.attributes.iter().map(|(name, value)| (name.as_str(), value)).collect(),
        refs: write.produced_refs.iter().map(ChangedRef::from).collect(),
        removed_refs: write.removed_refs.iter().map(ChangedRef::from).collect(),
        restored_refs: write.restored_refs.iter().map(ChangedRef::from).collect(),
    }
}

/// The latest `count` transitions with a status or a ref, even if repeats or changes of attributes fill the first page.
/// The page has a `next` if there may be older ones.
pub(super) async fn latest_statuses(context: &Context, url: Url, count: usize) -> Read<HistoryPage> {
    let mut found = HistoryPage { items: Vec::new(), next: None, retirement: None };
    for limit in [count, OLDER_MAX] {
        let url = url.clone().with("limit", limit).with_some("page", found.next.as_deref());
        let Some(page) = context.api.find::<HistoryPage>(url).await? else { break };
        found.items.extend(page.items.into_iter().filter(|entry| has_status_or_refs(&Change::from(entry))));
        let changing =
            BTreeSet::from_iter(statuses_and_links(&found.items).iter().map(|change| change.stamp.to_owned()));
        found.items.retain(|entry| changing.contains(&entry.stamp));
        if found.items.len() > count {
            found.items.truncate(count);
            break;
        }
        found.next = page.next;
        if found.next.is_none() || found.items.len() == count {
            break;
        }
    }
    Ok(found)
}

/// A transition by its id. It is usually among the latest `count`.
pub(super) async fn find(context: &Context, url: Url, id: &str, count: usize) -> Read<Option<HistoryEntry>> {
    for limit in [count, OLDER_MAX] {
        let Some(page) = context.api.find::<HistoryPage>(url.clone().with("limit", limit)).await? else { break };
        let found = page.items.into_iter().find(|entry| entry.transition_id == id);
        if found.is_some() || page.next.is_none() {
            return Ok(found);
        }
    }
    Ok(None)
}

/// The changes that set a status, or that linked, removed or restored a ref, the latest first.
pub(super) fn statuses_and_links(entries: &[HistoryEntry]) -> Vec<Change<'_>> {
    let mut changes = changelog::changes(entries, None::<Change<'_>>);
    changes.retain(has_status_or_refs);
    changes
}

fn has_status_or_refs(change: &Change<'_>) -> bool {
    let lists = [&change.refs, &change.removed_refs, &change.restored_refs];
    change.status.is_some() || lists.iter().any(|list| !list.is_empty())
}

pub(super) fn when(context: &Context, change: &Change<'_>) -> Markup {
    context.when(Some(&change.happened_at.to_text()), context.region_of(change.stamp))
}

fn row(context: &Context, change: &Change<'_>, content: &Markup, note: &Markup, amended: &Amendments) -> Markup {
    html! {
        li data-key=(change.stamp) {
            (when(context, change))
            span.fact {
                (amendments::struck_if_undone(content, amended))
                @if change.happened_at < change.posted_at { span.soft { " posted " (context.ago(&change.posted_at.to_text())) } }
                (parts::author(change.author))
                (note)
                (amendments::notes(context, amended))
            }
        }
    }
}

/// Marks a lost decision, also after the conflict is settled.
pub(super) fn lost_note() -> Markup {
    html! { " " span.note { span.pill { "lost" } " to a decision that was made without knowledge of it" } }
}

pub(super) fn description(context: &Context, change: &Change<'_>) -> Markup {
    let mut clauses = Vec::new();
    match (headline(change), &change.refs[..]) {
        (headline, []) => clauses.extend(headline),
        (Some(headline), linked) => clauses.push(html! { (headline) ", with " (refs(context, linked)) }),
        (None, linked) => clauses.push(html! { "Linked " (refs(context, linked)) }),
    }
    let (cleared, set): (Vec<_>, Vec<_>) = change.attributes.iter().copied().partition(|(_, json)| json.is_null());
    for (verb, changed) in [("Set ", set), ("Cleared ", cleared)] {
        clauses.extend((!changed.is_empty()).then(|| html! { (verb) (changed_attributes(&changed)) }));
    }
    for (verb, marked) in [("Removed ", &change.removed_refs), ("Restored ", &change.restored_refs)] {
        clauses.extend((!marked.is_empty()).then(|| html! { (verb) (refs(context, marked)) }));
    }
    if clauses.is_empty() {
        return html! { i.soft { "No values left" } };
    }
    html! { @for (place, clause) in clauses.iter().enumerate() { @if place > 0 { ". " } (clause) } }
}

/// The status, the title or the URL.
fn headline(change: &Change<'_>) -> Option<Markup> {
    match (change.status, change.title) {
        (Some(status), title) => Some(html! {
            b { bdi { (status) } }
            @if let Some(since) = change.since { " since " (words::date(since)) }
            @if change.is_undelete() { " (restored)" }
            @if let Some(title) = title { ", titled " q { bdi { (title) } } }
        }),
        (None, Some(title)) => Some(html! { "New title " q { bdi { (title) } } }),
        (None, None) => change.url.map(|_| html! { "New link to the document" }),
    }
}

fn changed_attributes(changed: &[(&str, &Value)]) -> Markup {
    html! {
        @for (place, (name, json)) in changed.iter().take(ATTRIBUTES_IN_ROW_MAX).enumerate() {
            @if place > 0 { ", " }
            bdi { (name) }
            @if !json.is_null() { " to " (attributes::value(name, json, Extent::Brief, &attributes::list_with)) }
        }
        @if changed.len() > ATTRIBUTES_IN_ROW_MAX { ", and " (words::count(changed.len() - ATTRIBUTES_IN_ROW_MAX, "other")) }
    }
}

fn refs(context: &Context, refs: &[ChangedRef<'_>]) -> Markup {
    html! {
        @for (place, produced) in refs.iter().take(REFS_IN_ROW_MAX).enumerate() { @if place > 0 { ", " } (produced_ref(context, *produced)) }
        @if refs.len() > REFS_IN_ROW_MAX { " and " (refs.len() - REFS_IN_ROW_MAX) " more" }
    }
}

pub(super) fn produced_ref(context: &Context, produced: ChangedRef<'_>) -> Markup {
    match produced.url {
        Some(url) => context.pull_request(url),
        None => html! { "a pending pull request in " bdi { (produced.repository) } },
    }
}
