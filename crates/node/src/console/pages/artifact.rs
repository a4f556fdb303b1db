//! One artifact: its conflicts, its pull requests, and its history.

use std::cmp::Reverse;

use maud::{Markup, html};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{Conflict, Conflicts, HistoryEntry, HistoryPage, ProducedRef, Projection};

use crate::console::api::Read;
use crate::console::context::{Context, time_of};
use crate::console::links::{self, Url};
use crate::console::page::Page;
use crate::console::{parts, words};

const HISTORY_ROWS: usize = 30;

/// The older refs are in the history.
const REFS_MAX: usize = 10;
const REFS_IN_ROW_MAX: usize = 3;
const CONFLICTS_MAX: usize = 10;

pub(super) fn api_url(id: &str) -> Url {
    Url::new("/projections").name(id)
}

pub(crate) async fn page(context: &Context, id: &str) -> Read<Page> {
    let api = &context.api;
    let Some(artifact) = api.find::<Projection>(api_url(id)).await? else {
        let help = html! {
            "It was never posted, was retired, or has not arrived from another region yet. "
            a href=(links::ARTIFACTS) { "Look through the artifacts" }
        };
        return Ok(Page::not_found(id, "There is no such artifact at this node.", &help));
    };
    let history =
        api_url(id).path("/transitions").with("limit", HISTORY_ROWS).with_some("page", context.query.get("page"));
    let history: HistoryPage = api.get(history).await?;
    let conflicts: Conflicts = api.get(api_url(id).path("/conflicts")).await?;
    let decided =
        history.items.iter().find(|entry| entry.transition_id == artifact.transition_id).map(|entry| &entry.stamp);
    let main = html! {
        header.head {
            p.soft { a href=(links::ARTIFACTS) { "Artifacts" } }
            h1 { bdi { (id) } }
            p.lead {
                bdi { (artifact.status) }
                @if let Some((stamp, time)) = decided.and_then(|stamp| Some((stamp, time_of(stamp)?))) {
                    ", " (context.ago(&time))
                    @if let Some(region) = context.region_of(stamp).filter(|_| !context.nodes.members.is_empty()) { " in " (region) }
                }
            }
        }
        ol.rows {
            @for conflict in conflicts.items.iter().take(CONFLICTS_MAX) { (conflict_row(context, conflict)) }
            @if conflicts.items.len() > CONFLICTS_MAX { li { p.fact { (words::count(conflicts.items.len(), "conflict")) " in total" } } }
            @if !artifact.produced_refs.is_empty() { li #refs { h2.what { "Pull requests" } (refs(context, &artifact.produced_refs)) } }
            li #history {
                h2.what { "History" }
                ol.lines {
                    @for entry in &history.items { (history_row(context, entry)) }
                    @if let Some(next) = &history.next {
                        li { span.fact { a href=(links::artifact(id).with("page", next)) rel="next" { "Older transitions" } } }
                    }
                }
            }
            @if !context.nodes.members.is_empty() {
                @let replicas = Url::new(links::REPLICAS).with("id", id);
                li #regions {
                    h2.what { "Regions" }
                    ol.lines data-src=(replicas) { li { span.fact { a href=(replicas) { "Ask the other regions" } } } }
                }
            }
        }
    };
    Ok(Page::new(id, main))
}

/// Pending ones first, and then the newest.
fn refs(context: &Context, all: &[ProducedRef]) -> Markup {
    let mut refs: Vec<&ProducedRef> = all.iter().collect();
    refs.sort_by_cached_key(|produced| created_at(produced).map(|time| Reverse(UnixNanos::from_rfc3339(time))));
    html! {
        ol.lines {
            @for produced in refs.iter().take(REFS_MAX) {
                li { (context.when(created_at(produced), None)) span.fact { (produced_ref(produced)) } }
            }
            @if all.len() > REFS_MAX { li { span.fact.soft { "and " (all.len() - REFS_MAX) " more, which are in the history" } } }
        }
    }
}

fn created_at(produced: &ProducedRef) -> Option<&str> {
    match produced {
        ProducedRef::Pending { .. } => None,
        ProducedRef::Resolved { created_at, .. } => Some(created_at),
    }
}

fn produced_ref(produced: &ProducedRef) -> Markup {
    match produced {
        ProducedRef::Pending { target_repo, .. } => html! { "a pending pull request in " bdi { (target_repo) } },
        ProducedRef::Resolved { url, .. } => parts::pull_request(url),
    }
}

/// A side of a conflict leads to its forge: this node no longer connects the replaced one with a change.
fn disputed(produced: &ProducedRef) -> Markup {
    if let ProducedRef::Resolved { url, .. } = produced { parts::at_forge(url) } else { produced_ref(produced) }
}

fn history_row(context: &Context, entry: &HistoryEntry) -> Markup {
    let refs = &entry.produced_refs;
    html! {
        li data-key=(entry.stamp) {
            (context.stamped(&entry.stamp))
            span.fact {
                b { bdi { (entry.status) } }
                @for (place, produced) in refs.iter().take(REFS_IN_ROW_MAX).enumerate() {
                    @if place == 0 { ", with " } @else { ", " }
                    (produced_ref(produced))
                }
                @if refs.len() > REFS_IN_ROW_MAX { " and " (refs.len() - REFS_IN_ROW_MAX) " more" }
            }
        }
    }
}

fn conflict_row(context: &Context, conflict: &Conflict) -> Markup {
    html! {
        li {
            h2.what.odd { (parts::icon("odd")) " Conflict" } " " (context.stamped(stamp_of(conflict)))
            div.fact {
                p { b { "It has " (kind_of(conflict)) } }
                p { "Two nodes each accepted a write before they heard of the other. " (outcome(conflict)) }
            }
            @if let Conflict::ResolvedTwice { stands, stands_by, lost, lost_by } = conflict {
                ol.lines {
                    li { (context.stamped(&stands_by.stamp)) span.fact { (disputed(stands)) " counts" } }
                    li { (context.stamped(&lost_by.stamp)) span.fact { (disputed(lost)) " was replaced. Close it if it is not needed." } }
                }
            }
        }
    }
}

/// The later stamp of a conflict.
pub(super) fn stamp_of(conflict: &Conflict) -> &str {
    match conflict {
        Conflict::ResolvedTwice { stands_by, .. } => &stands_by.stamp,
        Conflict::IdUsedTwice { lost_by, .. } => &lost_by.stamp,
    }
}

pub(super) const fn kind_of(conflict: &Conflict) -> &'static str {
    match conflict {
        Conflict::ResolvedTwice { .. } => "two pull requests for the same change",
        Conflict::IdUsedTwice { .. } => "two transitions with one id",
    }
}

pub(super) fn outcome(conflict: &Conflict) -> Markup {
    match conflict {
        Conflict::ResolvedTwice { stands, lost, .. } => {
            html! { (disputed(stands)) " came later, and replaces " (disputed(lost)) "." }
        }
        Conflict::IdUsedTwice { lost, .. } => html! {
            "The later one with the id " code { (lost.transition_id) } " was dropped. Its status was " q { bdi { (lost.status) } } "."
        },
    }
}
