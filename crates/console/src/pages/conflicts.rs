//! The artifacts that have conflicts: the page with all of them, and their rows under *Needs attention*.

use maud::{Markup, html};
use plimsoll_domain::projection::LOST_LISTED_MAX;
use plimsoll_wire::http::v1::{ArtifactConflicts, Conflict, ConflictList, LostDecision, ProjectionPage};

use super::history::produced_ref;
use crate::api::{Api, Read};
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, status, words};

const ROWS: usize = 50;
const ATTENTION_ROWS: usize = 5;

/// A page of the API may be short or empty and still have a next one, so one page here may take several.
const READS_MAX: usize = 20;

/// A conflict of ids or refs cannot be settled, and a list that is never empty is not read. So it needs attention only for this long.
const ATTENTION_AGE_MS_MAX: u64 = 7 * 86_400_000;

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let start = context.query.get("page");
    let list = read(&context.api, &Url::new("/conflicts"), start, ROWS).await?;
    let main = html! {
        header.head {
            h1 { "Conflicts" }
            p.soft { "Writes that nodes accepted without knowledge of each other, and of which only one can count. The newest come first." }
        }
        @if !list.items.is_empty() {
            ol #conflicts .rows { @for item in &list.items { (row(context, item)) } }
        } @else if list.next.is_some() {
            p.nothing { "No conflict was found so far." }
        } @else if start.is_some() {
            p.nothing { "The list now ends before this page. " a href=(links::CONFLICTS) { "First page" } }
        } @else {
            p.nothing { "There are no conflicts." }
        }
        (parts::more(Url::new(links::CONFLICTS), list.next.as_deref(), "Older conflicts"))
    };
    Ok(Page::new("Conflicts", main))
}

/// The rows for the first page. Lost decisions come first. Unless their artifact is deleted, they stay however old they are.
pub(super) async fn needing_attention(context: &Context) -> Read<Vec<Markup>> {
    let recent = Url::new("/conflicts").with("since", context.before(ATTENTION_AGE_MS_MAX));
    let ConflictList { mut items, next } = read(&context.api, &recent, None, ATTENTION_ROWS).await?;
    let open = Url::new("/projections").with("conflicted", true).with("order", "-since").with("limit", ATTENTION_ROWS);
    let open: ProjectionPage = context.api.get(open).await?;
    for artifact in open.items {
        if !items.iter().any(|item| item.artifact_id == artifact.artifact_id) {
            let (artifact_id, lost) = (artifact.artifact_id, artifact.lost);
            items.push(ArtifactConflicts { artifact_id, conflicts: Vec::new(), lost, deleted: false });
        }
    }
    items.sort_by_key(|item| item.lost.is_empty());
    let has_more = items.len() > ATTENTION_ROWS || next.is_some() || open.next.is_some();
    let more = html! { li data-key="conflicts" { p.fact { a href=(links::CONFLICTS) { "All conflicts" } } } };
    Ok(items.iter().take(ATTENTION_ROWS).map(|item| row(context, item)).chain(has_more.then_some(more)).collect())
}

async fn read(api: &Api, url: &Url, start: Option<&str>, count: usize) -> Read<ConflictList> {
    let mut found = ConflictList { items: Vec::new(), next: start.map(str::to_owned) };
    for _ in 0..READS_MAX {
        let url = url.clone().with("limit", count - found.items.len()).with_some("page", found.next);
        let page: ConflictList = api.get(url).await?;
        found.items.extend(page.items);
        found.next = page.next;
        if found.next.is_none() || found.items.len() == count {
            break;
        }
    }
    Ok(found)
}

/// Names the latest lost decision of an artifact, or else its latest other conflict.
fn row(context: &Context, item: &ArtifactConflicts) -> Markup {
    let (when, kind, outcome) = if let Some(lost) = item.lost.first() {
        let when = context.when(Some(&lost.occurred_at), context.region_of(&lost.stamp));
        let winner = if item.deleted { "a deletion" } else { "a later status" };
        (
            when,
            count_of(&item.lost),
            html! { (name_of(lost)) (parts::author(lost.author.as_deref())) " lost to " (winner) "." },
        )
    } else if let Some(conflict) = item.conflicts.iter().max_by_key(|conflict| stamp_of(conflict)) {
        (context.stamped(stamp_of(conflict)), kind_of(conflict).to_owned(), outcome(context, conflict))
    } else {
        return html! {};
    };
    html! {
        li {
            span.what.odd { (parts::icon("odd")) " Conflict" } " " (when)
            div.fact { p { a href=(links::artifact(&item.artifact_id)) { bdi { (item.artifact_id) } " has " (kind) } } p { (outcome) } }
        }
    }
}

fn name_of(lost: &LostDecision) -> Markup {
    html! { @match &lost.status { Some(status) => (status::chip(status)), None => "Its deletion" } }
}

fn count_of(lost: &[LostDecision]) -> String {
    match lost.len() {
        1 => "a lost decision".to_owned(),
        LOST_LISTED_MAX => format!("{LOST_LISTED_MAX} or more lost decisions"),
        count => words::count(count, "lost decision"),
    }
}

/// The row on the page of the artifact.
pub(super) fn details(context: &Context, conflict: &Conflict) -> Markup {
    html! {
        li {
            h2.what.odd { (parts::icon("odd")) " Conflict" } " " (context.stamped(stamp_of(conflict)))
            div.fact {
                p { b { "It has " (kind_of(conflict)) } }
                p { "Two nodes each accepted a write before they heard of the other. " (outcome(context, conflict)) }
            }
            @if let Conflict::ResolvedTwice { stands, stands_by, lost, lost_by } = conflict {
                ol.lines {
                    li { (context.stamped(&stands_by.stamp)) span.fact { (produced_ref(context, stands.into())) " counts" } }
                    li { (context.stamped(&lost_by.stamp)) span.fact { (produced_ref(context, lost.into())) " was replaced. Close it if it is not needed." } }
                }
            }
        }
    }
}

/// The later stamp of a conflict.
fn stamp_of(conflict: &Conflict) -> &str {
    match conflict {
        Conflict::ResolvedTwice { stands_by, .. } => &stands_by.stamp,
        Conflict::IdUsedTwice { lost_by, .. } => &lost_by.stamp,
    }
}

const fn kind_of(conflict: &Conflict) -> &'static str {
    match conflict {
        Conflict::ResolvedTwice { .. } => "two pull requests for the same change",
        Conflict::IdUsedTwice { .. } => "two transitions with one id",
    }
}

fn outcome(context: &Context, conflict: &Conflict) -> Markup {
    match conflict {
        Conflict::ResolvedTwice { stands, lost, .. } => {
            html! { (produced_ref(context, stands.into())) " came later, and replaces " (produced_ref(context, lost.into())) "." }
        }
        Conflict::IdUsedTwice { lost, .. } => html! {
            "The later one with the id " code { (lost.transition_id) } " was dropped."
            @if let Some(status) = &lost.status { " Its status was " q { bdi { (status) } } "." }
        },
    }
}
