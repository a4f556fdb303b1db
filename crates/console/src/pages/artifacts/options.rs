//! The filters in use, the warnings about them, and the choice of columns. Each is a link to the same list with one difference.

use std::collections::BTreeSet;

use maud::{Markup, html};
use plimsoll_wire::http::v1::{AttributeNames, FilterWarning};

use super::paging::Place;
use super::selection::{COLUMNS_MAX, Condition, Selection, Test};
use crate::api::{Api, Read};
use crate::pages::attributes::{self, Extent};
use crate::{parts, words};

/// The most names of attributes that are offered.
const NAMES_MAX: usize = 500;

/// The rarer names are folded away.
const OPEN_NAMES_MAX: usize = 10;

/// The names of the attributes below the prefix, the most frequent first.
pub(super) struct Names(AttributeNames);

impl Names {
    pub(super) async fn read(api: &Api, selection: &Selection<'_>) -> Read<Self> {
        Ok(Self(api.get(selection.names_url().with("limit", NAMES_MAX)).await?))
    }

    /// A link for each name: the most frequent ones, those that are `in_use`, and then the others in the order of the alphabet.
    pub(super) fn offer<'a>(&'a self, in_use: impl Iterator<Item = &'a str>, link: impl Fn(&str) -> Markup) -> Markup {
        let AttributeNames { items, distinct, .. } = &self.0;
        let names = || items.iter().map(|item| item.name.as_str());
        let mut open = Vec::from_iter(names().take(OPEN_NAMES_MAX));
        open.extend(BTreeSet::from_iter(in_use.filter(|name| !open.contains(name))));
        let folded = BTreeSet::from_iter(names().filter(|name| !open.contains(name)));
        html! {
            @for name in open { (link(name)) }
            @if !folded.is_empty() {
                " " details {
                    summary { (folded.len()) " more" }
                    div.options {
                        @for name in folded { (link(name)) }
                        @if *distinct > items.len() as u64 {
                            " " span { "These are the " (items.len()) " most frequent of " (words::number(*distinct)) " names. Choose a folder to see others." }
                        }
                    }
                }
            }
        }
    }
}

/// The filters in use. A click removes one. A single group is shown by its tile and by the form instead.
pub(super) fn filters(selection: &Selection<'_>) -> Markup {
    let is_shown_elsewhere =
        |condition: &&Condition<'_>| condition.test == Test::Group && selection.only(Test::Group).is_some();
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

/// The columns in use, and the other attributes below the prefix. Their links stay on the page at `place`.
pub(super) fn columns(selection: &Selection<'_>, names: &Names, place: &Place<'_>) -> Markup {
    let link = |name: &str| {
        let columns = toggled(selection.columns, name);
        place.link(&Selection { columns: &columns, ..*selection })
    };
    let unless_shown = |name: &str| {
        html! {
            @if !selection.columns.iter().any(|shown| shown == name) {
                " " a href=(link(name)) data-key=(name) title="Show this column" {
                    span.sr { "Show the column " } bdi { (name) } (parts::icon("add"))
                }
            }
        }
    };
    html! {
        @if !selection.columns.is_empty() || !names.0.items.is_empty() {
            nav.options #columns aria-label="Columns" {
                span { "Columns" }
                @for name in selection.columns {
                    " " a.chosen href=(link(name)) data-key=(name) title="Hide this column" {
                        span.sr { "Hide the column " } bdi { (name) } (parts::icon("broken"))
                    }
                }
                @if selection.columns.len() < COLUMNS_MAX {
                    (names.offer(selection.columns.iter().map(String::as_str), unless_shown))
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
