//! The list of artifacts: by folder, by group of statuses, by attributes, and by the time in the status.

mod groups;
mod options;
mod paging;
mod selection;
mod table;
mod values;

use maud::{Markup, html};
use plimsoll_domain::projection::{REMOVED, status_group};
use plimsoll_wire::http::v1::{AttributeValues, ProjectionPage, ProjectionSummary, StatusGroups};

use self::groups::{Groups, NamedGroups};
use self::options::Names;
use self::paging::{Place, ROWS};
use self::selection::{Field, Selection, Test};
use crate::api::{Api, Read};
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts;

/// Large attributes end a page of the API early, so one page of the list may take several.
const READS_MAX: usize = 20;

/// The most groups that the form offers.
const OFFERED_GROUPS_MAX: usize = 200;

/// More folders are folded away, so that the page begins with the artifacts.
const OPEN_FOLDERS_MAX: usize = 12;

/// All that a page of the list shows.
struct Listing {
    groups: Groups,
    /// Its items have only the attributes that have a column.
    page: ProjectionPage,
    /// How many artifacts all pages have together.
    total: u64,
    names: Names,
    values: Option<AttributeValues>,
}

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let columns = selection::columns(&context.query);
    let conditions = selection::conditions(&context.query);
    list(context, Selection::of(&context.query, &conditions, &columns)).await
}

/// The counts of all artifacts by status, as links to the list; `None` if there are no artifacts.
pub(super) async fn counts(context: &Context) -> Read<Option<Markup>> {
    let groups = Groups::read(&context.api, &Selection::default()).await?;
    Ok((!groups.items.is_empty()).then(|| groups::tiles(context, None, &groups)))
}

/// The list for a text from the main search.
pub(super) async fn search(context: &Context, text: &str) -> Read<Page> {
    list(context, Selection { search: Some(text), ..Selection::default() }).await
}

/// The groups of statuses that a text from the main search names.
pub(super) async fn named_groups(context: &Context, text: &str) -> Read<NamedGroups> {
    NamedGroups::read(&context.api, &Selection { search: Some(text), ..Selection::default() }).await
}

/// The first artifacts whose id, title or attributes contain each word of a text. Removed documents count only if no others match.
pub(super) async fn matching(context: &Context, text: &str) -> Read<Vec<ProjectionSummary>> {
    let selection = Selection { search: Some(text), ..Selection::default() };
    let present = rows(&context.api, &selection, None).await?.items;
    if !present.is_empty() {
        return Ok(present);
    }
    Ok(rows(&context.api, &Selection { conditions: &[Test::Group.of(REMOVED)], ..selection }, None).await?.items)
}

/// A search that matches only statuses lists the artifacts that have them.
async fn list(context: &Context, selection: Selection<'_>) -> Read<Page> {
    let api = &context.api;
    let place = Place::of(&context.query);
    let named = NamedGroups::read(api, &selection).await?;
    let groups = Groups::read(api, &selection).await?;
    if groups.all == 0 && !named.is_empty() {
        let selection = Selection { search: None, conditions: &named.added_to(&selection), ..selection };
        let listing = Listing::read(api, &selection, &place, Groups::read(api, &selection).await?).await?;
        return Ok(listing.render(context, &selection, &place, &NamedGroups::default()));
    }
    Ok(Listing::read(api, &selection, &place, groups).await?.render(context, &selection, &place, &named))
}

impl Listing {
    async fn read(api: &Api, selection: &Selection<'_>, place: &Place<'_>, groups: Groups) -> Read<Self> {
        let page = rows(api, selection, place.start).await?;
        let total = if place.start.is_none() && page.next.is_none() {
            page.items.len() as u64
        } else if selection.filters_by_status() {
            api.get::<StatusGroups>(selection.total_url()).await?.total.unwrap_or_default()
        } else {
            groups.all
        };
        Ok(Self {
            groups,
            page,
            total,
            names: Names::read(api, selection).await?,
            values: values::read(api, selection).await?,
        })
    }

