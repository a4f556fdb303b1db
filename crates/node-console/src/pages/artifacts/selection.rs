//! Which artifacts the list has, in which order, and with which columns. All of it is in the address, and each link keeps the rest.

use plimsoll_domain::projection::{AttributeName, REMOVED};
use plimsoll_wire::http::v1::StatusGroups;

use crate::form::Form;
use crate::links::{self, Url};

/// More columns of attributes leave no room for the title.
pub(super) const COLUMNS_MAX: usize = 6;

/// In `show`, commas separate the names. This stands for a comma within one, since no name contains it.
const COMMA_IN_NAME: &str = "=";

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Selection<'a> {
    pub(super) prefix: Option<&'a str>,
    pub(super) group: Option<&'a str>,
    /// One spelling.
    pub(super) status: Option<&'a str>,
    pub(super) search: Option<&'a str>,
    /// Each is `NAME=VALUE`.
    pub(super) attributes: &'a [String],
    pub(super) order: Order,
    /// The names of the attributes that have a column.
    pub(super) columns: &'a [String],
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Order {
    #[default]
    NewestFirst,
    OldestFirst,
    Id,
}

impl Order {
    /// Its name in an address. The default has none.
    pub(super) const fn parameter(self) -> Option<&'static str> {
        match self {
            Self::NewestFirst => None,
            Self::OldestFirst => Some("since"),
            Self::Id => Some("id"),
        }
    }
}

impl<'a> Selection<'a> {
    pub(super) fn of(query: &'a Form, columns: &'a [String]) -> Self {
        let named = [Order::OldestFirst, Order::Id].into_iter().find(|order| order.parameter() == query.get("order"));
        Self {
            prefix: query.get("prefix"),
            group: query.get("group"),
            status: query.get("status"),
            search: query.trimmed("search"),
            attributes: query.all("attribute"),
            order: named.unwrap_or_default(),
            columns,
        }
    }

    /// If there are too many artifacts to count, the API can only order them by id.
    pub(super) const fn with_supported_order(self, groups: &StatusGroups) -> Self {
        if groups.complete { self } else { Self { order: Order::Id, ..self } }
    }

    pub(super) fn link(&self) -> Url {
        self.filters(Url::new(links::ARTIFACTS))
            .with_some("search", self.search)
            .with_some("order", self.order.parameter())
            .with_some("show", self.show())
    }

    /// The link to this list with one more filter by an attribute.
    pub(super) fn link_with(&self, filter: &str) -> Url {
        let is_new = self.attributes.iter().all(|other| other != filter);
        self.link().with_some("attribute", is_new.then_some(filter))
    }

    /// The columns, as an address has them.
    pub(super) fn show(&self) -> Option<String> {
        let names: Vec<String> = self.columns.iter().map(|name| name.replace(',', COMMA_IN_NAME)).collect();
        (!names.is_empty()).then(|| names.join(","))
    }

    pub(super) fn is_filtered(&self) -> bool {
        self.prefix.or(self.group).or(self.status).or(self.search).is_some() || !self.attributes.is_empty()
    }

    /// Removed documents are listed only if they are asked for.
    pub(super) fn list_url(&self) -> Url {
        let except_group = self.group.or(self.status).is_none().then_some(REMOVED);
        let url = self.filters(Url::new("/projections")).with_some("except_group", except_group);
        url.with_some("text", self.search).with("order", self.order.parameter().unwrap_or("-since"))
    }

    pub(super) fn groups_url(&self) -> Url {
        Url::new("/status-groups")
            .with_some("prefix", self.prefix)
            .with_some("text", self.search)
            .with_each("attribute", self.attributes)
    }

    fn filters(&self, url: Url) -> Url {
        url.with_some("prefix", self.prefix)
            .with_some("group", self.group)
            .with_some("status", self.status)
            .with_each("attribute", self.attributes)
    }
}

/// The names in `show=owner,priority`, each once.
pub(super) fn columns(query: &Form) -> Vec<String> {
    let mut columns = Vec::new();
    for written in query.all("show").iter().flat_map(|names| names.split(',')) {
        let name = written.replace(COMMA_IN_NAME, ",");
        if AttributeName::parse(&name).is_ok() && !columns.contains(&name) && columns.len() < COLUMNS_MAX {
            columns.push(name);
        }
    }
    columns
}
