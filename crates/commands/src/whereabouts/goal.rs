//! What `plimsoll where --wait` waits for.

use std::collections::BTreeMap;
use std::fmt;

use plimsoll_client::wire::http::v1::{StepKind, StepState, WaitKind, WhereStep, Whereabouts};

/// A step that a script waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Green in this queue, or in all that have the change.
    Green(Option<String>),
    /// In a release that no later tag of its line reverts.
    Released,
    /// Running in the environment of this name, or else in the one that the change's repository has under this name at its forge.
    Running(String),
}

/// Why a goal is not reached.
#[derive(Debug, Default)]
pub(super) struct Shortfall {
    /// For people.
    pub(super) reason: String,
    /// Whether a change was closed or reverted, and so cannot reach the goal.
    pub(super) is_withdrawn: bool,
    pub(super) is_red: bool,
}

impl Goal {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        match text.split_once(':') {
            None if text == "green" => Ok(Self::Green(None)),
            None if text == "released" => Ok(Self::Released),
            Some(("green", queue)) if !queue.is_empty() => Ok(Self::Green(Some(queue.to_owned()))),
            Some(("running", environment)) if !environment.is_empty() => Ok(Self::Running(environment.to_owned())),
            _ => Err("must be green, green:QUEUE, released or running:ENVIRONMENT"),
        }
    }

    pub(super) fn is_reached(&self, answer: &Whereabouts) -> bool {
        self.steps(answer).next().is_some() && self.steps(answer).all(is_done)
    }

    /// `None` if one change has reached the goal.
    pub(super) fn shortfall(&self, answer: &Whereabouts) -> Option<Shortfall> {
        if let Some(step) = self.steps(answer).find(|step| step.provisional && is_done(step)) {
            return Some(Shortfall { reason: step.doubt.clone().unwrap_or_default(), ..Shortfall::default() });
        }
        // A release that has the change can still be deployed, although its branch has reverted it since.
        let is_deployable = matches!(self, Self::Running(_)) && Self::Released.is_reached(answer);
        (!self.is_reached(answer)).then(|| Shortfall {
            reason: self.obstacle(answer),
            is_withdrawn: is_withdrawn(answer) && !is_deployable,
            is_red: self.is_red(answer),
        })
    }

    /// The doubts of the steps that count, for people. For a queue, the latest merge on its branch counts too.
    pub(super) fn doubt(&self, answer: &Whereabouts) -> Option<String> {
        let mut doubts: Vec<&str> = Vec::new();
        for step in self.steps(answer) {
            let is_its_merge = |merge: &&WhereStep| {
                step.kind() == StepKind::Validated && merge.kind() == StepKind::Merged && merge.name == step.name
            };
            let merge = answer.steps.iter().rfind(is_its_merge);
            for doubt in [Some(step), merge].into_iter().flatten().filter_map(|step| step.doubt.as_deref()) {
                if !doubts.contains(&doubt) {
                    doubts.push(doubt);
                }
            }
        }
        (!doubts.is_empty()).then(|| doubts.join("; "))
    }

    /// Whether a queue that matters is red: one of those waited for, or for a release or an environment all of them. An environment
    /// with a project goes by that project alone.
    fn is_red(&self, answer: &Whereabouts) -> bool {
        if let Some(state) = self.steps(answer).find_map(WhereStep::project_state) {
            return state == StepState::Red;
        }
        let is_red = |step: &WhereStep| step.state() == StepState::Red;
        match self {
            Self::Green(_) => self.steps(answer).any(is_red),
            Self::Released | Self::Running(_) => {
                Self::Green(None).is_red(answer) && Self::Green(None).steps(answer).all(is_red)
            }
        }
    }

    /// Why it is not reached, for people.
    fn obstacle(&self, answer: &Whereabouts) -> String {
        let step = self.steps(answer).find(|step| !is_done(step));
        let comes_first = |kind: WaitKind| match self {
            Self::Green(_) | Self::Released => matches!(kind, WaitKind::PullRequest | WaitKind::Merge),
            // Its step has the verdict of its own project.
            Self::Running(_) if kind == WaitKind::Validation => step.is_none_or(|step| step.project.is_none()),
            Self::Running(_) => kind != WaitKind::Environment,
        };
        let is_about_it = |name: &Option<String>| match step {
            Some(step) => step.name == *name,
            None => name.is_some() && *self == Self::Green(None),
        };
        let next = answer.waiting_for.as_ref().filter(|next| {
            let is_later = matches!(self, Self::Green(_)) && next.kind() == WaitKind::Environment;
            comes_first(next.kind()) || (is_about_it(&next.name) && !is_later)
        });
        match (next, step, self) {
            (Some(next), ..) if next.name.is_some() => next.message.clone(),
            (Some(next), ..) => next.reason.clone(),
            (None, Some(step), Self::Green(_)) => format!("{} is {}", step.message, step.state.replace('_', " ")),
            (None, Some(step), Self::Released | Self::Running(_)) => step.message.clone(),
            (None, None, _) if is_withdrawn(answer) => why_withdrawn(answer).to_owned(),
            (None, None, Self::Green(queue)) => {
                format!("it is not on the branch of {}", queue.as_deref().unwrap_or("a queue"))
            }
            (None, None, Self::Released) => why_unreleased(answer),
            (None, None, Self::Running(name)) => format!("{name} runs no known commit of its repository"),
        }
    }

    pub(super) fn steps<'a>(&self, answer: &'a Whereabouts) -> impl Iterator<Item = &'a WhereStep> {
        let (kind, name) = match self {
            Self::Green(queue) => (StepKind::Validated, queue.as_ref()),
            Self::Released => return Vec::from_iter(answer.lasting_releases()).into_iter(),
            Self::Running(environment) => (StepKind::Running, Some(environment)),
        };
        let of_kind = answer.steps.iter().filter(|step| step.kind() == kind);
        let Some(name) = name else { return Vec::from_iter(of_kind).into_iter() };
        let is_named: [fn(&WhereStep, &str) -> bool; 3] = [
            |step, name| step.name.as_deref() == Some(name),
            |step, name| step.short_name.as_deref() == Some(name),
            // As in the settings, `production` stands for a forge's `Production`.
            |step, name| step.short_name.as_ref().is_some_and(|short| short.eq_ignore_ascii_case(name)),
        ];
        let mut found =
            is_named.iter().map(|is_named| Vec::from_iter(of_kind.clone().filter(|step| is_named(step, name))));
        found.find(|steps| !steps.is_empty()).unwrap_or_default().into_iter()
    }
}

