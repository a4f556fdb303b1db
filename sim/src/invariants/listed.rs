//! A list has the artifacts that match its filters, in its order, and the counts agree with it (*Listed*).
//!
//! During the run, a list is judged by the rows that it has, and by the artifacts that did not change while it was read. Once the nodes are
//! equal, it must have exactly the matching artifacts, as its node shows them one by one.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::history::edits::{Edits, State, View};
use crate::history::listing::{Counts, Filter, GroupCount, Listing, Order, Query, Row, STATUSES, ValueCount};

pub(super) fn broken(edits: &Edits) -> Vec<String> {
    let mut broken = Vec::new();
    for listing in &edits.listings {
        let Listing { node, query, rows, counts, values, .. } = listing;
        let expected = if listing.is_settled {
            select(query, edits.views.iter().filter(|view| view.node == *node).filter_map(row_of))
        } else {
            select(query, rows.iter().cloned())
        };
        if *rows != expected {
            let at = rows.iter().zip(&expected).take_while(|(one, other)| one == other).count();
            let path = query.list_path();
            broken.push(format!("n{node} answers {path} with {:?} in place of {:?}", rows.get(at), expected.get(at)));
        }
        if !listing.is_settled {
            broken.extend(wrong_about_unchanged(listing));
        } else if !are_counts_right(counts, query, &expected) || !are_values_right(values, query, &expected) {
            broken.push(format!("n{node} counts {query:?} as {counts:?} and {values:?}, and has {expected:?}"));
        }
    }
    broken
}

/// An artifact that does not change is listed once if it matches, and else not at all. The counts include it.
fn wrong_about_unchanged(Listing { node, query, unchanged, rows, counts, values, .. }: &Listing) -> Option<String> {
    let expected = select(query, unchanged.iter().cloned());
    let is_unchanged = |row: &&Row| unchanged.iter().any(|other| other.artifact_id == row.artifact_id);
    let listed = Vec::from_iter(rows.iter().filter(is_unchanged).cloned());
    if listed != expected {
        let path = query.list_path();
        return Some(format!(
            "n{node} answers {path} with {listed:?} of the unchanged artifacts, in place of {expected:?}"
        ));
    }
    let has_group = |row: &Row| {
        let least = expected.iter().filter(|other| other.group == row.group).count();
        counts.items.iter().any(|item| item.group == row.group && item.count >= least)
    };
    let has_value =
        |(value, least): (String, usize)| values.iter().any(|item| item.value == value && item.count >= least);
    let are_counted = expected.iter().all(has_group) && value_counts(query, &expected).into_iter().all(has_value);
    (!are_counted)
        .then(|| format!("n{node} counts {query:?} as {counts:?} and {values:?}, and has at least {expected:?}"))
}

fn row_of(view: &View) -> Option<Row> {
    let state = State { produced_refs: Vec::new(), removed_refs: Vec::new(), ..view.shown.state.clone()? };
    let group = group_of(&state.status).to_owned();
    Some(Row { artifact_id: view.artifact.clone(), group, lost: view.shown.lost.clone(), state })
}

fn group_of(status: &str) -> &'static str {
    STATUSES.iter().find(|(spelling, _)| *spelling == status).map_or("", |(_, group)| group)
}

/// The rows that match a query, in its order.
fn select(query: &Query, rows: impl Iterator<Item = Row>) -> Vec<Row> {
    let is_match = |row: &Row| {
        row.artifact_id.starts_with(query.prefix) && query.filters.iter().all(|filter| passes(row, *filter))
    };
    let mut rows: Vec<Row> = rows.filter(is_match).collect();
    rows.sort_by(|one, other| compare(query, one, other).then_with(|| one.artifact_id.cmp(&other.artifact_id)));
    rows
}

/// Rows without a value come last in both directions.
fn compare(query: &Query, one: &Row, other: &Row) -> Ordering {
    let key = |Row { artifact_id, group, state, .. }: &Row| match query.order {
        Order::Id => Some(artifact_id.clone()),
        Order::Since => Some(state.since.clone()),
        Order::Title => state.title.as_deref().map(with_padded_numbers),
        Order::Status => Some(format!("{group}\0{}", with_padded_numbers(&state.status))),
        Order::Priority => state.attributes.get("priority").and_then(Value::as_f64).map(|size| format!("{size:020.6}")),
    };
    match (key(one), key(other)) {
        (Some(one), Some(other)) if query.is_descending => other.cmp(&one),
        (Some(one), Some(other)) => one.cmp(&other),
        (one, other) => one.is_none().cmp(&other.is_none()),
    }
}

