//! Which rows of the list a page has, and the links to the pages around it.
//!
//! The API only leads forward, and does not number its rows. So the address of a page also has the number of its first row, and the starts
//! of the pages that led to it.

use maud::{Markup, html};
use plimsoll_domain::projection::REMOVED;
use plimsoll_wire::http::v1::ProjectionPage;

use super::selection::{Selection, Test};
use crate::form::Form;
use crate::links::Url;
use crate::words;

pub(super) const ROWS: usize = 100;

/// An address has at most 8 KiB. This holds some dozens of starts, and before those there is still the link to the first page.
const EARLIER_BYTES_MAX: usize = 2 << 10;

#[derive(Debug, Clone, Default)]
pub(super) struct Place<'a> {
    /// The parameter `page` of the API. The first page has none.
    pub(super) start: Option<&'a str>,
    /// How many rows were on the pages before it, if the address tells.
    skipped: Option<u64>,
    /// The starts of the pages before it, the nearest last.
    earlier: Vec<&'a str>,
}

impl<'a> Place<'a> {
    pub(super) fn of(query: &'a Form) -> Self {
        let Some(start) = query.get("page") else { return Self { skipped: Some(0), ..Self::default() } };
        let skipped = query.get("row").and_then(|row| row.parse::<u32>().ok()?.checked_sub(1)).map(u64::from);
        Self { start: Some(start), skipped, earlier: query.all("back").iter().map(String::as_str).collect() }
    }

    /// The address of this page of a list.
    pub(super) fn link(&self, selection: &Selection<'_>) -> Url {
        let Some(start) = self.start else { return selection.link() };
        let link = selection.link().with_some("row", self.skipped.map(|skipped| skipped + 1)).with("page", start);
        self.earlier.iter().fold(link, |link, start| link.with("back", start))
    }

    fn next(&self, start: &'a str, skipped: Option<u64>) -> Self {
        let mut bytes = 0;
        let fits = |start: &&str| {
            bytes += "&back=".len() + start.len();
            bytes <= EARLIER_BYTES_MAX
        };
        let mut earlier = Vec::from_iter(self.earlier.iter().copied().chain(self.start).rev().take_while(fits));
        earlier.reverse();
        Self { start: Some(start), skipped, earlier }
    }

    /// `None` if that is the first page, or if the address no longer has its start.
    fn previous(&self) -> Option<Self> {
        let (start, earlier) = self.earlier.split_last()?;
        let skipped = self.skipped.map(|skipped| skipped.saturating_sub(ROWS as u64));
        Some(Self { start: Some(start), skipped, earlier: earlier.to_vec() })
    }

    /// How many rows come before a page. Rows may have come or gone since the address was made, so the total corrects its number.
    fn rows_before(&self, page: &ProjectionPage, total: u64) -> Option<u64> {
        let others = total.saturating_sub(page.items.len() as u64);
        match (self.start, &page.next) {
            (None, _) => Some(0),
            (Some(_), None) => Some(others),
            (Some(_), Some(_)) => self.skipped.map(|skipped| skipped.min(others.saturating_sub(1))),
        }
    }
}

/// `Rows 101 to 200 of 234`, and the links to other pages.
pub(super) fn line(selection: &Selection<'_>, place: &Place<'_>, page: &ProjectionPage, total: u64) -> Markup {
    let count = page.items.len() as u64;
    let before = place.rows_before(page, total);
    let is_second = place.earlier.is_empty() && place.skipped.is_some_and(|skipped| skipped <= ROWS as u64);
    html! {
        p.shown {
            span {
                @match before.filter(|_| 0 < count && count < total) {
                    Some(before) => { "Rows " (words::number(before + 1)) " to " (words::number(before + count)) },
                    None => (count),
                }
                " of " (words::number(total.max(count)))
                @if selection.only(Test::Group) == Some(REMOVED) { ". Their files were deleted or moved. Their histories stay." }
            }
            @if place.start.is_some() {
                @if is_second { " " a href=(selection.link()) rel="prev" { "Previous page" } }
                @else { " " a href=(selection.link()) { "First page" } }
            }
            @if let Some(previous) = place.previous() { " " a href=(previous.link(selection)) rel="prev" { "Previous page" } }
            @if let Some(next) = &page.next {
                " " a href=(place.next(next, before.map(|before| before + count)).link(selection)) rel="next" { "Next page" }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_late_page_stays_short_and_leads_back_through_the_nearest_pages() {
        let starts = Vec::from_iter((1..=1_000).map(|number| format!("{number:0>58}")));
        let mut place = Place::default();
        for (start, pages) in starts.iter().zip(1..) {
            place = place.next(start, Some(pages * ROWS as u64));
        }
        assert!(place.link(&Selection::default()).to_string().len() < EARLIER_BYTES_MAX + 100);
        let back = Vec::from_iter(std::iter::successors(place.previous(), Place::previous));
        assert_eq!(back.len(), 32);
        assert_eq!((back[0].start, back[0].skipped), (Some(starts[998].as_str()), Some(99_900)));
    }
}
