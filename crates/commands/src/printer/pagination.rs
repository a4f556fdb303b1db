//! Reads and prints lists that come in pages, for `--limit`, `--page` and `--all`.
//!
//! A list is printed while it is read, so its length does not matter to the memory of the command.

use std::mem::take;

use anyhow::Context as _;
use plimsoll_client::PageQuery;
use serde::Serialize;
use serde_json::{Map, Value};

use super::lines::plain_json;
use super::table::Columns;
use super::{Format, NO_JSON, Printer};
use crate::failure::Failure;
use crate::options::PageArguments;

/// The largest page that a node gives.
pub(crate) const PAGE_ITEMS_MAX: u32 = 1_000;

/// The items that a terminal gets without `--limit`.
const TERMINAL_ITEMS: u32 = 100;

/// Returns the `items` and the `next` of a page.
type Split<Page, Item> = fn(&mut Page) -> (&mut Vec<Item>, &Option<String>);

/// How items are printed as text.
pub(crate) enum Layout<Item, const COLUMNS: usize> {
    /// A table with this header.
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

/// The most items to print, or `None` for all. A program gets all unless it asks for fewer, because it would not see a remark about more.
pub(crate) fn wanted_items(pages: &PageArguments, printer: &Printer) -> Option<u32> {
    if pages.all { None } else { pages.limit.or_else(|| printer.is_terminal().then_some(TERMINAL_ITEMS)) }
}

/// Prints the [wanted items](wanted_items). JSON is one page with all of them, or with `--all` one item a line.
pub(crate) async fn print_pages<Page: Serialize, Item: Serialize, const COLUMNS: usize>(
    pages: &PageArguments,
    fetch: impl AsyncFn(&PageQuery) -> Result<Page, Failure>,
    split: Split<Page, Item>,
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
    split: Split<Page, Item>,
    header: Option<Vec<String>>,
    row: impl Fn(&Item) -> Vec<String>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut output = match printer.format() {
        Format::Text => Output::Table { columns: Columns::default(), rows: Vec::from_iter(header) },
        Format::Json if pages.all => Output::JsonLines,
        Format::Json => Output::JsonPage { has_items: false, other_fields: Map::new() },
    };
    let mut missing = wanted_items(pages, printer);
    let mut query = PageQuery { limit: None, page: pages.page.clone() };
    loop {
        query.limit = Some(missing.or(pages.limit).map_or(PAGE_ITEMS_MAX, |limit| limit.min(PAGE_ITEMS_MAX)));
        let mut page = fetch(&query).await?;
        let (items, next) = split(&mut page);
        let items = take(items);
        query.page.clone_from(next);
        output.add(&items, &page, &row, printer)?;
        missing = missing.map(|missing| missing.saturating_sub(u32::try_from(items.len()).unwrap_or(u32::MAX)));
        if query.page.is_none() || missing == Some(0) {
            break;
        }
    }
    output.finish(printer)?;
    name_next_page(query.page.as_deref(), printer)
}

/// A list while it is printed.
enum Output {
    /// `rows` are not printed yet. They are collected, so that the columns of a short list are even.
    Table {
        columns: Columns,
        rows: Vec<Vec<String>>,
    },
    JsonLines,
    /// The pages are joined into one. It is no valid JSON until it is whole.
    JsonPage {
        has_items: bool,
        other_fields: Map<String, Value>,
    },
}

impl Output {
    /// `rest` is the page without its items.
    fn add<Item: Serialize>(
        &mut self,
        items: &[Item],
        rest: &impl Serialize,
        row: impl Fn(&Item) -> Vec<String>,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        match self {
            Self::Table { columns, rows } => {
                rows.extend(items.iter().map(row));
                if rows.len() >= PAGE_ITEMS_MAX as usize {
                    print_lines(&columns.lines(take(rows)), printer)?;
                }
            }
            Self::JsonLines => items.iter().try_for_each(|item| printer.answer(item, String::new))?,
            Self::JsonPage { has_items, other_fields } => {
                for item in items {
                    printer.raw(if *has_items { b"," } else { br#"{"items":["# })?;
                    printer.raw(json_of(item)?.as_bytes())?;
                    *has_items = true;
                }
                other_fields.remove("next");
                if let Value::Object(fields) = serde_json::to_value(rest).context(NO_JSON)? {
                    other_fields.extend(fields.into_iter().filter(|(name, _)| name != "items"));
                }
            }
        }
        printer.flush()
    }

    fn finish(self, printer: &mut Printer) -> Result<(), Failure> {
        match self {
            Self::Table { mut columns, rows } => print_lines(&columns.lines(rows), printer),
            Self::JsonLines => Ok(()),
            Self::JsonPage { has_items, other_fields } => {
                printer.raw(if has_items { b"]" } else { br#"{"items":[]"# })?;
                for (name, value) in &other_fields {
                    printer.raw(format!(",{}:{}", json_of(name)?, json_of(value)?).as_bytes())?;
                }
                printer.raw(b"}\n")
            }
        }
    }
}

/// The lines of a table are escaped already.
fn print_lines(lines: &[String], printer: &mut Printer) -> Result<(), Failure> {
    lines.iter().try_for_each(|line| printer.raw(line.as_bytes()).and_then(|()| printer.raw(b"\n")))
}

fn json_of(value: &impl Serialize) -> Result<String, Failure> {
    Ok(plain_json(&serde_json::to_string(value).context(NO_JSON)?))
}

/// Says how to go on, if the list has another page.
pub(crate) fn name_next_page(next: Option<&str>, printer: &mut Printer) -> Result<(), Failure> {
    if let Some(next) = next {
        printer.flush()?;
        printer.remark(format!("More items follow: add --all, or --page {next}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io;

    use serde_json::json;

    use super::*;
    use crate::fake_node::Buffer;

    const ITEMS: u32 = 2_500;

    #[derive(Serialize)]
    struct Page {
        items: Vec<u32>,
        next: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        warning: Option<&'static str>,
    }

    /// The first page is empty and has a warning, and the others end after 700 items at most.
    fn page(query: &PageQuery) -> Page {
        let Some(start) = query.page.as_ref().map(|page| page.parse::<u32>().unwrap()) else {
            return Page { items: Vec::new(), next: Some("0".to_owned()), warning: Some("first") };
        };
        assert!(query.limit <= Some(PAGE_ITEMS_MAX));
        let end = ITEMS.min(start + query.limit.unwrap().min(700));
        Page { items: Vec::from_iter(start..end), next: (end < ITEMS).then(|| end.to_string()), warning: None }
    }

    async fn print(pages: &PageArguments, printer: &mut Printer) {
        let layout = Layout::Rows(|item: &u32| [item.to_string()]);
        let fetch = async |query: &_| Ok(page(query));
        print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await.unwrap();
    }

    #[tokio::test]
    async fn a_list_is_whole_unless_it_has_a_limit_or_goes_to_a_terminal() {
        for (is_terminal, limit, all, count) in [
            (false, None, false, ITEMS),
            (false, Some(3), false, 3),
            (false, Some(1_500), false, 1_500),
            (false, Some(ITEMS), false, ITEMS),
            (false, Some(u32::MAX), false, ITEMS),
            (true, None, false, 100),
            (true, None, true, ITEMS),
            (true, Some(3), true, ITEMS),
        ] {
            let (answers, remarks) = (Buffer::default(), Buffer::default());
            let mut printer = Printer { is_terminal, ..Printer::new(Format::Text, answers.clone(), remarks.clone()) };
            print(&PageArguments { limit, page: None, all }, &mut printer).await;
            assert!(answers.text().lines().eq((0..count).map(|item| item.to_string())), "{limit:?} {all}");
            assert_eq!(remarks.text().contains(&format!("--page {count}\n")), count < ITEMS);
        }
    }

    #[tokio::test]
    async fn json_is_one_page_with_the_fields_of_all_pages() {
        for (limit, page, expected) in [
            (None, None, json!({"items": Vec::from_iter(0..ITEMS), "next": null, "warning": "first"})),
            (Some(2), None, json!({"items": [0, 1], "next": "2", "warning": "first"})),
            (None, Some(ITEMS.to_string()), json!({"items": [], "next": null})),
        ] {
            let answers = Buffer::default();
            let mut printer = Printer::new(Format::Json, answers.clone(), io::sink());
            print(&PageArguments { limit, page, all: false }, &mut printer).await;
            assert_eq!(serde_json::from_str::<Value>(&answers.text()).unwrap(), expected);
        }
    }
}
