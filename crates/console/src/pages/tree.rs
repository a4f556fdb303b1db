//! The tree of directives. Only the folders around the shown directive are read with the page.
//!
//! Each other folder has a page of its own. The script puts that page's list into the folder when it is opened; without the script, the
//! folder has a link to it.

use futures_util::future::join_all;
use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{DirectiveFolder, DirectiveLeaf, DirectiveRevision, DirectiveRevisions};

use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, words};

const FOLDER_ROWS: usize = 100;

/// How many revisions the tree has at first, and how many each later page has.
const FIRST_REVISIONS: usize = 10;
const MORE_REVISIONS: usize = 100;

/// The text that is shown beside the tree.
#[derive(Clone, Copy)]
pub(super) struct Selection<'a> {
    pub(super) directive: &'a str,
    pub(super) revision: Option<&'a DirectiveRevision>,
}

/// An entry of a folder that is open, with its rows.
struct Open<'a> {
    /// The id of the directive, or the path of the folder.
    id: &'a str,
    row: Markup,
}

/// The whole tree, open down to the revisions of the selected directive. It is built from there up.
pub(super) async fn around(context: &Context, selection: Selection<'_>) -> Read<Markup> {
    let id = selection.directive;
    let list = revisions(context, id, None).await?;
    let mut count = list.revisions.len() as u64;
    if list.next.is_some() {
        let siblings = folder(context, id.trim_end_matches(|letter| letter != '/'), None).await?.directives;
        // The number of the newest is their count, unless a restore has left a gap.
        let newest = list.revisions.first().map_or(0, |newest| newest.version);
        count = siblings.iter().find(|leaf| leaf.id == id).map_or(newest, |leaf| leaf.revisions);
    }
    let rows = revision_rows(id, &list, selection.revision);
    let current = selection.revision.is_none().then_some("page");
    let row = html! { li data-key=(id) { a href=(links::directive(id)) aria-current=[current] { bdi { (name(id)) } } (revisions_folder(id, count, Some(&rows))) } };
    let mut open = Open { id, row };
    for path in id.rmatch_indices('/').map(|(slash, _)| &id[..=slash]) {
        let rows = folder_rows(path, &folder(context, path, None).await?, Some(&open));
        open = Open {
            id: path,
            row: html! { li data-key=(path) { details open { summary { bdi { (folder_name(path)) } } ul { (rows) } } } },
        };
    }
    Ok(html! { ul { (folder_rows("", &folder(context, "", None).await?, Some(&open))) } })
}

/// The id of the directive at the top of the tree, with all folders open.
pub(super) async fn first_directive(context: &Context) -> Read<Option<String>> {
    let (mut path, mut page) = (String::new(), None);
    loop {
        let mut found = folder(context, &path, page.as_deref()).await?;
        (path, page) = match (found.folders.is_empty(), found.directives.is_empty(), found.next) {
            (false, ..) => (found.folders.swap_remove(0), None),
            (true, false, _) => return Ok(Some(found.directives.swap_remove(0).id)),
            (true, true, None) => return Ok(None),
            (true, true, next) => (path, next),
        };
    }
}

pub(crate) async fn folder_page(context: &Context) -> Read<Page> {
    let path = context.query.get("path").unwrap_or_default();
    let rows = folder_rows(path, &folder(context, path, context.query.get("page")).await?, None);
    let above = html! { a href=(links::DIRECTIVES) { "Directives" } };
    Ok(list_page(&above, if path.is_empty() { "All directives" } else { path }, &rows))
}

pub(crate) async fn revisions_page(context: &Context) -> Read<Page> {
    let id = context.query.get("id").unwrap_or_default();
    let rows = revision_rows(id, &revisions(context, id, context.query.get("page")).await?, None);
    Ok(list_page(&parts::link(&links::directive(id), id), &format!("Revisions of {id}"), &rows))
}

