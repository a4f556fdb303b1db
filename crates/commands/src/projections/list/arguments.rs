//! The options of `plimsoll list`.

use clap::Args;
use plimsoll_client::{AttributeOrder, ListCondition, ListOrder, ListQuery, UnixNanos};
use plimsoll_domain::projection::{AttributeFilter, AttributeName, SortDirection, split_attribute_order};

use crate::options::PageArguments;
use crate::projections::times::past_time;

#[derive(Debug, Args)]
pub(crate) struct ListArguments {
    /// Only artifacts whose id begins with exactly this text, such as `docs/decisions/`.
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Only artifacts with this status, in any spelling: accepted also finds "Accepted (2024-03-01)". Repeat it for any of several.
    #[arg(long, value_name = "STATUS")]
    pub(super) group: Vec<String>,
    /// Leave out the artifacts with this status, in any spelling. You can repeat the option.
    #[arg(long, value_name = "STATUS")]
    pub(super) except_group: Vec<String>,
    /// Only artifacts with exactly this status. Repeat it for any of several.
    #[arg(long)]
    pub(super) status: Vec<String>,
    /// Leave out the artifacts with exactly this status. You can repeat the option.
    #[arg(long, value_name = "STATUS")]
    except_status: Vec<String>,
    /// Only artifacts whose id, title or attribute values contain each word of this text, ignoring case.
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only artifacts whose attribute has this value, or is a list that contains it. If you repeat the option, all must match.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    attribute: Vec<AttributeFilter>,
    /// Like --attribute, but if you repeat the option with one name, one of the values is enough.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    any_attribute: Vec<AttributeFilter>,
    /// Leave out the artifacts whose attribute has this value. You can repeat the option.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    except_attribute: Vec<AttributeFilter>,
    /// Only artifacts that have no value for this attribute. You can repeat the option.
    #[arg(long, value_name = "NAME", value_parser = AttributeName::parse)]
    without_attribute: Vec<AttributeName>,
    /// Apply the filters as they are written, even if one looks like a mistake, such as owner!=ann, or owner=Bob where artifacts have bob.
    #[arg(long)]
    pub(super) literal: bool,
    /// Add a column for each of these attributes, such as owner,priority.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = |text: &str| AttributeName::parse(text.trim()))]
    pub(super) show: Vec<AttributeName>,
    /// Show the state at this time: RFC 3339, a day (its start in UTC), or a duration ago, such as 7d.
    #[arg(long, value_name = "TIME", value_parser = past_time)]
    pub(super) as_of: Option<UnixNanos>,
    /// The sort order: id, since (the oldest status first), -since, attribute:NAME (the lowest value first), or -attribute:NAME.
    #[arg(long, value_name = "ORDER", default_value = "id", allow_hyphen_values = true, value_parser = Sort::parse)]
    sort: Sort,
    /// Show the number of artifacts in each status group, and the time of the oldest.
    #[arg(long, conflicts_with_all = ["status", "except_status", "show", "sort", "position", "limit", "page"])]
    pub(super) count: bool,
    /// Show the values of this attribute, each with its number of artifacts.
    #[arg(long, value_name = "NAME", value_parser = AttributeName::parse)]
    #[arg(conflicts_with_all = ["count", "show", "sort", "position", "limit", "page"])]
    pub(super) count_by: Option<AttributeName>,
    /// Accept counts of too many artifacts or values to count them all, and a result of --as-of that leaves out artifacts whose past is
    /// unknown.
    #[arg(long)]
    pub(super) allow_incomplete: bool,
    /// Include all changes up to this feed position, which `watch` prints when it starts. This leaves no gap between the list and the feed.
    #[arg(long, value_name = "POSITION")]
    pub(super) position: Option<String>,
    #[command(flatten)]
    pub(super) pages: PageArguments,
}

#[derive(Debug, Clone)]
enum Sort {
    Fixed(ListOrder),
    ByAttribute(AttributeOrder),
}

impl Sort {
    fn parse(text: &str) -> Result<Self, String> {
        if let Some((name, direction)) = split_attribute_order(text) {
            let name = AttributeName::parse(name).map_err(|rule| format!("it {rule}"))?.to_string();
            return Ok(Self::ByAttribute(match direction {
                SortDirection::Ascending => AttributeOrder::Ascending(name),
                SortDirection::Descending => AttributeOrder::Descending(name),
            }));
        }
        match text {
            "id" => Ok(Self::Fixed(ListOrder::Id)),
            "since" | "oldest" => Ok(Self::Fixed(ListOrder::OldestFirst)),
            "-since" | "newest" => Ok(Self::Fixed(ListOrder::NewestFirst)),
            _ => Err("it must be id, since, -since, attribute:NAME or -attribute:NAME".to_owned()),
        }
    }
}

impl ListArguments {
    pub(super) fn query(&self) -> ListQuery {
        let mut query = ListQuery::default();
        query.prefix.clone_from(&self.prefix);
        query.text.clone_from(&self.search);
        query.attributes =
            self.attribute.iter().map(|filter| (filter.name.to_string(), filter.value.clone())).collect();
        query.conditions = self.conditions();
        query.as_of = self.as_of.map(UnixNanos::to_text);
        match &self.sort {
            Sort::Fixed(order) => query.order = *order,
            Sort::ByAttribute(order) => query.attribute_order = Some(order.clone()),
        }
        query
    }

    fn conditions(&self) -> Vec<ListCondition> {
        let mut conditions = Vec::new();
        conditions.extend(self.status.iter().cloned().map(ListCondition::Status));
        conditions.extend(self.except_status.iter().cloned().map(ListCondition::ExceptStatus));
        conditions.extend(self.group.iter().cloned().map(ListCondition::Group));
        conditions.extend(self.except_group.iter().cloned().map(ListCondition::ExceptGroup));
        for AttributeFilter { name, value } in &self.any_attribute {
            conditions.push(ListCondition::AnyAttribute(name.to_string(), value.clone()));
        }
        for AttributeFilter { name, value } in &self.except_attribute {
            conditions.push(ListCondition::ExceptAttribute(name.to_string(), value.clone()));
        }
        conditions.extend(self.without_attribute.iter().map(|name| ListCondition::WithoutAttribute(name.to_string())));
        conditions
    }
}
