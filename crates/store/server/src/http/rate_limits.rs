//! Rate limits: a token bucket for each tenant, by the generic cell rate algorithm.
//!
//! Only a tenant with an API token gets a bucket, so clients cannot make them grow. Requests without a token have one bucket
//! more, so that they leave the tenant its rate. A limit is one node's: nodes do not tell each other what they have let through.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use governor::clock::Clock;
use governor::middleware::NoOpMiddleware;
use governor::state::{InMemoryState, NotKeyed};
use governor::{Quota, RateLimiter};
use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_wire::problem::Kind;
use tokio::time::{Instant, sleep_until};

use super::access::Caller;
use super::error::ApiError;

/// The rate limit of one tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// Requests a second, in the long run.
    pub per_second: NonZeroU32,
    /// Requests at once, after a rest.
    pub burst: NonZeroU32,
}

/// The runtime's clock, which a simulation drives, as the time since its start.
#[derive(Debug, Clone)]
struct RuntimeClock {
    start: Instant,
}

impl Clock for RuntimeClock {
    type Instant = Duration;

    fn now(&self) -> Duration {
        self.start.elapsed()
    }
}

type Bucket = RateLimiter<NotKeyed, InMemoryState, RuntimeClock, NoOpMiddleware<Duration>>;

/// Says whether a tenant is to be treated as if its bucket were empty.
pub type IsExhausted = Box<dyn Fn(&TenantId) -> bool + Send + Sync>;

/// How long such a tenant is told to wait.
const EXHAUSTED_WAIT: Duration = Duration::from_secs(1);

/// The buckets of all tenants.
pub struct RateLimits {
    /// That of `None` is for all requests without a token.
    buckets: Mutex<BTreeMap<Option<TenantId>, Arc<Bucket>>>,
    quota: Option<Quota>,
    clock: RuntimeClock,
    /// Set by the owner of the node, for a test.
    pub is_exhausted: OnceLock<IsExhausted>,
}

impl RateLimits {
    /// Without a `rate` there is no limit.
    pub fn new(rate: Option<Rate>) -> Self {
        let quota = rate.map(|rate| Quota::per_second(rate.per_second).allow_burst(rate.burst));
        let clock = RuntimeClock { start: Instant::now() };
        Self { buckets: Mutex::default(), quota, clock, is_exhausted: OnceLock::new() }
    }

    fn check_exhausted(&self, tenant: &TenantId) -> Result<(), Duration> {
        if self.is_exhausted.get().is_some_and(|is_exhausted| is_exhausted(tenant)) {
            return Err(EXHAUSTED_WAIT);
        }
        Ok(())
    }

    fn bucket(&self, tenant: Option<&TenantId>) -> Option<Arc<Bucket>> {
        let quota = self.quota?;
        let mut buckets = self.buckets.lock();
        let new = || Arc::new(Bucket::direct_with_clock(quota, self.clock.clone()));
        Some(Arc::clone(buckets.entry(tenant.cloned()).or_insert_with(new)))
    }

    /// Takes one request out of the caller's bucket, or says when there will be one.
    pub fn check(&self, caller: &Caller) -> Result<(), ApiError> {
        let (bucket, who) = match caller.has_token {
            true => (self.bucket(Some(&caller.tenant)), TENANT),
            false => (self.bucket(None), "clients without a token send"),
        };
        self.check_exhausted(&caller.tenant).map_err(|wait| refused(who, wait))?;
        bucket.map_or(Ok(()), |bucket| bucket.check().map_err(|until| refused(who, self.wait(&until))))
    }

    /// Takes up to `wanted` tokens from a tenant's bucket, at least one; waits up to `patience` for that one. A batch gets each slice as
    /// soon as a single request would get its token, so single requests cannot starve it.
    pub(crate) async fn take_some(
        &self,
        tenant: &TenantId,
        wanted: NonZeroU32,
        patience: Duration,
    ) -> Result<NonZeroU32, ApiError> {
        let bucket = self.bucket(Some(tenant));
        let take = |()| bucket.as_ref().map_or(Ok(wanted), |bucket| self.try_take_some(bucket, wanted));
        let deadline = Instant::now() + patience;
        loop {
            let wait = match self.check_exhausted(tenant).and_then(take) {
                Ok(taken) => return Ok(taken),
                Err(wait) => wait,
            };
            let again = Instant::now() + wait;
            if again > deadline {
                return Err(refused(TENANT, wait));
            }
            sleep_until(again).await;
        }
    }

