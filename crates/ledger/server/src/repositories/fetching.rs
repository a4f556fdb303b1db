//! The task that fetches a repository.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;

use futures_util::future::join_all;
use plimsoll_conventions::history::Refs;
use plimsoll_scm::{ScmError, Upstream, host_of};
use plimsoll_server::tasks::health::Product;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_storage::options::WallClock;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

use super::all::Repositories;
use super::examining;
use super::followed::Followed;
use super::graph::{Fetched, head_of};
use crate::validation::queue_handle::QueueHandle;

pub const REPOSITORIES: Product = "repositories";

/// How many fetches from one host a node runs at a time. So a host that hangs delays only its own repositories.
const FETCHES_MAX: usize = 8;

/// The same for the diffs of reverts, which also take memory and processor time.
const EXAMINATIONS_MAX: usize = 2;

/// Starts a task for each repository that has an upstream. They need no ledger.
pub fn start(supervisor: &mut Supervisor, repositories: &Repositories, wall_clock: &WallClock) {
    let mut by_host = BTreeMap::new();
    for followed in repositories.all().cloned() {
        let Some(upstream) = followed.upstream.clone() else { continue };
        let host = host_of(upstream.location()).to_ascii_lowercase();
        let limits = || [FETCHES_MAX, EXAMINATIONS_MAX].map(|count| Arc::new(Semaphore::new(count)));
        let [permits, examinations] = by_host.entry(host).or_insert_with(limits);
        if upstream.diffs().is_some() {
            supervisor.spawn(REPOSITORIES, (Arc::clone(&followed), Arc::clone(examinations)), examining::run);
        }
        let fetcher = Fetcher { followed, upstream, permits: Arc::clone(permits), wall_clock: Arc::clone(wall_clock) };
        supervisor.spawn(REPOSITORIES, fetcher, Fetcher::run);
    }
}

#[derive(Clone)]
struct Fetcher {
    followed: Arc<Followed>,
    upstream: Arc<dyn Upstream>,
    permits: Arc<Semaphore>,
    wall_clock: WallClock,
}

impl Fetcher {
    async fn run(self) {
        // A fetch that has begun and not ended has panicked. Until the next one ends, answers have to say that they may be stale.
        self.followed.schedule.send_modify(|schedule| {
            if schedule.started > schedule.finished {
                schedule.finish(Err("the last fetch has panicked: see the log".into()), None, Instant::now());
            }
        });
        let watchers: Vec<_> = self.followed.queues.iter().map(|queue| self.watch(queue)).collect();
        let rounds = async {
            // After a panic, the stored commits may be ahead of the published history. So a run reads all of them again.
            let mut is_afresh = !self.begin_with_mirror().await;
            loop {
                self.round(is_afresh).await;
                is_afresh &= self.followed.schedule.borrow().error.is_some();
                self.until_due().await;
            }
        };
        tokio::join!(biased; join_all(watchers), rounds);
    }

    /// A push that is reported to any node reaches all of them as a new head on the ledger.
    async fn watch(&self, queue: &QueueHandle) {
        let mut changes = queue.subscribe();
        let mut known = head_of(queue).await.ok().flatten();
        loop {
            changes.next().await;
            let Ok(head) = head_of(queue).await else { continue };
            if head != known && head != self.followed.history().branch_head(&queue.settings.branch) {
                self.followed.pushed();
            }
            known = head;
        }
    }

    async fn until_due(&self) {
        let mut schedule = self.followed.schedule.subscribe();
        loop {
            let due = schedule.borrow_and_update().due();
            let wait = async {
                match due {
                    Some(due) if due <= Instant::now() => {}
                    Some(due) => sleep_until(due).await,
                    None => pending().await,
                }
            };
            tokio::select! {
                biased;
                () = wait => return,
                _ = schedule.changed() => {}
            }
        }
    }

    async fn round(&self, is_afresh: bool) {
        let Followed { settings, label, schedule, .. } = &*self.followed;
        let _permit = self.permits.acquire().await;
        let start = ((self.wall_clock)(), Instant::now());
        schedule.send_modify(|schedule| schedule.start(start.1));
        let outcome = self.fetch(is_afresh).await.map(|()| start).map_err(|error| error.to_string());
        let (tenant, was_failing) = (&settings.tenant, schedule.borrow().error.is_some());
        match (&outcome, was_failing) {
            (Err(error), false) => tracing::warn!(%tenant, repository = %label, %error, "a repository cannot be read"),
            (Ok(_), true) => tracing::info!(%tenant, repository = %label, "a repository can be read again"),
            _ => {}
        }
        schedule.send_modify(|schedule| schedule.finish(outcome, settings.poll, Instant::now()));
    }

    /// Publishes what the node had fetched before its start, because the forge may be down. Returns whether it has.
    async fn begin_with_mirror(&self) -> bool {
        let Followed { queues, graph, label, .. } = &*self.followed;
        let (base, _) = graph.base(false).await;
        if base.refs != Refs::default() {
            return false;
        }
        let _permit = self.permits.acquire().await;
        let mirrored = self.upstream.read_mirror(&base.commits.emptied()).await.unwrap_or_else(|error| {
            tracing::debug!(repository = %label, %error, "cannot read the mirror of a repository");
            None
        });
        let Some((refs, commits)) = mirrored else { return false };
        // The heads of the queues may still need a fetch.
        drop(graph.replace(Fetched { refs, commits }, &vec![None; queues.len()]).await);
        true
    }

    /// An error of the ledger does not fail it: requests meet that error themselves.
    async fn fetch(&self, is_afresh: bool) -> Result<(), ScmError> {
        let Followed { queues, graph, schedule, .. } = &*self.followed;
        // The fetch may miss a head that comes after this.
        let heads = graph.heads().await.unwrap_or_else(|_| vec![None; queues.len()]);
        schedule.send_modify(|schedule| schedule.heads = Some(heads.clone()));
        let (base, is_afresh) = graph.base(is_afresh).await;
        let published = match self.upstream.fetch(&base.refs, &base.commits).await? {
            Some((refs, commits)) => graph.replace(Fetched { refs, commits }, &heads).await,
            None if is_afresh => graph.replace(base, &heads).await,
            None => graph.catch_up(&heads).await,
        };
        drop(published);
        Ok(())
    }
}
