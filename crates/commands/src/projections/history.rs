//! `plimsoll history`. Its text says what happened, and its JSON has the transitions as they are stored.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_client::wire::http::v1::{HistoryEntry, HistoryPage};
use plimsoll_client::{Client, HistoryQuery, PageQuery, UnixNanos};
use plimsoll_domain::changelog::{Change, ChangedRef, changes};
use plimsoll_domain::command_ids::SET_REPEAT_PREFIX;
use plimsoll_ledger_domain::directives::PullRequestUrl;
use plimsoll_ledger_domain::whereabouts::PullRequestName;

use super::amendments::amendment_notes;
use super::arguments::HistoryArguments;
use super::conflicts::LOST_MARK;
use super::read::attribute_text;
use super::retired::{self, PAGE_ITEMS, when_and_who};
use super::staleness;
use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::pagination::{Layout, name_next_page, print_pages, wanted_items};
use crate::printer::table::{shortened, to_the_second};
use crate::printer::{Format, Printer, one_line};

const COLUMNS_MAX: usize = 100;

/// A title or a list of attributes leaves room for the author.
const VALUE_COLUMNS_MAX: usize = 50;

const NAMED_REFS_MAX: usize = 2;

/// As many as a node puts on a page by default.
const USUAL_PAGE_ITEMS: u32 = 100;

/// A line says when its transition was posted if that was so much later than it happened. A job for a commit is usually quicker.
const LATE_POST: Duration = Duration::from_hours(1);

pub(crate) async fn history(
    client: &Client,
    arguments: &HistoryArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    staleness::with_warning(client, printer, async |client, printer| print_history(client, arguments, printer).await)
        .await
}

async fn print_history(client: &Client, arguments: &HistoryArguments, printer: &mut Printer) -> Result<(), Failure> {
    let HistoryArguments { artifact_id, pages, .. } = arguments;
    let notices = printer.notices();
    let shown = HistoryQuery { retired: arguments.retired, undone: arguments.undone, hidden: false };
    let fetch = async |query: &PageQuery| {
        let page = client.history(artifact_id, &shown, query).await;
        let tried = format!("read the history of {artifact_id:?}");
        let page = match page {
            Ok(page) => page,
            Err(error) => return Err(retired::failure(client, artifact_id, tried, error).await),
        };
        if let Some(retirement) = page.retirement.as_ref().filter(|_| query.page == pages.page) {
            let purged = if retirement.purged { ", and its transitions are purged" } else { "" };
            notices.remark(format!("{artifact_id} was deleted {}{purged}.", when_and_who(retirement)));
        }
        Ok(page)
    };
    match printer.format() {
        Format::Text => print_changes(pages, fetch, printer).await,
        Format::Json => {
            print_pages(pages, fetch, |page| (&mut page.items, &page.next), Layout::Rows(|_| []), printer).await
        }
    }
}

/// A transition that changed nothing has no line, so one page of lines can take several pages of transitions.
async fn print_changes(
    pages: &PageArguments,
    fetch: impl AsyncFn(&PageQuery) -> Result<HistoryPage, Failure>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let wants_all = wanted_items(pages, printer).is_none();
    let limit = pages.limit.or_else(|| wants_all.then_some(PAGE_ITEMS)).map(|limit| limit.min(PAGE_ITEMS));
    let mut query = PageQuery { limit, page: pages.page.clone() };
    let mut entries = Vec::new();
    loop {
        let page = fetch(&query).await?;
        entries.extend(page.items);
        query.page = page.next;
        if wants_all && query.page.is_some() {
            continue;
        }
        let mut older = Vec::new();
        if query.page.is_some() {
            older = fetch(&PageQuery { limit: Some(PAGE_ITEMS), page: query.page.clone() }).await?.items;
        }
        // A link is stored just below the status that it followed. A page that ended between them would lack its latest change.
        let links = older.iter().take_while(|entry| entry.transition_id.starts_with(SET_REPEAT_PREFIX)).count();
        if links > 0 {
            query.limit = u32::try_from(links).ok();
            continue;
        }
        let found = lines(&entries, &older);
        let missing = pages.limit.unwrap_or(1).saturating_sub(u32::try_from(found.len()).unwrap_or(u32::MAX));
        if missing == 0 || query.page.is_none() {
            for (_, line) in found {
                printer.answer(&(), || line)?;
            }
            return name_next_page(query.page.as_deref(), printer);
        }
        // A job may have repeated a status thousands of times.
        let shown = BTreeSet::from_iter(lines(&older, &[]).into_iter().map(|(id, _)| id));
        let repeats = older.iter().take_while(|entry| !shown.contains(entry.transition_id.as_str())).count();
        let wanted = pages.limit.map_or(USUAL_PAGE_ITEMS, |_| missing);
        query.limit = u32::try_from(repeats).ok().map(|repeats| PAGE_ITEMS.min(repeats.saturating_add(wanted)));
    }
}

