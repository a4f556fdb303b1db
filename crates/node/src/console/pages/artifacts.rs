//! The list of artifacts, with a filter.

use maud::{Markup, html};
use plimsoll_wire::http::v1::{ActivityKind, ActivityList, NameList, ProjectionPage};

use crate::console::api::Read;
use crate::console::context::Context;
use crate::console::links::{self, Url};
use crate::console::page::Page;
use crate::console::parts::{self, Filter};

const ROWS: usize = 100;
const LATEST_ROWS: usize = 10;

/// A page of the API covers 10,000 artifacts at most, so a search covers 200,000 before it offers to go on.
const READS_MAX: usize = 20;

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let (status, search) = (context.query.get("status"), context.query.trimmed("search"));
    let filtered = |path| Url::new(path).with_some("status", status).with_some("search", search);
    let (mut items, mut next) = (Vec::new(), context.query.get("page").map(str::to_owned));
    for _ in 0..READS_MAX {
        let url = filtered("/projections").with("limit", ROWS - items.len()).with_some("page", next);
        let page: ProjectionPage = context.api.get(url).await?;
        items.extend(page.items);
        next = page.next;
        if next.is_none() || items.len() == ROWS {
            break;
        }
    }
    // The API lists by id, so only a list of one page can be sorted by time. A longer one has the latest changes above it.
    let is_first = context.query.get("page").is_none();
    if is_first && next.is_none() {
        items.sort_by(|one, other| other.committed_version.cmp(&one.committed_version));
    }
    // The list does not need the statuses, which are missing for a while after a start.
    let statuses = context.api.get::<NameList>(Url::new("/statuses")).await.map(|list| list.items).unwrap_or_default();
    let choice = ["status", "Status", "All statuses"];
    let main = html! {
        header.head.with {
            h1 { "Artifacts" }
            (Filter { action: links::ARTIFACTS, choice, names: &statuses, chosen: status, search_label: "Name", search })
        }
        @if is_first && next.is_some() && status.or(search).is_none() { (latest(context).await) }
        @if !items.is_empty() {
            ol.rows.close {
                @for item in &items {
                    li {
                        span.what { (parts::wrapping(&item.status)) } " " (context.stamped(&item.committed_version))
                        p.fact { (parts::link(&links::artifact(&item.artifact_id), &item.artifact_id)) }
                    }
                }
            }
        } @else if status.or(search).or(context.query.get("page")).is_some() {
            div.state {
                p.lead { @if next.is_some() { "No artifact matches so far." } @else { "No artifact matches." } }
                p { a href=(links::ARTIFACTS) { "Show all artifacts" } }
            }
        } @else {
            div.state {
                p.lead { "There are no artifacts yet." }
                p { "An artifact is a spec, or anything else that has a status. This command posts the first one:" }
                p.command { (parts::command(parts::FIRST_POST, "this command")) }
            }
        }
        (parts::more(filtered(links::ARTIFACTS), next.as_deref(), if items.len() == ROWS { "Next 100" } else { "Search further" }))
    };
    Ok(Page::new("Artifacts", main))
}

async fn latest(context: &Context) -> Markup {
    let activity =
        context.api.get::<ActivityList>(Url::new("/activity")).await.map(|list| list.items).unwrap_or_default();
    let items: Vec<_> =
        activity.iter().filter(|item| item.kind() == ActivityKind::Artifact).take(LATEST_ROWS).collect();
    html! {
        @if !items.is_empty() {
            section #lately {
                h2 { "Changed lately" }
                ol.rows.close {
                    @for item in items {
                        li {
                            span.what { (parts::wrapping(&item.state)) } " " (context.when(Some(&item.at), item.region.as_deref()))
                            p.fact { (parts::link(&links::artifact(&item.name), &item.name)) }
                        }
                    }
                }
            }
            section { h2 { "By name" } }
        }
    }
}
