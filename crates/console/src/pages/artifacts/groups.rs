//! The groups of statuses, with their counts, as the filters of the list.

use maud::{Markup, html};
use plimsoll_domain::projection::REMOVED;
use plimsoll_wire::http::v1::{StatusGroup, StatusGroups};

use super::selection::{Field, Order, Selection, Test};
use crate::context::Context;
use crate::{parts, status, words};

/// The largest groups have tiles.
const TILES_MAX: usize = 6;

/// The most groups in the line below the tiles.
const OTHERS_MAX: usize = 40;

/// `shown` is the selection of the list below the tiles, if there is one.
pub(super) fn tiles(context: &Context, shown: Option<&Selection<'_>>, groups: &StatusGroups) -> Markup {
    let selection = shown.copied().unwrap_or_default();
    let (removed, listed): (Vec<&StatusGroup>, Vec<&StatusGroup>) =
        groups.items.iter().partition(|item| item.group == REMOVED);
    let (largest, others) = listed.split_at(listed.len().min(TILES_MAX));
    let all: u64 = listed.iter().map(|item| item.count).sum();
    let link_in = |order, group: Option<&str>| {
        let added = group.map(|group| Test::Group.of(group));
        Selection { order, ..selection }.link_with(|condition| condition.field() != Field::Status, added)
    };
    let link = |group| link_in(selection.order, group);
    let current = |group: Option<&str>| {
        let is_current = match group {
            Some(group) => selection.has(Test::Group) && selection.lists_group(group),
            None => selection.conditions.iter().all(|condition| condition.field() != Field::Status),
        };
        (shown.is_some() && is_current).then_some("true")
    };
    html! {
        nav.groups aria-label="Statuses" {
            ul {
                li { a href=(link(None)) aria-current=[current(None)] { span { "All" } " " b { (count(all, groups)) } (parts::share(all, all)) } }
                @for item in largest {
                    @let group = Some(item.group.as_str());
                    li class=[status::tone(&item.group)] data-key=(item.group) {
                        a href=(link(group)) aria-current=[current(group)] {
                            bdi { (item.group) } " " b { (count(item.count, groups)) } (parts::share(item.count, all))
                        }
                        @if groups.complete {
                            " " a.oldest href=(link_in(Order::OldestFirst, group)) {
                                "oldest " (context.lasting(&item.since))
                            }
                        }
                    }
                }
            }
            @if !others.is_empty() || !removed.is_empty() {
                p {
                    @for item in others.iter().take(OTHERS_MAX) {
                        a href=(link(Some(&item.group))) aria-current=[current(Some(&item.group))] {
                            bdi { (item.group) } " " b { (count(item.count, groups)) }
                        } " "
                    }
                    @if others.len() > OTHERS_MAX { span { "and " (words::count(others.len() - OTHERS_MAX, "smaller group")) } " " }
                    @for item in removed {
                        a.apart href=(link(Some(REMOVED))) aria-current=[current(Some(REMOVED))] { (REMOVED) " " b { (count(item.count, groups)) } }
                    }
                }
            }
        }
    }
}

/// `1,630`, or `1,630+` if not all artifacts were counted.
pub(super) fn count(count: u64, groups: &StatusGroups) -> String {
    words::number(count) + if groups.complete { "" } else { "+" }
}