/// Each line with the id of its transition. An undone transition takes no part in what the others have changed. An amended one, a lost
/// decision and the one that settles it have a line even if they change nothing.
fn lines<'a>(entries: &'a [HistoryEntry], older: &'a [HistoryEntry]) -> Vec<(&'a str, String)> {
    let is_live = |entry: &&HistoryEntry| entry.amendments.undone.is_none();
    let mut found = changes(entries.iter().filter(is_live), older.iter().filter(is_live));
    let shown = BTreeSet::from_iter(found.iter().map(|change| change.id));
    let mut notes = BTreeMap::new();
    for entry in entries {
        let is_amended = entry.amendments.undone.is_some() || !entry.amendments.erased.is_empty();
        let is_in_conflict = entry.lost || entry.settles;
        if (is_amended || is_in_conflict) && !shown.contains(entry.transition_id.as_str()) {
            found.push(Change::from(entry));
        }
        if is_in_conflict && let Some(change) = found.iter_mut().find(|change| change.id == entry.transition_id) {
            // It may have repeated the status before it.
            change.status = Some(&entry.status);
        }
        let marks = [(entry.settles, "  (settles a conflict)"), (entry.lost, LOST_MARK)];
        let marks: String = marks.into_iter().filter_map(|(applies, mark)| applies.then_some(mark)).collect();
        notes.insert(entry.transition_id.as_str(), marks + &amendment_notes(&entry.amendments));
    }
    found.sort_by_key(|change| Reverse(change.happened_at));
    found.iter().map(|change| (change.id, line(change) + &late_note(change) + &notes[change.id])).collect()
}

fn late_note(change: &Change<'_>) -> String {
    if change.posted_at.since(change.happened_at) < LATE_POST {
        return String::new();
    }
    format!("  (posted at {})", to_the_second(&change.posted_at.to_text()))
}

/// The time by which the history is sorted.
pub(super) fn happened_at(entry: &HistoryEntry) -> &str {
    entry.occurred_at.as_deref().or_else(|| entry.stamp.get(..UnixNanos::TEXT_BYTES)).unwrap_or_default()
}

/// The id comes last, because it can be cut.
fn line(change: &Change<'_>) -> String {
    let restored = if change.is_undelete() { " (restored)" } else { "" };
    let verb = if change.status.is_some() { "with" } else { "Linked" };
    let since = change.since.map(|since| format!(" since {}", to_the_second(&since.to_text()))).unwrap_or_default();
    let attributes = Vec::from_iter(change.attributes.iter().map(|(name, value)| attribute_text(name, value)));
    let parts = [
        change.status.map(|status| format!("{status}{since}{restored}")),
        ref_names(verb, &change.refs),
        ref_names("Removed", &change.removed_refs),
        ref_names("Relinked", &change.restored_refs),
        match (change.status, change.title, change.url) {
            (None, Some(title), _) => Some(format!("New title: {}", shortened(title, VALUE_COLUMNS_MAX))),
            (None, None, Some(_)) => Some("New link to the document".to_owned()),
            _ => None,
        },
        (!attributes.is_empty()).then(|| shortened(&attributes.join(", "), VALUE_COLUMNS_MAX)),
    ];
    let what = Vec::from_iter(parts.into_iter().flatten()).join(", ");
    let author = change.author.map(|author| format!("by {author}  ")).unwrap_or_default();
    let time = change.happened_at.to_text();
    shortened(&one_line(&format!("{}  {what:<16}  {author}{}", to_the_second(&time), change.id)), COLUMNS_MAX)
}

/// `Linked acme/api#4, acme/web (pending) and 3 more`.
fn ref_names(verb: &str, refs: &[ChangedRef<'_>]) -> Option<String> {
    let named = Vec::from_iter(refs.iter().take(NAMED_REFS_MAX).map(ref_name)).join(", ");
    match refs.len() {
        0 => None,
        1..=NAMED_REFS_MAX => Some(format!("{verb} {named}")),
        count => Some(format!("{verb} {named} and {} more", count - NAMED_REFS_MAX)),
    }
}

fn ref_name(changed: &ChangedRef<'_>) -> String {
    let Some(url) = changed.url else { return format!("{} (pending)", changed.repository) };
    pull_request_name(url)
}

/// `acme/web#4`, or the URL itself if it is not that of a pull request.
pub(super) fn pull_request_name(url: &str) -> String {
    let name = PullRequestUrl::parse(url).ok().and_then(|url| PullRequestName::of(&url));
    name.map_or_else(|| url.to_owned(), |name| name.to_string())
}
