//! Joins the parts of uploads. With gigabytes that takes longer than a client, or a proxy, may wait: so it runs in a task, and a retry gets
//! its result.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::{Blob, UploadId};
use plimsoll_server::http::error::ApiError;
use tokio::time::Instant;

/// The maximum number of results that wait for a retry.
const JOINS_MAX: usize = 1_000;

/// How long joined bytes wait for the next request. No file names them, so they are removed as strays after two hours.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);

/// All bytes of an upload as one.
#[derive(Clone, Copy)]
pub(crate) struct Joined {
    pub(crate) blob: Blob,
    /// The event since which they are kept.
    pub(crate) kept_since: Sequence,
    /// Whether they were stored beside the parts: one part alone is the whole.
    pub(crate) is_stored_apart: bool,
    pub(crate) finished_at: Instant,
}

/// An upload, and how many bytes it had.
pub(crate) type Name = (TenantId, UploadId, u64);

type Joining = Shared<BoxFuture<'static, Result<Joined, ApiError>>>;

/// The running and recently finished joins.
#[derive(Default)]
pub(crate) struct UploadJoins(Mutex<BTreeMap<Name, (Joining, Instant)>>);

impl UploadJoins {
    /// Waits for the join of an upload, which is begun if it was not, or if it has failed.
    pub(crate) async fn join(
        &self,
        name: Name,
        work: impl Future<Output = Result<Joined, ApiError>> + Send + 'static,
    ) -> Result<Joined, ApiError> {
        let joining = {
            let mut all = self.0.lock();
            let is_full = all.len() >= JOINS_MAX;
            all.retain(|_, (joining, begun)| match joining.clone().now_or_never() {
                None => true,
                Some(joined) => joined.is_ok() && !is_full && begun.elapsed() < REMEMBERED_FOR,
            });
            let begin = || {
                let task = tokio::spawn(work);
                let joining = async move { task.await.unwrap_or_else(|_| Err(ApiError::stopping())) };
                (joining.boxed().shared(), Instant::now())
            };
            all.entry(name).or_insert_with(begin).0.clone()
        };
        joining.await
    }

    /// Forgets the join of an upload that has ended. Returns what it has stored beside the parts.
    pub(crate) fn forget(&self, tenant: &TenantId, upload: UploadId) -> Option<Blob> {
        let mut joined = None;
        self.0.lock().retain(|(of, id, _), (joining, _)| {
            let is_other = of != tenant || *id != upload;
            if !is_other
                && let Some(Ok(whole)) = joining.clone().now_or_never()
                && whole.is_stored_apart
            {
                joined = Some(whole.blob);
            }
            is_other
        });
        joined
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use plimsoll_domain::digest::Digest;
    use plimsoll_ledger_domain::packages::Sha256;
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test]
    async fn a_join_outlives_its_cancelled_request_and_the_next_request_gets_the_result() {
        let (joins, begun) = (UploadJoins::default(), Arc::new(AtomicUsize::new(0)));
        let name = (TenantId::parse("acme").unwrap(), UploadId::new(1), 1);
        let blob = Blob { digest: Digest::of(b"x"), sha256: Sha256::new([1; 32]), size: 1 };
        let join = |outcome: Result<Joined, ApiError>| {
            let begun = Arc::clone(&begun);
            joins.join(name.clone(), async move {
                begun.fetch_add(1, Ordering::Relaxed);
                sleep(Duration::from_millis(50)).await;
                outcome
            })
        };
        assert!(join(Err(ApiError::stopping())).await.is_err());
        let joined = Joined { blob, kept_since: Sequence::new(7), is_stored_apart: true, finished_at: Instant::now() };
        assert!(timeout(Duration::from_millis(1), join(Ok(joined))).await.is_err());
        assert_eq!(join(Err(ApiError::stopping())).await.unwrap().kept_since, joined.kept_since);
        assert_eq!(begun.load(Ordering::Relaxed), 2, "one that failed, and one for both that asked after it");
        assert_eq!(joins.forget(&name.0, name.1), Some(blob));
        assert!(join(Err(ApiError::stopping())).await.is_err());
    }
}