/// Such texts sort without regard to case, and by the size of their numbers.
fn with_padded_numbers(text: &str) -> String {
    let characters = Vec::from_iter(text.to_lowercase().chars());
    let runs = characters.chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit()).map(String::from_iter);
    runs.map(|run| if run.starts_with(char::is_numeric) { format!("{run:0>20}") } else { run }).collect()
}

fn passes(row: &Row, filter: Filter) -> bool {
    let State { status, since, title, attributes, .. } = &row.state;
    let contains = |text: &str, part: &str| text.to_lowercase().contains(&part.to_lowercase());
    match filter {
        Filter::Status(wanted) => status == wanted,
        Filter::Group(spelling) => group_of(status) == group_of(spelling),
        Filter::ExceptGroup(spelling) => group_of(status) != group_of(spelling),
        Filter::ExceptStatus(unwanted) => status != unwanted,
        Filter::SinceBefore(_) => *since < filter.argument(),
        Filter::SinceAfter(_) => *since > filter.argument(),
        Filter::ExceptAttribute { name, value } => !passes(row, Filter::Attribute { name, value }),
        Filter::WithoutAttribute(name) => !attributes.contains_key(name),
        Filter::Conflicted(is_conflicted) => row.lost.is_empty() != is_conflicted,
        Filter::Search(part) => contains(&row.artifact_id, part),
        Filter::Text(words) => {
            let mut texts: Vec<String> = attributes.values().flat_map(texts_of).collect();
            texts.push(row.artifact_id.clone());
            texts.extend(title.clone());
            words.split(' ').all(|word| texts.iter().any(|text| contains(text, word)))
        }
        Filter::Attribute { name, value } => {
            attributes.get(name).into_iter().flat_map(texts_of).any(|text| text == value)
        }
    }
}

/// The value of an attribute, or the items of its list.
fn texts_of(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(items) => items.iter().flat_map(texts_of).collect(),
        other => vec![other.to_string()],
    }
}

fn value_counts(query: &Query, rows: &[Row]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for text in rows.iter().filter_map(|row| row.state.attributes.get(query.counted)).flat_map(texts_of) {
        *counts.entry(text).or_default() += 1;
    }
    counts
}

fn are_values_right(values: &[ValueCount], query: &Query, rows: &[Row]) -> bool {
    let mut by_value = Vec::from_iter(values.iter().map(|item| (item.value.clone(), item.count)));
    by_value.sort();
    values.is_sorted_by(|one, next| one.count >= next.count) && by_value.into_iter().eq(value_counts(query, rows))
}

