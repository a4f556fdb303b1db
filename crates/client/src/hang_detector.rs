//! Tells a hung node from a slow request, so that a request can fail over long before its timeout.
//!
//! A late response proves nothing: it may be a long poll, or a write that waits for other disks. But a live node answers `/healthz` at
//! once. So a node counts as hung only if that probe is silent too, while another endpoint is ready. If all endpoints are silent, the
//! fault is probably on the client's side, and the request keeps its whole timeout.

use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use http::StatusCode;
use plimsoll_domain::back_off::BackOff;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::endpoint_choice::{ENDPOINTS_MAX, EndpointIndex};
use crate::endpoint_pool::{EndpointPool, PROBE_TIMEOUT_MAX, ask};
use crate::error::Cause;

/// How long a request waits before its node is probed. The probe gets as long again, plus its round trips.
const PATIENCE: Duration = Duration::from_millis(500);

/// The pause between probes doubles up to this, so that a long poll costs few of them.
const PROBE_PAUSE_MAX: Duration = Duration::from_secs(4);

/// A probe may need a new connection: TCP, up to two round trips for TLS, and the request.
const PROBE_ROUND_TRIPS: u32 = 4;

/// The round trip that is assumed for an endpoint that has not been measured.
const ROUND_TRIP_DEFAULT: Duration = Duration::from_millis(100);

/// The latest check of each endpoint. Its lock is held during a check, so that concurrent requests share one probe.
#[derive(Default)]
pub(crate) struct HangDetector {
    checks: [Mutex<Option<Check>>; ENDPOINTS_MAX],
}

#[derive(Clone, Copy)]
struct Check {
    ended_at: Instant,
    is_hung: bool,
}

impl HangDetector {
    /// Waits for a request, and abandons it with a timeout if its node hangs. The request must be safe to repeat at another node.
    pub(crate) async fn unless_hung<T>(
        &self,
        pool: &EndpointPool,
        at: EndpointIndex,
        request: impl Future<Output = Result<T, Cause>>,
    ) -> Result<T, Cause> {
        if pool.len() == 1 {
            return request.await;
        }
        let began = Instant::now();
        match select(pin!(request), self.until_hung(pool, at).boxed()).await {
            Either::Left((result, _)) => result,
            Either::Right(_) => Err(Cause::Timeout { after: Duration::from_secs(began.elapsed().as_secs().max(1)) }),
        }
    }

    async fn until_hung(&self, pool: &EndpointPool, at: EndpointIndex) {
        let mut pauses = BackOff::new(PATIENCE, PROBE_PAUSE_MAX);
        loop {
            sleep(pauses.failed()).await;
            if self.is_hung(pool, at).await {
                return;
            }
        }
    }

    async fn is_hung(&self, pool: &EndpointPool, at: EndpointIndex) -> bool {
        let mut latest = self.checks[at.place()].lock().await;
        if let Some(check) = *latest
            && check.ended_at.elapsed() < PATIENCE
        {
            return check.is_hung;
        }
        let is_hung = timeout(PROBE_TIMEOUT_MAX, is_silent_alone(pool, at)).await.unwrap_or(false);
        *latest = Some(Check { ended_at: Instant::now(), is_hung });
        is_hung
    }
}

/// Whether an endpoint leaves a probe unanswered while another one is ready. A refused connection is an answer: a node that shuts down
/// still finishes its requests.
async fn is_silent_alone(pool: &EndpointPool, at: EndpointIndex) -> bool {
    let round_trip = pool.round_trip(at).unwrap_or(ROUND_TRIP_DEFAULT);
    let patience = PATIENCE + round_trip * PROBE_ROUND_TRIPS;
    let deadline = Instant::now() + patience;
    let probe = pin!(ask(pool.transport(at), "/healthz"));
    let alternative = pin!(async {
        // A live node usually answers before this, and then the others get no probe.
        sleep(patience / 2).await;
        until_another_is_ready(pool, at).await;
        sleep_until(deadline).await;
    });
    matches!(select(probe, alternative).await, Either::Right(_))
}

async fn until_another_is_ready(pool: &EndpointPool, except: EndpointIndex) {
    let mut probes = FuturesUnordered::new();
    for other in pool.endpoints() {
        if other != except {
            probes.push(ask(pool.transport(other), "/readyz"));
        }
    }
    while let Some(result) = probes.next().await {
        if matches!(result, Ok(StatusCode::OK)) {
            return;
        }
    }
    pending::<()>().await;
}
