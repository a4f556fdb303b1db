//! The steps on branches and tags: where a change was merged, whether it is green there, and which releases have it.

use plimsoll_conventions::history::{ChangeStatus, Presence, Vertex, is_release_branch, matches_pattern};
use plimsoll_ledger_domain::directives::PullRequestState;
use plimsoll_ledger_domain::validation::{LinePosition, ProjectName};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{StepKind, StepState};

use super::answer_builder::{AnswerBuilder, Need};
use super::asked_change::AskedChange;
use super::located_change::LocatedChange;
use super::lookup::Lookup;
use super::verdict::{Validation, validation};
use crate::validation::queue_handle::{LocalState, QueueHandle};
use crate::validation::verdicts::Verdicts;

/// A branch that has a change, or had it.
pub(super) struct ChangeOnBranch<'a> {
    located: &'a LocatedChange<'a>,
    branch: &'a str,
    queue: Option<&'a QueueHandle>,
    /// The head of the queue's line.
    ingested: Option<Vertex>,
    /// The commits at which the change has come and gone, in turn. The list is never empty.
    turns: Vec<(Vertex, ChangeStatus)>,
    head: Vertex,
    at_head: ChangeStatus,
    /// `None` without a queue, while the change is reverted, and until the queue has ingested the change.
    validation: Option<Validation>,
}

pub(super) async fn add_steps<'a>(
    lookup: &Lookup<'_>,
    change: &AskedChange,
    locations: &'a [LocatedChange<'a>],
    answer: &mut AnswerBuilder,
) -> Result<Vec<ChangeOnBranch<'a>>, LedgerError> {
    let mut branches = Vec::new();
    answer.title = answer.title.take().or_else(|| change.title().map(ToString::to_string));
    for located in locations {
        answer.title.get_or_insert_with(|| located.history.title(located.containment.origin).to_owned());
        branches.extend(branches_of(located).await?);
    }
    answer.title.take_if(|title| title.is_empty());
    if branches.is_empty() {
        add_pull_request(lookup, change, locations.is_empty(), answer)?;
    }
    add_merges(&branches, answer);
    add_validations(&branches, answer);
    locations.iter().for_each(|located| add_releases(located, answer));
    Ok(branches)
}

/// The validation of a change for a project: in a queue where it is green, or else in the first queue that has it.
pub(super) async fn project_validation<'a>(
    branches: &'a [ChangeOnBranch<'_>],
    project: &ProjectName,
) -> Result<Option<(&'a str, Validation)>, LedgerError> {
    let mut all = Vec::new();
    for on_branch in branches {
        all.extend(on_branch.validation_for(Some(project)).await?.map(|validation| (on_branch.name(), validation)));
    }
    Ok(all.into_iter().min_by_key(|(_, validation)| validation.state != StepState::Green))
}

/// The branches of the queues, and then the other branches that are shown.
async fn branches_of<'a>(located: &'a LocatedChange<'a>) -> Result<Vec<ChangeOnBranch<'a>>, LedgerError> {
    let LocatedChange { repository, history, heads, .. } = located;
    let is_current = repository.status().error.is_none();
    let mut branches = Vec::new();
    for (queue, ingested) in repository.queues.iter().zip(heads) {
        let branch = queue.settings.branch.as_str();
        let ingested = ingested.as_ref().and_then(|head| history.find(head.as_str()));
        let is_ahead = |fetched: &Vertex| ingested.is_none_or(|old| is_current && history.is_ancestor(old, *fetched));
        let head = history.branches().get(branch).copied().filter(is_ahead).or(ingested);
        if let Some(on_branch) = head.and_then(|head| ChangeOnBranch::on(located, branch, head)) {
            branches.push(on_branch.with_queue(queue, ingested).await?);
        }
    }
    let settings = &repository.settings;
    let own = settings.shows_default_branch.then(|| branch_with_original(located)).flatten();
    let is_shown = |branch: &str| {
        (settings.shows_default_branch && [history.default_branch(), own].contains(&Some(branch)))
            || settings.branches.iter().any(|pattern| matches_pattern(pattern, branch))
    };
    for (branch, head) in history.branches().iter().filter(|(branch, _)| is_shown(branch)) {
        if repository.queues.iter().all(|queue| queue.settings.branch != *branch) {
            branches.extend(ChangeOnBranch::on(located, branch, *head));
        }
    }
    Ok(branches)
}

