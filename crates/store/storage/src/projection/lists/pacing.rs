//! Bounds the share of the node that scans and the building of indexes get.
//!
//! They work in steps of about a millisecond, and only one step runs at a time. Tenants take turns, however many requests each has.
//!
//! It also bounds the reads that wait with data in memory. Any number may wait without data, so none is refused because another is slow.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use plimsoll_domain::id::TenantId;
use tokio::sync::{Mutex, OwnedMutexGuard, OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::JoinSet;

use crate::error::{ReadError, StoreFailure};

/// The most pages whose rows are being read. Each may hold some megabytes.
const PAGES_MAX: usize = 16;

/// The most scans that have begun, in all and of one tenant. Each may hold a page, or the texts that it counts.
const SCANS_MAX: usize = 8;
const TENANT_SCANS_MAX: usize = SCANS_MAX / 2;

pub(super) struct Pacer {
    pages: Semaphore,
    of_node: Share,
    of_tenants: parking_lot::Mutex<BTreeMap<TenantId, Share>>,
}

#[derive(Clone)]
struct Share {
    step: Arc<Mutex<()>>,
    scans: Arc<Semaphore>,
}

/// The right to take one step.
pub(super) struct Turn {
    _of_node: OwnedMutexGuard<()>,
    _of_tenant: OwnedMutexGuard<()>,
}

impl Share {
    fn of_scans(scans: usize) -> Self {
        Self { step: Arc::default(), scans: Arc::new(Semaphore::new(scans)) }
    }
}

impl Pacer {
    pub(super) fn new() -> Self {
        let of_tenants = parking_lot::Mutex::default();
        Self { pages: Semaphore::new(PAGES_MAX), of_node: Share::of_scans(SCANS_MAX), of_tenants }
    }

    /// The right to read the rows of a page, if it is free now.
    pub(super) fn try_admit_page(&self) -> Option<SemaphorePermit<'_>> {
        self.pages.try_acquire().ok()
    }

    pub(super) async fn admit_page(&self) -> SemaphorePermit<'_> {
        self.pages.acquire().await.expect("it is never closed")
    }

    /// The right to begin a scan.
    pub(super) async fn admit_scan(&self, tenant: &TenantId) -> [OwnedSemaphorePermit; 2] {
        let of_tenant = self.share_of(tenant).scans.acquire_owned().await;
        let of_node = Arc::clone(&self.of_node.scans).acquire_owned().await;
        [of_tenant, of_node].map(|permit| permit.expect("it is never closed"))
    }

    /// The caller must have dropped its previous turn.
    pub(super) async fn turn(&self, tenant: &TenantId) -> Turn {
        let _of_tenant = self.share_of(tenant).step.lock_owned().await;
        let _of_node = Arc::clone(&self.of_node.step).lock_owned().await;
        // The node's other tasks come first, even if it has only one thread.
        tokio::task::yield_now().await;
        Turn { _of_node, _of_tenant }
    }

    fn share_of(&self, tenant: &TenantId) -> Share {
        self.of_tenants.lock().entry(tenant.clone()).or_insert_with(|| Share::of_scans(TENANT_SCANS_MAX)).clone()
    }
}

/// Runs a read. If that has to wait, it continues in a task of its own, which ends when the caller stops waiting.
///
/// A caller may be a part of a stream, and is then not polled while its client does not read. It must not keep a turn or an index locked.
pub(super) async fn detached<Answer: Send + 'static>(
    read: impl Future<Output = Result<Answer, ReadError>> + Send + 'static,
) -> Result<Answer, ReadError> {
    let mut read = Box::pin(read);
    if let Poll::Ready(answer) = poll_fn(|context| Poll::Ready(read.as_mut().poll(context))).await {
        return answer;
    }
    match JoinSet::from_iter([read]).join_next().await {
        Some(Ok(answer)) => answer,
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        _ => Err(ReadError::Failed(StoreFailure::Closed)),
    }
}
