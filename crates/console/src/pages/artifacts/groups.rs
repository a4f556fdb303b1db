//! The groups of statuses, with their counts, as the filters of the list.

use maud::{Markup, html};
use plimsoll_domain::projection::{REMOVED, status_group};
use plimsoll_wire::http::v1::{StatusGroup, StatusGroups};

use super::selection::{Condition, Field, Order, Selection, Test};
use crate::api::{Api, Read};
use crate::context::Context;
use crate::{parts, status, words};

/// Statuses with numbers can give each artifact a group of its own, so only the largest groups are read.
const GROUPS_MAX: usize = 1_000;

/// The largest groups have tiles.
const TILES_MAX: usize = 6;

/// The most groups in the line below the tiles.
const OTHERS_MAX: usize = 40;

/// The most groups that one search finds.
const NAMED_MAX: usize = 10;

/// The counts of a selection, without its conditions for statuses.
pub(super) struct Groups {
    /// The largest first. That of removed documents is always among them, if it exists.
    pub(super) items: Vec<StatusGroup>,
    pub(super) folders: Vec<String>,
    /// How many groups there are beside `items`.
    pub(super) unread: u64,
    /// How many artifacts there are, without removed documents.
    pub(super) all: u64,
}

impl Groups {
    pub(super) async fn read(api: &Api, selection: &Selection<'_>) -> Read<Self> {
        let StatusGroups { mut items, deepest_folders, total, distinct, .. } =
            api.get(selection.groups_url().with("limit", GROUPS_MAX)).await?;
        let unread = |items: &[StatusGroup]| distinct.unwrap_or_default().saturating_sub(items.len() as u64);
        let removed = |items: &[StatusGroup]| items.iter().find(|item| item.group == REMOVED).map(|item| item.count);
        if unread(&items) > 0 && removed(&items).is_none() {
            items.extend(api.get::<StatusGroups>(selection.groups_url().with("group", REMOVED)).await?.items);
        }
        let all = total.unwrap_or_default().saturating_sub(removed(&items).unwrap_or_default());
        Ok(Self { folders: deepest_folders, unread: unread(&items), all, items })
    }
}

/// The groups that have each word of a search. The API searches no statuses, but people do.
#[derive(Default)]
pub(in crate::pages) struct NamedGroups(Vec<StatusGroup>);

impl NamedGroups {
    /// There are none if the visitor has already chosen among the statuses.
    pub(super) async fn read(api: &Api, selection: &Selection<'_>) -> Read<Self> {
        let Some(text) = selection.search.filter(|_| !selection.filters_by_status()) else {
            return Ok(Self::default());
        };
        let wanted = status_group(text);
        let is_named = |item: &StatusGroup| {
            // `done/42` has the group `done` too, but whoever enters it does not mean all that are done.
            if letters(text) == letters(&wanted) {
                wanted.split(' ').all(|word| item.group.split(' ').any(|own| own == word))
            } else {
                item.spellings.iter().any(|spelling| letters(spelling) == letters(text))
            }
        };
        let mut named = Groups::read(api, &Selection { search: None, ..*selection }).await?.items;
        named.retain(is_named);
        // `accepted` does not mean `not accepted`.
        if let Some(exact) = named.iter().position(|item| item.group == wanted) {
            named = vec![named.swap_remove(exact)];
        }
        named.truncate(NAMED_MAX);
        Ok(Self(named))
    }

    pub(in crate::pages) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The conditions of a selection, and those for these groups.
    pub(super) fn added_to<'a>(&'a self, selection: &Selection<'a>) -> Vec<Condition<'a>> {
        self.0.iter().map(|item| Test::Group.of(&item.group)).chain(selection.conditions.iter().copied()).collect()
    }

    /// The links to their lists, beside the other results of the search.
    pub(super) fn links(&self, selection: &Selection<'_>) -> Markup {
        let unsearched = Selection { search: None, ..*selection };
        html! {
            @if !self.is_empty() {
                nav.options #named aria-label="Statuses that match" {
                    span { "Also matches the status" }
                    @for item in &self.0 {
                        " " a href=(unsearched.link_with(|_| true, Some(Test::Group.of(&item.group)))) {
                            bdi { (item.group) } " " b { (words::number(item.count)) }
                        }
                    }
                }
            }
        }
    }

    /// The same for the main search.
    pub(in crate::pages) fn links_to_all(&self) -> Markup {
        self.links(&Selection::default())
    }
}

/// The letters and digits of a text, in lower case.
fn letters(text: &str) -> String {
    text.to_lowercase().chars().filter(|letter| letter.is_alphanumeric()).collect()
}

/// `shown` is the selection of the list below the tiles, if there is one.
pub(super) fn tiles(context: &Context, shown: Option<&Selection<'_>>, groups: &Groups) -> Markup {
    let selection = shown.copied().unwrap_or_default();
    let (removed, listed): (Vec<&StatusGroup>, Vec<&StatusGroup>) =
        groups.items.iter().partition(|item| item.group == REMOVED);
    let (largest, others) = listed.split_at(listed.len().min(TILES_MAX));
    let unnamed = others.len().saturating_sub(OTHERS_MAX) as u64 + groups.unread;
    let all = groups.all;
    let link_in = |order, group: Option<&str>| {
        let added = group.map(|group| Test::Group.of(group));
        Selection { order, ..selection }.link_with(|condition| condition.field() != Field::Status, added)
    };
    let link = |group| link_in(selection.order, group);
    let current = |group: Option<&str>| {
        let is_current = match group {
            Some(group) => selection.has(Test::Group) && selection.lists_group(group),
            None => !selection.filters_by_status(),
        };
        (shown.is_some() && is_current).then_some("true")
    };
    html! {
        nav.groups aria-label="Statuses" {
            ul {
                li { a href=(link(None)) aria-current=[current(None)] { span { "All" } " " b { (words::number(all)) } (parts::share(all, all)) } }
                @for item in largest {
                    @let group = Some(item.group.as_str());
                    li class=[status::tone(&item.group)] data-key=(item.group) {
                        a href=(link(group)) aria-current=[current(group)] {
                            bdi { (item.group) } " " b { (words::number(item.count)) } (parts::share(item.count, all))
                        }
                        " " a.oldest href=(link_in(Order::OLDEST_FIRST, group)) { "oldest " (context.lasting(&item.since)) }
                    }
                }
            }
            @if !others.is_empty() || !removed.is_empty() {
                p {
                    @for item in others.iter().take(OTHERS_MAX) {
                        a href=(link(Some(&item.group))) aria-current=[current(Some(&item.group))] {
                            bdi { (item.group) } " " b { (words::number(item.count)) }
                        } " "
                    }
                    @if unnamed > 0 { span { "and " (words::count(unnamed, "smaller group")) } " " }
                    @for item in removed {
                        a.apart href=(link(Some(REMOVED))) aria-current=[current(Some(REMOVED))] { (REMOVED) " " b { (words::number(item.count)) } }
                    }
                }
            }
        }
    }
}
