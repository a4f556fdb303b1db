//! `plimsoll history`.

use plimsoll_client::wire::http::v1::HistoryEntry;
use plimsoll_client::{Client, PageQuery, UnixNanos};

use super::arguments::HistoryArguments;
use super::retired::{self, count_refs, when_and_who};
use super::staleness;
use crate::failure::Failure;
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::to_the_second;
use crate::printer::{Printer, one_line};

const COLUMNS_MAX: usize = 100;

/// A title leaves room for the author.
const TITLE_COLUMNS_MAX: usize = 50;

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
    let fetch = async |query: &PageQuery| {
        let page = match arguments.retired {
            true => client.history_even_if_retired(artifact_id, query).await,
            false => client.history(artifact_id, query).await,
        };
        let tried = format!("read the history of {artifact_id:?}");
        let page = match page {
            Ok(page) => page,
            Err(error) => return Err(retired::failure(client, artifact_id, tried, error).await),
        };
        if let Some(retirement) = page.retirement.as_ref().filter(|_| query.page == pages.page) {
            let purged = if page.items.is_empty() { ", and its transitions are purged" } else { "" };
            notices.remark(format!("{artifact_id} was retired {}{purged}.", when_and_who(retirement)));
        }
        Ok(page)
    };
    print_pages(pages, fetch, |page| (page.items, page.next), Layout::<_, 0>::Lines(line), printer).await
}

/// The time by which the history is sorted.
pub(super) fn happened_at(entry: &HistoryEntry) -> &str {
    entry.occurred_at.as_deref().or_else(|| entry.stamp.get(..UnixNanos::TEXT_BYTES)).unwrap_or_default()
}

/// The id comes last, because it can be cut.
fn line(entry: &HistoryEntry) -> String {
    let what = match (entry.callback, &entry.title, &entry.url) {
        (false, ..) => entry.status.clone(),
        (true, Some(title), _) => format!("title: {}", shortened(title, TITLE_COLUMNS_MAX)),
        (true, None, Some(_)) => "new link".to_owned(),
        (true, None, None) => "callback".to_owned(),
    };
    let notes = [
        (!entry.produced_refs.is_empty()).then(|| count_refs(entry.produced_refs.len())),
        entry.author.as_ref().map(|author| format!("by {author}")),
        Some(entry.transition_id.clone()),
    ];
    let notes = Vec::from_iter(notes.into_iter().flatten()).join("  ");
    shortened(&one_line(&format!("{}  {what:<16}  {notes}", to_the_second(happened_at(entry)))), COLUMNS_MAX)
}

fn shortened(text: &str, columns_max: usize) -> String {
    if text.chars().count() <= columns_max {
        return text.to_owned();
    }
    text.chars().take(columns_max - 1).chain(['…']).collect()
}
