//! Lists and counts of the editors' artifacts: the queries, and their responses.

use std::fmt::Write as _;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde::Deserialize;
use serde_json::Value;

use super::edits::{FOLDERS, ROOT, State};
use crate::client::encoded;
use crate::clock::EPOCH;

/// The statuses that editors post, each with the group that the manual gives it.
pub(crate) const STATUSES: [(&str, &str); 6] = [
    ("Accepted", "accepted"),
    ("accepted.", "accepted"),
    ("Accepted (2024-03-01)", "accepted"),
    ("in_review", "in review"),
    ("In Review", "in review"),
    ("Superseded by ADR 9", "superseded"),
];

/// The queries of a run. They are few, so that a node which keeps results is asked the same again after changes.
const QUERIES: usize = 6;

const FILTERS: [Filter; 21] = [
    Filter::Status("Accepted"),
    Filter::Status("in_review"),
    Filter::Group("accepted."),
    Filter::Group("In Review"),
    Filter::ExceptGroup("Accepted"),
    Filter::ExceptStatus("accepted."),
    Filter::SinceBefore(Duration::from_secs(4)),
    Filter::SinceAfter(Duration::from_secs(2)),
    Filter::ExceptAttribute { name: "labels", value: "api" },
    Filter::WithoutAttribute("owner"),
    Filter::Search("OLD"),
    Filter::Search("Draft"),
    Filter::Text("FLOW"),
    Filter::Text("sear"),
    Filter::Text("specs ann"),
    Filter::Attribute { name: "owner", value: "ann" },
    Filter::Attribute { name: "labels", value: "api" },
    Filter::Attribute { name: "priority", value: "2.5" },
    Filter::Attribute { name: "blocked", value: "true" },
    Filter::Conflicted(true),
    Filter::Conflicted(false),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Query {
    pub(crate) prefix: &'static str,
    pub(crate) filters: Vec<Filter>,
    pub(crate) order: Order,
    pub(crate) is_descending: bool,
    /// The attribute whose values are counted.
    pub(crate) counted: &'static str,
    /// The size of a page.
    pub(crate) limit: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Filter {
    Status(&'static str),
    /// One of the spellings in [`STATUSES`].
    Group(&'static str),
    ExceptGroup(&'static str),
    ExceptStatus(&'static str),
    /// The time counts from the start of the run.
    SinceBefore(Duration),
    SinceAfter(Duration),
    Search(&'static str),
    Text(&'static str),
    Attribute {
        name: &'static str,
        value: &'static str,
    },
    ExceptAttribute {
        name: &'static str,
        value: &'static str,
    },
    WithoutAttribute(&'static str),
    Conflicted(bool),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Id,
    Since,
    Title,
    Status,
    /// By the attribute `priority`, which is a number.
    Priority,
}

impl Query {
    /// The queries that the clients and the judge send in the run of a seed.
    pub(crate) fn of_seed(seed: u64) -> Vec<Self> {
        let mut rng = StdRng::from_seed(*blake3::hash(format!("{seed} queries").as_bytes()).as_bytes());
        (0..QUERIES).map(|_| Self::draw(&mut rng)).collect()
    }

    fn draw(rng: &mut StdRng) -> Self {
        let prefix = [ROOT, ROOT, FOLDERS[0], "docs/specs"][rng.random_range(0..4)];
        let count = rng.random_range(0..=2);
        let mut filters: Vec<Filter> = FILTERS.sample(rng, count).copied().collect();
        // Only `attribute` may be repeated.
        filters.dedup_by(|one, other| one.key() == other.key() && one.key() != "attribute");
        let order = [Order::Id, Order::Since, Order::Title, Order::Status, Order::Priority][rng.random_range(0..5)];
        let counted = ["owner", "labels", "priority"][rng.random_range(0..3)];
        Self { prefix, filters, order, is_descending: rng.random_bool(0.5), counted, limit: rng.random_range(2..=8) }
    }

    /// The path of the first page of the list.
    pub(crate) fn list_path(&self) -> String {
        let order = match self.order {
            Order::Id => "id",
            Order::Since => "since",
            Order::Title => "title",
            Order::Status => "status",
            Order::Priority => "attribute:priority",
        };
        let sign = if self.is_descending { "-" } else { "" };
        format!("/projections?{}&order={sign}{order}&limit={}", self.parameters(), self.limit)
    }

    pub(crate) fn counts_path(&self) -> String {
        format!("/status-groups?{}", self.parameters())
    }

    pub(crate) fn values_path(&self) -> String {
        format!("/attribute-values?{}&name={}", self.parameters(), self.counted)
    }

    fn parameters(&self) -> String {
        let mut parameters = format!("prefix={}", encoded(self.prefix));
        for filter in &self.filters {
            // Writing to a string does not fail.
            let _ = write!(parameters, "&{}={}", filter.key(), encoded(&filter.argument()));
        }
        parameters
    }
}

impl Filter {
    const fn key(self) -> &'static str {
        match self {
            Self::Status(_) => "status",
            Self::Group(_) => "group",
            Self::ExceptGroup(_) => "except_group",
            Self::ExceptStatus(_) => "except_status",
            Self::SinceBefore(_) => "since_before",
            Self::SinceAfter(_) => "since_after",
            Self::ExceptAttribute { .. } => "except_attribute",
            Self::WithoutAttribute(_) => "without_attribute",
            Self::Conflicted(_) => "conflicted",
            Self::Search(_) => "search",
            Self::Text(_) => "text",
            Self::Attribute { .. } => "attribute",
        }
    }

    pub(crate) fn argument(self) -> String {
        match self {
            Self::Status(text)
            | Self::Group(text)
            | Self::ExceptGroup(text)
            | Self::ExceptStatus(text)
            | Self::WithoutAttribute(text)
            | Self::Search(text)
            | Self::Text(text) => text.to_owned(),
            Self::Conflicted(is_conflicted) => is_conflicted.to_string(),
            Self::SinceBefore(time) | Self::SinceAfter(time) => UnixNanos::new(0).after(EPOCH + time).to_text(),
            Self::Attribute { name, value } | Self::ExceptAttribute { name, value } => format!("{name}={value}"),
        }
    }
}

/// The responses of one node to a query.
#[derive(Debug, Clone)]
pub(crate) struct Listing {
    pub(crate) node: u8,
    pub(crate) query: Query,
    /// Whether the nodes were equal, and nothing changed any more.
    pub(crate) is_settled: bool,
    /// The artifacts that did not change at the node while it responded, whether or not they match. Empty if it is settled.
    pub(crate) unchanged: Vec<Row>,
    /// Those of all pages.
    pub(crate) rows: Vec<Row>,
    pub(crate) counts: Counts,
    pub(crate) values: Vec<ValueCount>,
}

/// An item of a list.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Row {
    pub(crate) artifact_id: String,
    pub(crate) group: String,
    #[serde(default)]
    pub(crate) lost: Vec<Value>,
    /// It has no refs.
    #[serde(flatten)]
    pub(crate) state: State,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Counts {
    pub(crate) items: Vec<GroupCount>,
    pub(crate) folders: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct GroupCount {
    pub(crate) group: String,
    pub(crate) count: usize,
    pub(crate) since: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct ValueCount {
    pub(crate) value: String,
    pub(crate) count: usize,
}
