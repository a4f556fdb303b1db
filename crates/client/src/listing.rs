//! Listing and counting artifacts.

use http::HeaderValue;
use plimsoll_wire::http::v1::{AttributeNames, AttributeValues, ProjectionPage, StatusGroups};

use crate::call::{Call, Client};
use crate::endpoint::push_query;
use crate::error::{Cause, Error};
use crate::projections::{PAGE_BYTES_MAX, PageQuery};

/// Each artifact may have a group of its own, such as `build 1234`, which takes about 100 bytes.
const ALL_GROUPS_BYTES_MAX: usize = 1 << 30;

/// Which artifacts to list, and in which order. The default is all, by id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListQuery {
    /// Only those whose ids begin with this text.
    pub prefix: Option<String>,
    /// Only those with exactly this status.
    pub status: Option<String>,
    /// Only those whose status is in this group, such as `accepted`.
    pub group: Option<String>,
    /// Only those whose status is not in this group, such as `removed`.
    pub except_group: Option<String>,
    /// Only those whose id, title or values of attributes contain each word of this text, in any letter case.
    pub text: Option<String>,
    /// Only those that have all these attributes, each given as its name and a value. A list matches if it contains the value, and a number
    /// or a boolean matches its JSON.
    pub attributes: Vec<(String, String)>,
    /// Only those whose status began before this time, in RFC 3339.
    pub since_before: Option<String>,
    /// Only those whose status began after this time, in RFC 3339.
    pub since_after: Option<String>,
    /// Further conditions.
    pub conditions: Vec<ListCondition>,
    /// The order.
    pub order: ListOrder,
    /// An order by the values of an attribute, which replaces `order`.
    pub attribute_order: Option<AttributeOrder>,
    /// The state at this time, in RFC 3339, instead of the present one. The response names the artifacts whose state is `unknown`.
    pub as_of: Option<String>,
}

impl ListQuery {
    /// Adds a condition to [`Self::attributes`].
    #[must_use]
    pub fn with_attribute(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.attributes.push((name.into(), value.into()));
        self
    }

    /// Adds a condition to [`Self::conditions`].
    #[must_use]
    pub fn with_condition(mut self, condition: ListCondition) -> Self {
        self.conditions.push(condition);
        self
    }

    /// The path with the parameters that select artifacts.
    fn path(&self, route: &str) -> Result<String, Error> {
        let mut path = route.to_owned();
        let prefix = self.prefix.as_ref().filter(|prefix| !prefix.is_empty());
        for (name, value) in [
            ("prefix", prefix),
            ("text", self.text.as_ref()),
            ("since_before", self.since_before.as_ref()),
            ("since_after", self.since_after.as_ref()),
            ("as_of", self.as_of.as_ref()),
        ] {
            if let Some(value) = value {
                push_query(&mut path, name, value);
            }
        }
        for (name, value) in &self.attributes {
            push_query(&mut path, "attribute", &attribute_filter(name, value)?);
        }
        let of_fields = [
            self.status.clone().map(ListCondition::Status),
            self.group.clone().map(ListCondition::Group),
            self.except_group.clone().map(ListCondition::ExceptGroup),
        ];
        for condition in of_fields.iter().flatten().chain(&self.conditions) {
            let (name, value) = condition.parameter()?;
            push_query(&mut path, name, &value);
        }
        Ok(path)
    }

    fn page_call(&self, page: &PageQuery) -> Result<Call, Error> {
        let mut path = self.path("/projections")?;
        if let Some(order) = self.order_parameter() {
            push_query(&mut path, "order", &order);
        }
        page.push_to(&mut path);
        Ok(large_read(path))
    }

    fn order_parameter(&self) -> Option<String> {
        match (&self.attribute_order, self.order) {
            (Some(AttributeOrder::Ascending(name)), _) => Some(format!("attribute:{name}")),
            (Some(AttributeOrder::Descending(name)), _) => Some(format!("-attribute:{name}")),
            (None, ListOrder::Id) => None,
            (None, ListOrder::IdDescending) => Some("-id".to_owned()),
            (None, ListOrder::OldestFirst) => Some("since".to_owned()),
            (None, ListOrder::NewestFirst) => Some("-since".to_owned()),
            (None, ListOrder::Title) => Some("title".to_owned()),
            (None, ListOrder::TitleDescending) => Some("-title".to_owned()),
            (None, ListOrder::Status) => Some("status".to_owned()),
            (None, ListOrder::StatusDescending) => Some("-status".to_owned()),
        }
    }
}

fn attribute_filter(name: &str, value: &str) -> Result<String, Error> {
    // The node would take the rest of the name for a part of the value.
    if name.contains('=') {
        let cause = Cause::InvalidArgument { argument: "the name of an attribute", rule: "it contains `=`" };
        return Err(Error::unsent(cause));
    }
    Ok(format!("{name}={value}"))
}

