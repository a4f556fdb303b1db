//! `plimsoll list`.

mod arguments;
mod filter_warnings;

use std::cell::RefCell;

use plimsoll_client::wire::http::v1::{FilterWarning, ProjectionPage, ProjectionSummary, StatusGroup, UnknownPast};
use plimsoll_client::{Client, ListOrder, PageQuery};
use plimsoll_domain::projection::{AttributeName, status_group};

pub(crate) use self::arguments::ListArguments;
use super::read::value_text;
use super::{past, staleness};
use crate::failure::Failure;
use crate::printer::pagination::{all_items, print_pages_with_columns};
use crate::printer::table::{NOTHING, shortened, table, to_the_second};
use crate::printer::{Format, Lines, Printer, counted, shell_word};

/// On a terminal, one long value must not push the other columns off the screen.
const VALUE_COLUMNS_MAX: usize = 40;

pub(crate) async fn list(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    if arguments.count {
        return count(client, arguments, printer).await;
    }
    if let Some(name) = &arguments.count_by {
        return count_by(client, arguments, name, printer).await;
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
    let warnings = RefCell::new(Vec::new());
    let fetch_page = async |page: &_| {
        let mut page = reader.list(&query, page).await.map_err(Failure::request("list the artifacts"))?;
        filter_warnings::refuse_mistakes(&page.warnings, arguments)?;
        past::add_unknown(&mut unknown.borrow_mut(), page.unknown.as_ref());
        warnings.borrow_mut().append(&mut page.warnings);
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
        Ok(ProjectionPage { items, ..ProjectionPage::default() })
    };
    // In a pipe, each line is an artifact.
    let header = printer.is_terminal().then(|| header(&arguments.show));
    let columns_max = if printer.is_terminal() { VALUE_COLUMNS_MAX } else { usize::MAX };
    let cells = |summary: &ProjectionSummary| row(summary, &arguments.show, columns_max);
    print_pages_with_columns(&arguments.pages, fetch, |page| (page.items, page.next), header, cells, printer).await?;
    past::check_known(&unknown.take(), arguments.allow_incomplete, printer)?;
    filter_warnings::print(&warnings.take(), printer)?;
    if let ([status], Format::Text) = (arguments.status.as_slice(), printer.format()) {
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
    let since = to_the_second(&summary.since);
    let mut cells = vec![summary.status.clone(), since, summary.artifact_id.clone()];
    for name in shown {
        let value = summary.attributes.get(name.as_str()).map(value_text);
        cells.push(shortened(value.as_deref().unwrap_or(NOTHING), columns_max));
    }
    cells.push(summary.title.clone().unwrap_or_default());
    cells
}

/// A failure is ignored, because the list is right without this remark.
async fn name_other_spellings(client: &Client, arguments: &ListArguments, status: &str, printer: &mut Printer) {
    let Ok(groups) = client.status_groups(&arguments.query()).await else {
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
    let groups = client.status_groups(&arguments.query()).await;
    let mut groups = groups.map_err(Failure::request("count the artifacts"))?;
    // The client asks for the counts of all groups.
    let is_among = |spellings: &[String], group: &str| spellings.iter().any(|spelling| status_group(spelling) == group);
    groups.items.retain(|item| arguments.group.is_empty() || is_among(&arguments.group, &item.group));
    groups.items.retain(|item| !is_among(&arguments.except_group, &item.group));
    if !arguments.group.is_empty() || !arguments.except_group.is_empty() {
        groups.warnings = warnings_of_list(client, arguments).await?;
    }
    filter_warnings::refuse_mistakes(&groups.warnings, arguments)?;
    check_complete(groups.complete, arguments, printer)?;
    let row = |item: &StatusGroup| [item.group.clone(), item.count.to_string(), to_the_second(&item.since)];
    let rows = std::iter::once(["GROUP", "COUNT", "OLDEST"].map(str::to_owned)).chain(groups.items.iter().map(row));
    printer.answer(&groups, || Lines::of(&table(rows)))?;
    past::check_known(&groups.unknown.unwrap_or_default(), arguments.allow_incomplete, printer)?;
    filter_warnings::print(&groups.warnings, printer)?;
    // The counts come without staleness headers.
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

async fn warnings_of_list(client: &Client, arguments: &ListArguments) -> Result<Vec<FilterWarning>, Failure> {
    let page = client.list(&arguments.query(), &PageQuery { limit: Some(1), page: None }).await;
    Ok(page.map_err(Failure::request("count the artifacts"))?.warnings)
}

async fn count_by(
    client: &Client,
    arguments: &ListArguments,
    name: &AttributeName,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let values = client.attribute_values(name.as_str(), &arguments.query()).await;
    let values = values.map_err(Failure::request("count the artifacts"))?;
    filter_warnings::refuse_mistakes(&values.warnings, arguments)?;
    check_complete(values.complete, arguments, printer)?;
    let mut rows = vec![["COUNT".to_owned(), name.as_str().to_uppercase()]];
    rows.extend(values.items.iter().map(|item| [item.count.to_string(), item.value.clone()]));
    printer.answer(&values, || Lines::of(&table(rows)))?;
    printer.flush()?;
    if values.without_value > 0 {
        printer.remark(format!("Without a value: {}.", counted(values.without_value, "artifact")));
    }
    if values.distinct > values.items.len() as u64 {
        printer.remark(format!("These are the {} most frequent of {} values.", values.items.len(), values.distinct));
    }
    past::check_known(&values.unknown.unwrap_or_default(), arguments.allow_incomplete, printer)?;
    filter_warnings::print(&values.warnings, printer)?;
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

/// Counts that are too low look like exact ones.
fn check_complete(is_complete: bool, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    const TOO_MANY: &str = "there are too many artifacts or values to count them all";
    if is_complete {
        return Ok(());
    }
    if !arguments.allow_incomplete {
        return Err(Failure::Refused { detail: format!("{TOO_MANY}. Narrow the --prefix, or add --allow-incomplete") });
    }
    printer.remark(format!("plimsoll: warning: {TOO_MANY}"));
    Ok(())
}
