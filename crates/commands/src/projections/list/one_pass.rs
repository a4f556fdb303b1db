//! The two results that the command computes from one pass over a list, because a node would need a pass for each of their pages.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::{ProjectionSummary, ValueCount};
use plimsoll_domain::projection::{AttributeName, AttributeValue, ListOrder, SortDirection, SortKey, Sortable};

/// Sorts a list of the past, for which a node has no index.
pub(super) fn sorted(artifacts: Vec<ProjectionSummary>, order: &ListOrder) -> Vec<ProjectionSummary> {
    let mut keyed = Vec::from_iter(artifacts.into_iter().map(|artifact| (order.key_of(&Row(&artifact)), artifact)));
    keyed.sort_by(|(key, one), (other_key, other)| {
        order.compare_keys(&key.0, &other_key.0, || one.artifact_id.cmp(&other.artifact_id))
    });
    keyed.into_iter().map(|(_, artifact)| artifact).collect()
}

/// Counts more values of an attribute than a node returns.
#[derive(Default)]
pub(super) struct ValueTally {
    counts: BTreeMap<String, u64>,
    pub(super) without_value: u64,
}

impl ValueTally {
    pub(super) fn add(&mut self, artifact: &ProjectionSummary, name: &AttributeName) {
        let value = Row(artifact).attribute(name);
        let texts = BTreeSet::from_iter(value.iter().flat_map(AttributeValue::texts));
        self.without_value += u64::from(texts.is_empty());
        for text in texts {
            *self.counts.entry(text.to_owned()).or_default() += 1;
        }
    }

    /// The most frequent first.
    pub(super) fn into_items(self) -> Vec<ValueCount> {
        let mut items = Vec::from_iter(self.counts.into_iter().map(|(value, count)| ValueCount { value, count }));
        items.sort_by_key(|item| Reverse(item.count));
        items
    }
}

struct Row<'a>(&'a ProjectionSummary);

impl Row<'_> {
    fn attribute(&self, name: &AttributeName) -> Option<AttributeValue> {
        AttributeValue::parse(self.0.attributes.get(name.as_str())?.clone()).ok()?
    }
}

impl Sortable for Row<'_> {
    fn status(&self) -> &str {
        &self.0.status
    }

    fn since(&self) -> UnixNanos {
        UnixNanos::parse(&self.0.since).unwrap_or(UnixNanos::new(0))
    }

    fn title(&self) -> Option<&str> {
        self.0.title.as_deref()
    }

    fn attribute_key(&self, name: &AttributeName, direction: SortDirection) -> SortKey {
        match self.attribute(name) {
            Some(AttributeValue::Number(number)) => SortKey::of_number(number.as_str(), direction),
            value => SortKey::of_texts(&Vec::from_iter(value.iter().flat_map(AttributeValue::texts)), direction),
        }
    }
}
