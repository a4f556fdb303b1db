//! Keeps an open page current: its own address is a stream of server-sent events, each with the whole page.
//!
//! The stream waits for the same signals as the feeds `/projections/changes` and `/events`, and for fetches. Then it renders the page
//! again, and sends it if it differs. So a browser gets one event for a thousand posts, and the node decides how much time open pages take.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use futures_util::future::OptionFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt as _, stream};
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::status::Contacts;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::consensus::{Consensus, Progress as LedgerProgress};
use plimsoll_server::http::app::stopped;
use plimsoll_server::http::concurrency_limits::Permit;
use plimsoll_server::http::response::event_stream;
use plimsoll_server::http::scopes::Need;
use plimsoll_storage::Progress;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::histories::Signal;
use crate::throttling::{PAUSE_MIN, Run, with_busy_time};
use crate::view::View;
use crate::visit::Visit;

/// The script takes a node for gone if it misses two heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(3);

/// No feed tells of members and their lag, so each page is rendered at least this often, and that of the cluster more often.
const REFRESH: Duration = Duration::from_secs(5);
const CLUSTER_REFRESH: Duration = Duration::from_secs(1);

/// The stream of a page. A visitor who has to sign in, now or when the token ends, gets the form, and the end.
pub(crate) async fn follow(visit: Visit) -> Response {
    let (app, visit) = (visit.api.console.app.clone(), Arc::new(visit));
    let admitted =
        visit.admit().and_then(|caller| Ok((app.requests.limits.event_streams.acquire_as(&caller)?, caller)));
    let follower = match admitted {
        Ok((permit, caller)) => Follower::new(Arc::clone(&visit), &caller.tenant, permit),
        // A script cannot see the status of a stream that fails.
        Err(error) if matches!(error.problem.status, 429 | 503) => {
            return event_stream("event: busy\ndata:\n\n".into());
        }
        Err(_) => return event_stream(last_page(visit).await.into()),
    };
    let pages = stream::unfold(follower, async |mut follower| Some((follower.next_page().await, follower)));
    let heartbeats = stream::repeat(()).then(async |()| {
        sleep(HEARTBEAT).await;
        "event: heartbeat\ndata:\n\n".to_owned()
    });
    let mut stopping = app.stopping.clone();
    let revoked = visit.api.console.sessions.revoked(&visit.api.headers, Need::READ_PROJECTIONS);
    let events = stream::select(pages, heartbeats).take_until(revoked).chain(stream::once(last_page(visit)));
    let events = events.take_until(async move { stopped(&mut stopping).await });
    event_stream(Body::from_stream(events.map(Ok::<_, Infallible>)))
}

/// If the token has only moved to another tenant, the stream stops without `end`, so that the browser opens a new one.
async fn last_page(visit: Arc<Visit>) -> String {
    let page = page_event(&visit.render().await);
    if visit.api.caller().is_ok() { page } else { page + "event: end\ndata:\n\n" }
}

/// As a JSON string, the page is one line.
fn page_event(page: &str) -> String {
    format!("event: page\ndata: {}\n\n", serde_json::Value::from(page))
}

struct Follower {
    visit: Arc<Visit>,
    artifacts: watch::Receiver<Progress>,
    ledger: Option<watch::Receiver<LedgerProgress>>,
    histories: Vec<Box<dyn Signal>>,
    /// It keeps the probes running.
    contacts: Option<watch::Receiver<Contacts>>,
    last: Option<Run>,
    /// The digest of the page that the browser has.
    sent: Option<blake3::Hash>,
    _permit: Permit,
}

impl Follower {
    fn new(visit: Arc<Visit>, tenant: &TenantId, permit: Permit) -> Self {
        let app = &visit.api.console.app;
        visit.api.console.live_pages.fetch_add(1, Ordering::Relaxed);
        let (artifacts, ledger) =
            (app.projections.watch_progress(), visit.api.console.ledger.as_ref().map(Consensus::watch_progress));
        let histories = visit.api.console.histories.watch(tenant);
        let contacts = app.cluster.as_ref().map(Cluster::probe);
        Self { artifacts, ledger, histories, contacts, last: None, sent: None, _permit: permit, visit }
    }

    /// The first page comes at once: something may have changed since the browser loaded it. Only an older version is held back.
    async fn next_page(&mut self) -> String {
        loop {
            if let Some(last) = self.last {
                self.until_due(last).await;
            }
            self.contacts.iter_mut().for_each(watch::Receiver::mark_unchanged);
            self.artifacts.mark_unchanged();
            self.ledger.iter_mut().for_each(watch::Receiver::mark_unchanged);
            self.histories.iter_mut().for_each(|history| history.mark_unchanged());
            if self.last.is_none() && self.visit.is_behind_browser().await {
                self.changed().await;
                sleep(PAUSE_MIN).await;
                continue;
            }
            let (begun, writes) = (Instant::now(), self.writes());
            let (page, mut took) = with_busy_time(self.visit.render()).await;
            if self.visit.view.compares() || self.visit.view.lists_artifacts() {
                // The work of other threads shows only in the wall time, which the open pages share.
                took = took.max(begun.elapsed() / self.visit.api.console.live_pages.load(Ordering::Relaxed));
            }
            self.last = Some(Run::after(self.last, begun, took, writes));
            let digest = Some(digest(&page));
            if self.sent != digest {
                self.sent = digest;
                return page_event(&page);
            }
        }
    }

    /// A member that falls silent, or answers again, is shown at once, however busy the node is.
    async fn until_due(&mut self, last: Run) {
        let mut contacts = self.contacts.clone();
        let contact_changed = OptionFuture::from(contacts.as_mut().map(watch::Receiver::changed));
        let data_changed = async {
            self.changed().await;
            self.pause_after(last).await;
        };
        tokio::select! {
            biased;
            Some(Ok(())) = contact_changed => {}
            () = data_changed => {}
        }
    }

    /// Waits until the page may have changed.
    async fn changed(&mut self) {
        let view = self.visit.view;
        let ledger = OptionFuture::from(self.ledger.as_mut().map(watch::Receiver::changed));
        let mut histories: FuturesUnordered<_> = self.histories.iter_mut().map(|history| history.changed()).collect();
        // The order does not matter: each branch has the same effect.
        tokio::select! {
            biased;
            Ok(()) = self.artifacts.changed(), if view.shows_artifacts() => {}
            Some(Ok(())) = ledger, if view.shows_ledger() => {}
            Some(Ok(())) = histories.next(), if view.shows_history() => {}
            () = sleep(if view == View::Cluster { CLUSTER_REFRESH } else { REFRESH }) => {}
        }
    }

    async fn pause_after(&self, last: Run) {
        let pages = || self.visit.api.console.live_pages.load(Ordering::Relaxed);
        last.throttle(pages, || self.writes()).await;
    }

    /// Counts up with each transition, and with each entry of the ledger's log.
    fn writes(&self) -> u64 {
        let of_ledger = self.ledger.as_ref().map_or(0, |progress| progress.borrow().index);
        self.visit.api.console.app.projections.position().sequence + of_ledger
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.visit.api.console.live_pages.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Leaves out the tag `body`, which has the time.
fn digest(page: &str) -> blake3::Hash {
    blake3::hash(page.split_once("<header").map_or(page, |(_, content)| content).as_bytes())
}
