//! Collects the steps of a change, and picks what it waits for.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::PullRequestUrl;
use plimsoll_ledger_wire::http::v1::{
    RepositoryState, StaleHistory, StepKind, StepState, WaitKind, WaitingFor, WhereStep, Whereabouts,
};

use crate::repositories::followed::{Followed, Status};

/// Something that a change waits for. The answer names the first need in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    PullRequest,
    Merge,
    Validation,
    /// The validation of the project that an environment is configured with.
    ProjectValidation,
    Package,
    Environment,
    /// The change is green in another queue, so a red release branch does not hide why it is not deployed.
    AnotherValidation,
    /// An environment that runs another branch, such as a preview.
    AnotherEnvironment,
}

#[derive(Debug, Default)]
pub(super) struct AnswerBuilder {
    pub(super) title: Option<String>,
    pub(super) stale_history: Option<StaleHistory>,
    /// Whether each branch that had the change has reverted it.
    pub(super) is_reverted: bool,
    steps: Vec<WhereStep>,
    needs: Vec<(Need, WaitingFor)>,
}

impl AnswerBuilder {
    /// Adds a step, and returns it for its further fields.
    pub(super) fn add(
        &mut self,
        kind: StepKind,
        state: StepState,
        at: Option<UnixNanos>,
        message: String,
    ) -> &mut WhereStep {
        let kind = kind.to_string();
        let state = state.to_string();
        let at = at.map(UnixNanos::to_text);
        self.steps.push_mut(WhereStep { kind, state, at, message, ..WhereStep::default() })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// `name` is the queue or the environment that the change waits for.
    pub(super) fn wait_for(&mut self, need: Need, name: Option<&str>, reason: &str) {
        let (kind, what) = match need {
            Need::PullRequest => (WaitKind::PullRequest, "a pull request"),
            Need::Merge => (WaitKind::Merge, "its merge"),
            Need::Validation | Need::ProjectValidation | Need::AnotherValidation => {
                (WaitKind::Validation, "validation")
            }
            Need::Package => (WaitKind::Package, "a package"),
            Need::Environment | Need::AnotherEnvironment => (WaitKind::Environment, "an environment"),
        };
        let message = format!("{}: {reason}", name.unwrap_or(what));
        let name = name.map(str::to_owned);
        self.needs.push((need, WaitingFor { kind: kind.to_string(), name, message, reason: reason.to_owned() }));
    }

    /// The answer; `None` if it has no step.
    pub(super) fn finish(self, of: String, url: Option<PullRequestUrl>) -> Option<Whereabouts> {
        let Self { title, stale_history, steps, mut needs, .. } = self;
        let has = |kind, state| steps.iter().any(|step| step.kind() == kind && step.state() == state);
        let runs = has(StepKind::Running, StepState::Running);
        let is_out = runs || has(StepKind::Released, StepState::Released);
        let runs_everywhere =
            runs && steps.iter().all(|step| step.kind() != StepKind::Running || step.state() == StepState::Running);
        let has_only_projects = has(StepKind::Running, StepState::Behind)
            && steps.iter().all(|step| step.kind() != StepKind::Running || step.project.is_some());
        // A step that later steps have overtaken is not waited for.
        needs.retain(|(need, _)| match need {
            Need::Validation | Need::AnotherValidation => !is_out && !has_only_projects,
            Need::Package => !runs,
            _ => !runs_everywhere,
        });
        let waiting_for = needs.into_iter().min_by_key(|(need, _)| *need).map(|(_, waiting_for)| waiting_for);
        let pr_url = url.map(|url| url.to_string());
        let answer = Whereabouts { of, title, pr_url, steps, waiting_for, stale_history, ..Whereabouts::default() };
        (!answer.steps.is_empty()).then_some(answer)
    }
}

/// Why the history of a repository may be out of date; `None` while it can be read.
pub(super) fn stale(repository: &Followed) -> Option<StaleHistory> {
    let Status { state, error, fetched_at, age } = repository.status();
    (state != RepositoryState::Ready).then(|| StaleHistory {
        repository: repository.name.as_ref().map(ToString::to_string),
        error,
        fetched_at: fetched_at.map(UnixNanos::to_text),
        age_ms: age.and_then(|age| age.as_millis().try_into().ok()),
    })
}
