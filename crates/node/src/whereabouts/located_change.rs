//! Follows a change through the history of its repository, and puts what is found into words.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::history::{ChangeStatus, Containment, History};
use plimsoll_domain::ledger::directives::PullRequestState;
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::http::v1::{Evidence, EvidenceKind, StepKind, WhereStep};

use super::asked_change::{AskedChange, number_of};
use super::explanation::{doubt, evidence};
use super::lookup::Lookup;
use crate::repositories::followed::{Followed, View};

/// A report may be a little older than the fetch that lacks its commit: clocks differ, and forges have replicas.
const REPORT_LEAD: Duration = Duration::from_secs(5);

/// A change in one repository, with the commits there that contain it.
pub(super) struct LocatedChange<'a> {
    pub(super) repository: &'a Arc<Followed>,
    pub(super) history: Arc<History>,
    /// The ingested head of each of the repository's queues.
    pub(super) heads: Vec<Option<CommitId>>,
    pub(super) containment: Containment,
}

impl<'a> LocatedChange<'a> {
    /// The change in each repository that has it. There can be several, as forks share their commits.
    pub(super) async fn all_of(lookup: &Lookup<'a>, change: &AskedChange) -> Result<Vec<Self>, LedgerError> {
        let own = change.repository().and_then(|name| lookup.named(name));
        let repositories = match (&change.asked_commit, own, &change.merge) {
            (Some(asked), ..) => lookup.that_may_have(asked),
            (None, Some(own), _) => vec![own],
            // The id of a commit is enough where the name is not followed, as after a rename.
            (None, None, Some(_)) => lookup.followed().iter().collect(),
            (None, None, None) => Vec::new(),
        };
        let mut locations = Vec::new();
        for repository in &repositories {
            let View { history, heads } = lookup.view(repository).await?;
            let containment = follow(&history, change, own.is_some());
            locations.extend(containment.map(|containment| Self { repository, history, heads, containment }));
        }
        if locations.is_empty() {
            match (&change.asked_commit, &change.merge, &change.record) {
                (None, Some(merge), _) => {
                    repositories.into_iter().for_each(|one| miss_if_newer(lookup, one, merge.reported_at));
                }
                // The state of the pull request is an answer, which is not worth a wait.
                (None, None, Some(_)) => repositories.iter().for_each(|one| one.fetch_soon()),
                _ => lookup.miss(repositories),
            }
        }
        Ok(locations)
    }

    /// Gives a step the evidence and the doubt of a status, in its fields and in its message.
    pub(super) fn explain(&self, step: &mut WhereStep, status: ChangeStatus) {
        step.evidence = self.evidence(status);
        let is_named_already = |evidence: &Evidence| {
            step.kind() == StepKind::Merged
                && evidence.kind() == EvidenceKind::Revert
                && evidence.pull_request.is_none()
                && step.commit.as_ref() == Some(&evidence.commit)
        };
        if let Some(evidence) = step.evidence.as_ref().filter(|evidence| !is_named_already(evidence)) {
            step.message = format!("{}, {}", step.message, evidence.message);
        }
        self.add_doubt(step, status);
    }

    pub(super) fn add_doubt(&self, step: &mut WhereStep, status: ChangeStatus) {
        step.doubt = doubt(&self.history, status);
        if let Some(doubt) = &step.doubt {
            step.message = format!("{} ({doubt})", step.message);
        }
    }

    /// The copy or revert that decides a status; `None` if the change itself does.
    pub(super) fn evidence(&self, status: ChangeStatus) -> Option<Evidence> {
        evidence(&self.history, self.containment.origin, status)
    }
}

/// Asks for a fetch because of a reported commit, unless the last fetch was after the report: then git does not have the commit.
pub(super) fn miss_if_newer<'a>(lookup: &Lookup<'a>, repository: &'a Arc<Followed>, reported_at: UnixNanos) {
    if repository.status().fetched_at.is_none_or(|fetched_at| fetched_at.since(reported_at) < REPORT_LEAD) {
        lookup.miss([repository]);
    }
}

/// A reported merge commit goes before the numbers in messages. Those numbers count only in the pull request's own repository.
fn follow(history: &History, change: &AskedChange, is_own: bool) -> Option<Containment> {
    if let Some(asked) = &change.asked_commit {
        return Some(history.follow_commit(history.find(asked.digits())?));
    }
    let reported = change.merge.as_ref().and_then(|merge| history.find(merge.commit.as_str()));
    let Some(number) = change.pull_request.as_ref().and_then(number_of).filter(|_| is_own) else {
        return Some(history.follow_commit(reported?));
    };
    // A commit from before the forge last saw the pull request open belongs to another pull request with that number, as in a fork.
    let open_at =
        change.record.as_ref().filter(|record| record.state == PullRequestState::Open).and_then(|open| open.updated_at);
    let by_message =
        || history.merge_of(number).filter(|merge| open_at.is_none_or(|at| history.committed_at(*merge) >= at));
    Some(history.follow_pull_request(number, reported.or_else(by_message)?))
}
