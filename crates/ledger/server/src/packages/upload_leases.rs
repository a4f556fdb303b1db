//! The lease to append to an upload on this node. The latest request takes it over, because an older one may hang.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::packages::UploadId;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long the previous holder may take to commit its part.
const ENDING_TIME_MAX: Duration = Duration::from_secs(5);

type Holders = BTreeMap<(TenantId, UploadId), watch::Sender<bool>>;

/// The current holder for each upload.
#[derive(Default)]
pub(crate) struct UploadLeases(Mutex<Holders>);

/// The lease of one request.
pub(crate) struct UploadLease(watch::Receiver<bool>);

impl UploadLeases {
    /// Grants a lease, and revokes the previous one.
    pub(crate) fn acquire(&self, tenant: &TenantId, upload: UploadId) -> UploadLease {
        let (holder, lease) = watch::channel(false);
        let mut holders = self.0.lock();
        holders.retain(|_, holder| !holder.is_closed());
        holders.insert((tenant.clone(), upload), holder);
        UploadLease(lease)
    }

    /// Revokes the lease, if there is one, and waits until its holder has finished.
    pub(crate) async fn end(&self, tenant: &TenantId, upload: UploadId) {
        let holder = self.0.lock().remove(&(tenant.clone(), upload));
        if let Some(holder) = holder {
            holder.send_replace(true);
            let _ = timeout(ENDING_TIME_MAX, holder.closed()).await;
        }
    }
}

impl UploadLease {
    /// Returns when the lease is revoked. It must not be called again after that.
    pub(crate) async fn lost(&mut self) {
        let _ = self.0.wait_for(|is_lost| *is_lost).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_latest_request_takes_over_the_upload_lease() {
        let (leases, tenant) = (UploadLeases::default(), TenantId::parse("acme").unwrap());
        let [one, other] = [1, 2].map(UploadId::new);
        let (mut first, mut beside) = (leases.acquire(&tenant, one), leases.acquire(&tenant, other));
        let mut second = leases.acquire(&tenant, one);
        first.lost().await;
        drop(first);
        for lease in [&mut second, &mut beside] {
            assert!(timeout(Duration::from_millis(10), lease.lost()).await.is_err());
        }
        let ending = async {
            second.lost().await;
            drop(second);
        };
        tokio::join!(leases.end(&tenant, one), ending);
    }
}
