//! The list of packages, newest first, by subject and producer.

use maud::{Markup, html};
use plimsoll_ledger_domain::whereabouts::{CommitRef, RepositoryName};
use plimsoll_ledger_wire::http::v1::{
    LOG_PRODUCER, Package, PackagePage, ValidationCommit, ValidationQueue, ValidationQueuePage,
};
use plimsoll_wire::http::v1::NameList;

use super::builds;
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts::{self, Filter};

/// A page has at least this many packages if there are enough, and fewer than twice as many.
const ROWS: usize = 50;

/// A page of the API covers 1,000 packages of a search, so this covers 10,000 before it offers to go on.
const READS_MAX: usize = 10;

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let (api, producer, search) = (&context.api, context.query.get("producer"), context.query.trimmed("search"));
    let filtered = |path| Url::new(path).with_some("producer", producer).with_some("search", search);
    let (mut items, mut next) = (Vec::new(), context.query.get("page").map(str::to_owned));
    for _ in 0..READS_MAX {
        let page: PackagePage = api.get(filtered("/packages").with("limit", ROWS).with_some("page", next)).await?;
        // Each build has a log, which the trunk links to.
        items.extend(page.items.into_iter().filter(|package| producer.is_some() || package.producer != LOG_PRODUCER));
        next = page.next;
        if next.is_none() || items.len() >= ROWS {
            break;
        }
    }
    let producers = api.get::<NameList>(Url::new("/producers")).await.map(|list| list.items).unwrap_or_default();
    let queues: ValidationQueuePage = api.get(Url::new(builds::QUEUES)).await?;
    let mut sections = Vec::new();
    for (subject, packages) in grouped(items.iter(), |package| &package.subject) {
        sections.push(section(context, subject, commit_title(context, &queues.items, subject).await, &packages));
    }
    let choice = ["producer", "Producer", "All producers"];
    let main = html! {
        header.head.with {
            h1 { "Packages" }
            (Filter { action: links::PACKAGES, choice, names: &producers, chosen: producer, search_label: "Name or subject", search })
        }
        @if !sections.is_empty() {
            @for section in sections { (section) }
        } @else if producer.or(search).or(context.query.get("page")).or(next.as_deref()).is_some() {
            div.state {
                p.lead { @if next.is_some() { "No package matches so far." } @else { "No package matches." } }
                p { a href=(links::PACKAGES) { "Show all packages" } }
            }
        } @else {
            div.state {
                p.lead { "There are no packages yet." }
                p { "A package is a folder that one job hands on to another. This command pushes one:" }
                p.command { (parts::command(parts::FIRST_PUSH, "this command")) }
            }
        }
        (parts::more(filtered(links::PACKAGES), next.as_deref(), "Older packages"))
    };
    Ok(Page::new("Packages", main))
}

fn section(context: &Context, subject: &str, title: Option<String>, packages: &[&Package]) -> Markup {
    html! {
        section data-key=(subject) {
            h2 { (parts::subject(subject)) @if let Some(title) = title { " " bdi.about { (title) } } }
            ol.rows {
                @for (producer, packages) in grouped(packages.iter().copied(), |package| &package.producer) {
                    li data-key=(producer) {
                        h3.what { (parts::wrapping(producer)) } " "
                        (context.when(packages.first().map(|newest| &*newest.created_at), None))
                        ul.items { @for package in packages { (parts::package_item(package)) } }
                    }
                }
            }
        }
    }
}

/// Groups in the order of their first packages.
fn grouped<'a>(
    packages: impl Iterator<Item = &'a Package>,
    key: impl Fn(&'a Package) -> &'a str,
) -> Vec<(&'a str, Vec<&'a Package>)> {
    let mut groups: Vec<(&str, Vec<&Package>)> = Vec::new();
    for package in packages {
        match groups.iter_mut().find(|(known, _)| *known == key(package)) {
            Some((_, group)) => group.push(package),
            None => groups.push((key(package), vec![package])),
        }
    }
    groups
}

/// The title of a subject's commit, if a queue of its repository has that.
async fn commit_title(context: &Context, queues: &[ValidationQueue], subject: &str) -> Option<String> {
    let commit = CommitRef::at_end_of(subject).filter(|commit| commit.repository.is_some())?;
    for queue in queues.iter().filter(|queue| queue.repository.as_deref().map(RepositoryName::new) == commit.repository)
    {
        let url = builds::api_url(&queue.name).path("/commits").id(commit.digits());
        if let Ok(found) = context.api.get::<ValidationCommit>(url).await {
            return found.commit.starts_with(commit.digits()).then_some(found.title);
        }
    }
    None
}