/// The branch that a change was merged into, if the default branch lacks it. The shortest name wins, since a branch
/// such as `release-1.2-hotfix` is usually forked from `release-1.2`.
fn branch_with_original<'a>(LocatedChange { history, containment, .. }: &'a LocatedChange<'_>) -> Option<&'a str> {
    let has_it = |head: &Vertex| containment.at(*head).has_original;
    if history.default_branch().and_then(|name| history.branches().get(name)).is_some_and(has_it) {
        return None;
    }
    let branches = history.branches().iter().filter(|(_, head)| has_it(head)).map(|(name, _)| name.as_str());
    branches.min_by_key(|name| (!is_release_branch(name), name.len()))
}

impl<'a> ChangeOnBranch<'a> {
    fn on(located: &'a LocatedChange<'a>, branch: &'a str, head: Vertex) -> Option<Self> {
        let turns = located.containment.turns(head);
        let at_head = located.containment.at(head);
        let found = Self { located, branch, queue: None, ingested: None, turns, head, at_head, validation: None };
        (!found.turns.is_empty()).then_some(found)
    }

    async fn with_queue(mut self, queue: &'a QueueHandle, ingested: Option<Vertex>) -> Result<Self, LedgerError> {
        self.queue = Some(queue);
        self.ingested = ingested;
        self.validation = self.validation_for(None).await?;
        Ok(self)
    }

    async fn validation_for(&self, project: Option<&ProjectName>) -> Result<Option<Validation>, LedgerError> {
        let Some(queue) = self.queue.filter(|_| self.at_head.presence == Presence::Present) else { return Ok(None) };
        let decide = |verdicts: &Verdicts<'_>| {
            self.position(verdicts.state)?.map_or(Ok(None), |from| validation(verdicts, from))
        };
        queue.read_verdicts(project, decide).await
    }

    /// Where the change has last entered the queue's line.
    fn position(&self, state: &LocalState<'_>) -> Result<Option<LinePosition>, LedgerError> {
        let history = &self.located.history;
        let (turn, status) = self.turns[self.turns.len() - 1];
        // After `git pull` and a push, the line still has commits that git now counts as merged.
        let kept = status.cause.map(|cause| state.position(&history.id(cause))).transpose()?.flatten();
        if let Some(position) = kept.or(state.location(&history.id(turn))?.map(|location| location.position)) {
            return Ok(Some(position));
        }
        let is_older_than_line = self.ingested.is_some_and(|head| history.is_ancestor(turn, head));
        Ok(state.queue()?.and_then(|queue| queue.line).filter(|_| is_older_than_line).map(|line| line.first))
    }

    fn name(&self) -> &str {
        self.queue.map_or(self.branch, |queue| queue.settings.name.as_str())
    }
}

