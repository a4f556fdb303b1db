//! A list has the artifacts that match its filters, in its order, and the counts agree with it (*Listed*).
//!
//! During the run, a list may miss changes, so only the rows that it has are judged. Once the nodes are equal, it must have exactly the
//! matching artifacts, as its node shows them one by one.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::history::edits::{Edits, State, View};
use crate::history::listing::{Counts, Filter, GroupCount, Listing, Order, Query, Row, STATUSES};

pub(super) fn broken(edits: &Edits) -> Vec<String> {
    let mut broken = Vec::new();
    for listing in &edits.listings {
        let Listing { node, query, rows, .. } = listing;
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
        if let Some(counts) = listing.counts.as_ref().filter(|_| listing.is_settled)
            && !are_counts_right(counts, query, &expected)
        {
            broken.push(format!("n{node} counts {query:?} as {counts:?}, and has {expected:?}"));
        }
    }
    broken
}

fn row_of(view: &View) -> Option<Row> {
    let state = State { produced_refs: Vec::new(), removed_refs: Vec::new(), ..view.shown.state.clone()? };
    Some(Row { artifact_id: view.artifact.clone(), group: group_of(&state.status).to_owned(), state })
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
    rows.sort_by(|one, other| one.artifact_id.cmp(&other.artifact_id));
    match query.order {
        Order::Id => {}
        Order::OldestFirst => rows.sort_by(|one, other| one.state.since.cmp(&other.state.since)),
        Order::NewestFirst => rows.sort_by(|one, other| other.state.since.cmp(&one.state.since)),
    }
    rows
}

fn passes(row: &Row, filter: Filter) -> bool {
    let State { status, title, attributes, .. } = &row.state;
    let contains = |text: &str, part: &str| text.to_lowercase().contains(&part.to_lowercase());
    match filter {
        Filter::Status(wanted) => status == wanted,
        Filter::Group(spelling) => group_of(status) == group_of(spelling),
        Filter::ExceptGroup(spelling) => group_of(status) != group_of(spelling),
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

fn are_counts_right(counts: &Counts, query: &Query, rows: &[Row]) -> bool {
    let mut groups: BTreeMap<&str, GroupCount> = BTreeMap::new();
    let mut folders = BTreeSet::new();
    for Row { artifact_id, group, state } in rows {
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
        Query { prefix, filters: filters.to_vec(), order, limit: 2 }
    }

    fn selected(query: &Query) -> Vec<Row> {
        select(query, views().iter().filter_map(row_of))
    }

    #[test]
    fn filters_and_orders_follow_the_manual() {
        let ids = |query: Query| Vec::from_iter(selected(&query).into_iter().map(|row| row.artifact_id)).join(" ");
        assert_eq!(ids(query("a/", &[], Order::OldestFirst)), "a/b/2 a/1");
        assert_eq!(ids(query("a", &[], Order::NewestFirst)), "ab/3 a/1 a/b/2");
        for (filter, expected) in [
            (Filter::Status("Accepted"), "a/1"),
            (Filter::Group("Accepted"), "a/1 a/b/2"),
            (Filter::ExceptGroup("Accepted"), "ab/3"),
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
        let counts = Some(Counts { items, folders: vec!["a/b/".into()] });
        let mut listing = Listing { node: 1, rows: selected(&query), query, is_settled: true, counts };
        change(&mut listing);
        broken(&Edits { listings: vec![listing], views: views(), ..Edits::default() }).is_empty()
    }

    #[test]
    fn a_missing_or_outdated_row_and_a_wrong_count_are_detected_in_the_end() {
        assert!(is_sound(|_| {}));
        assert!(!is_sound(|listing| listing.rows.truncate(1)));
        assert!(!is_sound(|listing| listing.rows[0].state.title = Some("Old".into())));
        assert!(!is_sound(|listing| listing.counts.as_mut().unwrap().items[0].count = 3));
        assert!(!is_sound(|listing| listing.counts.as_mut().unwrap().folders.clear()));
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
