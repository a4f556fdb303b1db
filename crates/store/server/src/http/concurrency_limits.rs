//! Limits the number of concurrent long-running requests, in total and for each tenant.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_wire::problem::Kind;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::access::Caller;
use super::error::ApiError;
use super::tally::Tally;

/// Requests that wait. Each holds a timer and its connection: some kilobytes.
const WAITS_MAX: usize = 10_000;

/// Streams of the ledger's events, and open pages of the console. Each reads by itself, so their number is the price of a write.
const EVENT_STREAMS_MAX: usize = 1_024;

/// Batches. Each may hold some megabytes.
const BATCHES_MAX: usize = 64;

/// Writes that wait for other members to say whether they know a ref.
const QUESTIONS_MAX: usize = 512;

/// Writes to the ledger. Each may hold a text of a megabyte, and waits for a majority.
const LEDGER_WRITES_MAX: usize = 1_024;

/// The part of each bound that one tenant may have: half of it, so that no tenant can keep all others out. So may its readers without a token.
const TENANT_PART: usize = 2;

/// The default of the setting.
const CONNECTIONS_MAX_DEFAULT: usize = 19_000;

/// When one of many long answers is likely to have ended.
const BOUND_RETRY: Duration = Duration::from_secs(5);

/// The limits of the kernel, and those that products share. A product keeps a limit of its own in its state.
pub struct ConcurrencyLimits {
    pub waits: ConcurrencyLimit,
    pub event_streams: ConcurrencyLimit,
    pub(crate) change_feeds: ConcurrencyLimit,
    pub batches: ConcurrencyLimit,
    pub(crate) questions: ConcurrencyLimit,
    pub ledger_writes: ConcurrencyLimit,
}

impl Default for ConcurrencyLimits {
    fn default() -> Self {
        Self::new(CONNECTIONS_MAX_DEFAULT)
    }
}

impl ConcurrencyLimits {
    /// Change feeds leave a quarter of the connections to other requests, and one tenant leaves a quarter of the feeds to other tenants.
    /// If it has readers both with and without a token, it leaves an eighth, so that neither kind can shut the other out.
    pub fn new(connections_max: usize) -> Self {
        let three_quarters = |whole: usize| whole - whole / 4;
        let feeds_max = three_quarters(connections_max);
        Self {
            change_feeds: ConcurrencyLimit {
                caller_max: three_quarters(feeds_max),
                tenant_max: feeds_max - feeds_max / 8,
                advice: ": see connections_max",
                ..ConcurrencyLimit::new("change feeds", feeds_max)
            },
            waits: ConcurrencyLimit::new("waiting requests", WAITS_MAX),
            event_streams: ConcurrencyLimit::new("event streams", EVENT_STREAMS_MAX),
            batches: ConcurrencyLimit::new("batches", BATCHES_MAX),
            questions: ConcurrencyLimit::new("requests to other members", QUESTIONS_MAX),
            ledger_writes: ConcurrencyLimit::new("writes to the ledger", LEDGER_WRITES_MAX),
        }
    }
}

/// How many of one kind there may be.
pub struct ConcurrencyLimit {
    what: &'static str,
    /// The end of a refusal.
    advice: &'static str,
    max: usize,
    pub(crate) caller_max: usize,
    /// For the callers of one tenant with and without a token together.
    tenant_max: usize,
    room: Arc<Semaphore>,
    callers: Callers,
}

/// The number of permits of each caller that holds any.
type Callers = Arc<Mutex<Tally<Caller>>>;

/// Admits one request, until it is dropped.
#[must_use]
pub struct Permit {
    caller: Caller,
    callers: Callers,
    _room: OwnedSemaphorePermit,
}

impl ConcurrencyLimit {
    /// `what` is a plural for the messages, such as "batches".
    pub fn new(what: &'static str, max: usize) -> Self {
        let room = Arc::new(Semaphore::new(max));
        Self {
            what,
            advice: "",
            max,
            caller_max: max / TENANT_PART,
            tenant_max: usize::MAX,
            room,
            callers: Arc::default(),
        }
    }

    pub(crate) fn in_use(&self) -> usize {
        self.max - self.room.available_permits()
    }

