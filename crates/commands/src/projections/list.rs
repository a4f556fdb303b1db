//! `plimsoll list`.

mod arguments;
mod hints;
mod one_pass;

use std::cell::{Cell, RefCell};

use plimsoll_client::wire::http::v1::{AttributeValues, ProjectionPage, ProjectionSummary, StatusGroup, UnknownPast};
use plimsoll_client::{Client, ListCondition, ListQuery, PageQuery};
use plimsoll_domain::projection::{AttributeName, ListOrder, status_group};

pub(crate) use self::arguments::ListArguments;
use self::hints::hints;
use self::one_pass::{ValueTally, sorted};
use super::conflicts::with_lost;
use super::filters::print_warnings;
use super::read::value_text;
use super::{past, staleness};
use crate::failure::Failure;
use crate::printer::pagination::{PAGE_ITEMS_MAX, all_items, print_pages_with_columns, wanted_items};
use crate::printer::table::{NOTHING, shortened, table, to_the_second};
use crate::printer::{Format, Lines, Printer, counted, shell_word};

/// On a terminal, one long value must not push the other columns off the screen.
const VALUE_COLUMNS_MAX: usize = 40;

pub(crate) async fn list(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    let client = &arguments.position.as_ref().map_or_else(|| client.clone(), |position| client.at_least(position));
    if arguments.count {
        return count(client, arguments, printer).await;
    }
    if let Some(name) = &arguments.count_by {
        return count_by(client, arguments, name, printer).await;
    }
    staleness::with_warning(client, printer, async |client, printer| print_list(client, arguments, printer).await).await
}

