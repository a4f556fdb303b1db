//! One artifact: its time in each status, its conflicts, its attributes, its pull requests, and its history. Of one that is deleted or
//! undone, its history and the command that brings it back.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use maud::{Markup, html};
use plimsoll_domain::changelog::ChangedRef;
use plimsoll_domain::projection::REMOVED;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{Conflicts, HistoryPage, LoggedWrite, Projection, Retirement, WritePage};

use super::decisions::{self, Decision};
use super::history::{self, produced_ref};
use super::{attributes, conflicts, stays};
use crate::api::Read;
use crate::context::{Context, date};
use crate::links::{self, Url};
use crate::page::Page;
use crate::shell::Command;
use crate::{parts, status, words};

const HISTORY_ROWS: usize = 30;

/// The older refs are in the history.
const REFS_MAX: usize = 10;
const CONFLICTS_MAX: usize = 10;

pub(super) fn api_url(id: &str) -> Url {
    Url::new("/projections").name(id)
}

pub(crate) async fn page(context: &Context, id: &str) -> Read<Page> {
    let api = &context.api;
    let Some(artifact) = api.find::<Projection>(api_url(id)).await? else { return absent(context, id).await };
    let history: HistoryPage = match api.get(history_url(context, id).with("undone", true)).await {
        // Not every visitor may see undone writes.
        Err(problem) if problem.status == 401 => api.get(history_url(context, id)).await?,
        history => history?,
    };
    let conflicts: Conflicts = api.get(api_url(id).path("/conflicts")).await?;
    // The picture ends at the present, also beside an older page of the history.
    let latest = history::latest_statuses(context, api_url(id).path("/transitions"), HISTORY_ROWS).await?;
    let since = &artifact.since;
    let lead = html! {
        (status::chip(&artifact.status)) " for " (context.lasting(since)) " " span.soft.nowrap { "since " (date(since)) }
    };
    let url = artifact.url.as_deref().filter(|_| artifact.status != REMOVED);
    let main = html! {
        (head(id, artifact.title.as_deref(), url, &lead))
        @if !artifact.lost.is_empty() { ol.rows { (open_conflict(context, &artifact).await?) } }
        (stays::picture(context, &latest))
        ol.rows {
            @for conflict in conflicts.items.iter().take(CONFLICTS_MAX) { (conflicts::details(context, conflict)) }
            @if conflicts.items.len() > CONFLICTS_MAX { li { p.fact { (words::count(conflicts.items.len(), "conflict")) " in total" } } }
            @if !artifact.attributes.is_empty() { (attributes::row(&artifact.attributes)) }
            @if !artifact.produced_refs.is_empty() { li #refs { h2.what { "Pull requests" } (refs(context, &artifact)) } }
            (history_rows(context, id, &history).await?)
            @if !context.nodes.members.is_empty() {
                @let replicas = Url::new(links::REPLICAS).with("id", id);
                li #regions {
                    h2.what { "Regions" }
                    ol.lines data-src=(replicas) { li { span.fact { a href=(replicas) { "Ask the other regions" } } } }
                }
            }
        }
    };
    Ok(Page::new(artifact.title.as_deref().unwrap_or(id), main))
}

async fn open_conflict(context: &Context, artifact: &Projection) -> Read<Markup> {
    let url = api_url(&artifact.artifact_id).path("/transitions");
    let transition = history::find(context, url, &artifact.transition_id, HISTORY_ROWS).await?;
    Ok(decisions::row_with_commands(context, artifact, Decision::winning(artifact, transition.as_ref())))
}

fn history_url(context: &Context, id: &str) -> Url {
    api_url(id).path("/transitions").with("limit", HISTORY_ROWS).with_some("page", context.query.get("page"))
}

/// Without a title, the id is the heading.
fn head(id: &str, title: Option<&str>, url: Option<&str>, lead: &Markup) -> Markup {
    let (folders, name) = split_path(id);
    html! {
        header.head.document {
            p.path.soft {
                a href=(links::ARTIFACTS) { "Artifacts" }
                @for (prefix, name) in folders { " " (parts::link(&Url::new(links::ARTIFACTS).with("prefix", prefix), name)) }
                @if title.is_some() { " " span { bdi { (name) } " " (parts::copy(id, "the id")) } }
            }
            h1 { bdi { (title.unwrap_or(id)) } @if title.is_none() { " " (parts::copy(id, "the id")) } }
            p.lead { (lead) }
            @if let Some(url) = url {
                a.button.quiet href=(url) { "Open the document " bdi.soft { (links::host_of(url)) } (parts::icon("out")) }
            }
        }
    }
}

/// The folders of an id, each with its prefix and its name, and the last part.
pub(super) fn split_path(id: &str) -> (Vec<(&str, &str)>, &str) {
    let (mut folders, mut start) = (Vec::new(), 0);
    for (slash, _) in id.match_indices('/') {
        if slash > start {
            folders.push((&id[..=slash], &id[start..slash]));
        }
        start = slash + 1;
    }
    (folders, &id[start..])
}

/// ` in eu`, in a cluster.
fn region(context: &Context, stamp: &str) -> Markup {
    html! { @if let Some(region) = context.region_of(stamp).filter(|_| !context.nodes.members.is_empty()) { " in " (region) } }
}

