//! Keep-alives of the leases that workers hold, with the latest output of their builds.
//!
//! Granting and ending a lease are events. Renewals are not, as in etcd: they go to the leader's memory, so a build adds nothing to the
//! ledger while it runs. A new leader knows no renewals, and gives each lease its whole duration again.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_ledger_domain::validation::Mark;
use plimsoll_ledger_wire::peer::LeaseCall;
use tokio::time::Instant;

/// How much of the end of a build's output is kept.
pub const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// The longest duration of a lease. Entries that are idle for longer are evicted.
pub const LEASE_MAX: Duration = Duration::from_secs(600);

/// The renewals that this node has received as the leader.
#[derive(Debug, Default)]
pub struct Leases(Mutex<BTreeMap<Mark, Lease>>);

#[derive(Debug)]
struct Lease {
    renewed_at: Instant,
    output: VecDeque<u8>,
    /// The offset of the end of `output` in the whole output.
    output_end: u64,
}

impl Leases {
    /// When a lease was last renewed here.
    pub fn renewed_at(&self, attempt: Mark) -> Option<Instant> {
        self.0.lock().get(&attempt).map(|lease| lease.renewed_at)
    }

    pub fn remove(&self, attempt: Mark) {
        self.0.lock().remove(&attempt);
    }

    /// Forgets all leases, when this node no longer leads.
    pub fn clear(&self) {
        self.0.lock().clear();
    }

    /// Handles a call on the leader. Returns the output if that is asked for.
    pub(super) fn answer(&self, attempt: Mark, call: LeaseCall) -> Vec<u8> {
        let mut leases = self.0.lock();
        let LeaseCall::Renew { offset, output } = call else {
            return leases.get(&attempt).map(|lease| lease.output.clone().into()).unwrap_or_default();
        };
        let renewed_at = Instant::now();
        if !leases.contains_key(&attempt) {
            // A renewal that overtakes the end of its attempt leaves an entry behind.
            leases.retain(|_, lease| renewed_at - lease.renewed_at <= 2 * LEASE_MAX);
        }
        let lease = leases.entry(attempt).or_insert(Lease { renewed_at, output: VecDeque::new(), output_end: 0 });
        lease.renewed_at = renewed_at;
        let known = usize::try_from(lease.output_end.saturating_sub(offset)).unwrap_or(usize::MAX);
        lease.output.extend(output.get(known..).unwrap_or_default());
        lease.output.drain(..lease.output.len().saturating_sub(OUTPUT_BYTES_MAX));
        lease.output_end = lease.output_end.max(offset.saturating_add(output.len() as u64));
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::timestamp::UnixNanos;

    use super::*;

    const MARK: Mark = Mark::new(UnixNanos::new(0), &[1; 10]);

    fn renew(leases: &Leases, mark: Mark, offset: u64, output: &[u8]) {
        leases.answer(mark, LeaseCall::Renew { offset, output: output.to_vec() });
    }

    #[test]
    fn repeated_output_is_kept_once_and_only_its_end() {
        let leases = Leases::default();
        for (offset, output) in [(0, "one "), (0, "one two "), (4, "two"), (8, "three")] {
            renew(&leases, MARK, offset, output.as_bytes());
        }
        assert_eq!(leases.answer(MARK, LeaseCall::ReadOutput), b"one two three");
        renew(&leases, MARK, 13, &vec![b'.'; OUTPUT_BYTES_MAX - 2]);
        assert!(leases.answer(MARK, LeaseCall::ReadOutput).starts_with(b"ee."));
    }

    #[tokio::test(start_paused = true)]
    async fn an_abandoned_lease_is_evicted() {
        let leases = Leases::default();
        renew(&leases, MARK, 0, b"");
        assert_eq!(leases.renewed_at(MARK), Some(Instant::now()));
        tokio::time::advance(3 * LEASE_MAX).await;
        renew(&leases, Mark::new(UnixNanos::new(0), &[2; 10]), 0, b"");
        assert_eq!(leases.renewed_at(MARK), None);
    }
}