fn why_withdrawn(answer: &Whereabouts) -> &'static str {
    let is_closed = answer.steps.iter().any(|step| step.state() == StepState::Closed);
    if is_closed { "its pull request was closed without a merge" } else { "it was reverted" }
}

fn why_unreleased(answer: &Whereabouts) -> String {
    let last = answer.steps.iter().rfind(|step| step.kind() == StepKind::Released);
    match last.and_then(|step| Some((step.state(), step.name.as_ref()?))) {
        Some((StepState::PreRelease, tag)) => format!("only the pre-release {tag} has it"),
        Some((StepState::Reverted, tag)) => format!("{tag} reverts it"),
        _ => "no release has it".to_owned(),
    }
}

fn is_done(step: &WhereStep) -> bool {
    matches!(step.state(), StepState::Green | StepState::Released | StepState::Running)
}

/// Whether the pull request was closed, or the change was reverted on every branch.
fn is_withdrawn(answer: &Whereabouts) -> bool {
    let merges = answer.steps.iter().filter(|step| step.kind() == StepKind::Merged);
    let latest: BTreeMap<_, _> = merges.map(|step| (&step.name, step.state())).collect();
    !latest.is_empty() && latest.values().all(|state| matches!(state, StepState::Closed | StepState::Reverted))
}

impl fmt::Display for Goal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Green(None) => formatter.write_str("green"),
            Self::Green(Some(queue)) => write!(formatter, "green in {queue}"),
            Self::Released => formatter.write_str("released"),
            Self::Running(environment) => write!(formatter, "running in {environment}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each step is its kind, state and name, and then perhaps a doubt.
    fn answer(steps: &[&str]) -> Whereabouts {
        let step = |text: &&str| {
            let mut words = text.splitn(4, ' ').map(str::to_owned);
            let (kind, state) = (words.next().unwrap(), words.next().unwrap());
            WhereStep { kind, state, name: words.next(), doubt: words.next(), ..WhereStep::default() }
        };
        Whereabouts { steps: steps.iter().map(step).collect(), ..Whereabouts::default() }
    }

    #[test]
    fn goals_are_read_from_their_names() {
        assert_eq!(Goal::parse("released"), Ok(Goal::Released));
        assert_eq!(Goal::parse("green:web"), Ok(Goal::Green(Some("web".into()))));
        for text in ["released:v1", "running", "green:", ""] {
            assert!(Goal::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn one_release_that_stays_is_enough() {
        for steps in [
            &["released released v1.0"][..],
            &["released released v1.0", "running reverted lts"],
            &["released released v2.0", "released reverted v2.0.1", "released released v1.1"],
            &["released released v2.0", "released released v1.1", "released reverted v1.1.1"],
        ] {
            assert!(Goal::Released.is_reached(&answer(steps)), "{steps:?}");
        }
    }

    #[test]
    fn a_change_without_such_a_release_says_why() {
        for (steps, reason) in [
            (&["merged merged main"][..], "no release has it"),
            (&["released pre_release v1.0-rc.1"], "only the pre-release v1.0-rc.1 has it"),
            (&["released released v1.0", "released reverted v1.0.1"], "v1.0.1 reverts it"),
        ] {
            assert!(!Goal::Released.is_reached(&answer(steps)), "{steps:?}");
            assert_eq!(Goal::Released.obstacle(&answer(steps)), reason);
        }
    }

    #[test]
    fn only_the_doubts_of_steps_that_count_are_told() {
        let answer = answer(&[
            "merged merged web on main",
            "validated green web",
            "released released v2.0 in a reverted release",
            "released reverted v2.0.1",
            "released released v1.1 in a release",
            "released released v1.0.1 in a release",
            "running running eu in eu",
            "running running us",
        ]);
        for (goal, doubt) in [
            ("green", Some("on main")),
            ("released", Some("in a release")),
            ("running:eu", Some("in eu")),
            ("running:us", None),
        ] {
            let goal = Goal::parse(goal).unwrap();
            assert!(goal.is_reached(&answer), "{goal}");
            assert_eq!(goal.doubt(&answer).as_deref(), doubt, "{goal}");
        }
    }
}