    /// The largest slice there is, found by halving; or how long until there is one.
    fn try_take_some(&self, bucket: &Bucket, wanted: NonZeroU32) -> Result<NonZeroU32, Duration> {
        let mut slice = self.quota.map_or(wanted, |quota| wanted.min(quota.burst_size()));
        loop {
            match bucket.check_n(slice).expect("a slice is no more than the burst") {
                Ok(()) => return Ok(slice),
                Err(until) if slice == NonZeroU32::MIN => return Err(self.wait(&until)),
                Err(_) => slice = NonZeroU32::new(slice.get() / 2).unwrap_or(NonZeroU32::MIN),
            }
        }
    }

    fn wait(&self, until: &governor::NotUntil<Duration>) -> Duration {
        until.wait_time_from(self.clock.now())
    }
}

const TENANT: &str = "the tenant sends";

fn refused(who: &str, wait: Duration) -> ApiError {
    ApiError::new(Kind::RateLimited, format!("{who} more requests than the rate limit of this node allows"))
        .retry_after(wait)
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;
    use http::header;

    use super::*;

    fn tenant(name: &str) -> TenantId {
        TenantId::parse(name).unwrap()
    }

    fn limits(per_second: u32, burst: u32) -> RateLimits {
        let rate = Rate { per_second: NonZeroU32::new(per_second).unwrap(), burst: NonZeroU32::new(burst).unwrap() };
        RateLimits::new(Some(rate))
    }

    /// The seconds to wait, where a request is refused.
    fn wait(limits: &RateLimits, name: &str) -> Option<String> {
        Some(seconds(limits.check(&Caller::with_token(&tenant(name))).err()?))
    }

    fn seconds(error: ApiError) -> String {
        let response = error.into_response();
        assert_eq!(response.status(), 429);
        response.headers()[header::RETRY_AFTER].to_str().unwrap().to_owned()
    }

    async fn take_some(limits: &RateLimits, wanted: u32) -> Result<u32, ApiError> {
        let wanted = NonZeroU32::new(wanted).unwrap();
        limits.take_some(&tenant("a"), wanted, Duration::from_secs(60)).await.map(NonZeroU32::get)
    }

    #[tokio::test(start_paused = true)]
    async fn a_tenant_gets_its_burst_and_is_then_limited_to_its_rate() {
        let limits = limits(2, 4);
        for _ in 0..4 {
            assert_eq!(wait(&limits, "a"), None);
        }
        assert_eq!(wait(&limits, "a").as_deref(), Some("1"));
        assert_eq!(wait(&limits, "b"), None, "another tenant has its own");
        tokio::time::advance(Duration::from_millis(500)).await;
        assert_eq!(wait(&limits, "a"), None);
        assert_eq!(wait(&limits, "a").as_deref(), Some("1"));
    }

    #[tokio::test(start_paused = true)]
    async fn requests_without_a_token_leave_the_tenant_its_rate() {
        let limits = limits(2, 4);
        let anonymous = Caller { tenant: tenant("a"), has_token: false };
        let accepted = (0..10).filter(|_| limits.check(&anonymous).is_ok()).count();
        assert_eq!((accepted, wait(&limits, "a")), (4, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_request_is_granted_in_slices_at_the_rate() {
        let limits = limits(2, 10);
        let began = Instant::now();
        let mut left = 50;
        while left > 0 {
            let taken = take_some(&limits, left).await.unwrap();
            assert!(taken <= 10);
            left -= taken;
        }
        assert_eq!(began.elapsed().as_secs(), 20, "ten are there, forty come at two a second");
    }

    #[tokio::test(start_paused = true)]
    async fn small_requests_do_not_starve_a_large_one() {
        let limits = limits(2, 10);
        assert_eq!(take_some(&limits, 8).await.unwrap(), 8);
        let mut taken = 0;
        for _ in 0..10 {
            tokio::time::advance(Duration::from_millis(500)).await;
            let _ = wait(&limits, "a");
            taken += take_some(&limits, 1_000).await.unwrap();
        }
        assert!(taken >= 9, "{taken}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_would_wait_too_long_is_refused_at_once() {
        let limits = limits(1, 1);
        let patience = Duration::from_millis(500);
        assert_eq!(wait(&limits, "a"), None);
        let began = Instant::now();
        let refused = limits.take_some(&tenant("a"), NonZeroU32::MIN, patience).await.unwrap_err();
        assert_eq!(seconds(refused), "1");
        assert_eq!(began.elapsed(), Duration::ZERO, "it is known at once");
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_rate_there_is_no_limit() {
        let limits = RateLimits::new(None);
        for _ in 0..10_000 {
            assert_eq!(wait(&limits, "a"), None);
        }
        assert_eq!(take_some(&limits, 1_000).await.unwrap(), 1_000);
    }
}
