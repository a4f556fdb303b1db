//! The rows of the list.

use std::time::Duration;

use maud::{Markup, html};
use plimsoll_domain::projection::REMOVED;
use plimsoll_wire::http::v1::{LostDecision, ProjectionSummary};

use super::selection::{Column, Order, Selection};
use crate::context::Context;
use crate::pages::attributes::{self, Extent};
use crate::{links, parts, status, words};

const DAY: Duration = Duration::from_hours(24);

/// The title, the id, the status, its age, and the link to the document.
const FIXED_COLUMNS: usize = 5;

pub(super) fn table(context: &Context, selection: &Selection<'_>, items: &[ProjectionSummary]) -> Markup {
    let age = |item: &ProjectionSummary| context.since(&item.since);
    // "Earlier" needs something later above it.
    let has_periods =
        selection.order == Order::NEWEST_FIRST && items.first().is_some_and(|first| age(first) < words::WEEK);
    let period = |item: &ProjectionSummary| has_periods.then(|| period_of(age(item)));
    let longest = items.first().map(age).filter(|_| selection.order == Order::OLDEST_FIRST);
    html! {
        table.documents {
            thead { (head(selection)) }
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

fn head(selection: &Selection<'_>) -> Markup {
    html! {
        tr {
            (heading(selection, Column::Title, "title", "Title"))
            (heading(selection, Column::Id, "id", "Id"))
            @for name in selection.columns { (heading(selection, Column::Attribute(name), "attribute", name)) }
            (heading(selection, Column::Status, "is", "Status"))
            (heading(selection, Column::Since, "since", "Time in status"))
            th.source scope="col" { span.sr { "Document" } }
        }
    }
}

/// A click sorts by the column, and a second click reverses the order.
fn heading(selection: &Selection<'_>, column: Column<'_>, class: &str, text: &str) -> Markup {
    // The newest first is the shortest time first.
    let (rising, falling) = match column {
        Column::Since => (Order::NEWEST_FIRST, Order::OLDEST_FIRST),
        _ => (Order::Ascending(column), Order::Descending(column)),
    };
    let (sorted, other) = match selection.order {
        order if order == rising => (Some(("ascending", "up")), falling),
        order if order == falling => (Some(("descending", "down")), rising),
        _ => (None, rising),
    };
    html! {
        th class=(class) scope="col" aria-sort=[sorted.map(|(sort, _)| sort)] {
            a href=(Selection { order: other, ..*selection }.link()) title=(if sorted.is_some() { "Reverse the order" } else { "Sort by this column" }) {
                bdi { (text) } @if let Some((_, arrow)) = sorted { " " (parts::icon(arrow)) }
            }
        }
    }
}

/// With `longest`, the row has a bar that compares its age with that.
fn row(context: &Context, selection: &Selection<'_>, item: &ProjectionSummary, longest: Option<Duration>) -> Markup {
    let id = &item.artifact_id;
    let url = item.url.as_ref().filter(|_| item.group != REMOVED);
    let narrowed = |filter: &str| selection.link_narrowed_to(filter);
    html! {
        tr data-key={ "id " (id) } {
            th scope="row" { (parts::link(&links::artifact(id), item.title.as_ref().unwrap_or(id))) }
            td.id { @if item.title.is_some() { bdi { (id) } } }
            @for name in selection.columns {
                td.attribute data-label=(name) {
                    @if let Some(json) = item.attributes.get(name) { (attributes::value(name, json, Extent::Brief, &narrowed)) }
                }
            }
            td.is { div { span { (status::chip(&item.status)) } (status::progress(&item.status)) } (lost(&item.lost)) }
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

/// Names the latest lost decision.
fn lost(decisions: &[LostDecision]) -> Markup {
    html! {
        @if let Some((latest, others)) = decisions.split_first() {
            p.conflicted.odd {
                (parts::icon("odd")) " Lost: " bdi { (latest.status.as_deref().unwrap_or("a deletion")) }
                @if !others.is_empty() { ", and more" }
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
