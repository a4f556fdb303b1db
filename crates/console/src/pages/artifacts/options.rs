//! The filters in use, the warnings about them, and the choice of columns. Each is a link to the same list with one difference.

use std::collections::BTreeSet;

use maud::{Markup, html};
use plimsoll_wire::http::v1::FilterWarning;

use super::selection::{COLUMNS_MAX, Condition, Selection, Test};
use crate::pages::attributes::{self, Extent};
use crate::parts;

/// The filters in use. A click removes one. A single group is shown by its tile instead, and a single status by the form.
pub(super) fn filters(selection: &Selection<'_>) -> Markup {
    let is_shown_elsewhere = |condition: &&Condition<'_>| {
        matches!(condition.test, Test::Group | Test::Status) && selection.only(condition.test).is_some()
    };
    let conditions = Vec::from_iter(selection.conditions.iter().filter(|condition| !is_shown_elsewhere(condition)));
    html! {
        @if !conditions.is_empty() {
            nav.options #filters aria-label="Filters" {
                span { "Only with" }
                @for (place, condition) in conditions.iter().enumerate() {
                    @if place > 0 && is_alternative(*conditions[place - 1], **condition) { " " span { "or" } }
                    @let link = selection.link_with(|other| other != **condition, None);
                    " " a.chosen href=(link) data-key={ (condition.test.parameter()) " " (condition.text) } title="Remove this filter" {
                        span.sr { "Remove the filter " } (in_words(**condition)) (parts::icon("broken"))
                    }
                }
            }
        }
    }
}

fn is_alternative(before: Condition<'_>, condition: Condition<'_>) -> bool {
    matches!(condition.test, Test::Group | Test::Status | Test::AnyAttribute)
        && before.test == condition.test
        && before.field() == condition.field()
}

/// `owner: not ann`.
fn in_words(Condition { test, text }: Condition<'_>) -> Markup {
    let (name, value) = match test {
        Test::Group | Test::ExceptGroup | Test::Status | Test::ExceptStatus => ("status", text),
        Test::Attribute | Test::AnyAttribute | Test::ExceptAttribute => text.split_once('=').unwrap_or_default(),
        Test::WithoutAttribute => return html! { bdi { (text) } ": " i { "no value" } },
    };
    let is_negated = matches!(test, Test::ExceptGroup | Test::ExceptStatus | Test::ExceptAttribute);
    html! { bdi { (name) } ": " @if is_negated { "not " } b { (attributes::text(value, Extent::Brief)) } }
}

pub(super) fn warnings(warnings: &[FilterWarning]) -> Markup {
    html! {
        @for FilterWarning { detail, suggestion, .. } in warnings {
            p.notice.of-filter {
                span.odd { (parts::icon("odd")) } " " bdi { (detail) }
                @if !suggestion.is_empty() { " Did you mean " code { (suggestion.join("&")) } " in the address?" }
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
