//! `plimsoll list`.

use std::cell::RefCell;

use clap::{Args, ValueEnum};
use plimsoll_client::wire::http::v1::{ProjectionPage, ProjectionSummary, StatusGroup, UnknownPast};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, ListOrder, ListQuery, PageQuery, UnixNanos};
use plimsoll_domain::projection::{AttributeFilter, AttributeName, status_group};

use super::read::value_text;
use super::times::past_time;
use super::{past, staleness};
use crate::failure::{EARLIER_RELEASE, Failure};
use crate::options::PageArguments;
use crate::printer::pagination::{all_items, print_pages_with_columns};
use crate::printer::table::{NOTHING, shortened, table, to_the_second};
use crate::printer::{Format, Lines, Printer, shell_word};

/// On a terminal, one long value must not push the other columns off the screen.
const VALUE_COLUMNS_MAX: usize = 40;

#[derive(Debug, Args)]
pub(crate) struct ListArguments {
    /// Only artifacts whose id begins with exactly this text, such as `docs/decisions/`.
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Only artifacts with this status, in any spelling: accepted also finds "Accepted (2024-03-01)".
    #[arg(long, value_name = "STATUS")]
    group: Option<String>,
    /// Only artifacts with exactly this status.
    #[arg(long)]
    status: Option<String>,
    /// Only artifacts whose id, title or attribute values contain each word of this text, ignoring case.
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only artifacts whose attribute has this value, or is a list that contains it. If you repeat the option, all must match.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    attribute: Vec<AttributeFilter>,
    /// Add a column for each of these attributes, such as owner,priority.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = |text: &str| AttributeName::parse(text.trim()))]
    show: Vec<AttributeName>,
    /// Show the state at this time: RFC 3339, a day (its start in UTC), or a duration ago, such as 7d.
    #[arg(long, value_name = "TIME", value_parser = past_time)]
    as_of: Option<UnixNanos>,
    /// The sort order.
    #[arg(long, value_name = "ORDER", default_value = "id", allow_hyphen_values = true)]
    sort: Sort,
    /// Show the number of artifacts in each status group, and the time of the oldest.
    #[arg(long, conflicts_with_all = ["status", "show", "sort", "position", "limit", "page"])]
    count: bool,
    /// Include all changes up to this feed position, which `watch` prints when it starts. This leaves no gap between the list and the feed.
    #[arg(long, value_name = "POSITION")]
    position: Option<String>,
    #[command(flatten)]
    pages: PageArguments,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Sort {
    /// By id.
    Id,
    /// The oldest status first.
    #[value(alias = "oldest")]
    Since,
    /// The newest status first.
    #[value(name = "-since", alias = "newest")]
    NewestSince,
}

impl ListArguments {
    fn query(&self) -> ListQuery {
        let mut query = ListQuery::default();
        query.prefix.clone_from(&self.prefix);
        query.status.clone_from(&self.status);
        query.group.clone_from(&self.group);
        query.text.clone_from(&self.search);
        query.attributes =
            self.attribute.iter().map(|filter| (filter.name.to_string(), filter.value.clone())).collect();
        query.as_of = self.as_of.map(UnixNanos::to_text);
        query.order = match self.sort {
            Sort::Id => ListOrder::Id,
            Sort::Since => ListOrder::OldestFirst,
            Sort::NewestSince => ListOrder::NewestFirst,
        };
        query
    }
}

pub(crate) async fn list(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    if arguments.count {
        return count(client, arguments, printer).await;
    }
    staleness::with_warning(client, printer, async |client, printer| print_list(client, arguments, printer).await).await
}

async fn print_list(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut query = arguments.query();
    // The node would work out the whole past again for each page of a sorted list.
    let sorts_here = arguments.as_of.is_some()
        && arguments.pages.all
        && arguments.pages.page.is_none()
        && query.order != ListOrder::Id;
    let order = if sorts_here { std::mem::replace(&mut query.order, ListOrder::Id) } else { ListOrder::Id };
    let reader = arguments.position.as_ref().map_or_else(|| client.clone(), |position| client.at_least(position));
    let unknown = RefCell::new(UnknownPast::default());
    let fetch_page = async |page: &_| {
        let page = reader.list_matching(&query, page).await.map_err(|error| failure("list the artifacts", error))?;
        past::add_unknown(&mut unknown.borrow_mut(), page.unknown.as_ref());
        Ok::<_, Failure>(page)
    };
    let fetch = async |page: &PageQuery| {
        if !sorts_here {
            return fetch_page(page).await;
        }
        let mut items =
            all_items(page.limit, async |page| fetch_page(page).await.map(|page| (page.items, page.next))).await?;
        match order {
            ListOrder::NewestFirst => items.sort_by(|one, other| other.since.cmp(&one.since)),
            _ => items.sort_by(|one, other| one.since.cmp(&other.since)),
        }
        Ok(ProjectionPage { items, next: None, unknown: None })
    };
    // In a pipe, each line is an artifact.
    let header = printer.is_terminal().then(|| header(&arguments.show));
    let columns_max = if printer.is_terminal() { VALUE_COLUMNS_MAX } else { usize::MAX };
    let cells = |summary: &ProjectionSummary| row(summary, &arguments.show, columns_max);
    print_pages_with_columns(&arguments.pages, fetch, |page| (page.items, page.next), header, cells, printer).await?;
    past::warn_if_unknown(&unknown.take(), printer)?;
    if let (Some(status), Format::Text) = (&arguments.status, printer.format()) {
        printer.flush()?;
        name_other_spellings(client, arguments, status, printer).await;
    }
    Ok(())
}

fn header(shown: &[AttributeName]) -> Vec<String> {
    let names = shown.iter().map(AttributeName::as_str);
    ["status", "since", "id"].into_iter().chain(names).chain(["title"]).map(str::to_uppercase).collect()
}

fn row(summary: &ProjectionSummary, shown: &[AttributeName], columns_max: usize) -> Vec<String> {
    let since = to_the_second(summary.since.as_ref().unwrap_or(&summary.updated_at));
    let mut cells = vec![summary.status.clone(), since, summary.artifact_id.clone()];
    for name in shown {
        let value = summary.attributes.get(name.as_str()).map(value_text);
        cells.push(shortened(value.as_deref().unwrap_or(NOTHING), columns_max));
    }
    cells.push(summary.title.clone().unwrap_or_default());
    cells
}

/// An earlier release knows no groups, and the list is right without this remark.
async fn name_other_spellings(client: &Client, arguments: &ListArguments, status: &str, printer: &mut Printer) {
    let Ok(groups) = client.status_groups_matching(&arguments.query()).await else {
        return;
    };
    let group = status_group(status);
    let spellings = groups.items.into_iter().filter(|item| item.group == group).flat_map(|item| item.spellings);
    let others: Vec<String> =
        spellings.filter(|spelling| spelling != status).map(|other| format!("{other:?}")).collect();
    if !others.is_empty() {
        let (others, option) = (others.join(", "), shell_word(&group));
        printer.remark(format!("This status is also spelled {others}. For all spellings, use --group {option}"));
    }
}

async fn count(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    let groups = client.status_groups_matching(&arguments.query()).await;
    let mut groups = groups.map_err(|error| failure("count the artifacts", error))?;
    if let Some(wanted) = arguments.group.as_deref().map(status_group) {
        groups.items.retain(|item| item.group == wanted);
    }
    let row = |item: &StatusGroup| [item.group.clone(), item.count.to_string(), to_the_second(&item.since)];
    let rows = std::iter::once(["GROUP", "COUNT", "OLDEST"].map(str::to_owned)).chain(groups.items.iter().map(row));
    printer.answer(&groups, || Lines::of(&table(rows)))?;
    past::warn_if_unknown(&groups.unknown.unwrap_or_default(), printer)?;
    if !groups.complete {
        printer.flush()?;
        printer.remark("Only the first 250,000 artifacts are counted: narrow the --prefix.");
    }
    // The counts come without staleness headers.
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

fn failure(tried: &str, error: Error) -> Failure {
    let field = error.problem().and_then(|problem| problem.field.as_deref());
    let is_old = error.kind() == Some(Kind::NoSuchRoute)
        || matches!(field, Some("group" | "text" | "attribute"))
        || (field == Some("as_of") && error.kind() == Some(Kind::BadRequest));
    let hint = is_old.then(|| EARLIER_RELEASE.into());
    Failure::Request { tried: tried.to_owned(), error: Box::new(error), hint }
}
