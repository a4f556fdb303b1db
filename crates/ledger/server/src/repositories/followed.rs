//! A node's handle to one repository: gives its history, and asks for fetches.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_conventions::history::{Finding, History, Vertex};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::RepositoryState;
use plimsoll_scm::Upstream;
use plimsoll_server::http::passive_reads;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

pub(crate) use super::graph::View;
use super::graph::{Graph, Heads};
use super::joining::Entry;
use super::schedule::Schedule;
use super::setup::RepositorySettings;
use crate::validation::queue_handle::QueueHandle;

/// How long a request waits for fetches in all.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(2);

/// How long a request waits for the diffs of reverts. `where --wait` gives its last check five seconds.
pub(crate) const DIFFS_WAIT_MAX: Duration = Duration::from_secs(4);

/// How many of the newest reverts are examined before any request needs them.
const NEWEST_REVERTS: usize = 256;

/// A report may be a little older than the fetch that lacks its commit: clocks differ, and forges have replicas.
const REPORT_LEAD: Duration = Duration::from_secs(5);

pub struct Followed {
    pub(crate) settings: RepositorySettings,
    pub(crate) name: Option<RepositoryName>,
    /// By name.
    pub(crate) queues: Vec<Arc<QueueHandle>>,
    /// `None` if its history is only the lines of its queues.
    pub(crate) upstream: Option<Arc<dyn Upstream>>,
    /// Unique within the tenant: its name, or else that of its first queue.
    pub(super) label: String,
    pub(super) graph: Graph,
    pub(super) schedule: watch::Sender<Schedule>,
    /// The reverts whose diffs requests are waiting for.
    pub(super) wanted_reverts: watch::Sender<BTreeSet<CommitId>>,
}

/// How the fetches of a repository go.
#[derive(Debug, Clone)]
pub(crate) struct Status {
    pub(crate) state: RepositoryState,
    pub(crate) error: Option<String>,
    /// The start of the latest fetch that has worked.
    pub(crate) fetched_at: Option<UnixNanos>,
    /// The time since then, on the steady clock.
    pub(crate) age: Option<Duration>,
}

impl Followed {
    pub(super) fn new(label: String, Entry { settings, name, upstream, queues, .. }: Entry) -> Self {
        let graph = Graph::new(name.clone(), queues.clone(), &settings.tags);
        Self {
            settings,
            name,
            queues,
            upstream,
            label,
            graph,
            schedule: watch::Sender::default(),
            wanted_reverts: watch::Sender::default(),
        }
    }

    /// The history, with the current heads of the queues in it. Until `deadline`, it waits for the first reading, and for the fetch of a
    /// new head: the ledger has only the titles of commits.
    pub(crate) async fn view(&self, deadline: Instant) -> Result<View, LedgerError> {
        if self.upstream.is_some() {
            self.wait_for(1, deadline).await;
        }
        let heads = self.graph.heads().await?;
        let snapshot = self.graph.snapshot();
        if snapshot.heads == heads {
            return Ok(snapshot);
        }
        if self.status().state == RepositoryState::Ready && self.is_ahead_of_git(&heads, &snapshot) {
            let number = self.plan(|schedule| match &schedule.heads {
                Some(before) if *before == heads => schedule.started,
                _ => schedule.push(Instant::now()),
            });
            self.wait_for(number, deadline).await;
        }
        self.graph.catch_up(&heads).await
    }

    /// The history as it was built last.
    pub(crate) fn history(&self) -> Arc<History> {
        self.graph.history()
    }

    /// Signals that the history may have changed.
    pub fn watch_history(&self) -> watch::Receiver<View> {
        self.graph.watch()
    }

    /// Asks for a fetch, as a request has named something that may be new. Such fetches are rate-limited.
    pub(crate) fn fetch_soon(&self) {
        self.demand();
    }

    /// The same, and waits until `deadline` if that fetch may start now or another is running. Returns whether it has waited.
    pub(crate) async fn fetch_missing(&self, deadline: Instant) -> bool {
        let number = self.demand();
        let Some(number) = number.filter(|_| self.upstream.is_some()) else { return false };
        self.wait_for(number, deadline).await;
        true
    }

    /// Those of these reverts whose diffs are still to come.
    pub(crate) fn unexamined(&self, view: &View, reverts: impl IntoIterator<Item = Vertex>) -> Vec<Vertex> {
        if self.upstream.as_ref().is_none_or(|upstream| upstream.diffs().is_none()) {
            return Vec::new();
        }
        reverts.into_iter().filter(|revert| !view.findings.contains_key(&view.history.id(*revert))).collect()
    }

