//! Shares a list of artifacts between the pages that show it, until the store changes.
//!
//! Reading a list scans every artifact. Without this cache, each open page would repeat that scan, even on an idle node.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_wire::http::v1::{ProjectionPage, StatusGroups};
use plimsoll_wire::problem::{Kind, Problem};
use quick_cache::sync::Cache;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use crate::throttling::{add_busy_time, with_busy_time};

const LISTS_MAX: usize = 32;

/// A list with more groups of statuses than this is not cached. Its rows and folders are already bounded.
const GROUPS_MAX: usize = 1_000;

/// One page of artifacts, with the counts above it.
pub(crate) struct List {
    pub(crate) groups: StatusGroups,
    pub(crate) page: ProjectionPage,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct ListKey {
    pub(crate) tenant: TenantId,
    /// The address of the page, with its filters.
    pub(crate) address: String,
}

#[derive(Clone)]
struct Entry {
    /// The store's sequence number before the scan began.
    sequence: u64,
    took: Duration,
    list: Arc<List>,
}

/// The task that holds the lock scans, and the others wait for its result.
type Slot = Arc<Mutex<Option<Entry>>>;

pub(crate) struct ListCache(Cache<ListKey, Slot>);

impl Default for ListCache {
    fn default() -> Self {
        Self(Cache::new(LISTS_MAX))
    }
}

impl ListCache {
    /// Returns a list that reflects every write that was durable before this call.
    /// `store_sequence` reads the store's current sequence number.
    pub(crate) async fn get_or_scan(
        &self,
        key: &ListKey,
        store_sequence: impl Fn() -> u64 + Send + 'static,
        scan: impl Future<Output = Result<List, Box<Problem>>> + Send + 'static,
    ) -> Result<Arc<List>, Box<Problem>> {
        let Ok(slot) = self.0.get_or_insert_with(key, || Ok::<_, Infallible>(Slot::default()));
        // In the page's own stream, a browser that stops reading would keep the lock from all other pages.
        let mut task = JoinSet::new();
        task.spawn(refresh(slot, store_sequence, scan));
        let Some(Ok(entry)) = task.join_next().await else {
            return Err(Problem::new(Kind::Internal, "the node cannot list the artifacts; see its log").into());
        };
        let Entry { took, list, .. } = entry?;
        // A page is throttled by what its next rendering may cost, so a cached list counts as a scan too.
        add_busy_time(took);
        Ok(list)
    }
}

async fn refresh(
    slot: Slot,
    store_sequence: impl Fn() -> u64,
    scan: impl Future<Output = Result<List, Box<Problem>>>,
) -> Result<Entry, Box<Problem>> {
    let required = store_sequence();
    let mut cached = slot.lock().await;
    if let Some(entry) = &*cached
        && entry.sequence >= required
    {
        return Ok(entry.clone());
    }
    let sequence = store_sequence();
    let (list, took) = with_busy_time(scan).await;
    let entry = Entry { sequence, took, list: Arc::new(list?) };
    let fits = entry.list.groups.items.len() <= GROUPS_MAX;
    *cached = fits.then(|| entry.clone());
    Ok(entry)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;
    use std::sync::atomic::Ordering::Relaxed;

    use futures_util::future::join_all;
    use plimsoll_wire::http::v1::StatusGroup;
    use tokio::time::{sleep, timeout};

    use super::*;

    const SCAN_TIME: Duration = Duration::from_millis(400);

    #[derive(Default, Clone)]
    struct Store {
        cache: Arc<ListCache>,
        sequence: Arc<AtomicU64>,
        scans: Arc<AtomicU64>,
        groups: usize,
    }

    fn key() -> ListKey {
        ListKey { tenant: TenantId::parse("acme").unwrap(), address: "/console/artifacts".into() }
    }

    impl Store {
        async fn scan(self) -> Result<List, Box<Problem>> {
            self.scans.fetch_add(1, Relaxed);
            let page = ProjectionPage { items: vec![], next: Some(self.sequence.load(Relaxed).to_string()) };
            sleep(SCAN_TIME).await;
            add_busy_time(SCAN_TIME);
            let group = StatusGroup { group: "draft".into(), count: 1, since: String::new(), spellings: vec![] };
            let items = vec![group; self.groups];
            Ok(List { groups: StatusGroups { items, folders: vec![], deepest_folders: vec![], complete: true }, page })
        }

        /// Returns the sequence number that the list was scanned at.
        async fn read(&self) -> u64 {
            let sequence = Arc::clone(&self.sequence);
            let list = self.cache.get_or_scan(&key(), move || sequence.load(Relaxed), self.clone().scan()).await;
            list.unwrap().page.next.as_ref().unwrap().parse().unwrap()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pages_share_one_scan_until_the_store_changes() {
        let store = Store::default();
        join_all((0..50).map(|_| store.read())).await;
        assert_eq!(store.read().await, 0);
        assert_eq!(store.scans.load(Relaxed), 1);
        store.sequence.store(1, Relaxed);
        assert_eq!(store.read().await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn pages_that_arrive_after_writes_during_a_scan_share_the_next_scan() {
        let store = Store::default();
        let write_and_read = async |sequence| {
            sleep(Duration::from_millis(10 * sequence)).await;
            store.sequence.store(sequence, Relaxed);
            store.read().await
        };
        assert_eq!(join_all((1..=4).map(write_and_read)).await, [1, 4, 4, 4]);
        assert_eq!(store.scans.load(Relaxed), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_cached_list_is_throttled_like_a_scan() {
        let store = Store::default();
        assert_eq!(with_busy_time(store.read()).await, (0, SCAN_TIME));
        assert_eq!(with_busy_time(store.read()).await, (0, SCAN_TIME));
    }

    #[tokio::test(start_paused = true)]
    async fn a_page_that_stalls_or_closes_during_its_scan_blocks_no_other() {
        for closes in [false, true] {
            let store = Store::default();
            let mut first = Box::pin(store.read());
            assert!(timeout(SCAN_TIME / 2, &mut first).await.is_err());
            if closes {
                drop(first);
            }
            assert_eq!(timeout(SCAN_TIME * 2, store.read()).await, Ok(0));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_scan_returns_its_error_instead_of_the_outdated_list() {
        let store = Store::default();
        store.read().await;
        store.sequence.store(1, Relaxed);
        let failing = async { Err(Problem::new(Kind::Internal, "the scan failed").into()) };
        assert!(store.cache.get_or_scan(&key(), || 1, failing).await.is_err());
        assert_eq!(store.read().await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_list_with_too_many_groups_is_not_cached() {
        for (groups, scans) in [(GROUPS_MAX, 1), (GROUPS_MAX + 1, 2)] {
            let store = Store { groups, ..Store::default() };
            store.read().await;
            store.read().await;
            assert_eq!(store.scans.load(Relaxed), scans);
        }
    }
}
