//! The values of attributes. Each leads to the list of the artifacts that have it.

use maud::{Markup, html};
use plimsoll_domain::projection::{ATTRIBUTES_MAX, AttributeValue};
use plimsoll_wire::http::v1::Attributes;
use serde_json::Value;

use crate::links::{self, Url};
use crate::words;

/// A merged artifact can have thousands.
const NAMES_MAX: usize = 256;

/// How much of a value a row of a list or of a history has.
const BRIEF_ITEMS_MAX: usize = 4;
const BRIEF_CHARACTERS_MAX: usize = 60;

/// An address has at most 8 KiB, and a byte can take three there.
const LINKED_BYTES_MAX: usize = 1 << 10;

#[derive(Debug, Clone, Copy)]
pub(super) enum Extent {
    Whole,
    Brief,
}

/// The row on the page of an artifact.
pub(super) fn row(attributes: &Attributes) -> Markup {
    let extent = if attributes.len() > ATTRIBUTES_MAX { Extent::Brief } else { Extent::Whole };
    html! {
        li #attributes {
            h2.what { "Attributes" }
            dl.attributes {
                @for (name, json) in attributes.iter().take(NAMES_MAX) {
                    div data-key=(name) { dt { bdi { (name) } } dd { (value(name, json, extent, &list_with)) } }
                }
            }
            @if attributes.len() > NAMES_MAX {
                p.fact.soft { "and " (words::count(attributes.len() - NAMES_MAX, "other")) ", which " code { "plimsoll get" } " shows" }
            }
        }
    }
}

/// The list of all artifacts that match `NAME=VALUE`.
pub(super) fn list_with(filter: &str) -> Url {
    Url::new(links::ARTIFACTS).with("attribute", filter)
}

/// A value, or the items of a list. `link` gives the address for `NAME=VALUE`.
pub(super) fn value(name: &str, json: &Value, extent: Extent, link: &dyn Fn(&str) -> Url) -> Markup {
    // A filter compares with the canonical text of a number, which `Value` does not always print.
    let parsed = AttributeValue::parse(json.clone()).ok().flatten();
    let texts: Vec<&str> = parsed.iter().flat_map(AttributeValue::texts).collect();
    let items_max = match extent {
        Extent::Whole => texts.len(),
        Extent::Brief => BRIEF_ITEMS_MAX,
    };
    html! {
        @if texts.is_empty() { i.soft { "empty list" } }
        @for (place, item) in texts.iter().take(items_max).enumerate() {
            @if place > 0 { " " }
            @let address = fits_filter(item).then(|| link(&format!("{name}={item}")));
            @if let Some(address) = address { a.item[json.is_array()] href=(address) { (text(item, extent)) } }
            @else { span.item[json.is_array()] { (text(item, extent)) } }
        }
        @if texts.len() > items_max { span.soft { " and " (texts.len() - items_max) " more" } }
    }
}

pub(super) fn text(text: &str, extent: Extent) -> Markup {
    match (extent, text.char_indices().nth(BRIEF_CHARACTERS_MAX)) {
        _ if text.trim().is_empty() => html! { i.soft { "empty" } },
        (Extent::Brief, Some((end, _))) => html! { bdi { (&text[..end]) "…" } },
        _ => html! { bdi { (text) } },
    }
}

/// The search form repeats the filters, and a browser changes these characters in a form.
pub(super) fn fits_filter(text: &str) -> bool {
    text.len() <= LINKED_BYTES_MAX && !text.contains(['\n', '\r', '\0'])
}
