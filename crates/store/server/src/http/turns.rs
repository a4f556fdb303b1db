//! Bounds the memory of responses that are being built.
//!
//! A read that never has to wait is done before its thread takes the next, so the number of threads bounds those. But any number of reads
//! could wait with their data in memory: for a sync, for other members, or for their thread. So a read needs a turn to wait. If none is
//! free, it drops what it has read, and begins again in its turn.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::access::Caller;
use super::body_memory::overloaded;
use super::error::ApiError;

/// The reads of one kind that may wait. Each may hold some megabytes.
const TURNS_MAX: usize = 16;

/// The part of one tenant, and of its readers without a token.
const CALLER_TURNS_MAX: usize = TURNS_MAX / 2;

/// Longer than it takes to notice a disk that hangs, which ends the reads that have the turns.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The turns of one kind of read. Kinds wait for different things, so each has its own turns and holds up no other.
pub struct Turns {
    all: Semaphore,
    /// Callers come from the settings, so they are few.
    of_callers: Mutex<BTreeMap<Caller, Arc<Semaphore>>>,
}

impl Default for Turns {
    fn default() -> Self {
        Self { all: Semaphore::new(TURNS_MAX), of_callers: Mutex::default() }
    }
}

impl Turns {
    /// Runs a read, which may be cancelled once and begun again.
    pub async fn run<Read: Future>(&self, caller: &Caller, read: impl Fn() -> Read) -> Result<Read::Output, ApiError> {
        let own = {
            let mut first = pin!(read());
            if let Poll::Ready(output) = poll_fn(|context| Poll::Ready(first.as_mut().poll(context))).await {
                return Ok(output);
            }
            let own = self.of(caller);
            if let Ok(_own) = own.try_acquire()
                && let Ok(_turn) = self.all.try_acquire()
            {
                return Ok(first.await);
            }
            own
        };
        let turn = timeout(WAIT_MAX, async { (own.acquire().await, self.all.acquire().await) }).await;
        let _turn = turn.map_err(|_| overloaded("too many large responses are being built on this node"))?;
        Ok(read().await)
    }

    fn of(&self, caller: &Caller) -> Arc<Semaphore> {
        let mut callers = self.of_callers.lock();
        Arc::clone(callers.entry(caller.clone()).or_insert_with(|| Arc::new(Semaphore::new(CALLER_TURNS_MAX))))
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::future::join_all;
    use plimsoll_domain::id::TenantId;
    use plimsoll_wire::problem::Kind;
    use tokio::time::sleep;

    use super::*;

    const SYNC: Duration = Duration::from_millis(10);

    fn caller(tenant: &str) -> Caller {
        Caller::with_token(&TenantId::parse(tenant).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn many_reads_that_wait_all_end_and_few_hold_their_data_at_a_time() {
        for (tenants, expected) in [(&["a"][..], CALLER_TURNS_MAX), (&["a", "b", "c"], TURNS_MAX)] {
            let turns = Turns::default();
            let data = Arc::new(());
            let callers: Vec<_> = tenants.iter().copied().map(caller).collect();
            let read = || async {
                let held = Arc::clone(&data);
                sleep(SYNC).await;
                Arc::strong_count(&held) - 1
            };
            let held = join_all(callers.iter().cycle().take(400).map(|caller| turns.run(caller, read))).await;
            assert_eq!(held.into_iter().map(Result::unwrap).max(), Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_tenant_without_a_free_turn_holds_up_neither_other_tenants_nor_its_reads_that_do_not_wait() {
        let turns = Turns::default();
        let a = caller("a");
        let b = caller("b");
        let mut endless = pin!(join_all((0..CALLER_TURNS_MAX).map(|_| turns.run(&a, pending::<()>))));
        assert!(timeout(SYNC, &mut endless).await.is_err());
        turns.run(&a, || ready(())).await.unwrap();
        turns.run(&b, || sleep(SYNC)).await.unwrap();
        assert_eq!(turns.run(&a, || sleep(SYNC)).await.unwrap_err().kind(), Kind::Overloaded);
    }
}