fn list_page(above: &Markup, title: &str, rows: &Markup) -> Page {
    Page::new(
        title,
        html! { header.head { p.soft { (above) } h1 { bdi { (title) } } } div.tree { ul #part { (rows) } } },
    )
}

async fn folder(context: &Context, path: &str, page: Option<&str>) -> Read<DirectiveFolder> {
    context
        .api
        .get(Url::new("/directive-tree").with("folder", path).with("limit", FOLDER_ROWS).with_some("page", page))
        .await
}

async fn revisions(context: &Context, id: &str, page: Option<&str>) -> Read<DirectiveRevisions> {
    let limit = if page.is_some() { MORE_REVISIONS } else { FIRST_REVISIONS };
    let url = Url::new("/directives").name(id).path("/revisions").with("content", false).with("limit", limit);
    let mut list: DirectiveRevisions = context.api.get(url.with_some("page", page)).await?;
    join_all(list.revisions.iter_mut().map(|revision| context.api.settle(revision))).await;
    Ok(list)
}

/// The open entry is shown even if it is on a later page, or retired.
fn folder_rows(path: &str, folder: &DirectiveFolder, open: Option<&Open<'_>>) -> Markup {
    let folders = folder.folders.iter().map(|path| (path.as_str(), closed_folder(path)));
    let mut rows: Vec<_> =
        folders.chain(folder.directives.iter().map(|leaf| (leaf.id.as_str(), closed_directive(leaf)))).collect();
    if let Some(open) = open {
        match rows.iter_mut().find(|(id, _)| *id == open.id) {
            Some((_, row)) => row.clone_from(&open.row),
            None => rows.insert(0, (open.id, open.row.clone())),
        }
    }
    html! {
        @for (_, row) in rows { (row) }
        @if let Some(next) = &folder.next { li { a.soft href=(Url::new(links::FOLDER).with("path", path).with("page", next)) rel="next" { "More" } } }
    }
}

fn closed_folder(path: &str) -> Markup {
    html! { li data-key=(path) { details { summary { bdi { (folder_name(path)) } } (unread(&Url::new(links::FOLDER).with("path", path))) } } }
}

fn closed_directive(DirectiveLeaf { id, title, revisions }: &DirectiveLeaf) -> Markup {
    html! { li data-key=(id) { a href=(links::directive(id)) title=[title] { bdi { (name(id)) } } (revisions_folder(id, *revisions, None)) } }
}

/// The folder `revisions/`, which is open if its rows are given, and not there while it is empty.
fn revisions_folder(id: &str, count: u64, rows: Option<&Markup>) -> Markup {
    html! {
        @if count > 0 {
            details.revisions open[rows.is_some()] {
                summary { "revisions/ " span.count { (words::number(count)) } }
                @match rows {
                    Some(rows) => ul { (rows) },
                    None => (unread(&Url::new(links::REVISIONS).with("id", id))),
                }
            }
        }
    }
}

fn unread(url: &Url) -> Markup {
    html! { ul data-src=(url) { li { a.soft href=(url) { "Show" } } } }
}

/// The selected revision is shown even if it is older than the listed ones.
fn revision_rows(id: &str, list: &DirectiveRevisions, selected: Option<&DirectiveRevision>) -> Markup {
    let version = selected.map(|selected| selected.version);
    let older = selected.filter(|_| !list.revisions.iter().any(|listed| Some(listed.version) == version));
    html! {
        @for revision in list.revisions.iter().chain(older) {
            li {
                a href=(links::revision(id, revision.version)) aria-current=[(Some(revision.version) == version).then_some("page")] {
                    "v" (revision.version) ".md"
                }
                " " (parts::pill(&revision.pr_state))
            }
        }
        @if let Some(next) = &list.next { li { a.soft href=(Url::new(links::REVISIONS).with("id", id).with("page", next)) rel="next" { "Older" } } }
    }
}

/// The part of an id after its folder, or all of it if it ends in `/`.
fn name(id: &str) -> &str {
    id.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or(id)
}

fn folder_name(path: &str) -> &str {
    path[..path.len() - 1].rfind('/').map_or(path, |slash| &path[slash + 1..])
}
