//! What `plimsoll where --wait` waits for.

use std::collections::BTreeMap;
use std::fmt;

use plimsoll_client::wire::http::v1::{StepKind, StepState, WaitKind, WhereStep, Whereabouts};

/// A step that a script waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Green in this queue, or in all that have the change.
    Green(Option<String>),
    /// Running in this environment.
    Running(String),
}

impl Goal {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        match text.split_once(':') {
            None if text == "green" => Ok(Self::Green(None)),
            Some(("green", queue)) if !queue.is_empty() => Ok(Self::Green(Some(queue.to_owned()))),
            Some(("running", environment)) if !environment.is_empty() => Ok(Self::Running(environment.to_owned())),
            _ => Err("must be green, green:QUEUE or running:ENVIRONMENT"),
        }
    }

    pub(super) fn is_reached(&self, answer: &Whereabouts) -> bool {
        self.steps(answer).next().is_some() && self.steps(answer).all(is_done)
    }

    /// Whether a queue that matters is red: one of those waited for, or for an environment all of them.
    pub(super) fn is_red(&self, answer: &Whereabouts) -> bool {
        let is_red = |step: &WhereStep| step.state() == StepState::Red;
        match self {
            Self::Green(_) => self.steps(answer).any(is_red),
            Self::Running(_) => Self::Green(None).is_red(answer) && Self::Green(None).steps(answer).all(is_red),
        }
    }

    /// Why it is not reached, for people.
    pub(super) fn obstacle(&self, answer: &Whereabouts) -> String {
        let step = self.steps(answer).find(|step| !is_done(step));
        let comes_first = |kind: WaitKind| match self {
            Self::Green(_) => matches!(kind, WaitKind::PullRequest | WaitKind::Merge),
            Self::Running(_) => kind != WaitKind::Environment,
        };
        let is_about_it = |name: &Option<String>| match step {
            Some(step) => step.name == *name,
            None => name.is_some() && *self == Self::Green(None),
        };
        let next = answer.waiting_for.as_ref().filter(|next| comes_first(next.kind()) || is_about_it(&next.name));
        match (next, step, self) {
            (Some(next), ..) if next.name.is_some() => next.message.clone(),
            (Some(next), ..) => next.reason().to_owned(),
            (None, Some(step), Self::Green(_)) => format!("{} is {}", step.message, step.state.replace('_', " ")),
            (None, Some(step), Self::Running(_)) => step.message.clone(),
            (None, None, _) if is_withdrawn(answer) => "its pull request was closed without a merge".to_owned(),
            (None, None, Self::Green(queue)) => {
                format!("it is not on the branch of {}", queue.as_deref().unwrap_or("a queue"))
            }
            (None, None, Self::Running(name)) => format!("{name} runs no known commit of its repository"),
        }
    }

    fn steps<'a>(&'a self, answer: &'a Whereabouts) -> impl Iterator<Item = &'a WhereStep> {
        let (kind, name) = match self {
            Self::Green(queue) => (StepKind::Validated, queue.as_ref()),
            Self::Running(environment) => (StepKind::Running, Some(environment)),
        };
        answer
            .steps
            .iter()
            .filter(move |step| step.kind() == kind && name.is_none_or(|name| step.name.as_ref() == Some(name)))
    }
}

fn is_done(step: &WhereStep) -> bool {
    matches!(step.state(), StepState::Green | StepState::Running)
}

/// Whether the pull request was closed, or the change was reverted on every branch.
pub(super) fn is_withdrawn(answer: &Whereabouts) -> bool {
    let merges = answer.steps.iter().filter(|step| step.kind() == StepKind::Merged);
    let latest: BTreeMap<_, _> = merges.map(|step| (&step.name, step.state())).collect();
    !latest.is_empty() && latest.values().all(|state| matches!(state, StepState::Closed | StepState::Reverted))
}

impl fmt::Display for Goal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Green(None) => formatter.write_str("green"),
            Self::Green(Some(queue)) => write!(formatter, "green in {queue}"),
            Self::Running(environment) => write!(formatter, "running in {environment}"),
        }
    }
}
