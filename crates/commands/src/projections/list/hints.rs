//! Warnings about filters that are probably mistakes, but may be meant. They never refuse a list.

use plimsoll_client::wire::http::v1::FilterWarning;
use plimsoll_client::{Client, ListCondition, ListQuery};
use plimsoll_domain::projection::status_group;
use plimsoll_node::typo::is_typo_of;

/// `is_empty` says whether the query has selected nothing.
pub(super) async fn hints(client: &Client, query: &ListQuery, is_empty: bool) -> Vec<FilterWarning> {
    let mut hints = misspelled_groups(client, query).await;
    hints.extend(repeated_attribute(query).filter(|_| is_empty));
    hints
}

/// A failure is ignored, because the list is right without these warnings.
async fn misspelled_groups(client: &Client, query: &ListQuery) -> Vec<FilterWarning> {
    let named = Vec::from_iter(query.conditions.iter().filter_map(|condition| match condition {
        ListCondition::Group(text) => Some(("group", status_group(text))),
        ListCondition::ExceptGroup(text) => Some(("except_group", status_group(text))),
        _ => None,
    }));
    if named.is_empty() || query.as_of.is_some() {
        return Vec::new();
    }
    let mut whole_prefix = ListQuery::default();
    whole_prefix.prefix.clone_from(&query.prefix);
    let used = match client.largest_status_groups(&whole_prefix).await {
        Ok(groups) if groups.distinct == Some(groups.items.len() as u64) => groups.items,
        _ => return Vec::new(),
    };
    let unused = named.iter().filter(|(_, group)| used.iter().all(|other| other.group != *group));
    let hint = |(parameter, group): &(&str, String)| {
        let meant = used.iter().find(|other| is_typo_of(group, &other.group))?;
        let detail = format!("No artifact is in the group {group:?}.");
        Some(FilterWarning { detail, suggestion: vec![format!("{parameter}={}", meant.group)], mistake: false })
    };
    unused.filter_map(hint).collect()
}

/// Repeating `--group` accepts any of the groups, so it is easy to expect the same of `--attribute`.
fn repeated_attribute(query: &ListQuery) -> Option<FilterWarning> {
    let all = &query.attributes;
    let (name, _) = all.iter().find(|(name, value)| all.iter().any(|other| other.0 == *name && other.1 != *value))?;
    let values = all.iter().filter(|(other, _)| other == name);
    Some(FilterWarning {
        detail: format!("This selects only artifacts that have all these values of {name:?} at once."),
        suggestion: values.map(|(name, value)| format!("any_attribute={name}={value}")).collect(),
        mistake: false,
    })
}
