//! The options of `plimsoll list`.

use clap::Args;
use plimsoll_client::{AttributeOrder, ListQuery, UnixNanos};
use plimsoll_domain::projection::SortDirection::{Ascending, Descending};
use plimsoll_domain::projection::{AttributeName, ListOrder, OrderKey};

use crate::options::PageArguments;
use crate::projections::filters::FilterArguments;
use crate::projections::times::past_time;

#[derive(Debug, Args)]
pub(crate) struct ListArguments {
    #[command(flatten)]
    pub(super) filters: FilterArguments,
    /// Add a column for each of these attributes, such as owner,priority.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = |text: &str| AttributeName::parse(text.trim()))]
    pub(super) show: Vec<AttributeName>,
    /// Show the state at this time: RFC 3339, a day (its start in UTC), or a duration ago, such as 7d.
    #[arg(long, value_name = "TIME", value_parser = past_time, conflicts_with = "conflicted")]
    pub(super) as_of: Option<UnixNanos>,
    /// The sort order: id, since (the oldest status first), title, status, or attribute:NAME (the lowest value first). A minus sign before it
    /// reverses the order, as in -since.
    #[arg(long, value_name = "ORDER", default_value = "id", allow_hyphen_values = true, value_parser = order)]
    pub(super) sort: ListOrder,
    /// Show the number of artifacts in each status group, and the time of the oldest.
    #[arg(long, conflicts_with_all = ["show", "sort", "limit", "page"])]
    pub(super) count: bool,
    /// Show the values of this attribute, each with its number of artifacts, the most frequent first.
    #[arg(long, value_name = "NAME", value_parser = AttributeName::parse)]
    #[arg(conflicts_with_all = ["count", "show", "sort", "page"])]
    pub(super) count_by: Option<AttributeName>,
    /// Accept a result of --as-of that leaves out artifacts whose past is unknown.
    #[arg(long, requires = "as_of")]
    pub(super) allow_incomplete: bool,
    /// Include all changes up to this feed position, which `watch` prints when it starts. This leaves no gap between the list and the feed.
    #[arg(long, value_name = "POSITION")]
    pub(super) position: Option<String>,
    #[command(flatten)]
    pub(super) pages: PageArguments,
}

fn order(text: &str) -> Result<ListOrder, String> {
    let text = match text {
        "oldest" => "since",
        "newest" => "-since",
        text => text,
    };
    ListOrder::parse(text).map_err(|rule| format!("it {rule}"))
}

impl ListArguments {
    /// With `--as-of`, ages count back from that time.
    pub(super) fn query(&self) -> ListQuery {
        let mut query = self.as_of.map_or_else(|| self.filters.query(), |time| self.filters.query_at(time));
        query.as_of = self.as_of.map(UnixNanos::to_text);
        query
    }

    pub(super) fn sorted_query(&self) -> ListQuery {
        use plimsoll_client::ListOrder as Order;
        let mut query = self.query();
        match (&self.sort.key, self.sort.direction) {
            (OrderKey::Id, Ascending) => query.order = Order::Id,
            (OrderKey::Id, Descending) => query.order = Order::IdDescending,
            (OrderKey::Since, Ascending) => query.order = Order::OldestFirst,
            (OrderKey::Since, Descending) => query.order = Order::NewestFirst,
            (OrderKey::Title, Ascending) => query.order = Order::Title,
            (OrderKey::Title, Descending) => query.order = Order::TitleDescending,
            (OrderKey::Status, Ascending) => query.order = Order::Status,
            (OrderKey::Status, Descending) => query.order = Order::StatusDescending,
            (OrderKey::Attribute(name), Ascending) => {
                query.attribute_order = Some(AttributeOrder::Ascending(name.to_string()));
            }
            (OrderKey::Attribute(name), Descending) => {
                query.attribute_order = Some(AttributeOrder::Descending(name.to_string()));
            }
        }
        query
    }
}