/// The page of an artifact that is not projected. Only visitors with an API token learn that it is deleted or undone.
async fn absent(context: &Context, id: &str) -> Read<Page> {
    let url = history_url(context, id).with("retired", true).with("undone", true);
    let causes = match context.api.find::<HistoryPage>(url).await {
        Ok(Some(history)) => {
            return match &history.retirement {
                Some(retirement) => retired(context, retirement, &history).await,
                None => undone(context, id, &history).await,
            };
        }
        Ok(None) => "It was never posted, or has not arrived",
        Err(problem) if problem.status == 401 => "It was never posted, was deleted, or has not arrived",
        Err(problem) => return Err(problem),
    };
    let help =
        html! { (causes) " from another region yet. " a href=(links::ARTIFACTS) { "Look through the artifacts" } };
    Ok(Page::not_found(id, "There is no such artifact at this node.", &help))
}

async fn retired(context: &Context, retirement: &Retirement, history: &HistoryPage) -> Read<Page> {
    let Retirement { artifact_id: id, retired_at, stamp, author, .. } = retirement;
    let mut remaining = history.items.iter().filter(|entry| entry.amendments.undone.is_none());
    let url = api_url(id).path("/transitions");
    let later = context.api.find::<HistoryPage>(url.clone().with("undone", true).with("limit", HISTORY_ROWS)).await?;
    let conflicts = context.api.find::<Conflicts>(api_url(id).path("/conflicts")).await?;
    let lost = conflicts.map(|conflicts| conflicts.lost).unwrap_or_default();
    let main = html! {
        (head(id, remaining.find_map(|entry| entry.title.as_deref()), None, &html! {
            "Deleted " (context.ago(retired_at)) (region(context, stamp))
            @if let Some(author) = author { " by " bdi { (author) } }
        }))
        ol.rows {
            @if !lost.is_empty() { (decisions::row_of_deleted(context, retirement, &lost)) }
            @if !history.items.is_empty() && context.rights.repairable.covers(id) {
                @let undelete = Command::new("artifacts undelete").arguments(&[id]);
                li #undelete { h2.what { "Bring it back" } p.fact.command { (parts::command(undelete.text(), "the command")) } }
            }
            @if let Some(later) = &later {
                li #later { h2.what { "Written since" } ol.lines { (history::rows(context, url, later, &[]).await?) } }
            }
            @if retirement.purged {
                li #history { h2.what { "History" } p.fact { "Its transitions are purged. A new transition brings it back." } }
            } @else {
                (history_rows(context, id, history).await?)
            }
        }
    };
    Ok(Page::new(id, main))
}

async fn undone(context: &Context, id: &str, history: &HistoryPage) -> Read<Page> {
    let redo = Command::new("artifacts redo").option("artifact", Some(id));
    let main = html! {
        (head(id, None, None, &html! { "Each write that gave it a status was undone, so it looks deleted." }))
        ol.rows {
            @if context.rights.repairable.covers(id) {
                li #redo { h2.what { "Bring it back" } p.fact.command { (parts::command(redo.text(), "the command")) } }
            }
            (history_rows(context, id, history).await?)
        }
    };
    Ok(Page::new(id, main))
}

/// Pending ones first, then the newest, and removed ones last.
fn refs(context: &Context, artifact: &Projection) -> Markup {
    let Projection { artifact_id: id, produced_refs: all, removed_refs, .. } = artifact;
    let removed: BTreeSet<(&str, &str)> =
        removed_refs.iter().map(|name| (name.target_repo.as_str(), name.idempotency_key.as_str())).collect();
    let is_removed = |produced: &ChangedRef<'_>| removed.contains(&(produced.repository, produced.key));
    let mut refs: Vec<ChangedRef<'_>> = all.iter().map(ChangedRef::from).collect();
    refs.sort_by_cached_key(|produced| {
        (is_removed(produced), produced.created_at.map(|time| Reverse(UnixNanos::from_rfc3339(time))))
    });
    html! {
        ol.lines {
            @for produced in refs.iter().take(REFS_MAX) {
                li {
                    (context.when(produced.created_at, None))
                    span.fact {
                        @if is_removed(produced) { s.soft { (produced_ref(context, *produced)) } " " span.pill.closed { "removed" } }
                        @else { (produced_ref(context, *produced)) }
                    }
                }
            }
            @if all.len() > REFS_MAX { li { span.fact.soft { "and " (all.len() - REFS_MAX) " more, which are in the history" } } }
            @if all.len() > removed.len() + 1 && !context.has_only_projections() {
                li { span.fact { a href=(links::whereabouts(&format!("artifact:{id}"))) { "See how far each has come" } } }
            }
        }
    }
}

async fn history_rows(context: &Context, id: &str, page: &HistoryPage) -> Read<Markup> {
    let url = api_url(id).path("/transitions").with("retired", page.retirement.is_some());
    let is_first_page = context.query.get("page").is_none();
    let deletions = if is_first_page { undone_and_lost_deletions(context, id).await? } else { Vec::new() };
    let rows = history::rows(context, url, page, &deletions).await?;
    Ok(html! {
        li #history {
            h2.what { "History" }
            ol.lines {
                (rows)
                @if let Some(next) = &page.next {
                    li { span.fact { a href=(links::artifact(id).with("page", next)) rel="next" { "Older transitions" } } }
                }
            }
            span.fact { a.soft href=(Url::new(links::ACTIVITY).with("artifact", id)) { "All its writes" } }
        }
    })
}

/// A history has only transitions, so these come from the log.
async fn undone_and_lost_deletions(context: &Context, id: &str) -> Read<Vec<LoggedWrite>> {
    let url = Url::new("/writes").with("artifact_id", id).with("deletions", true).with("order", "newest");
    match context.api.get::<WritePage>(url.with("limit", HISTORY_ROWS)).await {
        Err(problem) if problem.status == 401 => Ok(Vec::new()),
        page => Ok(page?.items.into_iter().filter(|write| write.lost || write.amendments.undone.is_some()).collect()),
    }
}
