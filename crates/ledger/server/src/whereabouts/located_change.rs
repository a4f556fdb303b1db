//! Follows a change through the history of its repository, and puts what is found into words.

use std::sync::Arc;

use plimsoll_conventions::history::{ChangeStatus, Containment, Doubt, History, Number, Presence, Sign, Vertex};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::PullRequestState;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{Evidence, EvidenceKind, StepKind, WhereStep};

use super::asked_change::{AskedChange, number_of};
use super::explanation::{doubt, evidence, missing_diff, pending_diff};
use super::lookup::Lookup;
use super::stack::carriers;
use crate::repositories::followed::{Followed, View};

/// A change in one repository, with the commits there that contain it.
pub(super) struct LocatedChange<'a> {
    pub(super) repository: &'a Arc<Followed>,
    pub(super) history: Arc<History>,
    /// The ingested head of each of the repository's queues.
    pub(super) heads: Vec<Option<CommitId>>,
    pub(super) containment: Containment,
    /// How it was found, if its commit does not show that: `with #1`.
    pub(super) remark: Option<String>,
    /// The later reverts whose diffs are still being fetched.
    unexamined: Vec<Vertex>,
    /// Those whose diffs cannot be fetched, each with the doubt that it causes.
    unavailable: Vec<(Vertex, String)>,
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
            let mut found = Self::find(lookup, repository, change, own).await?;
            if let Some(early) = found.as_ref().filter(|found| !found.unexamined.is_empty()) {
                repository.examine(&early.history, &early.unexamined, lookup.diffs_deadline).await;
                found = Self::find(lookup, repository, change, own).await?;
            }
            locations.extend(found);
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

    async fn find(
        lookup: &Lookup<'a>,
        repository: &'a Arc<Followed>,
        change: &AskedChange,
        own: Option<&Arc<Followed>>,
    ) -> Result<Option<Self>, LedgerError> {
        let view = lookup.view(repository).await?;
        let Some((containment, remark)) = follow(lookup, &view.history, change, own.map(Arc::as_ref))? else {
            return Ok(None);
        };
        let reverts = view.history.reverts_after(&containment);
        let unavailable =
            reverts.iter().filter_map(|revert| Some((*revert, missing_diff(&view, [*revert])?))).collect();
        let unexamined = repository.unexamined(&view, reverts);
        let View { history, heads, .. } = view;
        Ok(Some(Self { repository, history, heads, containment, remark, unexamined, unavailable }))
    }

    /// Gives a step the evidence and the doubt of a status, in its fields and in its message. The step is about the commit `at`.
    pub(super) fn explain(&self, step: &mut WhereStep, status: ChangeStatus, at: Vertex) {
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
        self.add_doubt(step, status, at);
    }

    pub(super) fn add_doubt(&self, step: &mut WhereStep, status: ChangeStatus, at: Vertex) {
        add_doubt(step, doubt(&self.history, status));
        if status.presence != Presence::Present {
            return;
        }
        let has_revert = |revert: Vertex| self.history.is_ancestor(revert, at);
        let is_named_already = |revert: Vertex| status.doubt == Some(Doubt::MayBeReverted(revert));
        let unavailable = self.unavailable.iter().find(|(revert, _)| has_revert(*revert) && !is_named_already(*revert));
        add_doubt(step, unavailable.map(|(_, doubt)| doubt.clone()));
        if !self.unexamined.is_empty() {
            add_doubt(step, pending_diff(&self.history, &self.unexamined));
            step.provisional = true;
        }
    }

    /// The copy or revert that decides a status; `None` if the change itself does.
    pub(super) fn evidence(&self, status: ChangeStatus) -> Option<Evidence> {
        evidence(&self.history, self.containment.origin, status)
    }
}

/// Adds a doubt to the field and to the message of a step, beside a doubt that it has already.
pub(super) fn add_doubt(step: &mut WhereStep, doubt: Option<String>) {
    let Some(doubt) = doubt else { return };
    step.message = format!("{} ({doubt})", step.message);
    step.doubt = Some(step.doubt.take().map_or_else(|| doubt.clone(), |earlier| format!("{earlier}; {doubt}")));
}

/// Asks for a fetch because of a reported commit, unless the last fetch was after the report: then git does not have the commit.
pub(super) fn miss_if_newer<'a>(lookup: &Lookup<'a>, repository: &'a Arc<Followed>, reported_at: UnixNanos) {
    if !repository.is_fetched_after(reported_at) {
        lookup.miss([repository]);
    }
}

/// A containment, and the remark on how the change was found.
type Found = (Containment, Option<String>);

/// What was reported beats the numbers in messages. Those numbers are read only in the pull request's own repository.
fn follow(
    lookup: &Lookup<'_>,
    history: &History,
    change: &AskedChange,
    own: Option<&Followed>,
) -> Result<Option<Found>, LedgerError> {
    let by_commit = |digits: &str| Some((history.follow_commit(history.find(digits)?), None));
    if let Some(asked) = &change.asked_commit {
        return Ok(by_commit(asked.digits()));
    }
    let reported = change.reported_merge();
    let Some(number) = own.and(change.pull_request.as_ref()).and_then(number_of) else {
        return Ok(reported.and_then(|reported| by_commit(reported.commit.as_str())));
    };
    if reported.is_none() {
        return Ok(by_message(history, change, number));
    }
    let merge = history.merge_with_report(number, reported.as_ref());
    let carriers = change.description.as_ref().map_or(Ok(Vec::new()), |own| carriers(lookup, history, own, merge))?;
    let merges: Vec<_> = merge.into_iter().chain(carriers.iter().map(|carrier| carrier.merge)).collect();
    let remark = carriers
        .first()
        .filter(|_| merge.is_none())
        .map(|carrier| format!("with {}{}", if number.sign == Sign::Bang { '!' } else { '#' }, carrier.number));
    let Some((first, others)) = merges.split_first() else { return Ok(None) };
    let doubt =
        carriers.iter().find(|carrier| !carrier.is_certain).map(|carrier| Doubt::MayBeMissingFrom(carrier.merge));
    Ok(Some((history.follow_pull_request(number, *first, others).with_doubt(doubt), remark)))
}

fn by_message(history: &History, change: &AskedChange, number: Number) -> Option<Found> {
    // A commit from before the forge last saw the pull request open belongs to another pull request with that number, as in a fork.
    let open_at =
        change.record.as_ref().filter(|record| record.state == PullRequestState::Open).and_then(|open| open.updated_at);
    let mut containment = history.follow_number(number)?;
    if change.record.as_ref().is_some_and(|record| record.state == PullRequestState::Closed) {
        containment = containment.with_doubt(Some(Doubt::ClosedWithoutMerge));
    } else if history.is_only_closed(number) {
        containment = containment.with_doubt(Some(Doubt::MergeNotReported));
    }
    let remark = history.is_only_closed(number).then(|| format!("by \"Closes {number}\", which may name an issue"));
    open_at.is_none_or(|at| history.committed_at(containment.origin) >= at).then_some((containment, remark))
}
