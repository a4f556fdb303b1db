//! The list of artifacts: by folder, by group of statuses, by attributes, and by the time in the status.

mod groups;
mod options;
mod selection;
mod table;
mod values;

use std::collections::BTreeSet;

use maud::{Markup, html};
use plimsoll_domain::projection::{ATTRIBUTES_MAX, REMOVED};
use plimsoll_wire::http::v1::{AttributeValues, ProjectionPage, ProjectionSummary, StatusGroups};

use self::selection::{Field, Order, Selection, Test};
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

/// More folders are folded away, so that the page begins with the artifacts.
const OPEN_FOLDERS_MAX: usize = 12;

/// One page of the list. Its items have only the attributes that have a column.
struct Rows {
    page: ProjectionPage,
    /// The names of their other attributes: at most as many as one artifact can be given.
    other_names: BTreeSet<String>,
}

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let columns = selection::columns(&context.query);
    let conditions = selection::conditions(&context.query);
    list(context, Selection::of(&context.query, &conditions, &columns)).await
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
        first_page(context, Selection { conditions: &[Test::Group.of(REMOVED)], ..selection }).await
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
    let values = values::read(&context.api, &selection).await?;
    Ok(render(context, selection, &groups, &rows, values.as_ref()))
}

fn render(
    context: &Context,
    selection: Selection<'_>,
    groups: &StatusGroups,
    rows: &Rows,
    values: Option<&AttributeValues>,
) -> Page {
    let Rows { page, other_names } = rows;
    let main = html! {
        header.head.with { h1.path { (path(&selection)) } (form(&selection, groups)) }
        (folders(&selection, groups))
        (options::filters(&selection))
        (options::warnings(&page.warnings))
        @if !groups.complete {
            p.notice {
                span.odd { (parts::icon("odd")) } " " b { "The counts are incomplete." }
                " There are more than 250,000 artifacts here, so the list is ordered by id. Choose a folder to get exact counts and the order by time."
            }
        }
        @if !groups.items.is_empty() { (groups::tiles(context, Some(&selection), groups)) }
        @if !groups.items.is_empty() || selection.offered.is_some() {
            (values::fields(&selection, other_names))
            (values::offers(&selection, groups, values))
        }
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
    let mut found = ProjectionPage { next: start.map(str::to_owned), ..ProjectionPage::default() };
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
        found.warnings.extend(page.warnings);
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
    let of_group = groups.items.iter().filter(|item| !selection.has(Test::Group) || selection.lists_group(&item.group));
    let mut spellings: Vec<&str> =
        of_group.flat_map(|item| &item.spellings).map(String::as_str).take(SPELLINGS_MAX).collect();
    let chosen = selection.only(Test::Status);
    spellings.extend(chosen.filter(|chosen| !spellings.contains(chosen)));
    let hidden = [
        ("prefix", selection.prefix.map(str::to_owned)),
        ("order", selection.order.parameter()),
        ("show", selection.show()),
        ("values", selection.offered.map(Field::parameter)),
    ];
    let conditions = selection.conditions.iter().filter(|condition| condition.test != Test::Status || chosen.is_none());
    html! {
        form.filter role="search" aria-label="Artifacts" action=(links::ARTIFACTS) {
            @for (name, value) in hidden {
                @if let Some(value) = value { input type="hidden" name=(name) value=(value); }
            }
            @for condition in conditions { input type="hidden" name=(condition.test.parameter()) value=(condition.text); }
            @if !spellings.is_empty() {
                select name="status" aria-label="Status, as it is written" {
                    option value="" { "All statuses" }
                    @for status in spellings { option value=(status) selected[chosen == Some(status)] { (status) } }
                }
            }
            input type="search" name="search" value=[selection.search] aria-label="Title, id or attribute" placeholder="Title, id or attribute"
                autocomplete="off" spellcheck="false";
            button.button.quiet { "Search" }
        }
    }
}

fn folders(selection: &Selection<'_>, groups: &StatusGroups) -> Markup {
    let links = html! {
        nav.folders aria-label="Folders" {
            @for folder in &groups.deepest_folders {
                a href=(Selection { prefix: Some(folder), ..*selection }.link()) {
                    (parts::icon("folder")) bdi { (folder.strip_prefix(selection.prefix.unwrap_or_default()).unwrap_or(folder)) }
                }
            }
        }
    };
    match groups.deepest_folders.len() {
        0 => html! {},
        1..=OPEN_FOLDERS_MAX => links,
        _ => html! { details #folders { summary { "Folders" } (links) } },
    }
}

fn nothing(selection: &Selection<'_>, groups: &StatusGroups, page: &ProjectionPage) -> Markup {
    let is_filtered = selection.is_filtered();
    let has_attribute_filter = selection.conditions.iter().any(|condition| condition.field() != Field::Status);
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
                        Some(text) if groups.items.is_empty() && !has_attribute_filter => {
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
    let listed = groups.items.iter().filter(|item| selection.lists_group(&item.group));
    let total: u64 = listed.map(|item| item.count).sum();
    html! {
        @if !page.items.is_empty() || page.next.is_some() {
            p.shown {
                span {
                    // Only groups are counted, and not their spellings.
                    @if selection.has(Test::Status) || selection.has(Test::ExceptStatus) { (words::count(page.items.len(), "artifact")) }
                    @else { (page.items.len()) " of " (groups::count(total, groups)) }
                    @if selection.only(Test::Group) == Some(REMOVED) { ". Their files were deleted or moved. Their histories stay." }
                }
                @if let Some(next) = &page.next {
                    " " a href=(selection.link().with("page", next)) rel="next" { @if page.items.len() < ROWS && selection.is_filtered() { "Search further" } @else { "Next page" } }
                }
            }
        }
    }
}
