//! The values of one field with their counts, offered as filters.

use maud::{Markup, html};
use plimsoll_wire::http::v1::AttributeValues;

use super::groups::Groups;
use super::options::Names;
use super::selection::{Condition, Field, Selection, Test};
use crate::api::{Api, Read};
use crate::context::Context;
use crate::pages::attributes::{self, Extent};
use crate::{parts, words};

/// The most values that are offered.
const VALUES_MAX: usize = 500;

/// Reads the values of the attribute that is offered, if one is.
pub(super) async fn read(api: &Api, selection: &Selection<'_>) -> Read<Option<AttributeValues>> {
    let Some(Field::Attribute(name)) = selection.offered else { return Ok(None) };
    Ok(Some(api.get(selection.values_url(name).with("limit", VALUES_MAX)).await?))
}

/// The fields to choose from: the status, and the attributes below the prefix and of the filters.
pub(super) fn fields(context: &Context, selection: &Selection<'_>, names: &Names) -> Markup {
    let in_use = selection.conditions.iter().map(|condition| condition.field()).chain(selection.offered);
    let in_use = in_use.filter(|field| *field != Field::Status).map(name_of);
    let link = |field: Field<'_>| {
        let is_offered = selection.offered == Some(field);
        let link = Selection { offered: (!is_offered).then_some(field), ..*selection }.link();
        html! {
            " " a.chosen[is_offered] href=(link) data-key=(field.parameter()) aria-expanded=(is_offered) {
                bdi { (name_of(field)) } (parts::icon(if is_offered { "up" } else { "down" }))
            }
        }
    };
    html! {
        nav.options #fields aria-label="Fields to filter by" {
            span { "Filter by" }
            (link(Field::Status))
            // Conflicts arise only between nodes.
            @if !context.nodes.members.is_empty() || selection.conflicted.is_some() { (conflicted(selection)) }
            (names.offer(in_use.chain(selection.columns.iter().map(String::as_str)), |name| link(Field::Attribute(name))))
        }
    }
}

/// It has no values to offer, so one click sets the filter, and another removes it.
fn conflicted(selection: &Selection<'_>) -> Markup {
    let link = Selection { conflicted: selection.conflicted.is_none().then_some(true), ..*selection }.link();
    html! {
        " " @if let Some(is_conflicted) = selection.conflicted {
            a.chosen href=(link) data-key="conflicted" title="Remove this filter" {
                span.sr { "Remove the filter " } @if !is_conflicted { "not " } "conflicted" (parts::icon("broken"))
            }
        } @else {
            a href=(link) data-key="conflicted" title="Show only artifacts with a lost decision" { "conflicted" (parts::icon("add")) }
        }
    }
}

const fn name_of(field: Field<'_>) -> &str {
    match field {
        Field::Status => "status",
        Field::Attribute(name) => name,
    }
}

pub(super) fn offers(selection: &Selection<'_>, groups: &Groups, values: Option<&AttributeValues>) -> Markup {
    let Some(field) = selection.offered else { return html! {} };
    html! {
        nav #values aria-label={ "Values of " (name_of(field)) } {
            @if let Some(values) = values {
                (of_attribute(selection, name_of(field), values))
            } @else {
                ul {
                    @for item in groups.items.iter().take(VALUES_MAX) {
                        (offer(selection, &item.group, item.count, [Test::Group.of(&item.group), Test::ExceptGroup.of(&item.group)]))
                    }
                }
                (shortened(groups.items.len().min(VALUES_MAX), groups.items.len() as u64 + groups.unread))
            }
        }
    }
}

fn shortened(offered: usize, distinct: u64) -> Markup {
    html! { @if distinct > offered as u64 { p.soft { "These are the " (offered) " most frequent of " (words::number(distinct)) " values." } } }
}

fn of_attribute(selection: &Selection<'_>, name: &str, values: &AttributeValues) -> Markup {
    let without = Test::WithoutAttribute.of(name);
    let is_without = selection.conditions.contains(&without);
    let link = selection.link_with(|other| other.field() != without.field(), (!is_without).then_some(without));
    html! {
        ul {
            @for item in values.items.iter().filter(|item| attributes::fits_filter(&item.value)) {
                @let filter = format!("{name}={}", item.value);
                (offer(selection, &item.value, item.count, [Test::AnyAttribute.of(&filter), Test::ExceptAttribute.of(&filter)]))
            }
            @if values.without_value > 0 || is_without {
                li data-key="none" {
                    a href=(link) aria-current=[is_without.then_some("true")] { i { "no value" } " " b { (words::number(values.without_value)) } }
                }
            }
        }
        (shortened(values.items.len(), values.distinct))
    }
}

/// One value, with a link that adds it to the wanted ones, and a link that leaves it out. A second click takes a choice back.
fn offer(selection: &Selection<'_>, value: &str, count: u64, [wanted, unwanted]: [Condition<'_>; 2]) -> Markup {
    let is_chosen = |condition| selection.conditions.contains(&condition);
    // No artifact could both have a value and have none.
    let contradicts = |other: Condition<'_>| other.test == Test::WithoutAttribute && other.field() == wanted.field();
    let link = |condition| {
        let is_kept = |other: Condition<'_>| other != wanted && other != unwanted && !contradicts(other);
        selection.link_with(is_kept, (!is_chosen(condition)).then_some(condition))
    };
    html! {
        li data-key={ "value " (value) } {
            a href=(link(wanted)) aria-current=[is_chosen(wanted).then_some("true")] {
                (attributes::text(value, Extent::Brief)) " " b { (words::number(count)) }
            }
            " " a.not href=(link(unwanted)) aria-current=[is_chosen(unwanted).then_some("true")] title="Leave these out" {
                "not" span.sr { " " (attributes::text(value, Extent::Brief)) }
            }
        }
    }
}
