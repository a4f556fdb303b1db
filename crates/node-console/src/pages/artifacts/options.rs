//! The filters by attributes and the choice of columns. Each is a link to the same list with one difference.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::selection::{COLUMNS_MAX, Selection};
use crate::pages::attributes::{self, Extent};
use crate::parts;

/// The filters in use. A click removes one.
pub(super) fn filters(selection: &Selection<'_>) -> Markup {
    html! {
        @if !selection.attributes.is_empty() {
            nav.options #filters aria-label="Filters" {
                span { "Only with" }
                @for filter in selection.attributes {
                    @let (name, value) = filter.split_once('=').unwrap_or_default();
                    @let link = Selection { attributes: &toggled(selection.attributes, filter), ..*selection }.link();
                    " " a.chosen href=(link) data-key=(filter) title="Remove this filter" {
                        span.sr { "Remove the filter " }
                        bdi { (name) } ": " b { (attributes::text(value, Extent::Brief)) } (parts::icon("broken"))
                    }
                }
            }
        }
    }
}

/// The columns in use, and the other attributes of the rows. `page` is where these rows begin.
pub(super) fn columns(selection: &Selection<'_>, others: &BTreeSet<String>, page: Option<&str>) -> Markup {
    let link = |name: &str| {
        let columns = toggled(selection.columns, name);
        Selection { columns: &columns, ..*selection }.link().with_some("page", page)
    };
    html! {
        @if !selection.columns.is_empty() || !others.is_empty() {
            nav.options #columns aria-label="Columns" {
                span { "Columns" }
                @for name in selection.columns {
                    " " a.chosen href=(link(name)) data-key=(name) title="Hide this column" {
                        span.sr { "Hide the column " } bdi { (name) } (parts::icon("broken"))
                    }
                }
                @if selection.columns.len() < COLUMNS_MAX {
                    @for name in others {
                        " " a href=(link(name)) data-key=(name) title="Show this column" {
                            span.sr { "Show the column " } bdi { (name) } (parts::icon("add"))
                        }
                    }
                } @else {
                    " " span { "There is room for " (COLUMNS_MAX) "." }
                }
            }
        }
    }
}

/// The texts without this one, or with it at the end if they lack it.
fn toggled(texts: &[String], text: &str) -> Vec<String> {
    let mut others: Vec<String> = texts.iter().filter(|other| *other != text).cloned().collect();
    if others.len() == texts.len() {
        others.push(text.to_owned());
    }
    others
}
