//! Makes a node answer 429, 503 or 507.
//!
//! It builds no response. It tells the node that its rate is used up, that it is not ready, or that its disk is full, and the node's own
//! code does the rest.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use plimsoll_node::node::RunningNode;
use plimsoll_node::platform::Platform;

use crate::dev::order::Refusal;

/// The tenant of the run's own requests, which no rate limit may stop.
pub(super) const OWN_TENANT: &str = "dev-run";

/// The refusal that is in force at one node. Clones share it, so it survives a restart of the node.
#[derive(Clone, Default)]
pub(super) struct Refusals(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    refusal: Refusal,
    until: Option<Instant>,
}

impl Refusals {
    pub(super) fn set(&self, refusal: Refusal, duration: Option<Duration>) {
        let until = duration.and_then(|duration| Instant::now().checked_add(duration));
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = State { refusal, until };
    }

    pub(super) fn now(&self) -> Refusal {
        let State { refusal, until } = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if until.is_some_and(|until| until <= Instant::now()) { Refusal::Off } else { refusal }
    }

    pub(super) fn attach_to_disk(&self, platform: &mut Platform) {
        let (refusals, real) = (self.clone(), Arc::clone(&platform.free_bytes));
        platform.free_bytes = Arc::new(move || if refusals.now() == Refusal::DiskFull { Some(0) } else { real() });
    }

    pub(super) fn attach_to_api(&self, node: &RunningNode) {
        let (of_rate, of_readiness) = (self.clone(), self.clone());
        node.inject_refusals(
            Box::new(move |tenant| tenant.as_str() != OWN_TENANT && of_rate.now() == Refusal::RateLimited),
            Box::new(move || of_readiness.now() == Refusal::NotReady),
        );
    }
}