/// A condition for the artifacts of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ListCondition {
    /// It has exactly this status. Of several such conditions, one is enough.
    Status(String),
    /// It does not have exactly this status.
    ExceptStatus(String),
    /// Its status is in this group. Of several such conditions, one is enough.
    Group(String),
    /// Its status is not in this group.
    ExceptGroup(String),
    /// The attribute with this name has this value. Of several such conditions for one name, one is enough.
    AnyAttribute(String, String),
    /// The attribute with this name does not have this value, or is absent.
    ExceptAttribute(String, String),
    /// The attribute with this name is absent, or is an empty list.
    WithoutAttribute(String),
    /// It has a lost decision that is not settled yet. With `false`, it has none.
    Conflicted(bool),
}

impl ListCondition {
    fn parameter(&self) -> Result<(&'static str, String), Error> {
        Ok(match self {
            Self::Status(status) => ("status", status.clone()),
            Self::ExceptStatus(status) => ("except_status", status.clone()),
            Self::Group(group) => ("group", group.clone()),
            Self::ExceptGroup(group) => ("except_group", group.clone()),
            Self::AnyAttribute(name, value) => ("any_attribute", attribute_filter(name, value)?),
            Self::ExceptAttribute(name, value) => ("except_attribute", attribute_filter(name, value)?),
            Self::WithoutAttribute(name) => ("without_attribute", name.clone()),
            Self::Conflicted(is_conflicted) => ("conflicted", is_conflicted.to_string()),
        })
    }
}

/// An order by the attribute with a name. Artifacts without a value come last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttributeOrder {
    /// The lowest value first.
    Ascending(String),
    /// The highest value first.
    Descending(String),
}

/// The order of a list of artifacts. Equal ones are in the order of their ids.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ListOrder {
    /// By the bytes of their ids.
    #[default]
    Id,
    /// The artifact that has had its status for the longest time first.
    OldestFirst,
    /// The artifact whose status has changed last first.
    NewestFirst,
    /// By the bytes of their ids, the highest first.
    IdDescending,
    /// By title, in any letter case. Artifacts without a title come last.
    Title,
    /// By title, the highest first. Artifacts without a title come last.
    TitleDescending,
    /// By the group of the status, and then by its spelling.
    Status,
    /// The reverse order of statuses.
    StatusDescending,
}

impl Client {
    /// A page of the artifacts that match.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn list(&self, query: &ListQuery, page: &PageQuery) -> Result<ProjectionPage, Error> {
        self.call_json(&self.positioned(query.page_call(page)?)).await
    }

    /// The same, where most items also have their refs. Read the others with [`Client::projection`].
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn list_with_refs(&self, query: &ListQuery, page: &PageQuery) -> Result<ProjectionPage, Error> {
        let mut call = query.page_call(page)?;
        call.headers.insert("prefer", HeaderValue::from_static("return=representation"));
        self.call_json(&self.positioned(call)).await
    }

    /// Counts the artifacts that match by the groups of their statuses.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn status_groups(&self, query: &ListQuery) -> Result<StatusGroups, Error> {
        let path = query.path("/status-groups")?;
        self.call_json(&self.positioned(Call { answer_bytes_max: ALL_GROUPS_BYTES_MAX, ..Call::get(path) })).await
    }

    /// The same for the 1,000 largest groups. The response also has the `total` of all artifacts that match, and the number of their groups.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn largest_status_groups(&self, query: &ListQuery) -> Result<StatusGroups, Error> {
        let mut path = query.path("/status-groups")?;
        push_query(&mut path, "limit", "1000");
        self.call_json(&self.positioned(large_read(path))).await
    }

    /// Counts the artifacts that match by the values of an attribute. It returns the 1,000 most frequent values.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn attribute_values(&self, name: &str, query: &ListQuery) -> Result<AttributeValues, Error> {
        let mut path = query.path("/attribute-values")?;
        push_query(&mut path, "name", name);
        push_query(&mut path, "limit", "1000");
        self.call_json(&self.positioned(large_read(path))).await
    }

    /// Counts the artifacts that match by the names of their attributes. It returns the 1,000 most frequent names.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn attribute_names(&self, query: &ListQuery) -> Result<AttributeNames, Error> {
        let mut path = query.path("/attribute-names")?;
        push_query(&mut path, "limit", "1000");
        self.call_json(&self.positioned(large_read(path))).await
    }
}

fn large_read(path: String) -> Call {
    Call { answer_bytes_max: PAGE_BYTES_MAX, ..Call::get(path) }
}
