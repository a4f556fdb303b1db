//! Which artifacts the list has, and in which order. All of it is in the address, and each link keeps the rest.

use plimsoll_domain::projection::REMOVED;
use plimsoll_wire::http::v1::StatusGroups;

use crate::form::Form;
use crate::links::{self, Url};

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Selection<'a> {
    pub(super) prefix: Option<&'a str>,
    pub(super) group: Option<&'a str>,
    /// One spelling.
    pub(super) status: Option<&'a str>,
    pub(super) search: Option<&'a str>,
    pub(super) order: Order,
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
    pub(super) fn of(query: &'a Form) -> Self {
        let named = [Order::OldestFirst, Order::Id].into_iter().find(|order| order.parameter() == query.get("order"));
        Self {
            prefix: query.get("prefix"),
            group: query.get("group"),
            status: query.get("status"),
            search: query.trimmed("search"),
            order: named.unwrap_or_default(),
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
    }

    /// Removed documents are listed only if they are asked for.
    pub(super) fn list_url(&self) -> Url {
        let except_group = self.group.or(self.status).is_none().then_some(REMOVED);
        let url = self.filters(Url::new("/projections")).with_some("except_group", except_group);
        url.with_some("text", self.search).with("order", self.order.parameter().unwrap_or("-since"))
    }

    pub(super) fn groups_url(&self) -> Url {
        Url::new("/status-groups").with_some("prefix", self.prefix).with_some("text", self.search)
    }

    fn filters(&self, url: Url) -> Url {
        url.with_some("prefix", self.prefix).with_some("group", self.group).with_some("status", self.status)
    }
}
