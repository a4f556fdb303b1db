//! Builds the history of a repository from git's commits and the lines of its queues.

use std::collections::BTreeSet;
use std::panic::resume_unwind;
use std::sync::Arc;

use plimsoll_conventions::history::{Commits, Findings, History, Refs};
use plimsoll_ledger_domain::validation::{Commit, CommitId, LinePosition};
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_ledger_storage::LedgerError;
use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use crate::validation::queue_handle::{LocalState, QueueHandle};

/// A smaller history is built or compared without another thread, which also keeps a simulation deterministic.
const INLINE_COMMITS_MAX: usize = 2_000;

/// Force pushes leave commits behind. All is read again once they outnumber the others by this many.
const UNREACHABLE_COMMITS_SLACK: usize = 10_000;

/// The head of each queue of a repository.
pub(super) type Heads = Vec<Option<CommitId>>;

/// The history of a repository at one time.
#[derive(Clone)]
pub struct View {
    pub(crate) history: Arc<History>,
    /// In the order of the queues.
    pub(crate) heads: Heads,
    /// The reverts that were examined. The history reflects all of these.
    pub(crate) findings: Arc<Findings>,
}

/// What git has given.
#[derive(Clone)]
pub(super) struct Fetched {
    pub(super) refs: Refs,
    pub(super) commits: Commits,
}

pub(super) struct Graph {
    queues: Vec<Arc<QueueHandle>>,
    release_patterns: Arc<[String]>,
    /// Held while a history is built, and not during a fetch.
    fetched: Arc<Mutex<Fetched>>,
    /// Its heads are those for which no further fetch is needed. It is replaced only under the lock.
    snapshot: watch::Sender<View>,
}

/// The part of a queue's line that neither git nor another line has.
#[derive(Default)]
struct NewLine {
    head: Option<CommitId>,
    newest_first: Vec<Commit>,
    parent_of_oldest: Option<CommitId>,
}

impl View {
    /// A revert that a force push has dropped needs no examination.
    pub(super) fn is_unexamined(&self, revert: &CommitId) -> bool {
        !self.findings.contains_key(revert) && self.history.find(revert.as_str()).is_some()
    }
}

impl Graph {
    pub(super) fn new(
        name: Option<RepositoryName>,
        queues: Vec<Arc<QueueHandle>>,
        release_patterns: &[String],
    ) -> Self {
        Self {
            release_patterns: release_patterns.into(),
            fetched: Arc::new(Mutex::new(Fetched { refs: Refs::default(), commits: Commits::new(name) })),
            snapshot: watch::Sender::new(View {
                history: Arc::default(),
                heads: vec![None; queues.len()],
                findings: Arc::default(),
            }),
            queues,
        }
    }

    pub(super) fn snapshot(&self) -> View {
        self.snapshot.borrow().clone()
    }

    pub(super) fn watch(&self) -> watch::Receiver<View> {
        self.snapshot.subscribe()
    }

    pub(super) fn history(&self) -> Arc<History> {
        Arc::clone(&self.snapshot.borrow().history)
    }

    pub(super) async fn heads(&self) -> Result<Heads, LedgerError> {
        let mut heads = Vec::with_capacity(self.queues.len());
        for queue in &self.queues {
            heads.push(head_of(queue).await?);
        }
        Ok(heads)
    }

    /// Returns the commits that the next fetch extends, and `true` if it must start from scratch: on request, or because too many stored
    /// commits are unreachable.
    pub(super) async fn base(&self, wants_afresh: bool) -> (Fetched, bool) {
        let fetched = self.fetched.lock().await;
        if wants_afresh || fetched.commits.len() > 2 * self.history().commit_count() + UNREACHABLE_COMMITS_SLACK {
            (Fetched { refs: Refs::default(), commits: fetched.commits.emptied() }, true)
        } else {
            (fetched.clone(), false)
        }
    }

    /// A view that has the current heads of the queues. `settled` are the heads for which no further fetch is needed.
    pub(super) async fn catch_up(&self, settled: &Heads) -> Result<View, LedgerError> {
        let fetched = Arc::clone(&self.fetched).lock_owned().await;
        let View { history, findings, .. } = self.snapshot();
        let heads = self.heads().await?;
        if history.covers(&present(&heads)) {
            self.snapshot.send_modify(|view| view.heads = unmoved(&heads, settled));
            return Ok(View { history, heads, findings });
        }
        let lines = self.new_lines(&fetched.commits).await?;
        self.build(fetched, lines, settled, findings).await
    }

    /// Publishes the result of a fetch. `settled` are the heads from before it.
    pub(super) async fn replace(&self, news: Fetched, settled: &Heads) -> Result<View, LedgerError> {
        let mut fetched = Arc::clone(&self.fetched).lock_owned().await;
        // In a history that was deepened, a revert may undo commits that were missing.
        let findings =
            if news.refs.shallow == fetched.refs.shallow { self.snapshot().findings } else { Arc::default() };
        *fetched = news;
        self.rebuild(fetched, settled, findings).await
    }