    /// The newest reverts whose diffs are still to come. No request has to ask for them.
    pub(crate) fn newest_unexamined(&self, view: &View) -> Vec<Vertex> {
        self.unexamined(view, view.history.reverts().iter().copied().take(NEWEST_REVERTS))
    }

    /// Has these reverts examined before any others.
    pub(crate) fn examine_soon(&self, history: &History, reverts: &[Vertex]) {
        if !reverts.is_empty() {
            self.wanted_reverts.send_modify(|wanted| wanted.extend(reverts.iter().map(|revert| history.id(*revert))));
        }
    }

    /// The same, and waits for that until `deadline`.
    pub(crate) async fn examine(&self, history: &History, reverts: &[Vertex], deadline: Instant) {
        self.examine_soon(history, reverts);
        if !passive_reads::is_passive() {
            let ids: Vec<_> = reverts.iter().map(|revert| history.id(*revert)).collect();
            let is_done = |view: &View| ids.iter().all(|id| !view.is_unexamined(id));
            drop(timeout_at(deadline, self.graph.watch().wait_for(is_done)).await);
        }
    }

    /// The reverts whose diffs could not be fetched, newest first, each with the cause.
    pub(super) fn missing_diffs(&self) -> Vec<(CommitId, String)> {
        let View { history, findings, .. } = self.graph.snapshot();
        let mut missing = Vec::new();
        for (id, finding) in findings.iter() {
            if let Finding::Unavailable(cause) = finding
                && let Some(revert) = history.find(id.as_str())
            {
                missing.push((history.committed_at(revert), id.clone(), cause.clone()));
            }
        }
        missing.sort_unstable();
        missing.into_iter().rev().map(|(_, id, cause)| (id, cause)).collect()
    }

    /// Whether a fetch is worth waiting for.
    pub(crate) fn can_be_fetched(&self) -> bool {
        self.upstream.is_some() && self.schedule.borrow().error.is_none()
    }

    /// Whether the history has everything that was pushed before a report. If it lacks a reported commit then, so does the repository.
    pub(crate) fn is_fetched_after(&self, reported_at: UnixNanos) -> bool {
        self.status().fetched_at.is_some_and(|fetched_at| fetched_at.since(reported_at) >= REPORT_LEAD)
    }

    /// Fetches at once, as a ref is known to have changed. Returns the number of that fetch.
    pub(crate) fn pushed(&self) -> u64 {
        self.plan(|schedule| schedule.push(Instant::now()))
    }

    /// The same, and waits for that fetch until `deadline`.
    pub(crate) async fn fetch_now(&self, deadline: Instant) {
        self.wait_for(self.pushed(), deadline).await;
    }

    pub(crate) fn status(&self) -> Status {
        let schedule = self.schedule.borrow();
        let state = if schedule.error.is_some() {
            RepositoryState::Failing
        } else if self.upstream.is_some() && schedule.fetched.is_none() {
            RepositoryState::Reading
        } else {
            RepositoryState::Ready
        };
        let (fetched_at, start) = schedule.fetched.unzip();
        Status { state, error: schedule.error.clone(), fetched_at, age: start.map(|start| start.elapsed()) }
    }

    /// Whether a queue has moved to a commit that is not the tip of its branch as it was fetched.
    fn is_ahead_of_git(&self, heads: &Heads, snapshot: &View) -> bool {
        let mut queues = self.queues.iter().zip(heads).zip(&snapshot.heads);
        self.upstream.is_some()
            && queues.any(|((queue, head), known)| {
                head != known && *head != snapshot.history.branch_head(&queue.settings.branch)
            })
    }

    /// Returns the number of the fetch that is worth a wait.
    fn demand(&self) -> Option<u64> {
        if passive_reads::is_passive() {
            return None;
        }
        self.plan(|schedule| schedule.demand(Instant::now()))
    }

    /// Changes the schedule, and wakes the task if the next fetch is due at another time then.
    fn plan<Value: Default>(&self, change: impl FnOnce(&mut Schedule) -> Value) -> Value {
        let mut value = Value::default();
        self.schedule.send_if_modified(|schedule| {
            let before = schedule.due();
            value = change(schedule);
            schedule.due() != before
        });
        value
    }

    /// Waits until the fetch with this number has ended.
    async fn wait_for(&self, number: u64, deadline: Instant) {
        if self.schedule.borrow().finished < number {
            let mut schedule = self.schedule.subscribe();
            drop(timeout_at(deadline, schedule.wait_for(|schedule| schedule.finished >= number)).await);
        }
    }
}