fn are_counts_right(counts: &Counts, query: &Query, rows: &[Row]) -> bool {
    let mut groups: BTreeMap<&str, GroupCount> = BTreeMap::new();
    let mut folders = BTreeSet::new();
    for Row { artifact_id, group, state, .. } in rows {
        let empty = || GroupCount { group: group.clone(), count: 0, since: state.since.clone() };
        let counted = groups.entry(group).or_insert_with(empty);
        counted.count += 1;
        counted.since = state.since.clone().min(counted.since.clone());
        if let Some((folder, _)) = artifact_id[query.prefix.len()..].split_once('/') {
            folders.insert(format!("{}{folder}/", query.prefix));
        }
    }
    // The manual leaves the order of equally large groups open.
    let is_largest_first = counts.items.is_sorted_by(|one, next| one.count >= next.count);
    let mut by_name = counts.items.clone();
    by_name.sort();
    is_largest_first && by_name.iter().eq(groups.values()) && counts.folders.iter().eq(&folders)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::edits::Shown;

    fn views() -> Vec<View> {
        let states = [
            ("a/1", json!({"status": "Accepted", "since": "2", "attributes": {"labels": ["search", "api"]}})),
            ("a/b/2", json!({"status": "accepted.", "since": "1", "title": "Login flow"})),
            ("ab/3", json!({"status": "in_review", "since": "3", "attributes": {"priority": 2.5}})),
        ];
        let view = |(artifact, state): (&str, Value)| {
            let shown = Shown { state: serde_json::from_value(state).unwrap(), ..Shown::default() };
            View { node: 1, artifact: artifact.into(), shown }
        };
        states.map(view).into()
    }

    fn query(prefix: &'static str, filters: &[Filter], order: Order) -> Query {
        Query { prefix, filters: filters.to_vec(), order, is_descending: false, counted: "labels", limit: 2 }
    }

    fn selected(query: &Query) -> Vec<Row> {
        select(query, views().iter().filter_map(row_of))
    }

    #[test]
    fn filters_and_orders_follow_the_manual() {
        let ids = |query: Query| Vec::from_iter(selected(&query).into_iter().map(|row| row.artifact_id)).join(" ");
        assert_eq!(ids(query("a/", &[], Order::Since)), "a/b/2 a/1");
        for (order, expected) in [
            (Order::Since, "ab/3 a/1 a/b/2"),
            (Order::Status, "ab/3 a/b/2 a/1"),
            (Order::Title, "a/b/2 a/1 ab/3"),
            (Order::Priority, "ab/3 a/1 a/b/2"),
        ] {
            assert_eq!(ids(Query { is_descending: true, ..query("a", &[], order) }), expected, "{order:?}");
        }
        for (filter, expected) in [
            (Filter::Status("Accepted"), "a/1"),
            (Filter::Group("Accepted"), "a/1 a/b/2"),
            (Filter::ExceptGroup("Accepted"), "ab/3"),
            (Filter::ExceptAttribute { name: "labels", value: "api" }, "a/b/2 ab/3"),
            (Filter::WithoutAttribute("priority"), "a/1 a/b/2"),
            (Filter::Search("B/"), "a/b/2 ab/3"),
            (Filter::Text("FLOW log"), "a/b/2"),
            (Filter::Attribute { name: "labels", value: "api" }, "a/1"),
            (Filter::Attribute { name: "priority", value: "2.5" }, "ab/3"),
        ] {
            assert_eq!(ids(query("", &[filter], Order::Id)), expected, "{filter:?}");
        }
    }

    /// Whether the responses for the prefix `a/` are still sound after a change.
    fn is_sound(change: impl FnOnce(&mut Listing)) -> bool {
        let query = query("a/", &[], Order::Id);
        let items = vec![GroupCount { group: "accepted".into(), count: 2, since: "1".into() }];
        let counts = Counts { items, folders: vec!["a/b/".into()] };
        let values = ["api", "search"].map(|value| ValueCount { value: value.into(), count: 1 }).into();
        let rows = selected(&query);
        let mut listing = Listing { node: 1, query, is_settled: true, unchanged: Vec::new(), rows, counts, values };
        change(&mut listing);
        broken(&Edits { listings: vec![listing], views: views(), ..Edits::default() }).is_empty()
    }

    #[test]
    fn a_missing_or_outdated_row_and_a_wrong_count_are_detected_in_the_end() {
        assert!(is_sound(|_| {}));
        assert!(!is_sound(|listing| listing.rows.truncate(1)));
        assert!(!is_sound(|listing| listing.rows[0].state.title = Some("Old".into())));
        assert!(!is_sound(|listing| listing.counts.items[0].count = 3));
        assert!(!is_sound(|listing| listing.counts.folders.clear()));
        assert!(!is_sound(|listing| listing.values[0].count = 2));
    }

    #[test]
    fn during_the_run_an_unchanged_artifact_is_listed_once_and_counted() {
        let is_sound = |change: fn(&mut Listing)| {
            is_sound(|listing| {
                listing.is_settled = false;
                listing.unchanged = views().iter().filter_map(row_of).collect();
                change(listing);
            })
        };
        assert!(is_sound(|listing| listing.counts.items[0].count = 3));
        assert!(!is_sound(|listing| listing.rows.truncate(1)));
        assert!(!is_sound(|listing| listing.rows.push(listing.rows[1].clone())));
        assert!(!is_sound(|listing| listing.counts.items[0].count = 1));
        assert!(!is_sound(|listing| listing.values.clear()));
    }

    #[test]
    fn during_the_run_a_row_may_be_missing_but_not_foreign_or_out_of_order() {
        let is_sound = |change: fn(&mut Vec<Row>)| {
            is_sound(|listing| {
                listing.is_settled = false;
                change(&mut listing.rows);
            })
        };
        assert!(is_sound(|rows| rows.truncate(1)));
        assert!(!is_sound(|rows| rows.reverse()));
        assert!(!is_sound(|rows| rows[1].artifact_id = "ab/3".into()));
    }
}
