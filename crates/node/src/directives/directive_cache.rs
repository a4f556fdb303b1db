//! A cache of directives as JSON: most are read far more often than they are written.

use axum::body::Bytes;
use http::HeaderValue;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::directives::DirectiveId;
use plimsoll_store::ledger::AsOf;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

/// Memory for all of them.
const BYTES_MAX: u64 = 8 << 20;

/// A longer one is not kept: it would take the place of many.
const JSON_BYTES_MAX: usize = 64 << 10;

/// A directive as it is sent.
#[derive(Clone)]
pub(super) struct CachedDirective {
    pub(super) json: Bytes,
    pub(super) entity_tag: HeaderValue,
}

type Name = (TenantId, DirectiveId);

#[derive(Clone)]
struct Weight;

/// About what an entry occupies.
impl Weighter<Name, (AsOf, CachedDirective)> for Weight {
    fn weight(&self, (tenant, id): &Name, (_, cached): &(AsOf, CachedDirective)) -> u64 {
        const FIXED: usize = 300;
        (FIXED + tenant.as_str().len() + id.as_str().len() + cached.json.len()) as u64
    }
}

/// Recently read directives, bounded by size.
pub(crate) struct DirectiveCache(Cache<Name, (AsOf, CachedDirective), Weight>);

impl Default for DirectiveCache {
    fn default() -> Self {
        const USUAL_BYTES: u64 = 1 << 10;
        Self(Cache::with_weighter((BYTES_MAX / USUAL_BYTES) as usize, BYTES_MAX, Weight))
    }
}

impl DirectiveCache {
    /// The cached directive, if it has not changed since.
    pub(super) fn get(&self, name: &Name, as_of: AsOf) -> Option<CachedDirective> {
        self.0.get(name).filter(|(kept, _)| *kept == as_of).map(|(_, cached)| cached)
    }

    pub(super) fn keep(&self, name: Name, as_of: AsOf, cached: &CachedDirective) {
        if cached.json.len() <= JSON_BYTES_MAX {
            self.0.insert(name, (as_of, cached.clone()));
        }
    }
}
