//! The list of artifacts: by folder, by group of statuses, by attributes, and by the time in the status.

mod groups;
mod options;
mod selection;
mod table;

use std::collections::BTreeSet;

use maud::{Markup, html};
use plimsoll_domain::projection::{ATTRIBUTES_MAX, REMOVED};
use plimsoll_wire::http::v1::{ProjectionPage, ProjectionSummary, StatusGroups};

use self::selection::{Order, Selection};
use crate::api::{Api, Read};
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, words};

const ROWS: usize = 100;

/// By id, a page of the API covers 10,000 artifacts at most. So a search covers 200,000 before it offers to go on.
/// Large attributes also end a page of the API early.
const READS_MAX: usize = 20;

/// The most spellings that the form offers.
const SPELLINGS_MAX: usize = 200;

/// One page of the list. Its items have only the attributes that have a column.
struct Rows {
    page: ProjectionPage,
    /// The names of their other attributes: at most as many as one artifact can be given.
    other_names: BTreeSet<String>,
}

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let columns = selection::columns(&context.query);
    list(context, Selection::of(&context.query, &columns)).await
}

/// The counts of all artifacts by status, as links to the list; `None` if there are no artifacts.
pub(super) async fn counts(context: &Context) -> Read<Option<Markup>> {
    let groups: StatusGroups = context.api.get(Url::new("/status-groups")).await?;
    Ok((!groups.items.is_empty()).then(|| groups::tiles(context, None, &groups)))
}

/// The list for a text from the main search.
pub(super) async fn search(context: &Context, text: &str) -> Read<Page> {
    list(context, Selection { search: Some(text), ..Selection::default() }).await
}

/// The first artifacts whose id, title or attributes contain each word of a text. Removed documents count only if no others match.
pub(super) async fn matching(context: &Context, text: &str) -> Read<Vec<ProjectionSummary>> {
    let selection = Selection { search: Some(text), ..Selection::default() };
    let present = first_page(context, selection).await?;
    if present.is_empty() {
        first_page(context, Selection { group: Some(REMOVED), ..selection }).await
    } else {
        Ok(present)
    }
}

async fn first_page(context: &Context, selection: Selection<'_>) -> Read<Vec<ProjectionSummary>> {
    let found = match read(&context.api, &selection, None).await {
        // There are too many for an order by time.
        Err(problem) if problem.status == 400 => {
            read(&context.api, &Selection { order: Order::Id, ..selection }, None).await
        }
        found => found,
    };
    Ok(found?.page.items)
}

async fn list(context: &Context, selection: Selection<'_>) -> Read<Page> {
    let groups: StatusGroups = context.api.get(selection.groups_url()).await?;
    let selection = selection.with_supported_order(&groups);
    let rows = read(&context.api, &selection, context.query.get("page")).await?;
    Ok(render(context, selection, &groups, &rows))
}

fn render(context: &Context, selection: Selection<'_>, groups: &StatusGroups, rows: &Rows) -> Page {
    let Rows { page, other_names } = rows;
    let main = html! {
        header.head.with { h1.path { (path(&selection)) } (form(&selection, groups)) }
        (folders(&selection, groups))
        (options::filters(&selection))
        @if !groups.complete {
            p.notice {
                span.odd { (parts::icon("odd")) } " " b { "The counts are incomplete." }
                " There are more than 250,000 artifacts here, so the list is ordered by id. Choose a folder to get exact counts and the order by time."
            }
        }
        @if !groups.items.is_empty() { (groups::tiles(context, Some(&selection), groups)) }
        @if page.items.is_empty() {
            (nothing(&selection, groups, page))
        } @else {
            (options::columns(&selection, other_names, context.query.get("page")))
            (table::table(context, &selection, groups, &page.items))
        }
        (shown(&selection, groups, page))
    };
    Page::new("Artifacts", main)
}

async fn read(api: &Api, selection: &Selection<'_>, start: Option<&str>) -> Read<Rows> {
    let mut other_names = BTreeSet::new();
    let mut found = ProjectionPage { items: Vec::new(), next: start.map(str::to_owned), unknown: None };
    for _ in 0..READS_MAX {
        let url = selection.list_url().with("limit", ROWS - found.items.len()).with_some("page", found.next);
        let page: ProjectionPage = api.get(url).await?;
        for mut item in page.items {
            for (name, _) in item.attributes.extract_if(.., |name, _| !selection.columns.contains(name)) {
                if other_names.len() < ATTRIBUTES_MAX {
                    other_names.insert(name);
                }
            }
            found.items.push(item);
        }
        found.next = page.next;
        if found.next.is_none() || found.items.len() == ROWS {
            break;
        }
    }
    Ok(Rows { page: found, other_names })
}

