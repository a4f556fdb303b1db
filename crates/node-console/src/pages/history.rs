//! The rows of an artifact's history. They say what happened, which is not always what a transition contains.

use maud::{Markup, html};
use plimsoll_domain::changelog::{self, Change, ChangedRef};
use plimsoll_wire::http::v1::{HistoryEntry, HistoryPage};

use crate::api::Read;
use crate::context::Context;
use crate::links::Url;
use crate::parts;

const REFS_IN_ROW_MAX: usize = 3;

/// The maximum number of older transitions to search for the previous title.
const OLDER_MAX: usize = 1_000;

/// The changes of one page. `url` is the address of the history in the API.
pub(super) async fn rows(context: &Context, url: Url, page: &HistoryPage) -> Read<Markup> {
    let mut older = Vec::new();
    if let Some(next) = &page.next
        && page.items.iter().any(|entry| Change::from(entry).has_metadata())
    {
        older = context.api.get::<HistoryPage>(url.with("limit", OLDER_MAX).with("page", next)).await?.items;
    }
    Ok(html! { @for change in changelog::changes(&page.items, &older) { (row(context, &change)) } })
}

/// The changes that set a status or linked a ref, the latest first.
pub(super) fn statuses_and_links(entries: &[HistoryEntry]) -> Vec<Change<'_>> {
    let mut changes = changelog::changes(entries, None::<Change<'_>>);
    changes.retain(|change| change.status.is_some() || !change.refs.is_empty());
    changes
}

pub(super) fn when(context: &Context, change: &Change<'_>) -> Markup {
    context.when(Some(&change.happened_at.to_text()), context.region_of(change.stamp))
}

fn row(context: &Context, change: &Change<'_>) -> Markup {
    let has_refs = !change.refs.is_empty();
    html! {
        li data-key=(change.stamp) {
            (when(context, change))
            span.fact {
                @match (change.status, change.title, change.url) {
                    (Some(status), title, _) => {
                        b { bdi { (status) } }
                        @if change.is_undelete() { " (restored)" }
                        @if let Some(title) = title { ", titled " q { bdi { (title) } } }
                    },
                    (None, Some(title), _) => { "New title " q { bdi { (title) } } },
                    (None, None, Some(_)) => "New link to the document",
                    (None, None, None) => "Linked ",
                }
                @if has_refs && (change.status.is_some() || change.has_metadata()) { ", with " }
                (refs(&change.refs))
                @if change.happened_at < change.posted_at { span.soft { " posted " (context.ago(&change.posted_at.to_text())) } }
                (parts::author(change.author))
            }
        }
    }
}

pub(super) fn refs(refs: &[ChangedRef<'_>]) -> Markup {
    html! {
        @for (place, produced) in refs.iter().take(REFS_IN_ROW_MAX).enumerate() { @if place > 0 { ", " } (produced_ref(*produced)) }
        @if refs.len() > REFS_IN_ROW_MAX { " and " (refs.len() - REFS_IN_ROW_MAX) " more" }
    }
}

pub(super) fn produced_ref(produced: ChangedRef<'_>) -> Markup {
    match produced.url {
        Some(url) => parts::pull_request(url),
        None => html! { "a pending pull request in " bdi { (produced.repository) } },
    }
}
