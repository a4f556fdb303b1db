//! Brings the comments up to date on the pull requests that a deployment brings or takes away.
//!
//! The deployment only selects the pull requests. Each text comes from what runs now, so a repeated or delayed pass writes nothing old.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use plimsoll_conventions::history::{Change, Difference, Direction, Number};
use plimsoll_ledger_domain::environments::EnvironmentName;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::EnvironmentPrefix;
use plimsoll_ledger_storage::LedgerError;
use thiserror::Error;
use tokio::time::sleep;

use super::comment::{self, Listed};
use super::rollout::{Context, Rollout};
use crate::forge_api::poll_error::{PollError, RETRY};
use crate::forges::comments::{Comments, IfMissing};
use crate::repositories::followed::Followed;
use crate::whereabouts::comparison::Comparer;
use crate::whereabouts::sides::Sides;

/// Each new comment notifies people, and GitHub allows 500 an hour. Always the newest pull requests get them, so a repeat adds none.
const NEW_COMMENTS_MAX: usize = 100;

/// How often a pull request is tried while the forge works otherwise: for about ten minutes. Later deployments wait that long.
const TRIES_MAX: u32 = 8;

pub(super) struct Commenter {
    pub(super) repository: Arc<Followed>,
    forge: Comments,
    /// The pull requests that were given up, with their merges. Their comments may be untrue, so each later deployment tries them once.
    overdue: Mutex<BTreeMap<Number, CommitId>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Writes {
    All,
    EditsOnly,
}

#[derive(Clone, Copy)]
struct Pending {
    change: Change,
    number: Number,
    if_missing: IfMissing,
}

/// Why a pass has left pull requests pending.
#[derive(Debug, Error)]
enum PassError {
    /// An error of the token or the forge. The pass is retried until it works.
    #[error("cannot write comments: {0}")]
    Forge(#[from] PollError),
    /// All pull requests were tried, and this is the last one that has failed.
    #[error("cannot comment on {0}: {1}")]
    PullRequest(Number, PollError),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl Commenter {
    pub(super) const fn new(repository: Arc<Followed>, forge: Comments) -> Self {
        Self { repository, forge, overdue: Mutex::new(BTreeMap::new()) }
    }

    pub(super) fn lists(&self, environment: &EnvironmentName) -> bool {
        let prefix = EnvironmentPrefix(self.repository.name.as_ref());
        self.forge.options.comment.iter().any(|listed| prefix.matches_in_any_case(listed, environment))
    }

    pub(super) async fn announce(
        &self,
        context: &Context,
        rollout: &Rollout,
        writes: Writes,
    ) -> Result<(), LedgerError> {
        let Some(from) = rollout.from else { return Ok(()) };
        let mut pending = match rollout.comparer.between(context.ledger.ledger(), from, rollout.to).await? {
            Ok(differences) => select(&differences, writes),
            Err(limit) => {
                context
                    .health
                    .failed(format_args!("cannot compare two deployments to {}: {limit}", rollout.environment));
                return Ok(());
            }
        };
        let (mut failures, mut tries) = (0, 0);
        while !pending.is_empty()
            && let Err(error) = self.pass(context, &rollout.comparer, &mut pending).await
        {
            context.health.failed(&error);
            failures += 1;
            match error {
                PassError::Ledger(error) => return Err(error),
                PassError::Forge(PollError::Limited(wait)) => sleep(wait).await,
                PassError::Forge(_) => sleep(RETRY.after(failures)).await,
                PassError::PullRequest(..) => {
                    tries += 1;
                    if tries == TRIES_MAX {
                        tracing::error!(consumer = %context.consumer, count = pending.len(), %error, "comments are given up");
                        self.postpone(&rollout.comparer, &pending);
                        return Ok(());
                    }
                    sleep(RETRY.after(tries)).await;
                }
            }
        }
        match self.retry_overdue(context, &rollout.comparer).await {
            Ok(()) => context.succeeded(),
            Err(error) => context.health.failed(error),
        }
        Ok(())
    }

    fn postpone(&self, comparer: &Comparer, pending: &[Pending]) {
        self.overdue.lock().extend(pending.iter().map(|one| (one.number, comparer.history.id(one.change.commit))));
    }

    async fn retry_overdue(&self, context: &Context, comparer: &Comparer) -> Result<(), PassError> {
        let edit = |(number, merge): (&Number, &CommitId)| {
            let change = Change { commit: comparer.history.find(merge.as_str())?, number: Some(*number) };
            Some(Pending { change, number: *number, if_missing: IfMissing::Skip })
        };
        let mut pending: Vec<_> = self.overdue.lock().iter().filter_map(edit).collect();
        let outcome = if pending.is_empty() { Ok(()) } else { self.pass(context, comparer, &mut pending).await };
        self.overdue.lock().clear();
        self.postpone(comparer, &pending);
        outcome
    }

    /// Tries each pull request once, and removes those that are done.
    async fn pass(&self, context: &Context, comparer: &Comparer, pending: &mut Vec<Pending>) -> Result<(), PassError> {
        let author = self.forge.sign_in().await?;
        let environments = listed(context, comparer, &self.forge.options.comment).await?;
        let history = &comparer.history;
        let mut outcome = Ok(());
        for index in (0..pending.len()).rev() {
            let Pending { change, number, if_missing } = pending[index];
            let reach = change.follow(history);
            let if_missing =
                if comment::is_certain(history, &reach, &environments) { if_missing } else { IfMissing::Skip };
            let text = comment::text(history, &reach, &environments);
            let is_its_merge = |commit: &CommitId| {
                history.find(commit.as_str()).is_some_and(|reported| history.is_same_merge(reported, change.commit))
            };
            match self.forge.put(&author, number, is_its_merge, &text, if_missing).await {
                Ok(()) => _ = pending.remove(index),
                Err(error) if error.affects_all_requests() => return Err(error.into()),
                Err(error) => outcome = Err(PassError::PullRequest(number, error)),
            }
        }
        outcome
    }
}

/// The pull requests among the differences, in their order.
fn select(differences: &[Difference], writes: Writes) -> Vec<Pending> {
    let pull_requests = || differences.iter().filter_map(|one| Some((one, one.change.number?)));
    let arriving = pull_requests().take_while(|(one, _)| one.direction == Direction::Arrives).count();
    let newest = arriving.saturating_sub(NEW_COMMENTS_MAX)..arriving;
    let pending = pull_requests().enumerate().map(|(index, (one, number))| {
        let if_missing =
            if writes == Writes::All && newest.contains(&index) { IfMissing::Create } else { IfMissing::Skip };
        Pending { change: one.change, number, if_missing }
    });
    pending.collect()
}

/// The named environments as they are now.
async fn listed(context: &Context, comparer: &Comparer, names: &[EnvironmentName]) -> Result<Vec<Listed>, LedgerError> {
    let environments = context.environments()?;
    let all = environments.in_order().await?;
    let sides = Sides { comparer, environments: &environments };
    let prefix = EnvironmentPrefix(comparer.repository.name.as_ref());
    let mut listed = Vec::new();
    for name in names {
        let (mut deployments, mut objections) = (Vec::new(), None);
        for one in all.iter().filter(|one| prefix.matches_in_any_case(name, &one.environment.name)) {
            deployments.extend(sides.deployed_commits(one)?);
            objections = objections.or(environments.objections(&one.environment.name)?);
        }
        deployments.sort_by_key(|deployment| Reverse(deployment.at));
        listed.push(Listed { name: name.clone(), deployments, objections });
    }
    Ok(listed)
}