    /// A permit, unless the node or the tenant has reached its limit.
    pub fn acquire_for(&self, tenant: &TenantId) -> Result<Permit, ApiError> {
        self.acquire_as(&Caller::with_token(tenant))
    }

    /// The same for a request that may have no token.
    pub fn acquire_as(&self, caller: &Caller) -> Result<Permit, ApiError> {
        let mut callers = self.callers.lock();
        let other_kind = Caller { tenant: caller.tenant.clone(), has_token: !caller.has_token };
        let most = self.caller_max.min(self.tenant_max - callers.of(&other_kind));
        if callers.of(caller) >= most {
            let who = if caller.has_token {
                "the tenant has reached its limit of"
            } else {
                "clients without a token have reached their limit of"
            };
            let detail = format!("{who} {most} {} on this node{}", self.what, self.advice);
            return Err(ApiError::new(Kind::RateLimited, detail).retry_after(BOUND_RETRY));
        }
        let room = self.acquire()?;
        callers.add(caller, 1);
        Ok(Permit { caller: caller.clone(), callers: Arc::clone(&self.callers), _room: room })
    }

    /// A permit that counts only against the limit of the node.
    pub fn acquire(&self) -> Result<OwnedSemaphorePermit, ApiError> {
        Arc::clone(&self.room).try_acquire_owned().map_err(|_| {
            let detail = format!("this node has reached its limit of {} {}{}", self.max, self.what, self.advice);
            ApiError::new(Kind::Overloaded, detail).retry_after(BOUND_RETRY)
        })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.callers.lock().release(&self.caller, 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tenant(name: &str) -> TenantId {
        TenantId::parse(name).unwrap()
    }

    #[test]
    fn a_tenant_gets_at_most_half_of_the_permits() {
        let bound = ConcurrencyLimit::new("things", 5);
        let kind = |name: &str| bound.acquire_for(&tenant(name)).err().map(|error| error.kind());
        let mut places = vec![bound.acquire_for(&tenant("a")).unwrap(), bound.acquire_for(&tenant("a")).unwrap()];
        assert_eq!(kind("a"), Some(Kind::RateLimited));
        places.extend([bound.acquire_for(&tenant("b")).unwrap(), bound.acquire_for(&tenant("b")).unwrap()]);
        let last = bound.acquire_for(&tenant("c")).unwrap();
        assert_eq!(kind("c"), Some(Kind::Overloaded));
        assert_eq!(kind("a"), Some(Kind::RateLimited), "what the tenant itself can mend is told first");
        drop(last);
        drop(places.remove(0));
        assert_eq!((kind("a"), kind("c")), (None, None));
        drop(places);
        assert!(bound.callers.lock().is_empty());
    }

    #[test]
    fn change_feeds_leave_room_for_other_requests_and_other_tenants() {
        let limits = |connections_max| {
            let feeds = ConcurrencyLimits::new(connections_max).change_feeds;
            (feeds.max, feeds.caller_max)
        };
        assert_eq!(limits(CONNECTIONS_MAX_DEFAULT), (14_250, 10_688));
        assert_eq!(limits(90_000), (67_500, 50_625));
        assert_eq!(limits(1), (1, 1));
    }

    #[test]
    fn anonymous_readers_do_not_use_up_the_permits_of_the_tenant() {
        let bound = ConcurrencyLimit::new("things", 4);
        let anonymous = Caller { tenant: tenant("a"), has_token: false };
        let places: Vec<Permit> = std::iter::from_fn(|| bound.acquire_as(&anonymous).ok()).collect();
        assert_eq!(places.len(), 2);
        assert!(bound.acquire_for(&tenant("a")).is_ok());
    }

    #[test]
    fn a_tenant_with_anonymous_readers_cannot_take_all_feeds() {
        let feeds = ConcurrencyLimits::new(32).change_feeds;
        let callers =
            [Caller::without_token(&tenant("a")), Caller::with_token(&tenant("a")), Caller::with_token(&tenant("b"))];
        let permits = callers.map(|caller| Vec::from_iter(std::iter::from_fn(|| feeds.acquire_as(&caller).ok())));
        assert_eq!(permits.map(|permits| permits.len()), [18, 3, 3]);
    }
}