    /// Publishes what the diffs of some reverts have shown.
    pub(super) async fn add_findings(&self, new: Findings) {
        let fetched = Arc::clone(&self.fetched).lock_owned().await;
        let View { history, heads, mut findings } = self.snapshot();
        let is_changed = new.iter().any(|(revert, finding)| history.is_changed_by(revert, finding));
        Arc::make_mut(&mut findings).extend(new);
        if is_changed {
            // It fails only while the node stops.
            drop(self.rebuild(fetched, &heads, findings).await);
        } else {
            self.snapshot.send_modify(|view| view.findings = findings);
        }
    }

    async fn rebuild(
        &self,
        fetched: OwnedMutexGuard<Fetched>,
        settled: &Heads,
        findings: Arc<Findings>,
    ) -> Result<View, LedgerError> {
        // Git's part needs no ledger. The next view reads the lines again, and reports the error.
        let without_lines = |_| self.queues.iter().map(|_| NewLine::default()).collect();
        let lines = self.new_lines(&fetched.commits).await.unwrap_or_else(without_lines);
        self.build(fetched, lines, settled, findings).await
    }

    /// In the order of the queues.
    async fn new_lines(&self, commits: &Commits) -> Result<Vec<NewLine>, LedgerError> {
        // The line that reaches back furthest goes first, or a shorter one would hide its start.
        let mut by_start = Vec::new();
        for (index, queue) in self.queues.iter().enumerate() {
            let oldest = queue.read(oldest_commit).await?;
            by_start.push((oldest.map(|oldest| oldest.committed_at), index));
        }
        by_start.sort_unstable();
        let mut lines: Vec<_> = self.queues.iter().map(|_| NewLine::default()).collect();
        let mut seen = BTreeSet::new();
        for (_, index) in by_start {
            let is_known = |id: &CommitId| commits.contains(id) || seen.contains(id);
            let line = self.queues[index].read(|state| new_line(state, is_known)).await?;
            seen.extend(line.newest_first.iter().map(|commit| commit.id.clone()));
            lines[index] = line;
        }
        Ok(lines)
    }

    /// The build keeps the lock and publishes by itself, so that a request that is cancelled wastes nothing.
    async fn build(
        &self,
        fetched: OwnedMutexGuard<Fetched>,
        lines: Vec<NewLine>,
        settled: &Heads,
        findings: Arc<Findings>,
    ) -> Result<View, LedgerError> {
        let size = fetched.commits.len() + lines.iter().map(|line| line.newest_first.len()).sum::<usize>();
        let heads: Heads = lines.iter().map(|line| line.head.clone()).collect();
        let (settled, snapshot) = (unmoved(&heads, settled), self.snapshot.clone());
        let patterns = Arc::clone(&self.release_patterns);
        let build = move || {
            let mut appender = fetched.commits.appender();
            for line in lines.iter().filter(|line| !line.newest_first.is_empty()) {
                appender.add_line(&line.newest_first, line.parent_of_oldest.as_ref());
            }
            let history =
                History::with_findings(appender.finish(), &fetched.refs, &present(&heads), &patterns, &findings);
            let view = View { history: Arc::new(history), heads, findings };
            snapshot.send_replace(View { heads: settled, ..view.clone() });
            view
        };
        run_over(size, build).await
    }
}

/// Runs `work` on a history of this many commits: on a blocking thread, unless the history is small.
pub(crate) async fn run_over<Output: Send + 'static>(
    commits: usize,
    work: impl FnOnce() -> Output + Send + 'static,
) -> Result<Output, LedgerError> {
    if commits < INLINE_COMMITS_MAX {
        return Ok(work());
    }
    // A blocking task is cancelled only when the runtime ends.
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| error.try_into_panic().map_or(LedgerError::Closed, |panic| resume_unwind(panic)))
}

pub(super) async fn head_of(queue: &QueueHandle) -> Result<Option<CommitId>, LedgerError> {
    Ok(queue.state().await?.line.map(|line| line.head))
}

fn present(heads: &Heads) -> Vec<CommitId> {
    heads.iter().flatten().cloned().collect()
}

/// Leaves out the heads that have moved meanwhile, so that the next view takes them for new.
fn unmoved(heads: &Heads, before: &Heads) -> Heads {
    heads.iter().zip(before).map(|(head, before)| head.clone().filter(|_| head == before)).collect()
}

fn oldest_commit(state: &LocalState<'_>) -> Result<Option<Commit>, LedgerError> {
    state.queue()?.and_then(|queue| queue.line).map_or(Ok(None), |line| state.commit(line.first))
}

/// Reads a line from its head back to a commit that is known: the id of a commit fixes all its ancestors.
fn new_line(state: &LocalState<'_>, is_known: impl Fn(&CommitId) -> bool) -> Result<NewLine, LedgerError> {
    let Some(line) = state.queue()?.and_then(|queue| queue.line) else { return Ok(NewLine::default()) };
    let mut new = NewLine { head: Some(line.head), ..NewLine::default() };
    for position in (line.first.number()..=line.last.number()).rev().map(LinePosition::new) {
        let Some(commit) = state.commit(position)? else { break };
        if is_known(&commit.id) {
            new.parent_of_oldest = Some(commit.id);
            break;
        }
        new.newest_first.push(commit);
    }
    Ok(new)
}
