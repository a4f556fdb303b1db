//! Reservations against a tenant's file quota, for bytes that the ledger does not count yet: those that a request announces or sends, and
//! for three hours those of refused files.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use tokio::time::Instant;

/// How long bytes of refused files count. They are removed from the disks of nodes in about this time, from a bucket within two days, and from
/// both after a week where the ledger was recovered: see `plimsoll_ledger_cluster::blobs`.
const REFUSED_COUNT_FOR: Duration = Duration::from_secs(3 * 3_600);

/// The reservations of all tenants on this node.
#[derive(Default)]
pub(crate) struct FileQuota(Mutex<Reservations>);

#[derive(Default)]
struct Reservations {
    last: u64,
    all: BTreeMap<u64, Reserved>,
}

#[derive(Clone)]
struct Reserved {
    tenant: TenantId,
    /// The number of the request. Of two that would exceed the quota together, the first one gets the room.
    request: u64,
    bytes: u64,
    /// The digest, if it is known. Equal files count once.
    digest: Option<Digest>,
    /// Whether they are on the disk, or soon will be.
    is_stored: bool,
    /// Set after the end of the request.
    until: Option<Instant>,
}

impl Reservations {
    fn remove_expired(&mut self) {
        let now = Instant::now();
        self.all.retain(|_, reserved| reserved.until.is_none_or(|until| until > now));
    }

    fn insert(&mut self, reserved: Reserved) -> u64 {
        // Without a quota, `fits` is never called.
        self.remove_expired();
        self.last += 1;
        self.all.insert(self.last, reserved);
        self.last
    }

    /// The bytes of a tenant's requests up to `request`, by digest. Equal files count once; `None` has the sum of the unknown ones.
    fn sums(&self, tenant: &TenantId, request: u64) -> BTreeMap<Option<Digest>, u64> {
        let mut sums = BTreeMap::new();
        for reserved in self.all.values().filter(|other| other.tenant == *tenant && other.request <= request) {
            let sum = sums.entry(reserved.digest).or_insert(0_u64);
            *sum =
                if reserved.digest.is_some() { reserved.bytes.max(*sum) } else { sum.saturating_add(reserved.bytes) };
        }
        sums
    }

    /// Asserts all invariants.
    fn check(&self) {
        let (mut owners, mut parts) = (BTreeMap::new(), BTreeMap::<_, Vec<u64>>::new());
        for (number, Reserved { tenant, request, bytes, is_stored, until, .. }) in &self.all {
            assert!((*request..=self.last).contains(number), "reservation {number} follows its request {request}");
            assert_eq!(*owners.entry(request).or_insert(tenant), tenant, "request {request} has one tenant");
            assert!(*is_stored || until.is_none(), "reservation {number} outlives its request only if it is stored");
            parts.entry(tenant).or_default().push(*bytes);
        }
        for (tenant, parts) in parts {
            let sum = self.sums(tenant, self.last).into_values().fold(0, u64::saturating_add);
            assert!(parts.iter().all(|part| *part <= sum), "the sum {sum} of {tenant} covers each reservation");
            assert!(
                sum <= parts.into_iter().fold(0, u64::saturating_add),
                "the sum {sum} of {tenant} counts nothing twice"
            );
        }
    }
}

impl FileQuota {
    /// The only access to the reservations. Debug builds check them after each step.
    fn update<T>(&self, step: impl FnOnce(&mut Reservations) -> T) -> T {
        let mut reservations = self.0.lock();
        let result = step(&mut reservations);
        // Reservations are dropped while a panic unwinds, and a second panic would abort.
        if cfg!(debug_assertions) && !std::thread::panicking() {
            reservations.check();
        }
        result
    }

    /// Makes an empty reservation for a new request.
    pub(crate) fn begin(self: &Arc<Self>, tenant: &TenantId, digest: Option<Digest>) -> Reservation {
        let number = self.update(|reservations| {
            let (tenant, request) = (tenant.clone(), reservations.last + 1);
            reservations.insert(Reserved { tenant, request, bytes: 0, digest, is_stored: false, until: None })
        });
        Reservation { quota: Arc::clone(self), number }
    }
}

/// Bytes reserved by a request. Dropping it releases them, unless they were stored.
pub(crate) struct Reservation {
    quota: Arc<FileQuota>,
    number: u64,
}

impl Reservation {
    fn change(&self, change: impl FnOnce(&mut Reserved)) {
        self.quota.update(|reservations| reservations.all.get_mut(&self.number).map(change));
    }

    /// Counts more bytes.
    pub(crate) fn add(&self, bytes: u64) {
        self.change(|reserved| reserved.bytes = reserved.bytes.saturating_add(bytes));
    }

