//! `plimsoll artifacts log`.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{LoggedWrite, ProducedRef, RefName, WriteSelection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, FeedStatus, WriteOrder};
use serde::Serialize;

use super::selection::Selection;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::printer::table::{NOTHING, to_the_second};
use crate::projections::amendments::amendment_notes;
use crate::projections::conflicts::LOST_MARK;
use crate::projections::history::pull_request_name;
use crate::projections::read::attribute_text;
use crate::projections::staleness::{self, FeedWarnings};

/// The pause after the client's own retries have ended, which they do at once if the node asks for a longer wait than their budget.
const TROUBLE_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub(crate) struct LogArguments {
    #[command(flatten)]
    selection: Selection,
    /// Show only the last COUNT writes.
    #[arg(long, value_name = "COUNT", conflicts_with = "follow")]
    limit: Option<NonZeroU32>,
    /// Print each write at least once as it arrives, and again when it changes. It starts at --since, or else now. Each line begins with a
    /// position.
    #[arg(long)]
    follow: bool,
    /// Resume after this position, on any member, with the same selection. A --since that is a duration then has no effect.
    #[arg(long, value_name = "POSITION", requires = "follow")]
    from: Option<String>,
}

/// A line of `--follow`.
#[derive(Serialize)]
struct Followed<'a> {
    /// A follower that resumes here gets all later lines. `None` at the start, where it resumes with the same `--since`.
    position: Option<&'a str>,
    #[serde(flatten)]
    write: &'a LoggedWrite,
}

pub(super) async fn log(client: &Client, arguments: &LogArguments, printer: &mut Printer) -> Result<(), Failure> {
    arguments.selection.check_times()?;
    let selection = if arguments.from.is_some() { arguments.selection.resumed() } else { arguments.selection.clone() };
    let selection = selection.to_request();
    if arguments.follow {
        return follow(client, &selection, arguments.from.clone(), printer).await;
    }
    let printed = match arguments.limit {
        Some(limit) => print_last(client, &selection, limit, printer).await?,
        None => print_all(client, &selection, printer).await?,
    };
    if printed == 0 {
        printer.remark("No write matches.");
    }
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

async fn print_all(client: &Client, selection: &WriteSelection, printer: &mut Printer) -> Result<usize, Failure> {
    let mut log = client.writes(selection, WriteOrder::OldestFirst);
    let mut printed = 0;
    while let Some(writes) = log.next_page().await.map_err(Failure::request("read the log"))? {
        for write in &writes {
            printer.answer(write, || line(write))?;
        }
        printer.flush()?;
        printed += writes.len();
    }
    Ok(printed)
}

async fn print_last(
    client: &Client,
    selection: &WriteSelection,
    limit: NonZeroU32,
    printer: &mut Printer,
) -> Result<usize, Failure> {
    let mut log = client.writes(selection, WriteOrder::NewestFirst).with_page_size(limit);
    let limit = limit.get() as usize;
    let mut writes = Vec::new();
    while writes.len() < limit
        && let Some(page) = log.next_page().await.map_err(Failure::request("read the log"))?
    {
        writes.extend(page);
    }
    writes.truncate(limit);
    for write in writes.iter().rev() {
        printer.answer(write, || line(write))?;
    }
    Ok(writes.len())
}

async fn follow(
    client: &Client,
    selection: &WriteSelection,
    from: Option<String>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut feed = client.follow_writes(selection, from);
    let mut warnings = FeedWarnings::new(printer.notices());
    let mut last_trouble = String::new();
    loop {
        let before = feed.position().map(str::to_owned);
        let writes = match feed.next_page().await {
            Ok(writes) => writes,
            Err(error) if error.is_transient() => {
                let text = format!("plimsoll: cannot follow the log at the moment ({error}); still trying");
                if text != last_trouble {
                    printer.remark(text.clone());
                    last_trouble = text;
                }
                tokio::time::sleep(TROUBLE_PAUSE).await;
                continue;
            }
            Err(error) => return Err(follow_failure(error)),
        };
        last_trouble.clear();
        for (index, write) in writes.iter().enumerate() {
            // The new position has passed the whole page, so a reader that stops before its last line must not get it.
            let position = if index + 1 == writes.len() { feed.position() } else { before.as_deref() };
            let text = || format!("{}  {}", position.unwrap_or(NOTHING), line(write));
            printer.answer(&Followed { position, write }, text)?;
        }
        printer.flush()?;
        if before.is_none() {
            let position = feed.position().unwrap_or_default();
            printer
                .remark_or(&serde_json::json!({"position": position}), || format!("{position}  following from here"));
        }
        if writes.is_empty()
            && let Ok(Some(freshness)) = client.freshness().await
        {
            warnings.note(&FeedStatus::Connected(freshness));
        }
    }
}

fn follow_failure(error: Error) -> Failure {
    if error.kind() != Some(Kind::PositionGone) {
        return Failure::request("follow the log")(error);
    }
    let detail = "cannot follow the log: no member knows this position, or it was read with another tenant or other prefixes. Start \
                  again without --from, and with --since a time before the last write that you have handled";
    Failure::Missing { detail: detail.to_owned() }
}

fn line(write: &LoggedWrite) -> String {
    let author = write.author.as_deref().unwrap_or(NOTHING);
    let mut line = format!("{}  {author}  {}  ", to_the_second(&write.accepted_at), write.artifact_id);
    match &write.transition_id {
        Some(id) => line.push_str(&format!("{}  {id}", values(write))),
        None => line.push_str("deleted"),
    }
    if write.hidden {
        line.push_str("  (hidden by a deletion)");
    } else if write.superseded && write.amendments.undone.is_none() {
        line.push_str("  (superseded)");
    }
    if write.lost {
        line.push_str(LOST_MARK);
    }
    line + &amendment_notes(&write.amendments)
}

/// Values are not shortened, so that a search of the output finds them.
fn values(write: &LoggedWrite) -> String {
    let mut parts = Vec::from_iter(write.status.clone());
    parts.extend(write.title.iter().map(|title| format!("title \"{title}\"")));
    parts.extend(write.url.iter().map(|url| format!("link {url}")));
    parts.extend(write.attributes.iter().map(|(name, value)| attribute_text(name, value)));
    parts.extend(refs(write));
    parts.extend(write.since.iter().map(|time| format!("since {}", to_the_second(time))));
    parts.extend(write.occurred_at.iter().map(|time| format!("dated {}", to_the_second(time))));
    if parts.is_empty() { NOTHING.to_owned() } else { parts.join(", ") }
}

/// A link has both forms of its ref, and restores it. It is named once.
fn refs(write: &LoggedWrite) -> Vec<String> {
    let text = |name: &RefName| format!("{} {}", name.target_repo, name.idempotency_key);
    let mut produced = BTreeMap::new();
    for one in &write.produced_refs {
        let name = RefName::from(one);
        if let ProducedRef::Resolved { url, .. } = one {
            produced.insert(name, format!("linked {}", pull_request_name(url)));
        } else {
            produced.entry(name).or_insert_with_key(|name| format!("pending ref {}", text(name)));
        }
    }
    let removed = write.removed_refs.iter().map(|name| format!("removed ref {}", text(name)));
    let restored = write.restored_refs.iter().filter(|name| !produced.contains_key(name));
    let marks = Vec::from_iter(removed.chain(restored.map(|name| format!("restored ref {}", text(name)))));
    produced.into_values().chain(marks).collect()
}