async fn print_list(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    // The node would work out the whole past again for each page of a sorted list.
    let sorts_here = arguments.as_of.is_some()
        && arguments.sort != ListOrder::BY_ID
        && wanted_items(&arguments.pages, printer).is_none()
        && arguments.pages.page.is_none();
    let (query, unsorted_query) = (arguments.sorted_query(), arguments.query());
    let unknown = RefCell::new(UnknownPast::default());
    let warnings = RefCell::new(Vec::new());
    let is_empty = Cell::new(arguments.pages.page.is_none());
    let fetch_page = async |query: &ListQuery, page: &PageQuery| {
        let mut page = client.list(query, page).await.map_err(Failure::request("list the artifacts"))?;
        arguments.filters.fields.refuse_mistakes(&page.warnings)?;
        past::add_unknown(&mut unknown.borrow_mut(), page.unknown.as_ref());
        is_empty.set(is_empty.get() && page.items.is_empty());
        warnings.borrow_mut().append(&mut page.warnings);
        // JSON joins the pages, and takes this field from the last one.
        page.unknown = Some(unknown.borrow().clone()).filter(|unknown| unknown.count > 0);
        Ok::<_, Failure>(page)
    };
    let fetch = async |page: &PageQuery| {
        let first = fetch_page(&query, page).await?;
        if !sorts_here || first.next.is_none() {
            return Ok(first);
        }
        // The pass over all artifacts reports the same again.
        let first_warnings = warnings.take();
        unknown.take();
        let next_page = async |page: &_| fetch_page(&unsorted_query, page).await.map(|page| (page.items, page.next));
        let items = sorted(all_items(Some(PAGE_ITEMS_MAX), next_page).await?, &arguments.sort);
        warnings.replace(first_warnings);
        Ok(ProjectionPage { items, next: None, ..first })
    };
    // In a pipe, each line is an artifact.
    let header = printer.is_terminal().then(|| header(&arguments.show));
    let columns_max = if printer.is_terminal() { VALUE_COLUMNS_MAX } else { usize::MAX };
    let cells = |summary: &ProjectionSummary| row(summary, &arguments.show, columns_max);
    print_pages_with_columns(&arguments.pages, fetch, |page| (&mut page.items, &page.next), header, cells, printer)
        .await?;
    past::check_known(&unknown.take(), arguments.allow_incomplete, printer)?;
    print_warnings(&warnings.take(), printer)?;
    print_warnings(&hints(client, &query, is_empty.get()).await, printer)?;
    if let ([status], Format::Text) = (arguments.filters.fields.status.as_slice(), printer.format()) {
        printer.flush()?;
        name_other_spellings(client, arguments, status.as_str(), printer).await;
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
    cells.push(with_lost(summary.title.clone().unwrap_or_default(), &summary.lost));
    cells
}

/// A failure is ignored, because the list is right without this remark.
async fn name_other_spellings(client: &Client, arguments: &ListArguments, status: &str, printer: &mut Printer) {
    let group = status_group(status);
    let mut query = arguments.query();
    query.conditions.retain(|condition| !matches!(condition, ListCondition::Status(_) | ListCondition::Group(_)));
    let Ok(groups) = client.status_groups(&query.with_condition(ListCondition::Group(group.clone()))).await else {
        return;
    };
    let spellings = groups.items.into_iter().flat_map(|item| item.spellings);
    let others: Vec<String> =
        spellings.filter(|spelling| spelling != status).map(|other| format!("{other:?}")).collect();
    if !others.is_empty() {
        let (others, option) = (others.join(", "), shell_word(&group));
        printer.remark(format!("This status is also spelled {others}. For all spellings, use --group {option}"));
    }
}

async fn count(client: &Client, arguments: &ListArguments, printer: &mut Printer) -> Result<(), Failure> {
    let query = arguments.query();
    let groups = client.status_groups(&query).await.map_err(Failure::request("count the artifacts"))?;
    arguments.filters.fields.refuse_mistakes(&groups.warnings)?;
    let row = |item: &StatusGroup| [item.group.clone(), item.count.to_string(), to_the_second(&item.since)];
    let rows = std::iter::once(["GROUP", "COUNT", "OLDEST"].map(str::to_owned)).chain(groups.items.iter().map(row));
    printer.answer(&groups, || Lines::of(&table(rows)))?;
    past::check_known(&groups.unknown.unwrap_or_default(), arguments.allow_incomplete, printer)?;
    print_warnings(&groups.warnings, printer)?;
    print_warnings(&hints(client, &query, groups.items.is_empty()).await, printer)?;
    // The counts come without staleness headers.
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

async fn count_by(
    client: &Client,
    arguments: &ListArguments,
    name: &AttributeName,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let query = arguments.query();
    let values = client.attribute_values(name.as_str(), &query).await;
    let mut values = values.map_err(Failure::request("count the artifacts"))?;
    arguments.filters.fields.refuse_mistakes(&values.warnings)?;
    let wanted = wanted_items(&arguments.pages, printer).map_or(usize::MAX, |wanted| wanted as usize);
    if values.items.len() < wanted && values.distinct > values.items.len() as u64 {
        count_all_values(client, &query, name, &mut values).await?;
    }
    values.items.truncate(wanted);
    let mut rows = vec![["COUNT".to_owned(), name.as_str().to_uppercase()]];
    rows.extend(values.items.iter().map(|item| [item.count.to_string(), item.value.clone()]));
    printer.answer(&values, || Lines::of(&table(rows)))?;
    printer.flush()?;
    if values.without_value > 0 {
        printer.remark(format!("Without a value: {}.", counted(values.without_value, "artifact")));
    }
    if values.distinct > values.items.len() as u64 {
        printer.remark(format!(
            "These are the {} most frequent of {} values. To see the others, add --all",
            values.items.len(),
            values.distinct
        ));
    }
    past::check_known(&values.unknown.unwrap_or_default(), arguments.allow_incomplete, printer)?;
    print_warnings(&values.warnings, printer)?;
    print_warnings(&hints(client, &query, values.distinct + values.without_value == 0).await, printer)?;
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

/// A node returns only the most frequent values.
async fn count_all_values(
    client: &Client,
    query: &ListQuery,
    name: &AttributeName,
    values: &mut AttributeValues,
) -> Result<(), Failure> {
    let mut tally = ValueTally::default();
    let mut next = PageQuery { limit: Some(PAGE_ITEMS_MAX), page: None };
    loop {
        let page = client.list(query, &next).await.map_err(Failure::request("count the artifacts"))?;
        page.items.iter().for_each(|artifact| tally.add(artifact, name));
        next.page = page.next;
        if next.page.is_none() {
            break;
        }
    }
    values.without_value = tally.without_value;
    values.items = tally.into_items();
    values.distinct = values.items.len() as u64;
    Ok(())
}