    /// Moves some of the bytes into a reservation of their own.
    pub(crate) fn split(&self, bytes: u64) -> Self {
        let number = self.quota.update(|reservations| {
            let whole = reservations.all.get_mut(&self.number).expect("it is there until this is dropped");
            let bytes = bytes.min(whole.bytes);
            whole.bytes -= bytes;
            let part = Reserved { bytes, ..whole.clone() };
            reservations.insert(part)
        });
        Self { quota: Arc::clone(&self.quota), number }
    }

    /// They are about to be stored: from now on they count until they are removed, also if the client goes away.
    pub(crate) fn mark_stored(&self) {
        self.change(|reserved| reserved.is_stored = true);
    }

    /// They are stored, and have this digest.
    pub(crate) fn set_digest(&self, digest: Digest) {
        self.change(|reserved| reserved.digest = Some(digest));
    }

    /// Releases the bytes: they could not be stored, or the ledger counts them now.
    pub(crate) fn end(self) {
        self.change(|reserved| reserved.is_stored = false);
    }

    /// Whether the tenant has room for them.
    pub(crate) fn fits(&self, ledger: &Ledger, bytes_max: u64) -> Result<bool, LedgerError> {
        // In this order: bytes that are named meanwhile count once or not at all, never twice.
        let (tenant, reserved) = self.with_earlier();
        let mut sum = ledger.stored(&tenant)?.bytes;
        for (digest, bytes) in reserved {
            let is_named = digest.map(|digest| ledger.blob(&tenant, &digest)).transpose()?.flatten().is_some();
            sum = sum.saturating_add(if is_named { 0 } else { bytes });
        }
        Ok(sum <= bytes_max)
    }

    /// The tenant, and the sums of this request and its earlier ones.
    fn with_earlier(&self) -> (TenantId, BTreeMap<Option<Digest>, u64>) {
        self.quota.update(|reservations| {
            reservations.remove_expired();
            let own = &reservations.all[&self.number];
            (own.tenant.clone(), reservations.sums(&own.tenant, own.request))
        })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.quota.update(|reservations| match reservations.all.get_mut(&self.number) {
            Some(reserved) if reserved.is_stored => reserved.until = Some(Instant::now() + REFUSED_COUNT_FOR),
            _ => drop(reservations.all.remove(&self.number)),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(reservation: &Reservation) -> u64 {
        reservation.with_earlier().1.values().sum()
    }

    #[tokio::test(start_paused = true)]
    async fn refused_bytes_count_until_they_are_removed_and_equal_ones_once() {
        let (quota, tenant) = (Arc::new(FileQuota::default()), TenantId::parse("acme").unwrap());
        let refuse = || {
            let refused = quota.begin(&tenant, None);
            refused.add(7);
            refused.mark_stored();
            refused.set_digest(Digest::of(b"refused"));
        };
        refuse();
        refuse();
        let broken = quota.begin(&tenant, None);
        broken.add(100);
        drop(broken);
        let other = quota.begin(&TenantId::parse("other").unwrap(), None);
        other.add(1_000);
        let next = quota.begin(&tenant, None);
        next.add(1);
        assert_eq!(counted(&next), 8);
        tokio::time::advance(REFUSED_COUNT_FOR).await;
        assert_eq!(counted(&next), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn refused_bytes_are_forgotten_where_there_is_no_quota() {
        let (quota, tenant) = (Arc::new(FileQuota::default()), TenantId::parse("acme").unwrap());
        for _ in 0..3 {
            quota.begin(&tenant, None).mark_stored();
            tokio::time::advance(REFUSED_COUNT_FOR).await;
        }
        assert_eq!(quota.update(|reservations| reservations.all.len()), 1);
    }

    #[test]
    #[cfg(debug_assertions)]
    fn a_step_that_breaks_an_invariant_panics() {
        let panics = |change: fn(&mut Reserved)| {
            let quota = Arc::new(FileQuota::default());
            let whole = quota.begin(&TenantId::parse("acme").unwrap(), None);
            std::panic::catch_unwind(std::panic::AssertUnwindSafe(move || whole.split(0).change(change))).is_err()
        };
        assert!(!panics(|part| part.bytes = u64::MAX));
        assert!(panics(|part| part.tenant = TenantId::parse("other").unwrap()));
        assert!(panics(|part| part.request = 3));
        assert!(panics(|part| part.until = Some(Instant::now())));
    }

    #[test]
    fn the_first_of_two_requests_gets_the_room_and_parts_count_once() {
        let (quota, tenant) = (Arc::new(FileQuota::default()), TenantId::parse("acme").unwrap());
        let [first, second] = [10, 20].map(|bytes| {
            let request = quota.begin(&tenant, None);
            request.add(bytes);
            request
        });
        assert_eq!((counted(&first), counted(&second)), (10, 30));
        let part = first.split(4);
        assert_eq!((counted(&first), counted(&second)), (10, 30));
        // The ledger counts it from now on.
        part.mark_stored();
        part.end();
        assert_eq!((counted(&first), counted(&second)), (6, 26));
    }
}
