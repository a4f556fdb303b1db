//! Which artifacts a feed is about.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::planted::{self, Bug};

/// The artifacts of one tenant whose ids begin with any of some prefixes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Filter {
    pub(super) tenant: TenantId,
    /// Prefixes of [keys](key_of).
    pub(super) prefixes: Vec<String>,
}

/// Names an artifact among those of all tenants. No tenant has a zero byte in its name, so a prefix never reaches into another tenant.
pub(super) fn key_of(tenant: &TenantId, artifact: &str) -> String {
    let tenant = if planted::has(Bug::TenantLeftOut) { "" } else { tenant.as_str() };
    [tenant, "\0", artifact].concat()
}

impl Filter {
    pub(crate) fn new(tenant: TenantId, prefixes: &[&str]) -> Self {
        let prefixes = BTreeSet::from_iter(prefixes.iter().map(|prefix| key_of(&tenant, prefix)));
        Self { tenant, prefixes: Vec::from_iter(prefixes) }
    }

    pub(super) fn matches(&self, key: &str) -> bool {
        self.prefixes.iter().any(|prefix| key.starts_with(prefix.as_str()))
    }

    /// Takes one search for each prefix, however many keys there are.
    pub(super) fn matches_any(&self, keys: &BTreeSet<Arc<str>>) -> bool {
        self.prefixes.iter().map(String::as_str).any(|prefix| {
            let first = keys.range::<str, _>((Bound::Included(prefix), Bound::Unbounded)).next();
            first.is_some_and(|key| key.starts_with(prefix))
        })
    }
}