fn add_merges(branches: &[ChangeOnBranch<'_>], answer: &mut AnswerBuilder) {
    let is_reverted_everywhere = branches.iter().all(|on_branch| on_branch.at_head.presence != Presence::Present);
    for on_branch @ ChangeOnBranch { located, branch, turns, at_head, .. } in branches {
        let name = on_branch.name();
        for (place, &(commit, status)) in (1..).zip(turns) {
            let id = located.history.id(commit);
            let at = located.history.committed_at(commit);
            let state = if status.presence == Presence::Present { StepState::Merged } else { StepState::Reverted };
            let step = answer.add(StepKind::Merged, state, Some(at), format!("{} on {name}", id.short()));
            if let Some(remark) = located.remark.as_ref().filter(|_| place == 1) {
                step.message = format!("{}, {remark}", step.message);
                step.reason = Some(remark.clone());
            }
            step.name = Some(name.to_owned());
            step.branch = Some((*branch).to_owned());
            step.commit = Some(id.to_string());
            let is_last = place == turns.len();
            let status = ChangeStatus { doubt: at_head.doubt.filter(|_| is_last), ..status };
            located.explain(step, status, if is_last { on_branch.head } else { commit });
            if is_last && is_reverted_everywhere {
                answer.is_reverted = true;
                answer.wait_for(Need::Merge, None, &format!("{} reverted it on {name}", id.short()));
            }
        }
    }
}

fn add_validations(branches: &[ChangeOnBranch<'_>], answer: &mut AnswerBuilder) {
    let is_green = branches.iter().flat_map(|branch| &branch.validation).any(|found| found.state == StepState::Green);
    let need = if is_green { Need::AnotherValidation } else { Need::Validation };
    for ChangeOnBranch { located, queue, head, at_head, validation, .. } in branches {
        let Some(queue) = queue.filter(|_| at_head.presence == Presence::Present) else { continue };
        let queue = &queue.settings.name;
        let (state, since, message, reason) = match validation {
            Some(Validation { state, since, commit, explanation, missing, .. }) => {
                let lack = if missing.is_empty() {
                    String::new()
                } else {
                    format!(": no result from {}", missing.join(" and "))
                };
                (*state, *since, format!("{} on {queue}{lack}", commit.short()), explanation.trim_end_matches('.'))
            }
            None => (StepState::NeverChecked, None, format!("on {queue}"), "the queue has not seen it yet"),
        };
        let step = answer.add(StepKind::Validated, state, since, message);
        step.name = Some(queue.to_string());
        step.commit = validation.as_ref().map(|validation| validation.commit.to_string());
        step.request_id = validation.as_ref().and_then(|validation| Some(validation.request?.id(queue)));
        located.add_doubt(step, *at_head, *head);
        if state != StepState::Green {
            answer.wait_for(need, Some(queue.as_str()), reason);
        }
    }
}

fn add_releases(located: &LocatedChange<'_>, answer: &mut AnswerBuilder) {
    for release in located.history.releases(&located.containment) {
        let state = match release.status.presence {
            Presence::Present if release.is_pre_release => StepState::PreRelease,
            Presence::Present => StepState::Released,
            Presence::Reverted | Presence::Absent => StepState::Reverted,
        };
        let at = located.history.committed_at(release.commit);
        let step = answer.add(StepKind::Released, state, Some(at), release.tag.to_owned());
        step.name = Some(release.tag.to_owned());
        step.commit = Some(located.history.id(release.commit).to_string());
        located.explain(step, release.status, release.commit);
    }
}

/// What was reported of a pull request that is on no branch that is shown.
fn add_pull_request(
    lookup: &Lookup<'_>,
    change: &AskedChange,
    is_unknown_to_git: bool,
    answer: &mut AnswerBuilder,
) -> Result<(), LedgerError> {
    let followed = change.followed(lookup);
    let queue = followed.and_then(|followed| followed.queues.first()).map(|queue| queue.settings.name.as_str());
    let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
    let (state, since) = match (&change.merge, &change.record) {
        (Some(merge), _) => (PullRequestState::Merged, Some(merge.reported_at)),
        (None, Some(known)) => (known.state, ledger.event(tenant, known.since)?.map(|event| event.origin.created_at)),
        (None, None) => {
            if followed.is_some() && is_unknown_to_git && !answer.is_empty() {
                answer.wait_for(Need::Merge, None, "no merge commit was reported, and no commit has the number");
            }
            return Ok(());
        }
    };
    let commit = change.merge.as_ref().map(|merge| &merge.commit);
    let mut message = commit.map_or_else(|| format!("the pull request is {state}"), |commit| commit.short().to_owned());
    let has_unnamed_queue = || lookup.followed().iter().any(|one| one.name.is_none());
    if let Some(repository) = change.repository().filter(|_| followed.is_none() && has_unnamed_queue()) {
        message = format!("{message} (no queue has repository = \"{repository}\")");
    }
    answer.add(StepKind::Merged, StepState::of(state.name()), since, message).commit = commit.map(ToString::to_string);
    match (state, queue, commit) {
        (PullRequestState::Open, ..) => answer.wait_for(Need::Merge, None, "the pull request is open"),
        (PullRequestState::Merged, Some(queue), Some(commit)) => {
            let reason = format!("{} is not among the commits that the queue knows", commit.short());
            answer.wait_for(Need::Validation, Some(queue), &reason);
        }
        (PullRequestState::Merged, Some(queue), None) => {
            let reason = "no commit on its branch has the number of the pull request, and no merge commit was reported";
            answer.wait_for(Need::Validation, Some(queue), reason);
        }
        (PullRequestState::Merged, None, _) | (PullRequestState::Closed, ..) => {}
    }
    Ok(())
}
