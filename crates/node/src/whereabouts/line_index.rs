//! The first-parent lines of queues in memory, for searching their titles and ids.
//!
//! A line is read at the first request that needs it. After a push, only the new commits are read.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::validation::{Commit, LinePosition, QueueName};
use plimsoll_domain::whereabouts::{CommitLine, LineCommit};
use plimsoll_store::ledger::LedgerError;

use crate::validation::queue_handle::{LocalState, QueueHandle};

type Lines = BTreeMap<(TenantId, QueueName), Arc<CommitLine>>;

#[derive(Default)]
pub(super) struct LineIndex(Mutex<Lines>);

impl LineIndex {
    /// Like [`QueueHandle::read`], with the line as of the same event.
    pub(super) async fn read<Value>(
        &self,
        queue: &QueueHandle,
        read: impl Fn(&LocalState<'_>, &Arc<CommitLine>) -> Result<Value, LedgerError>,
    ) -> Result<Value, LedgerError> {
        let key = (queue.settings.tenant.clone(), queue.settings.name.clone());
        let known = self.lines().get(&key).cloned().unwrap_or_default();
        let with_line = |state: &LocalState<'_>| {
            let line = updated(&known, state)?;
            Ok((read(state, &line)?, line))
        };
        let (value, line) = queue.read(with_line).await?;
        self.lines().insert(key, line);
        Ok(value)
    }

    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads the line from its head back to a commit that is known: the id of a commit fixes all its ancestors.
fn updated(known: &Arc<CommitLine>, state: &LocalState<'_>) -> Result<Arc<CommitLine>, LedgerError> {
    let Some(line) = state.queue()?.and_then(|queue| queue.line) else { return Ok(Arc::default()) };
    let oldest = known.commits().first().map(|oldest| oldest.position);
    let head = known.commits().last().map(|head| (head.position, &head.id));
    if (oldest, head) == (Some(line.first), Some((line.last, &line.head))) {
        return Ok(Arc::clone(known));
    }
    let mut commits = Vec::new();
    for position in (line.first.number()..=line.last.number()).rev().map(LinePosition::new) {
        let Some(Commit { id, title, committed_at, .. }) = state.commit(position)? else { break };
        let is_known = known.find(id.as_str()).is_some_and(|known| known.position == position);
        if is_known && oldest.is_none_or(|oldest| oldest <= line.first) {
            let older = known.commits().iter().rev().filter(|older| (line.first..=position).contains(&older.position));
            commits.extend(older.cloned());
            break;
        }
        commits.push(LineCommit { position, id, title, committed_at });
    }
    commits.reverse();
    Ok(Arc::new(CommitLine::new(commits)))
}
