//! Listing and counting artifacts.

use plimsoll_wire::http::v1::{ProjectionPage, StatusGroups};

use crate::call::{Call, Client};
use crate::endpoint::push_query;
use crate::error::{Cause, Error};
use crate::projections::{PAGE_BYTES_MAX, PageQuery};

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
    /// The order.
    pub order: ListOrder,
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

    fn push_attributes_to(&self, path: &mut String) -> Result<(), Error> {
        for (name, value) in &self.attributes {
            // The node would take the rest of the name for a part of the value.
            if name.contains('=') {
                let cause = Cause::InvalidArgument { argument: "the name of an attribute", rule: "it contains `=`" };
                return Err(Error::unsent(cause));
            }
            push_query(path, "attribute", &format!("{name}={value}"));
        }
        Ok(())
    }
}

/// The order of a list of artifacts.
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
}

impl Client {
    /// A page of all artifacts, in a stable order; with `status`, only those that have it.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn list(&self, status: Option<&str>, query: &PageQuery) -> Result<ProjectionPage, Error> {
        self.list_with_prefix("", status, query).await
    }

    /// Like [`Client::list`], with only the artifacts whose ids begin with `prefix`. It costs what it returns.
    ///
    /// # Errors
    /// The request was rejected, as a prefix is by earlier releases, or the retries are exhausted.
    pub async fn list_with_prefix(
        &self,
        prefix: &str,
        status: Option<&str>,
        query: &PageQuery,
    ) -> Result<ProjectionPage, Error> {
        let (prefix, status) = (Some(prefix.to_owned()), status.map(str::to_owned));
        self.list_matching(&ListQuery { prefix, status, ..ListQuery::default() }, query).await
    }

    /// A page of the artifacts that match.
    ///
    /// # Errors
    /// The request was rejected, as a filter or an order is by a release that lacks it, or the retries are exhausted.
    pub async fn list_matching(&self, query: &ListQuery, page: &PageQuery) -> Result<ProjectionPage, Error> {
        let order = match query.order {
            ListOrder::Id => None,
            ListOrder::OldestFirst => Some("since"),
            ListOrder::NewestFirst => Some("-since"),
        };
        let parameters = [
            ("prefix", query.prefix.as_deref().filter(|prefix| !prefix.is_empty())),
            ("status", query.status.as_deref()),
            ("group", query.group.as_deref()),
            ("except_group", query.except_group.as_deref()),
            ("text", query.text.as_deref()),
            ("order", order),
            ("as_of", query.as_of.as_deref()),
        ];
        let mut path = with_parameters("/projections", &parameters);
        query.push_attributes_to(&mut path)?;
        page.push_to(&mut path);
        let call = Call { answer_bytes_max: PAGE_BYTES_MAX, ..Call::get(path) };
        self.call_json(&self.positioned(call)).await
    }

    /// Counts the artifacts by the groups of their statuses: those whose ids begin with `prefix`, and that match [`text`](ListQuery::text).
    ///
    /// # Errors
    /// The request was rejected, as it is by releases before 0.1.6, or the retries are exhausted.
    pub async fn status_groups(&self, prefix: Option<&str>, text: Option<&str>) -> Result<StatusGroups, Error> {
        let query =
            ListQuery { prefix: prefix.map(str::to_owned), text: text.map(str::to_owned), ..ListQuery::default() };
        self.status_groups_matching(&query).await
    }

    /// Like [`Client::status_groups`], for the prefix, the text, the attributes and the time of a query. It counts all statuses.
    ///
    /// # Errors
    /// The request was rejected, as attributes are by earlier releases, or the retries are exhausted.
    pub async fn status_groups_matching(&self, query: &ListQuery) -> Result<StatusGroups, Error> {
        let parameters =
            [("prefix", query.prefix.as_deref()), ("text", query.text.as_deref()), ("as_of", query.as_of.as_deref())];
        let mut path = with_parameters("/status-groups", &parameters);
        query.push_attributes_to(&mut path)?;
        self.call_json(&Call { answer_bytes_max: PAGE_BYTES_MAX, ..Call::get(path) }).await
    }
}

fn with_parameters(path: &str, parameters: &[(&str, Option<&str>)]) -> String {
    let mut path = path.to_owned();
    for (name, value) in parameters {
        if let Some(value) = value {
            push_query(&mut path, name, value);
        }
    }
    path
}
