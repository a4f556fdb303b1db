//! Reads and prints lists that come in pages, for `--limit`, `--page` and `--all`.

use plimsoll_client::PageQuery;
use serde::Serialize;

use super::table::table_of;
use super::{Format, Lines, Printer};
use crate::failure::Failure;
use crate::options::PageArguments;

/// How items are printed as text.
pub(crate) enum Layout<Item, const COLUMNS: usize> {
    /// A table with this header, after the last page.
    Table([&'static str; COLUMNS], fn(&Item) -> [String; COLUMNS]),
    /// The same without a header.
    Rows(fn(&Item) -> [String; COLUMNS]),
}

/// The items of all pages. `fetch` returns the items of a page and its `next`.
pub(crate) async fn all_items<Item, Error>(
    limit: Option<u32>,
    fetch: impl AsyncFn(&PageQuery) -> Result<(Vec<Item>, Option<String>), Error>,
) -> Result<Vec<Item>, Error> {
    let mut query = PageQuery { limit, page: None };
    let mut all = Vec::new();
    loop {
        let (items, next) = fetch(&query).await?;
        all.extend(items);
        if next.is_none() {
            return Ok(all);
        }
        query.page = next;
    }
}

/// Prints one page, or all. `split` returns the items of a page and its `next`. JSON is the page, or with `--all` one item a line.
pub(crate) async fn print_pages<Page: Serialize, Item: Serialize, const COLUMNS: usize>(
    pages: &PageArguments,
    fetch: impl AsyncFn(&PageQuery) -> Result<Page, Failure>,
    split: fn(Page) -> (Vec<Item>, Option<String>),
    layout: Layout<Item, COLUMNS>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let (header, row) = match layout {
        Layout::Table(header, row) => (Some(Vec::from(header.map(str::to_owned))), row),
        Layout::Rows(row) => (None, row),
    };
    print_pages_with_columns(pages, fetch, split, header, |item| Vec::from(row(item)), printer).await
}

/// Like [`print_pages`], for columns that the user chooses.
pub(crate) async fn print_pages_with_columns<Page: Serialize, Item: Serialize>(
    pages: &PageArguments,
    fetch: impl AsyncFn(&PageQuery) -> Result<Page, Failure>,
    split: fn(Page) -> (Vec<Item>, Option<String>),
    header: Option<Vec<String>>,
    row: impl Fn(&Item) -> Vec<String>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut query = PageQuery { limit: pages.limit, page: pages.page.clone() };
    let mut rows = Vec::from_iter(header.filter(|_| printer.format() == Format::Text));
    loop {
        let page = fetch(&query).await?;
        if printer.format() == Format::Json && !pages.all {
            return printer.answer(&page, String::new);
        }
        let (items, next) = split(page);
        for item in &items {
            match printer.format() {
                Format::Text => rows.push(row(item)),
                Format::Json => printer.answer(item, String::new)?,
            }
        }
        query.page = next;
        if query.page.is_none() || !pages.all {
            break;
        }
    }
    if !rows.is_empty() {
        printer.answer(&(), || Lines::of(&table_of(rows)))?;
    }
    name_next_page(query.page.as_deref(), printer)
}

/// Says how to go on, if the list has another page.
pub(crate) fn name_next_page(next: Option<&str>, printer: &mut Printer) -> Result<(), Failure> {
    if let Some(next) = next {
        printer.flush()?;
        printer.remark(format!("More items follow: add --all, or --page {next}"));
    }
    Ok(())
}