    fn render(&self, context: &Context, selection: &Selection<'_>, place: &Place<'_>, named: &NamedGroups) -> Page {
        let Self { groups, page, total, names, values } = self;
        let paging = paging::line(selection, place, page, *total);
        let main = html! {
            header.head.with { h1.path { (path(selection)) } (form(selection, groups)) }
            (folders(selection, &groups.folders))
            (options::filters(selection))
            (named.links(selection))
            (options::warnings(&page.warnings))
            @if !groups.items.is_empty() { (groups::tiles(context, Some(selection), groups)) }
            @if !groups.items.is_empty() || selection.offered.is_some() || selection.conflicted.is_some() {
                (values::fields(context, selection, names))
                (values::offers(selection, groups, values.as_ref()))
            }
            @if !page.items.is_empty() {
                (options::columns(selection, names, place))
                @if place.start.is_some() { (paging) }
                (table::table(context, selection, &page.items))
                (paging)
            } @else if place.start.is_some() && *total > 0 {
                div.state { p.lead { "The list now ends before this page." } }
                (paging)
            } @else {
                (nothing(context, selection, groups))
            }
            @if selection.conflicted == Some(true) {
                p.after.soft { "Deleted artifacts, and conflicts of ids and refs, are among " a href=(links::CONFLICTS) { "all conflicts" } "." }
            }
        };
        Page::new("Artifacts", main)
    }
}

async fn rows(api: &Api, selection: &Selection<'_>, start: Option<&str>) -> Read<ProjectionPage> {
    let mut found = ProjectionPage { next: start.map(str::to_owned), ..ProjectionPage::default() };
    for _ in 0..READS_MAX {
        let url = selection.list_url().with("limit", ROWS - found.items.len()).with_some("page", found.next);
        let page: ProjectionPage = api.get(url).await?;
        for mut item in page.items {
            item.attributes.retain(|name, _| selection.columns.contains(name));
            found.items.push(item);
        }
        found.next = page.next;
        found.warnings.extend(page.warnings);
        if found.next.is_none() || found.items.len() == ROWS {
            break;
        }
    }
    Ok(found)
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

fn form(selection: &Selection<'_>, groups: &Groups) -> Markup {
    let mut offered = Vec::from_iter(groups.items.iter().take(OFFERED_GROUPS_MAX).map(|item| item.group.as_str()));
    let chosen = selection.only(Test::Group).map(status_group);
    let chosen = chosen.as_deref();
    offered.extend(chosen.filter(|chosen| !offered.contains(chosen)));
    // The filters below the form name any other choice among the statuses.
    let no_group = if chosen.is_none() && selection.filters_by_status() { "Chosen statuses" } else { "All statuses" };
    let hidden = [
        ("prefix", selection.prefix.map(str::to_owned)),
        ("conflicted", selection.conflicted.map(|conflicted| conflicted.to_string())),
        ("order", selection.order.unless_default()),
        ("show", selection.show()),
        ("values", selection.offered.map(Field::parameter)),
    ];
    let conditions = selection.conditions.iter().filter(|condition| condition.test != Test::Group || chosen.is_none());
    html! {
        form.filter role="search" aria-label="Artifacts" action=(links::ARTIFACTS) {
            @for (name, value) in hidden {
                @if let Some(value) = value { input type="hidden" name=(name) value=(value); }
            }
            @for condition in conditions { input type="hidden" name=(condition.test.parameter()) value=(condition.text); }
            @if !offered.is_empty() {
                select name="group" aria-label="Status" {
                    option value="" { (no_group) }
                    @for group in offered { option value=(group) selected[chosen == Some(group)] { (group) } }
                }
            }
            input type="search" name="search" value=[selection.search] aria-label="Title, id or attribute" placeholder="Title, id or attribute"
                autocomplete="off" spellcheck="false";
            button.button.quiet { "Search" }
        }
    }
}

fn folders(selection: &Selection<'_>, folders: &[String]) -> Markup {
    let links = html! {
        nav.folders aria-label="Folders" {
            @for folder in folders {
                a href=(Selection { prefix: Some(folder), ..*selection }.link()) {
                    (parts::icon("folder")) bdi { (folder.strip_prefix(selection.prefix.unwrap_or_default()).unwrap_or(folder)) }
                }
            }
        }
    };
    match folders.len() {
        0 => html! {},
        1..=OPEN_FOLDERS_MAX => links,
        _ => html! { details #folders { summary { "Folders" } (links) } },
    }
}

fn nothing(context: &Context, selection: &Selection<'_>, groups: &Groups) -> Markup {
    let is_filtered = selection.is_filtered();
    let has_attribute_filter = selection.conditions.iter().any(|condition| condition.field() != Field::Status);
    html! {
        div.state {
            @if groups.items.is_empty() && !is_filtered {
                p.lead { "There are no artifacts yet." }
                @if let Some(readable) = context.rights.readable.listed() {
                    p { "No artifact has an id that begins with " (parts::prefixes(readable)) "." }
                } @else {
                    p { "An artifact is a spec, or anything else that has a status. In a clone with such documents, this command posts them:" }
                    p.command { (parts::command(parts::FIRST_TRACK, "this command")) }
                }
            } @else {
                p.lead {
                    @match selection.search {
                        Some(text) if groups.items.is_empty() && !has_attribute_filter && selection.conflicted.is_none() => {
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
