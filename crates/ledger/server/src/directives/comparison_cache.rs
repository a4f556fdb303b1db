//! A cache of the differences between texts: each open page of a directive asks for the same ones again and again.

use axum::body::Bytes;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_server::http::concurrency_limits::ConcurrencyLimit;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

/// Memory for all of them. The largest comparison fits.
const BYTES_MAX: u64 = 16 << 20;

/// With this few, the library keeps one shard, whose size bounds that of an entry.
const USUAL_ENTRIES: usize = 32;

/// Comparisons that are computed at the same time. Each may hold some 200 MB.
const COMPARISONS_MAX: usize = 4;

/// The name and the digest of each text.
pub(super) type Compared = (TenantId, [(String, Digest); 2]);

/// A comparison as it is sent.
#[derive(Clone)]
pub(super) struct CachedComparison {
    pub(super) json: Bytes,
    pub(super) unified: Bytes,
}

#[derive(Clone)]
struct Weight;

impl Weighter<Compared, CachedComparison> for Weight {
    fn weight(&self, _: &Compared, cached: &CachedComparison) -> u64 {
        const FIXED: usize = 1 << 10;
        (FIXED + cached.json.len() + cached.unified.len()) as u64
    }
}

pub struct ComparisonCache {
    cache: Cache<Compared, CachedComparison, Weight>,
    /// Limits the comparisons that are being computed.
    pub(super) limit: ConcurrencyLimit,
}

impl Default for ComparisonCache {
    fn default() -> Self {
        Self {
            cache: Cache::with_weighter(USUAL_ENTRIES, BYTES_MAX, Weight),
            limit: ConcurrencyLimit::new("comparisons of texts", COMPARISONS_MAX),
        }
    }
}

impl ComparisonCache {
    /// Of several requests for one comparison, one runs `compare`, and the others wait for it.
    pub(super) async fn get<Error>(
        &self,
        texts: &Compared,
        compare: impl Future<Output = Result<CachedComparison, Error>>,
    ) -> Result<CachedComparison, Error> {
        self.cache.get_or_insert_async(texts, compare).await
    }
}