/// `Artifacts / web / docs / adr`, with links to all but the last.
fn path(selection: &Selection<'_>) -> Markup {
    let Some(prefix) = selection.prefix else { return html! { "Artifacts" } };
    let (folders, name) = super::artifact::split_path(prefix.strip_suffix('/').unwrap_or(prefix));
    html! {
        a href=(Selection { prefix: None, ..*selection }.link()) { "Artifacts" }
        @for (prefix, name) in folders { " " (parts::link(&Selection { prefix: Some(prefix), ..*selection }.link(), name)) }
        " " bdi { (name) }
    }
}

fn form(selection: &Selection<'_>, groups: &StatusGroups) -> Markup {
    let of_group = groups.items.iter().filter(|item| selection.group.is_none_or(|group| group == item.group));
    let mut spellings: Vec<&str> =
        of_group.flat_map(|item| &item.spellings).map(String::as_str).take(SPELLINGS_MAX).collect();
    spellings.extend(selection.status.filter(|chosen| !spellings.contains(chosen)));
    html! {
        form.filter role="search" aria-label="Artifacts" action=(links::ARTIFACTS) {
            @for (name, value) in [("prefix", selection.prefix), ("group", selection.group), ("order", selection.order.parameter())] {
                @if let Some(value) = value { input type="hidden" name=(name) value=(value); }
            }
            @for filter in selection.attributes { input type="hidden" name="attribute" value=(filter); }
            @if let Some(show) = selection.show() { input type="hidden" name="show" value=(show); }
            @if !spellings.is_empty() {
                select name="status" aria-label="Status, as it is written" {
                    option value="" { "All statuses" }
                    @for status in spellings { option value=(status) selected[selection.status == Some(status)] { (status) } }
                }
            }
            input type="search" name="search" value=[selection.search] aria-label="Title, id or attribute" placeholder="Title, id or attribute"
                autocomplete="off" spellcheck="false";
            button.button.quiet { "Search" }
        }
    }
}

fn folders(selection: &Selection<'_>, groups: &StatusGroups) -> Markup {
    html! {
        @if !groups.deepest_folders.is_empty() {
            nav.folders aria-label="Folders" {
                @for folder in &groups.deepest_folders {
                    a href=(Selection { prefix: Some(folder), ..*selection }.link()) {
                        (parts::icon("folder")) bdi { (folder.strip_prefix(selection.prefix.unwrap_or_default()).unwrap_or(folder)) }
                    }
                }
            }
        }
    }
}

fn nothing(selection: &Selection<'_>, groups: &StatusGroups, page: &ProjectionPage) -> Markup {
    let is_filtered = selection.is_filtered();
    html! {
        div.state {
            @if groups.items.is_empty() && !is_filtered {
                p.lead { "There are no artifacts yet." }
                p { "An artifact is a spec, or anything else that has a status. In a clone with such documents, this command posts them:" }
                p.command { (parts::command(parts::FIRST_TRACK, "this command")) }
            } @else {
                p.lead {
                    @match selection.search {
                        _ if page.next.is_some() => "No artifact matches so far.",
                        Some(text) if groups.items.is_empty() && selection.attributes.is_empty() => {
                            "No artifact has " q { bdi { (text) } } " in its title, id or attributes."
                        },
                        _ => "No artifact matches.",
                    }
                }
                @if is_filtered { p { a href=(Url::new(links::ARTIFACTS)) { "Show all artifacts" } } }
            }
        }
    }
}

/// `25 of 206`, and the link to the next page.
fn shown(selection: &Selection<'_>, groups: &StatusGroups, page: &ProjectionPage) -> Markup {
    let listed =
        groups.items.iter().filter(|item| selection.group.map_or(item.group != REMOVED, |group| group == item.group));
    let total: u64 = listed.map(|item| item.count).sum();
    html! {
        @if !page.items.is_empty() || page.next.is_some() {
            p.shown {
                span {
                    // Only groups are counted, and not their spellings.
                    @if selection.status.is_some() { (words::count(page.items.len(), "artifact")) }
                    @else { (page.items.len()) " of " (groups::count(total, groups)) }
                    @if selection.group == Some(REMOVED) { ". Their files were deleted or moved. Their histories stay." }
                }
                @if let Some(next) = &page.next {
                    " " a href=(selection.link().with("page", next)) rel="next" { @if page.items.len() < ROWS && selection.is_filtered() { "Search further" } @else { "Next page" } }
                }
            }
        }
    }
}
