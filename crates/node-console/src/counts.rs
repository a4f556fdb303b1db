//! Counts a tenant's artifacts once for all its open home pages.
//!
//! A count reads every artifact. As a part of each rendering, it would use up the page's share of time, and hold back all other updates.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use plimsoll_domain::id::TenantId;
use plimsoll_wire::http::v1::StatusGroups;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::api::{Api, Read};
use crate::links::Url;
use crate::throttling::{Run, with_busy_time};

const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The counts of the tenants that have an open home page.
#[derive(Default)]
pub(crate) struct Counts(Mutex<BTreeMap<TenantId, Weak<Counter>>>);

#[derive(Default)]
struct Counter {
    latest: watch::Sender<Count>,
    /// Each open page has a task, and the one that holds this lock counts. So the counts never depend on the token of a closed page.
    turn: tokio::sync::Mutex<Option<Run>>,
}

#[derive(Clone, Default, PartialEq)]
enum Count {
    #[default]
    Pending,
    Done(Arc<StatusGroups>),
    Failed,
}

/// Keeps the counts of a tenant current until it is dropped.
pub(crate) struct Subscription {
    latest: watch::Receiver<Count>,
    _task: JoinSet<()>,
}

impl Counts {
    /// The shared counts of the visitor's tenant. If there are none, the visitor counts, and gets the error if that fails too.
    pub(crate) async fn read(&self, api: &Api) -> Read<Arc<StatusGroups>> {
        match self.shared(api).await {
            Some(Count::Done(groups)) => Ok(groups),
            _ => count(api).await,
        }
    }

    async fn shared(&self, api: &Api) -> Option<Count> {
        let tenant = api.caller().ok()?.tenant;
        let mut latest = self.counters().get(&tenant)?.upgrade()?.latest.subscribe();
        let count = latest.wait_for(|count| *count != Count::Pending).await.ok()?;
        Some(count.clone())
    }

    pub(crate) fn subscribe(&self, api: &Api, tenant: &TenantId) -> Subscription {
        let mut counters = self.counters();
        let counter = counters.get(tenant).and_then(Weak::upgrade).unwrap_or_default();
        counters.insert(tenant.clone(), Arc::downgrade(&counter));
        drop(counters);
        let latest = counter.latest.subscribe();
        // In the page's own stream, the counting would stop for everyone when that browser stops reading.
        let mut task = JoinSet::new();
        task.spawn(counter.run(api.clone(), tenant.clone()));
        Subscription { latest, _task: task }
    }

    fn counters(&self) -> MutexGuard<'_, BTreeMap<TenantId, Weak<Counter>>> {
        let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        counters.retain(|_, counter| counter.strong_count() > 0);
        counters
    }
}

impl Subscription {
    pub(crate) fn mark_unchanged(&mut self) {
        self.latest.mark_unchanged();
    }

    pub(crate) async fn changed(&mut self) -> Result<(), watch::error::RecvError> {
        self.latest.changed().await
    }
}

impl Counter {
    async fn run(self: Arc<Self>, api: Api, tenant: TenantId) {
        loop {
            let mut turn = self.turn.lock().await;
            // A panic is a failure like any other: pages must not keep the old counts.
            drop(AssertUnwindSafe(self.count_until_failure(&api, &tenant, &mut turn)).catch_unwind().await);
            self.publish(Count::Failed);
            drop(turn);
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn count_until_failure(&self, api: &Api, tenant: &TenantId, last: &mut Option<Run>) {
        let projections = &api.console.app.projections;
        let mut progress = projections.watch_progress();
        let tenants = || u32::try_from(api.console.counts.counters().len()).unwrap_or(u32::MAX);
        loop {
            if let Some(last) = *last {
                last.throttle(tenants, || projections.position().sequence).await;
            }
            progress.mark_unchanged();
            let begun = Instant::now();
            let writes = projections.position().sequence;
            let (Ok(groups), took) = with_busy_time(count(api)).await else { return };
            *last = Some(Run::after(*last, begun, took, writes));
            // A reload of the settings can give a token to another tenant.
            if !api.caller().is_ok_and(|caller| caller.tenant == *tenant) {
                return;
            }
            self.publish(Count::Done(groups));
            if progress.changed().await.is_err() {
                return;
            }
        }
    }

    fn publish(&self, count: Count) {
        if *self.latest.borrow() != count {
            self.latest.send_replace(count);
        }
    }
}

async fn count(api: &Api) -> Read<Arc<StatusGroups>> {
    api.get(Url::new("/status-groups")).await.map(Arc::new)
}
