//! What is in a deployment: the changes between two commits of one repository.

use std::sync::Arc;

use plimsoll_conventions::history::{Change, Changes, Difference, Direction, History, Presence, TooFarApart, Vertex};
use plimsoll_ledger_domain::packages::Subject;
use plimsoll_ledger_domain::whereabouts::{CommitRef, PullRequestName};
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::http::v1;
use plimsoll_ledger_wire::http::v1::{ComparedChange, LeaveReason};

use super::explanation::{doubt, evidence, undone_revert};
use super::reported_merges::{LedgerMerges, with_changes};
use super::verdict::{Validation, validation};
use crate::packages::package_index::Source;
use crate::repositories::all::Repositories;
use crate::repositories::followed::Followed;
use crate::repositories::graph::run_over;

/// A repository with its history at one time. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Comparer {
    pub(crate) repository: Arc<Followed>,
    pub(crate) history: Arc<History>,
}

impl Comparer {
    /// The commit that the subject of a deployment names, if this repository has it.
    pub(crate) fn commit_of(&self, repositories: &Repositories, subject: &Subject) -> Option<Vertex> {
        Source::of(subject.as_str())?.commit_in(repositories, &self.repository, &self.history)
    }

    /// The changes that arrive, and then the changes that leave, each oldest first.
    pub(crate) async fn between(
        &self,
        ledger: &Ledger,
        from: Vertex,
        to: Vertex,
    ) -> Result<Result<Vec<Difference>, TooFarApart>, LedgerError> {
        self.ask(ledger, move |changes| changes.between(from, to)).await
    }

    /// Asks a question that may take long.
    pub(super) async fn ask<Answer: Send + 'static>(
        &self,
        ledger: &Ledger,
        question: impl FnOnce(&Changes<'_, LedgerMerges<'_>>) -> Answer + Send + 'static,
    ) -> Result<Answer, LedgerError> {
        let Self { repository, history } = self.clone();
        let ledger = ledger.clone();
        run_over(history.commit_count(), move || with_changes(&ledger, &repository, &history, question)).await?
    }

    pub(crate) async fn describe(
        &self,
        ledger: &Ledger,
        Difference { change, direction, statuses: [old, new] }: Difference,
    ) -> Result<ComparedChange, LedgerError> {
        let history = &self.history;
        let (shown_direction, reason, decisive) = match direction {
            Direction::Arrives => (v1::Direction::Arrives, None, new),
            Direction::Reverted => (v1::Direction::Leaves, Some(LeaveReason::Reverted), new),
            Direction::Missing => (v1::Direction::Leaves, Some(LeaveReason::Missing), old),
        };
        let validation =
            if reason.is_none() { self.validation(new.cause.unwrap_or(change.commit)).await? } else { None };
        Ok(ComparedChange {
            of: self.name_of(change),
            direction: shown_direction.to_string(),
            reason: reason.map(|reason| reason.to_string()),
            title: self.title_of(ledger, change)?,
            pull_request: change.number.map(|number| number.to_string()),
            commit: history.id(change.commit).to_string(),
            at: history.committed_at(change.commit).to_text(),
            on_default_branch: self.has_reached_default_branch(change),
            validation: validation.map(|validation| validation.state.to_string()),
            evidence: undone_revert(history, change.commit, [old, new])
                .or_else(|| evidence(history, change.commit, decisive)),
            doubt: doubt(history, new).or_else(|| doubt(history, old)),
        })
    }

    /// The title at the forge, or else in git. After a rebase, git has only the title of the last commit.
    pub(super) fn title_of(&self, ledger: &Ledger, Change { commit, number }: Change) -> Result<String, LedgerError> {
        let tenant = &self.repository.settings.tenant;
        if let Some(number) = number {
            for reported in ledger.merged_by(tenant, self.history.id(commit).as_str()) {
                let (_, url) = reported?;
                if PullRequestName::of(&url).is_some_and(|name| name.number == u64::from(number.value))
                    && let Some(title) = ledger.merge_description(tenant, &url)?.and_then(|merge| merge.title)
                {
                    return Ok(title.to_string());
                }
            }
        }
        Ok(self.history.summary(commit).to_owned())
    }

    fn has_reached_default_branch(&self, change: Change) -> bool {
        let history = &self.history;
        let head = history.default_branch().and_then(|name| history.branches().get(name));
        history.is_in_default_branch(change.commit)
            || head.is_some_and(|head| change.follow(history).at(*head).presence != Presence::Absent)
    }

    /// The name under which `where` finds a change.
    pub(crate) fn name_of(&self, Change { commit, number }: Change) -> String {
        match (&self.repository.name, number) {
            (Some(repository), Some(number)) => format!("{repository}#{}", number.value),
            (repository, _) => CommitRef::new(repository.clone(), &self.history.id(commit)).to_string(),
        }
    }

    /// The state of a commit in the first queue that has it.
    pub(super) async fn validation(&self, commit: Vertex) -> Result<Option<Validation>, LedgerError> {
        let id = self.history.id(commit);
        for queue in &self.repository.queues {
            let found = queue.read_verdicts(None, |verdicts| {
                verdicts.state.location(&id)?.map_or(Ok(None), |at| validation(verdicts, at.position))
            });
            if let Some(found) = found.await? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}
