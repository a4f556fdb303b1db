//! The rows of the list.

use std::time::Duration;

use maud::{Markup, html};
use plimsoll_domain::projection::REMOVED;
use plimsoll_wire::http::v1::{ProjectionSummary, StatusGroups};

use super::selection::{Order, Selection, Test};
use crate::context::Context;
use crate::pages::attributes::{self, Extent};
use crate::{links, parts, status, words};

const DAY: Duration = Duration::from_hours(24);

/// The title, the id, the status, its age, and the link to the document.
const FIXED_COLUMNS: usize = 5;

pub(super) fn table(
    context: &Context,
    selection: &Selection<'_>,
    groups: &StatusGroups,
    items: &[ProjectionSummary],
) -> Markup {
    let age = |item: &ProjectionSummary| context.since(&item.since);
    // "Earlier" needs something later above it.
    let has_periods =
        selection.order == Order::NewestFirst && items.first().is_some_and(|first| age(first) < words::WEEK);
    let period = |item: &ProjectionSummary| has_periods.then(|| period_of(age(item)));
    let longest = items.first().map(age).filter(|_| selection.order == Order::OldestFirst);
    html! {
        table.documents {
            thead { (head(selection, groups)) }
            // One body, so that a row keeps the focus when it moves to another period.
            tbody {
                @for rows in items.chunk_by(|one, next| period(one) == period(next)) {
                    @if let Some(period) = period(&rows[0]) { tr.period data-key=(period) { th colspan=(FIXED_COLUMNS + selection.columns.len()) { (period) } } }
                    @for item in rows { (row(context, selection, item, longest)) }
                }
            }
        }
    }
}

fn head(selection: &Selection<'_>, groups: &StatusGroups) -> Markup {
    let link = |order| Selection { order, ..*selection }.link();
    // The newest first is the shortest time first.
    let (sort, arrow, other, hint) = match selection.order {
        Order::NewestFirst => (Some("ascending"), Some("up"), Order::OldestFirst, "Show the oldest first"),
        Order::OldestFirst => (Some("descending"), Some("down"), Order::NewestFirst, "Show the newest first"),
        Order::Id | Order::Ascending(_) | Order::Descending(_) => {
            (None, None, Order::NewestFirst, "Show the newest first")
        }
    };
    html! {
        tr {
            th scope="col" { "Title" }
            @if selection.order == Order::Id { th.id scope="col" aria-sort="ascending" { "Id " (parts::icon("up")) } }
            @else { th.id scope="col" { a href=(link(Order::Id)) { "Id" } } }
            @for name in selection.columns { (attribute_head(selection, groups, name)) }
            th.is scope="col" { "Status" }
            th.since scope="col" aria-sort=[sort] {
                @if groups.complete { a href=(link(other)) title=(hint) { "Time in status" @if let Some(arrow) = arrow { " " (parts::icon(arrow)) } } }
                @else { "Time in status" }
            }
            th.source scope="col" { span.sr { "Document" } }
        }
    }
}

fn attribute_head(selection: &Selection<'_>, groups: &StatusGroups, name: &str) -> Markup {
    let (sort, arrow, other) = match selection.order {
        Order::Ascending(sorted) if sorted == name => (Some("ascending"), Some("up"), Order::Descending(name)),
        Order::Descending(sorted) if sorted == name => (Some("descending"), Some("down"), Order::Ascending(name)),
        _ => (None, None, Order::Ascending(name)),
    };
    html! {
        th.attribute scope="col" aria-sort=[sort] {
            @if groups.complete {
                a href=(Selection { order: other, ..*selection }.link()) title="Sort by this column" {
                    bdi { (name) } @if let Some(arrow) = arrow { " " (parts::icon(arrow)) }
                }
            } @else { bdi { (name) } }
        }
    }
}

/// With `longest`, the row has a bar that compares its age with that.
fn row(context: &Context, selection: &Selection<'_>, item: &ProjectionSummary, longest: Option<Duration>) -> Markup {
    let id = &item.artifact_id;
    let url = item.url.as_ref().filter(|_| item.group != REMOVED);
    let narrowed = |filter: &str| selection.link_with(|_| true, Some(Test::Attribute.of(filter)));
    html! {
        tr data-key={ "id " (id) } {
            th scope="row" { (parts::link(&links::artifact(id), item.title.as_ref().unwrap_or(id))) }
            td.id { @if item.title.is_some() { bdi { (id) } } }
            @for name in selection.columns {
                td.attribute data-label=(name) {
                    @if let Some(json) = item.attributes.get(name) { (attributes::value(name, json, Extent::Brief, &narrowed)) }
                }
            }
            td.is { div { span { (status::chip(&item.status)) } (status::progress(&item.status)) } }
            td.since {
                @if let Some(longest) = longest { (parts::share(context.since(&item.since).as_secs(), longest.as_secs())) }
                (context.lasting(&item.since))
            }
            td.source {
                @if let Some(url) = url { a href=(url) aria-label={ "Open the document " (id) } title="Open the document" { (parts::icon("out")) } }
            }
        }
    }
}

fn period_of(age: Duration) -> &'static str {
    if age < DAY {
        "Last 24 hours"
    } else if age < words::WEEK {
        "Last 7 days"
    } else {
        "Earlier"
    }
}
